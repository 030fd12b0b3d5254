#!/usr/bin/env bash
# Runs examples/ansible with ansible-core. Needs root and a build. --short runs each task, on fewer hosts, and kills no run.
# shellcheck source=operator-hosts.sh
. "$(dirname "$0")/operator-hosts.sh"

inventory=$WORK/inventory.yml
export LC_ALL=C.UTF-8 ANSIBLE_HOME=$WORK/ansible ANSIBLE_REMOTE_USER=root ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3
export ANSIBLE_SSH_EXECUTABLE=$WORK/bin/ssh ANSIBLE_SSH_TRANSFER_METHOD=piped ANSIBLE_PIPELINING=true
# In this report, a task that changed something counts as a failure.
export ANSIBLE_CALLBACKS_ENABLED=junit JUNIT_FAIL_ON_CHANGE=true JUNIT_OUTPUT_DIR=$WORK/report
# By default, Ansible polls its workers every millisecond.
export ANSIBLE_CONFIG=$WORK/ansible.cfg
printf '[defaults]\ninternal_poll_interval = 0.05\n' >"$ANSIBLE_CONFIG"

play() {
  rm -rf "$JUNIT_OUTPUT_DIR"
  ansible-playbook -i "$inventory" -e murmur_timeout=$LIMIT "$@" "$CHECKOUT/examples/ansible/ring.yml" </dev/null
}

fails() { if "$@"; then return 1; fi; }
reports_changes() { grep -q '<failure' "$JUNIT_OUTPUT_DIR"/*.xml; }
read_info() { on "$1" 'murmur info --json' | node -p "JSON.parse(fs.readFileSync(0)).$2"; } # NUMBER FIELD
is_stopped() { [ ! -e "$WORK/db$1/var/murmur.pid" ]; }
list_pids() { grep . "$WORK"/db*/var/murmur.pid; }
describe_state() { read_info $operator epoch; list_pids; cat "$WORK"/db*/etc/murmur/agent.yaml; }

list_descendants() {
  local child
  for child in $(pgrep -P "$1"); do echo "$child"; list_descendants "$child"; done
}

# play_and_kill SUBCOMMAND [CONDITION...]: kills Ansible and its commands in the task that runs this subcommand of
# murmur, once the condition holds or the subcommand has ended. A hook keeps the task from ending first.
play_and_kill() {
  local pid
  install -D /dev/stdin "$WORK/hooks/murmur" <<END
#!/bin/sh
[ "\$1" = $1 ] || exec $WORK/bin/murmur "\$@"
touch $WORK/hooks/started
$WORK/bin/murmur "\$@" || exit
touch $WORK/hooks/ended
sleep $LIMIT
END
  play & pid=$!
  until [ -e "$WORK/hooks/ended" ] || { [ $# -gt 1 ] && [ -e "$WORK/hooks/started" ] && "${@:2}"; }; do
    kill -0 $pid
    sleep 0.5
  done
  # shellcheck disable=SC2046
  kill -KILL $pid $(list_descendants $pid) || true
  fails wait $pid
  rm -r "$WORK/hooks"
}

# install_host NUMBER: leaves the host as the package does.
install_host() {
  create_host "$1"
  on "$1" "$(doc_command docs/packages.md 'useradd')
    $(doc_command docs/packages.md 'install -D -m 644'); $(doc_command docs/packages.md 'install -m 644')"
}

list_new_host() { # NUMBER RACK
  install_host "$1"
  sed -i "/^  vars:/i\\    db$1: { ansible_host: 10.0.0.$1, murmur_rack: $2 }" "$inventory"
}

unlist_host() { sed -i "/^    db$1:/d" "$inventory"; }

list_as_retired() { # NUMBER [SUCCESSOR-NUMBER]
  unlist_host "$1"
  echo "    db$1: { ansible_host: 10.0.0.$1${2:+, murmur_successor: db$2} }" >>"$inventory"
}

# The node has left, its service is off for good, and its data is still there.
check_retired() {
  within $LIMIT is_stopped "$1"
  on "$1" 'ls /var/lib/murmur/left /var/lib/murmur/rows/CURRENT; ! systemctl is-enabled murmur -l'
}

install_hosts() {
  operator=2 members=(1 2 3)
  cp "$CHECKOUT/examples/ansible/inventory.yml" "$inventory"
  for host in 1 2 3; do install_host $host; done
  on 1 "$(doc_command docs/install.md 'murmur cluster join-token --first'); mv join $WORK"
}

# ---- The steps ----

build_a_ring() {
  play
  reports_changes
  write_rows first
}

bootstrap_only_with_all_hosts_and_after_a_kill() {
  fails play --limit db1,db2 -e murmur_timeout=5
  mv "$WORK"/db3/{pid,unreachable}
  fails play
  mv "$WORK"/db3/{unreachable,pid}
  [ "$(read_info 1 epoch) $(read_info 2 epoch)" = 'null null' ]
  play_and_kill cluster
  build_a_ring
}

change_nothing() { # [OPTION...]
  local before
  before=$(describe_state)
  play "$@"
  fails reports_changes
  [ "$(describe_state)" = "$before" ]
}

refuse_another_rack() {
  local before
  before=$(describe_state)
  fails play -e murmur_rack=r9
  [ "$(describe_state)" = "$before" ]
}

add_a_host() {
  list_new_host 4 r3
  play
  on 4 'murmur wait --normal db4 --timeout 0'
  members+=(4)
}

restart_after_a_kill() {
  local before
  before=$(list_pids)
  sed -i 's/murmur_revision: 1/murmur_revision: 2/' "$inventory"
  play_and_kill drain
  within $LIMIT is_stopped 1
  play
  fails grep -Fx "$before" <(list_pids)
}

is_leaving() { on $operator 'murmur status --state leaving --json' | grep -q "\"name\": *\"db$1\""; }

exchange_after_a_kill() {
  # These rows and this limit make the exchange outlast the start of the next run.
  node -e 'for (let i = 0; i < 2000; i++) console.log(`large-${i},${crypto.randomBytes(15000).toString("hex")}`)' >"$WORK/large.csv"
  on $operator "murmur kv import shop $WORK/large.csv"
  on 1 'murmur config set streamThroughput 1 --node db1 --if-needed'
  list_new_host 5 r1
  list_as_retired 1 5
  play_and_kill decommission is_leaving 1
  play
  check_retired 1
  on $operator "murmur kv verify shop $WORK/large.csv --consistency ALL"
  members=(2 3 4 5)
}

keep_an_unlisted_host() {
  unlist_host 4
  change_nothing
}

retire_a_host_only_while_it_is_up() {
  list_as_retired 4
  on 4 'systemctl stop murmur'
  fails play --limit db4
  on 4 'systemctl start murmur'
  await_settled ring.uneven
  play
  check_retired 4
  members=(2 3 5)
}

# The commands go to a standby agent, because no member stays. Afterwards, the old hosts are unreachable.
exchange_all_hosts() {
  local host
  for host in "${members[@]}"; do
    list_new_host "1$host" "$(read_info "$host" rack)"
    list_as_retired "$host" "1$host"
  done
  play
  for host in "${members[@]}"; do check_retired "$host"; mv "$WORK/db$host"/{pid,unreachable}; done
  copy rows.csv $operator 1$operator
  operator=1$operator members=("${members[@]/#/1}")
}

restart_one_host_and_exchange_another() {
  local before
  before=$(list_pids)
  sed -i 's/murmur_rack: r3/&, murmur_revision: 2/' "$inventory"
  list_new_host 4 r1
  list_as_retired 1 4
  play --limit '!db2'
  check_retired 1
  [ "$(list_pids | grep -Fx "$before")" = "$(grep /db2/ <<<"$before")" ]
  members=(2 3 4)
}

repeat_the_exchange() { change_nothing --limit db1,db4; }

case ${1:-} in
  --short) steps=(build_a_ring restart_one_host_and_exchange_another repeat_the_exchange) ;;
  '')
    steps=(bootstrap_only_with_all_hosts_and_after_a_kill change_nothing refuse_another_rack add_a_host
      restart_after_a_kill exchange_after_a_kill keep_an_unlisted_host retire_a_host_only_while_it_is_up
      exchange_all_hosts change_nothing)
    ;;
  *) echo "Usage: $0 [--short]" >&2; exit 2 ;;
esac
install_command
create_bridge
install_hosts
for procedure in "${steps[@]}"; do step "$procedure"; done
print_summary
