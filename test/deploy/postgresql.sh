#!/usr/bin/env bash
# docs/postgresql.md on three hosts with systemd and the .deb of the release: postgresql.sh bookworm|trixie
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
suite=$1
version=$([ "$suite" = bookworm ] && echo 15 || echo 17)
control='patronictl -c /etc/patroni/config.yml'
list() { on 1 "$(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml list')"; }
with_role() { list | sed -n "s/^| pg\([123]\) .*| $1 .*\(running\|streaming\).*/\1/p" | grep .; }
whole() { within 180 eval 'with_role Leader && with_role "Sync Standby" && with_role Replica' || ! list; }
url=$(said docs/postgresql.md 'postgresql://')
sql() { on "${by:-1}" "PGPASSWORD=secret PGCONNECT_TIMEOUT=3 timeout 10 psql '$url' -XAtc '$1'"; }
write() { sql 'insert into sold values (1)'; }
doctor() { on "$1" 'murmur doctor' | grep -m 1 '^!! \|^ - ' | grep "$2"; }
# That an agent stood still tells of the machine.
well() { on "$1" 'murmur doctor >said || true; grep "No problems found\|node.stalled" said && ! grep "^ - \|^!!" said | grep -v node.stalled'; }

booted "$suite"
image_with "postgresql-$suite" "host-$suite" "$(said docs/postgresql.md 'apt install postgresql')"
image_with "stores-$suite" "postgresql-$suite" "$(said docs/postgresql.md 'apt install python3-consul') python3-etcd"
# An agent has 10 s for a restart: on a busy machine it gets them only before other processes.
hosts "stores-$suite" --systemd always --cpu-shares 8192
within 60 on_all 'systemctl is-system-running' >/dev/null

agents() {
  in=/release on_all "$(said docs/install.md 'dpkg --install')" || return
  on 1 "$(said docs/install.md 'murmur cluster join-token --first')"
  for i in 2 3; do on 1 'cat join' | on $i 'cat >join'; done
  on_all "echo '$(said docs/postgresql.md 'consul: ')' >>/etc/murmur/agent.yaml
    $(said docs/install.md 'install -D -m 600'); $(said docs/install.md 'systemctl enable')" || return
  within 120 on 1 'murmur status | grep "3 up"' && on 1 'murmur cluster found --wait'
}
check 'three agents' agents
configured() { # FILE
  local text i
  text=$(cat "$1")
  for i in 1 2 3; do
    sed "s/pg1/pg$i/; s/10.0.0.1:/10.0.0.$i:/; s,/15/,/$version/," <<<"$text" |
      on $i 'install -m 600 -o postgres /dev/stdin /etc/patroni/config.yml'
  done
}
servers() {
  on_all "$(said docs/postgresql.md 'pg_dropcluster' | sed "s/15/$version/")" || return
  configured "$CHECKOUT/examples/postgresql/patroni.yml"
  on_all "$(said docs/postgresql.md 'systemctl enable --now patroni')" && whole
}
check 'a leader and two replicas' servers
account() {
  local primary
  primary=$(with_role Leader)
  printf 'secret\nsecret\n' | on "$primary" "$(said docs/postgresql.md 'sudo -u postgres createuser')
    $(said docs/postgresql.md 'sudo -u postgres createdb')" && sql 'create table sold (n int)' && write
}
check 'a database, an account, and its URL' account

switchover() {
  local next
  next=$(with_role 'Sync Standby')
  on 1 "$(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml switchover')" && whole || return
  [ "$(with_role Leader)" = "$next" ] && write &&
    on 1 "$(said docs/postgresql.md 'murmur explain database shop')" | grep "^shop: pg$next takes writes"
}
check 'a switchover' switchover
if [ "$(with_role Leader)" = 3 ]; then switchover >/dev/null 2>&1 || true; fi
reinit() { on 1 "$(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml reinit')" | grep 'completed' && whole; }
check 'a replica is copied anew' reinit

writing() { # COMMAND...: no write fails meanwhile
  "$@" &
  local busy=$! lost=0
  while kill -0 $busy 2>/dev/null; do write >/dev/null || lost=1; sleep 1; done
  wait $busy && [ $lost = 0 ]
}
check 'the agents restart, and no write fails' writing on_all "$(said docs/postgresql.md 'murmur drain --check')"
paused() {
  on 1 "$(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml pause')" && on_all 'systemctl stop murmur' || return
  sleep 40
  on_all 'systemctl start murmur' && whole && on 1 "$(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml resume')" && whole
}
check 'in a pause all agents are away for 40 s, and no write fails' writing paused

no_store() {
  local primary others
  primary=$(with_role Leader) others=$(tr -d "$primary" <<<'1 2 3')
  for i in $others; do on "$i" 'systemctl stop murmur'; done
  within 90 doctor "$primary" '^!! shop accepts no writes' && within 15 eval '! write' &&
    { on "$primary" 'murmur explain database shop 2>&1 || true' | grep 'shop accepts no writes'; }
  local was=$?
  for i in $others; do on "$i" 'systemctl start murmur'; done
  within 120 write && whole && within 60 well "$primary" && return $was
}
check 'without two agents the doctor begins with "shop accepts no writes", until they are back' no_store
no_primary() {
  local primary standby replica
  primary=$(with_role Leader) standby=$(with_role 'Sync Standby') replica=$(with_role Replica)
  # Neither hands its part to the third.
  for i in $primary $standby; do on "$i" 'systemctl kill --signal KILL patroni; systemctl stop patroni'; done
  within 90 doctor "$replica" '^!! shop accepts no writes: it has no primary' && ! write || return
  on "$primary" 'systemctl start patroni' && within 120 write && on "$standby" 'systemctl start patroni' && whole
}
check 'so it does where no replica may take over, and its advice helps' no_primary

restored() {
  local primary rows
  primary=$(with_role Leader) rows=$(sql 'select count(*) from sold')
  on "$primary" "$(said docs/postgresql.md '(umask 077; sudo'); $(said docs/postgresql.md '(umask 077; tar')
    $(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml show-config')
    sudo -u postgres dropdb shop; sudo -u postgres dropuser shop; $control edit-config --force --set ttl=40
    $(said docs/postgresql.md 'sudo -u postgres psql')
    $(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml edit-config')
    $control show-config | grep -x 'ttl: 30'" && [ "$(sql 'select count(*) from sold')" = "$rows" ]
}
check 'a backup brings rows, account and settings back' restored
second() {
  on_all "$(said docs/postgresql.md "sed 's/shop/stock/"); $(said docs/postgresql.md 'printf')
    $(said docs/postgresql.md 'systemctl enable --now patroni@')" &&
    within 180 on 1 '[ "$(murmur explain database | grep -c ": pg. takes writes")" = 2 ]' &&
    on 1 'systemctl show patroni@stock --property After | grep murmur' && write
}
check 'a second database' second
on_all 'systemctl disable --now patroni@stock' 2>/dev/null || true

moved() { # SECTION HOST: in place of the other store
  local primary i
  primary=$(with_role Leader)
  on 1 "$(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml pause')" || return
  for i in $primary $(tr -d "$primary" <<<'1 2 3'); do
    on "$i" "sed -i -E '/^(consul|etcd3):/ { s/.*/$1:/; n; s/host: .*/host: $2/ }' /etc/patroni/config.yml; systemctl restart patroni" &&
      within 60 on "$i" "$(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml list') | grep '^| pg$i '" || return
  done
  within 30 eval "list | grep '$(said docs/postgresql.md 'Maintenance mode')'" &&
    [ "$(with_role Leader)" = "$primary" ] && on 1 "$(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml resume')" && whole && [ "$(with_role Leader)" = "$primary" ]
}
podman cp "$WORK/env/bin/etcd" "$space-1:/usr/local/bin/"
started 1 'etcd --listen-client-urls http://10.0.0.1:2379 --advertise-client-urls http://10.0.0.1:2379'
check 'a move to etcd, and no write fails' writing moved etcd3 10.0.0.1:2379
check 'a move from etcd, and no write fails' writing moved consul 127.0.0.1:8500

as_anybody() { on "$1" 'cd /; sudo -u nobody psql --no-password -U postgres -c "select 1"'; }
earlier() {
  on_all 'systemctl stop patroni; rm -r /var/lib/postgresql/shop' &&
    within 90 on 1 "printf 'shop\nYes I am aware\n' | $control remove shop" &&
    configured <(git -C "$CHECKOUT" show 1ad6ef40:examples/postgresql/patroni.yml) && on_all 'systemctl start patroni' && whole &&
    account && for i in 1 2 3; do as_anybody $i || return; done
}
check 'the earlier patroni.yml lets everybody in' earlier
closed() {
  for i in 1 2 3; do
    on $i "sed -i 's/^restapi:/&\n  authentication: { username: patroni, password: secret }/' /etc/patroni/config.yml
      $(said docs/postgresql.md "sed -i '/^local/")
      $(said docs/postgresql.md 'patronictl -c /etc/patroni/config.yml reload' | sed s/pg1/pg$i/)" &&
      within 60 eval "{ as_anybody $i 2>&1 || true; } | grep 'Peer authentication failed'" || return
  done
  write && switchover
}
check 'the two lines end that, and a switchover works after them' closed
verdict
