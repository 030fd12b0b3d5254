#!/bin/sh
# Builds the delayed link of one datacenter, for the lab in this directory and for the judge.
#
#   delay-link.sh check            fails, and says why, if this machine cannot build a link
#   delay-link.sh NUMBER RTT_MS    creates the bridge edgeNUMBER and links it to the bridge `core`
#
# The caller creates `core` and attaches the datacenter's hosts to the new bridge. It must have its
# own network, mount and PID namespaces, because the link's processes end only with the last one.
#
#   edgeN - nearN - vde_switch - wirefilter - farN - core
#
# A round trip between two datacenters passes four filters, so each adds a quarter of RTT_MS.
# wirefilter runs in user space, and therefore also works on kernels without netem.
set -eu
PATH=$PATH:/usr/sbin:/sbin
JITTER_MS=5

fail() {
  echo "Links between datacenters need $1." >&2
  exit 2
}

if [ "$1" = check ]; then
  [ "$(id -u)" = 0 ] || fail "root, to create network namespaces"
  [ -c /dev/net/tun ] || fail "Linux with /dev/net/tun"
  missing=
  for entry in unshare:util-linux ip:iproute2 vde_switch:vde-switch wirefilter:vde-wirefilter; do
    command -v "${entry%:*}" >/dev/null || missing="$missing ${entry#*:}"
  done
  [ -z "$missing" ] || fail "more packages. On Debian, run: apt-get install$missing"
  exit 0
fi

ip link add "edge$1" up type bridge
ip tuntap add "near$1" mode tap
ip tuntap add "far$1" mode tap
ip link set "near$1" txqueuelen 10000 master "edge$1" up
ip link set "far$1" txqueuelen 10000 master core up
exec </dev/null >"/run/link$1.log" 2>&1
vde_switch --daemon --hub --tap "near$1" --sock "/run/vde$1"
# wirefilter exits at the end of its input.
sleep infinity | wirefilter -v "/run/vde$1:tap://far$1" -d "$(($2 / 4))+$JITTER_MS" &
