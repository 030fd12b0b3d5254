#!/usr/bin/env bash
# Upgrades a cluster with dpkg under load, as the changelog and docs/upgrade.md say. It has a keyspace of two replicas
# and a standby agent. A node joins meanwhile, and all roll back once. Needs root.
#   package-upgrade.sh OLD.deb NEW.deb
# shellcheck source=operator-hosts.sh
. "$(dirname "$0")/operator-hosts.sh"
old=$1 new=$2
STANDBY=4

# Gives a host its own /usr, and an empty database of packages.
create_debian_host() {
  local root=$WORK/db$1
  create_host "$1"
  mkdir -p "$root"/{usr,usr-work,etc/dpkg,var/lib/dpkg}
  printf '%s\n' force-depends force-unsafe-io >"$root/etc/dpkg/dpkg.cfg"
  ln -s /usr/lib/systemd/system/murmur.service "$root/etc/systemd/system"
  on "$1" "mount -t overlay -o lowerdir=/usr,upperdir=$root/usr,workdir=$root/usr-work usr /usr"
}

# start_service NUMBER [SETTING...]: needs the package, and the file join on db1.
start_service() {
  [ "$1" = 1 ] || copy join 1 "$1"
  on "$1" "printf '%s\n' 'kv: true' 'api: 0.0.0.0:7980' 'apiOpen: true' ${*:2} >>/etc/murmur/agent.yaml
    $(doc_command docs/install.md 'install -D -m 600'); $(doc_command docs/install.md 'systemctl enable')"
}

install_old() { create_debian_host "$1"; on "$1" "dpkg --install $old"; }

# replace_package FILE NUMBER...: with two replicas, no stop of a member is safe.
replace_package() {
  local host command
  command=$(doc_command docs/upgrade.md 'systemctl stop murmur; dpkg')
  for host in "${@:2}"; do on "$host" "${command/FILE/$1}"; done
}

# expect_cluster LEVEL VERSIONS: the ring's feature level, and the number of versions that its agents run.
expect_cluster() {
  on 1 'murmur describecluster --json' | node -e '
    const { features, builds } = JSON.parse(fs.readFileSync(0))
    console.log(features, builds.length)' | grep -x "$1 $2"
}

# ---- The procedures ----

install_last_release() {
  local host
  together install_old 1 2 3 $STANDBY
  on 1 "$(doc_command docs/install.md 'murmur cluster join-token --first')"
  for host in 1 2 3; do start_service $host; done
  within $LIMIT on 1 "murmur status | grep '3 up'"
  on 1 'murmur cluster bootstrap --wait; murmur keyspace create shop --replication dc1=2 --wait'
  start_service $STANDBY "'standby: true'" "'rack: web'"
  create_namespace client 10.0.0.100
  ip netns exec client node "$scripts/run-load.ts" http://10.0.0.{1,2,3,5}:7980 >"$WORK/load.log" 2>&1 &
  load=$!
  within $LIMIT grep started "$WORK/load.log"
}

refuse_unsafe_stop() {
  local pid
  pid=$(on 1 'cat /var/murmur.pid')
  on 1 "if dpkg --install $new; then exit 1; fi; kill -0 $pid"
  within $LIMIT expect_cluster "$old_level" 1
}

upgrade_two_members() { replace_package "$new" 1 2; }

join_mixed_cluster() {
  create_debian_host 5
  on 5 "dpkg --install $new"
  start_service 5
  on 3 "murmur wait --normal db5"
}

change_replication() {
  local factor
  for factor in 1 2; do on 1 "murmur keyspace alter shop --replication dc1=$factor --wait"; done
}

refuse_level_beside_old_standby() {
  replace_package "$new" 3
  [ "$new_level" = "$old_level" ] ||
    on 1 'if murmur config upgrade --json >refusal 2>&1; then exit 1; fi; grep db4 refusal'
  within $LIMIT expect_cluster "$old_level" 2
}

roll_back() {
  replace_package "$old" 5 3 2 1
  within $LIMIT expect_cluster "$old_level" 1
}

upgrade_all() {
  on $STANDBY "dpkg --install $new; systemctl --quiet is-active murmur"
  replace_package "$new" 1 2 3 5
  within $LIMIT expect_cluster "$old_level" 1
}

raise_level() {
  [ "$new_level" != "$old_level" ] || return 0
  within $LIMIT on 1 'murmur doctor --json | grep features.unused'
  on 1 "$(doc_command docs/upgrade.md 'murmur config upgrade')"
  within $LIMIT expect_cluster "$new_level" 1
}

retire_a_member() {
  on 1 'murmur decommission db5 --wait'
  on 5 'dpkg --purge murmur; [ ! -e /usr/lib/murmur ]'
}

check_load() {
  kill "$load"
  wait "$load" || { cat "$WORK/load.log"; false; }
  tail -n 1 "$WORK/load.log" >&3
}

read -r old_level new_level < <(node -p "const it = require('$CHECKOUT/src/cluster/record/features.ts')
  it.BASE_FEATURE_LEVEL + ' ' + it.MAX_FEATURE_LEVEL")
mkdir -p "$WORK/bin" /run/systemd/system
install "$node" "$scripts"/stand-ins/* "$WORK/bin"
create_bridge
for procedure in install_last_release refuse_unsafe_stop upgrade_two_members join_mixed_cluster change_replication \
  refuse_level_beside_old_standby roll_back upgrade_all raise_level change_replication retire_a_member check_load; do
  run_procedure $procedure
done
print_summary
