#!/usr/bin/env bash
# Follows docs/postgresql.md on three hosts with systemd and the release's .deb:
#   postgresql.sh bookworm|trixie
# shellcheck disable=SC2016 # Quoted scripts are expanded on the hosts.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
suite=$1
require root "image:debian:$suite-slim" "$CHECKOUT/release/SHA256SUMS"
version=$([ "$suite" = bookworm ] && echo 15 || echo 17)
control='patronictl -c /etc/patroni/config.yml'
list() { on 1 "$(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml list')"; }
with_role() { list | sed -n "s/^| pg\([123]\) .*| $1 .*\(running\|streaming\).*/\1/p" | grep .; }
await_all_roles() { within 180 eval 'with_role Leader && with_role "Sync Standby" && with_role Replica' || ! list; }
url=$(doc_command docs/postgresql.md 'postgresql://')
sql() { on "${by:-1}" "PGPASSWORD=secret PGCONNECT_TIMEOUT=3 timeout 10 psql '$url' -XAtc '$1'"; }
write() { sql 'insert into sold values (1)'; }
doctor() { on "$1" 'murmur doctor' | grep -m 1 '^!! \|^ - ' | grep "$2"; }
# Ignores node.stalled and cluster.overloaded, which only reflect the load on this machine.
doctor_is_clean() { on "$1" 'murmur doctor >report || true; grep "No problems found\|node.stalled\|cluster.overloaded" report && ! grep "^ - \|^!!" report | grep -v "node.stalled\|cluster.overloaded"'; }

build_systemd_image "$suite"
image_with "postgresql-$suite" "host-$suite" "$(doc_command docs/postgresql.md 'apt install postgresql')"
image_with "stores-$suite" "postgresql-$suite" "$(doc_command docs/postgresql.md 'apt install python3-consul') python3-etcd"
# An agent must restart within 10 s. On a busy machine that requires a higher CPU share.
hosts "stores-$suite" --systemd always --cpu-shares 8192
within 60 on_all 'systemctl is-system-running' >/dev/null

start_agents() {
  in=/release on_all "$(doc_command docs/install.md 'dpkg --install')" || return
  on 1 "$(doc_command docs/install.md 'murmur cluster join-token --first')"
  for i in 2 3; do on 1 'cat join' | on $i 'cat >join'; done
  on 1 "$(doc_command docs/postgresql.md 'murmur access new')" >"$WORK/patroni-token"
  on 1 "murmur access new tokens root --role rows,operate --save"
  for i in 2 3; do on 1 'tar -c tokens -C ~ .murmur/token' | on $i 'tar -x; [ "$PWD" = ~ ] || cp -r .murmur ~'; done
  on_all "printf '%s\n' '$(doc_command docs/postgresql.md 'consul: ')' 'tokensFile: /etc/murmur/tokens' >>/etc/murmur/agent.yaml
    $(doc_command docs/security.md 'install -m 600 tokens')
    $(doc_command docs/install.md 'install -D -m 600'); $(doc_command docs/install.md 'systemctl enable')" || return
  within 120 on 1 'murmur status | grep "3 up"' && on 1 'murmur cluster bootstrap --wait'
}
check 'three agents form a ring' start_agents
install_config() { # FILE
  local text i
  text=$(cat "$1")
  for i in 1 2 3; do
    sed "s/pg1/pg$i/; s/10.0.0.1:/10.0.0.$i:/; s,/15/,/$version/,; /^  token:/d; s/^  host: 127.0.0.1:8500/&\n  token: $(cat "$WORK/patroni-token")/" <<<"$text" |
      on $i 'install -m 600 -o postgres /dev/stdin /etc/patroni/config.yml'
  done
}
start_servers() {
  on_all "$(doc_command docs/postgresql.md 'pg_dropcluster' | sed "s/15/$version/")" || return
  install_config "$CHECKOUT/examples/postgresql/patroni.yml"
  on_all "$(doc_command docs/postgresql.md 'systemctl enable --now patroni')" && await_all_roles
}
check 'Patroni starts a leader and two replicas' start_servers
create_account() {
  local primary
  primary=$(with_role Leader)
  printf 'secret\nsecret\n' | on "$primary" "$(doc_command docs/postgresql.md 'sudo -u postgres createuser')
    $(doc_command docs/postgresql.md 'sudo -u postgres createdb')" && sql 'create table sold (n int)' && write
}
check 'a new account can write to a new database through the documented URL' create_account

switchover() {
  local next
  next=$(with_role 'Sync Standby')
  on 1 "$(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml switchover')" && await_all_roles || return
  [ "$(with_role Leader)" = "$next" ] && write &&
    on 1 "$(doc_command docs/postgresql.md 'murmur explain database shop')" | grep "^shop: pg$next takes writes"
}
check 'a switchover promotes the synchronous standby' switchover
if [ "$(with_role Leader)" = 3 ]; then switchover >/dev/null 2>&1 || true; fi
reinit() { on 1 "$(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml reinit')" | grep 'completed' && await_all_roles; }
check 'a replica is reinitialized' reinit

no_write_fails() { # COMMAND...: succeeds if no write fails while it runs
  "$@" &
  local busy=$! lost=0
  while kill -0 $busy 2>/dev/null; do write >/dev/null || lost=1; sleep 1; done
  wait $busy && [ $lost = 0 ]
}
restart_command=$(doc_command docs/restart.md 'murmur drain --if-safe')
check 'the agents restart, and no write fails' no_write_fails on_all "timeout 720 bash -ec ${restart_command@Q}"
stop_agents_while_paused() {
  on 1 "$(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml pause')" && on_all 'systemctl stop murmur' || return
  sleep 40
  on_all 'systemctl start murmur' && await_all_roles && on 1 "$(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml resume')" && await_all_roles
}
check 'with Patroni paused, all agents stop for 40 s and no write fails' no_write_fails stop_agents_while_paused

no_store() {
  local primary others
  primary=$(with_role Leader) others=$(tr -d "$primary" <<<'1 2 3')
  for i in $others; do on "$i" 'systemctl stop murmur'; done
  within 90 doctor "$primary" '^!! shop accepts no writes' && within 15 eval '! write' &&
    { on "$primary" 'murmur explain database shop 2>&1 || true' | grep 'shop accepts no writes'; }
  local was=$?
  for i in $others; do on "$i" 'systemctl start murmur'; done
  within 120 write && await_all_roles && within 60 doctor_is_clean "$primary" && return $was
}
check 'doctor reports "shop accepts no writes" first while two agents are down' no_store
no_primary() {
  local primary standby replica
  primary=$(with_role Leader) standby=$(with_role 'Sync Standby') replica=$(with_role Replica)
  # Use SIGKILL, so that neither hands its role over to the third server.
  for i in $primary $standby; do on "$i" 'systemctl kill --signal KILL patroni; systemctl stop patroni'; done
  within 90 doctor "$replica" '^!! shop accepts no writes: it has no primary' && ! write || return
  on "$primary" 'systemctl start patroni' && within 120 write && on "$standby" 'systemctl start patroni' && await_all_roles
}
check 'doctor reports a missing primary if no replica may take over, and a restart fixes it' no_primary

back_up_and_restore() {
  local primary rows
  primary=$(with_role Leader) rows=$(sql 'select count(*) from sold')
  on "$primary" "$(doc_command docs/postgresql.md '(umask 077; sudo'); $(doc_command docs/postgresql.md '(umask 077; tar')
    $(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml show-config')
    sudo -u postgres dropdb shop; sudo -u postgres dropuser shop; $control edit-config --force --set ttl=40
    $(doc_command docs/postgresql.md 'sudo -u postgres psql')
    $(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml edit-config')
    $control show-config | grep -x 'ttl: 30'" && [ "$(sql 'select count(*) from sold')" = "$rows" ]
}
check 'restoring a backup recovers rows, account and settings' back_up_and_restore
add_second_database() {
  on_all "$(doc_command docs/postgresql.md "sed 's/shop/stock/"); $(doc_command docs/postgresql.md 'printf')
    $(doc_command docs/postgresql.md 'systemctl enable --now patroni@')" &&
    within 180 on 1 '[ "$(murmur explain database | grep -c ": pg. takes writes")" = 2 ]' &&
    on 1 'systemctl show patroni@stock --property After | grep murmur' && write
}
check 'a second database runs on the same agents' add_second_database
on_all 'systemctl disable --now patroni@stock' 2>/dev/null || true

migrate_store() { # SECTION HOST: switches Patroni to this configuration store
  local primary i
  primary=$(with_role Leader)
  on 1 "$(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml pause')" || return
  for i in $primary $(tr -d "$primary" <<<'1 2 3'); do
    on "$i" "sed -i -E '/^(consul|etcd3):/ { s/.*/$1:/; n; s/host: .*/host: $2/ }' /etc/patroni/config.yml; systemctl restart patroni" &&
      within 60 on "$i" "$(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml list') | grep '^| pg$i '" || return
  done
  within 30 eval "list | grep '$(doc_command docs/postgresql.md 'Maintenance mode')'" &&
    [ "$(with_role Leader)" = "$primary" ] && on 1 "$(doc_command docs/postgresql.md 'patronictl -c /etc/patroni/config.yml resume')" && await_all_roles && [ "$(with_role Leader)" = "$primary" ]
}
podman cp "$WORK/env/bin/etcd" "$space-1:/usr/local/bin/"
start_in_background 1 'etcd --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379'
check 'Patroni migrates to etcd, and no write fails' no_write_fails migrate_store etcd3 10.0.0.1:2379
check 'Patroni migrates from etcd, and no write fails' no_write_fails migrate_store consul 127.0.0.1:8500

connect_as_nobody() { on "$1" 'cd /; sudo -u nobody psql --no-password -U postgres -c "select 1"'; }
use_released_config() {
  on_all 'systemctl stop patroni; rm -r /var/lib/postgresql/shop' &&
    within 90 on 1 "printf 'shop\nYes I am aware\n' | $control remove shop" &&
    install_config <(git -C "$CHECKOUT" show 1ad6ef40:examples/postgresql/patroni.yml) && on_all 'systemctl start patroni' && await_all_roles &&
    create_account && for i in 1 2 3; do connect_as_nobody $i || return; done
}
check 'the previously released patroni.yml admits any local user' use_released_config
require_authentication() {
  for i in 1 2 3; do
    on $i "sed -i 's/^restapi:/&\n  authentication: { username: patroni, password: secret }/' /etc/patroni/config.yml
      $(doc_command docs/older-releases.md "sed -i '/^local/")
      $(doc_command docs/older-releases.md 'patronictl -c /etc/patroni/config.yml reload' | sed s/pg1/pg$i/)" &&
      within 60 eval "{ connect_as_nobody $i 2>&1 || true; } | grep 'Peer authentication failed'" || return
  done
  write && switchover
}
check 'the documented fix requires authentication, and a switchover still works' require_authentication
print_summary
