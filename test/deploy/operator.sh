#!/usr/bin/env bash
# Follows the operator pages in order, on one cluster with encryption, API tokens and TLS. Needs root and a build.
# shellcheck source=operator-hosts.sh
. "$(dirname "$0")/operator-hosts.sh"

# install_service NUMBER: needs the file join on the host. Racks r1 to r3 are filled in turn.
install_service() {
  on "$1" "$(doc_command docs/packages.md 'useradd')
    $(doc_command docs/packages.md 'install -D -m 644'); $(doc_command docs/packages.md 'install -m 644')
    echo 'rack: r$((($1 - 1) % 3 + 1))' >>/etc/murmur/agent.yaml"
  [ -z "${settings:-}" ] || on "$1" "echo '$settings' >>/etc/murmur/agent.yaml"
  [ ! -e "$(home "$1")/tokens" ] || install_tokens "$1"
  [ ! -e "$(home "$1")/api.crt" ] || { configure_tls "$1"; export_api "$1"; }
  on "$1" "$(doc_command docs/install.md 'install -D -m 600'); $(doc_command docs/install.md 'murmur agent --config')
    $(doc_command docs/install.md 'systemctl enable')"
}

install_tokens() {
  on "$1" "$(doc_command docs/security.md 'install -m 600 tokens')
    echo '$(doc_command docs/security.md 'tokensFile: ')' >>/etc/murmur/agent.yaml"
}

# create_certificate PATH OPTION...: writes PATH.crt and PATH.key.
create_certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -keyout "$1.key" -out "$1.crt" "${@:2}"
}

# issue_certificate NUMBER [ALTERNATIVE-NAME]: by default for the host's address alone.
issue_certificate() {
  create_certificate "$(home "$1")/api" -subj "/CN=db$1" -CA "$WORK/ca.crt" -CAkey "$WORK/ca.key" \
    -addext basicConstraints=CA:FALSE -addext "subjectAltName=${2:-IP:10.0.0.$1}"
}

# configure_tls NUMBER [LISTEN-ADDRESS]
configure_tls() {
  on "$1" "install -m 600 -o murmur api.crt api.key /etc/murmur; install -m 644 $WORK/ca.crt /etc/murmur"
  {
    doc_command docs/security.md 'api: '
    doc_command docs/security.md 'apiCert: '
    doc_command docs/security.md 'apiKey: '
  } | sed "s/10.0.0.1/${2:-10.0.0.$1}/" >>"$WORK/db$1/etc/murmur/agent.yaml"
}

# export_api NUMBER [HOST-NAME]
export_api() {
  {
    doc_command docs/security.md 'export MURMUR_API'
    doc_command docs/security.md 'export NODE_EXTRA_CA_CERTS'
  } | sed "s/10.0.0.1/${2:-10.0.0.$1}/" >"$WORK/db$1$(doc_command docs/security.md '/etc/profile.d/')"
}

# switch_to_tls NUMBER [LISTEN-ADDRESS HOST-NAME]
switch_to_tls() {
  configure_tls "$1" "${2:-}"
  on "$1" "$(doc_command docs/security.md 'murmur drain --if-safe')"
  export_api "$1" "${3:-}"
  on "$1" "$(doc_command docs/security.md 'murmur health')"
}

# start_cluster NUMBER...: the first host becomes the operator's.
start_cluster() {
  local host first
  operator=$1 members=("$@")
  for host; do create_host "$host"; done
  first=$(doc_command docs/install.md 'murmur cluster join-token --first')
  on "$1" "${first/10.0.0.1:7946,10.0.0.2:7946/10.0.0.$1:7946,10.0.0.$2:7946}"
  for host in "${@:2}"; do copy join "$1" "$host"; done
  settings=$(doc_command docs/install.md 'kv: ') together install_service "$@"
  within $LIMIT on "$1" "murmur status | grep '$# up'"
  on "$1" "$(doc_command docs/install.md 'sudo murmur cluster bootstrap')"
}

# prepare_host NUMBER: creates a host with the files that docs/nodes.md copies to a new node.
prepare_host() {
  create_host "$1"
  copy join 2 "$1"
  copy tokens 1 "$1"
}

# start_by_hand NUMBER COMMAND: runs a command of the manual on a new host.
start_by_hand() {
  prepare_host "$1"
  on "$1" "$2 --tokens-file tokens </dev/null >/var/agent.log 2>&1 &"
}

restart_safely() { on "$1" "$(doc_command docs/restart.md 'murmur drain --if-safe')"; }

# ---- The procedures ----

install_cluster() { start_cluster 1 2 3; }

write_first_rows() {
  on 1 "$(doc_command docs/keyspaces.md 'murmur keyspace create')"
  write_rows first
}

turn_on_authentication() {
  local host
  on 1 "$(doc_command docs/security.md 'murmur access new tokens alice')"
  for host in 2 3; do copy tokens 1 $host; done
  for host in 1 2 3; do install_tokens $host; restart_safely $host; done
  on 2 "murmur agent --config /etc/murmur/agent.yaml --check | grep -E 'authentication +API tokens|encryption +require' | wc -l | grep -x 2
    if murmur status; then exit 1; fi
    cd /; setpriv --reuid murmur --regid murmur --clear-groups murmur drain --check --wait $LIMIT
    setpriv --reuid 65534 --regid 65534 --clear-groups murmur drain 2>&1 | grep 'requires an API token'"
}

turn_on_tls() {
  local host probe throttle
  create_certificate "$WORK/ca" -subj /CN=ca
  for host in 1 2; do issue_certificate $host; switch_to_tls $host; done
  # db3 listens on all addresses, with a certificate for its name alone.
  on 3 "echo '10.0.0.3 db3' >>/etc/hosts"
  issue_certificate 3 DNS:db3
  switch_to_tls 3 0.0.0.0 db3
  # Without the variables, a command misses the agent.
  on 2 'if sudo murmur health; then exit 1; fi'
  probe=$(doc_command docs/restart.md 'curl ')
  on 2 "${probe% *} $(doc_command docs/restart.md '--cacert')"
  # This command goes on to the API of another host.
  throttle=$(doc_command docs/changes.md 'murmur config set streamThroughput')
  on 1 "${throttle/NODE/db2}"
}

add_a_node() {
  local command
  command=$(doc_command docs/nodes.md 'sudo murmur cluster join-token')
  on 2 "$(doc_command docs/nodes.md 'sudo -i') ${command#sudo }"
  start_by_hand 4 "$(doc_command docs/nodes.md 'murmur agent --name db4')"
  on 1 "$(doc_command docs/nodes.md 'murmur wait --normal')"
  members+=(4)
}

add_three_nodes() {
  local host window
  window=$(doc_command docs/nodes.md 'murmur config set batchWindow')
  # A shorter window, because the test would only sit it out.
  on 1 "${window/ 30 / 5 }"
  for host in 5 6 7; do prepare_host $host; done
  # db7 keeps the default API, so that the later procedures also run without TLS.
  for host in 5 6; do issue_certificate $host; done
  together install_service 5 6 7
  members+=(5 6 7)
  await_settled
  on 1 "$(doc_command docs/nodes.md 'murmur config reset batchWindow')"
}

replace_a_node() {
  kill -KILL "$(cat "$WORK/db4/pid")"
  within $LIMIT on 1 'murmur status | grep ^DN'
  start_by_hand 8 "$(doc_command docs/nodes.md 'murmur agent --name db8')"
  on 1 "$(doc_command docs/nodes.md 'murmur wait --normal db8')"
  members=(1 2 3 5 6 7 8)
}

decommission_a_node() {
  local preview command
  preview=$(doc_command docs/nodes.md 'murmur decommission db5 --dry-run')
  command=$(doc_command docs/nodes.md 'murmur decommission db5 --if-needed')
  on 1 "${preview/db5/db8}; ${command/db5/db8}"
  members=(1 2 3 5 6 7)
}

change_replication() {
  local findings
  on 1 "$(doc_command docs/keyspaces.md 'murmur keyspace alter shop --replication dc1=5 --dry-run')
    $(doc_command docs/keyspaces.md 'murmur keyspace alter shop --replication dc1=5 --wait')"
  # Tokens that are even for three replicas need not be even for five.
  findings=$(await_settled ring.uneven)
  [ -z "$findings" ] || on 1 "$(doc_command docs/keyspaces.md 'murmur rebalance --wait')"
}

back_up() {
  on 1 "$(doc_command docs/backup.md 'murmur snapshot save')"
  on 1 "$(doc_command docs/backup.md 'murmur snapshot list')"
  mkdir "$WORK/backup"
  cp "$(home 1)"/*.snapshot "$WORK/backup/blue.snapshot"
  cp "$(home 1)/rows.csv" "$WORK/backup"
}

# Installs the same build again, on one host for each method. test/released covers clusters with two versions.
upgrade() {
  local host
  for host in 2 3 7; do
    on "$host" "sudo sh $WORK/murmur/package.sh stop; [ ! -e /var/murmur.pid ]; sudo sh $WORK/murmur/package.sh start"
  done
  restart_safely 5
  on 1 "$(doc_command docs/upgrade.md 'murmur status --versions')"
}

stop_service() { on "$1" "$(doc_command docs/restart.md 'systemctl stop murmur')"; }

stop_and_start_in_order() {
  local host
  together stop_service "${members[@]}"
  for host in "${members[@]}"; do on "$host" "$(doc_command docs/restart.md 'systemctl start murmur')"; done
  for host in "${members[@]}"; do on "$host" "$(doc_command docs/restart.md 'murmur health --wait')" || return; done
}

restore_into_a_new_cluster() {
  together stop_service "${members[@]}"
  start_cluster 11 12 13
  await_settled
  cp "$WORK"/backup/* "$(home 11)"
  on 11 "$(doc_command docs/keyspaces.md 'murmur keyspace create'); $(doc_command docs/backup.md 'murmur snapshot restore')"
}

install_command
create_bridge
for procedure in install_cluster write_first_rows turn_on_authentication turn_on_tls add_a_node add_three_nodes \
  replace_a_node decommission_a_node change_replication back_up upgrade stop_and_start_in_order restore_into_a_new_cluster; do
  step $procedure
done
print_summary
