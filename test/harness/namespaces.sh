# Joins network namespaces with a bridge. Needs root. Source it in a private mount namespace with its
# own /run, so that the namespaces are freed on exit.
# shellcheck shell=sh

create_bridge() {
  ip netns add bridge; ip -n bridge link add br0 type bridge; ip -n bridge link set br0 up
}

# create_namespace NAME ADDRESS: creates a namespace with that address on the bridge.
create_namespace() {
  ip netns add "$1"; ip -n "$1" link set lo up
  ip -n bridge link add "to-$1" type veth peer name eth0 netns "$1"; ip -n bridge link set "to-$1" master br0 up
  ip -n "$1" addr add "$2/24" dev eth0; ip -n "$1" link set eth0 up
}
