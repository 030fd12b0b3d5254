# Hosts for the script that sources this file, which it restarts in private namespaces. Each host is a set of
# namespaces with its own /etc and /var. After each step, every replica has every row and the doctor finds
# nothing. The first failure ends the script.
# shellcheck shell=bash
[ -n "${APART:-}" ] || APART=1 exec unshare --mount --net --pid --fork --kill-child --mount-proc bash "$0" "$@"
node=$(readlink -f "$(command -v node)")
mount -t tmpfs -o mode=755 run /run
umask 022
WORK=/run/operator
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=../harness/namespaces.sh
. "$scripts/../harness/namespaces.sh"

# A limit for each command and each wait, far above what a busy machine needs.
LIMIT=240

# Installs the command where the user murmur can read it, wherever the checkout is.
install_command() {
  mkdir -p "$WORK"/{bin,murmur/node_modules} /run/systemd/system
  cp -r --no-preserve=mode "$CHECKOUT"/{dist,package.json,deploy/package.sh,test/deploy/await-settled.mjs} "$WORK/murmur"
  mount --bind "$CHECKOUT/node_modules" "$WORK/murmur/node_modules"
  install "$node" "$scripts"/stand-ins/* "$WORK/bin"
  printf '#!/bin/sh\nexec node %s "$@"\n' "$WORK/murmur/dist/murmur.js" | install /dev/stdin "$WORK/bin/murmur"
}

home() { echo "$WORK/db$1/var/home"; }

# create_host NUMBER: creates db1 at 10.0.0.1, and so on.
create_host() {
  local root=$WORK/db$1
  create_namespace "db$1" "10.0.0.$1"
  mkdir -p "$root"/{etc/{profile.d,systemd/system},var/{home,lib,log}}
  touch "$root/etc/profile.d/murmur.sh"
  echo 'root:x:0:0::/var/root:/bin/sh' >"$root/etc/passwd"
  echo 'root:x:0:' >"$root/etc/group"
  echo 'USERGROUPS_ENAB yes' >"$root/etc/login.defs"
  echo '127.0.0.1 localhost' >"$root/etc/hosts"
  cp "$CHECKOUT"/{examples/agent.yaml,deploy/murmur.service} "$(home "$1")"
  ip netns exec "db$1" unshare --mount --uts --pid --fork --kill-child --mount-proc bash -ec "
    echo db$1 >/proc/sys/kernel/hostname; mount --bind $root/etc /etc; mount --bind $root/var /var
    touch $root/booted; while :; do sleep 1000; done" </dev/null >/dev/null 2>&1 &
  echo $! >"$root/pid"
  disown
  until [ -e "$root/booted" ]; do kill -0 "$(cat "$root/pid")"; sleep 0.05; done
}

# on NUMBER SCRIPT: logs in to that host as root, and runs the script. Only db1 has the operator's API token.
on() {
  local pid
  pid=$(cat "$WORK/db$1/pid")
  echo "db$1# $2" >&2
  timeout $LIMIT nsenter --target "$pid" --mount --net --uts --pid="/proc/$pid/ns/pid_for_children" \
    env -i HOME=/var/home PATH="$WORK/bin:/usr/sbin:/usr/bin:/sbin:/bin" bash -ec "cd; . /etc/profile.d/murmur.sh; $2"
}

# together FUNCTION NUMBER...: calls the function for all hosts at once.
together() {
  local host pid pids=()
  for host in "${@:2}"; do "$1" "$host" & pids+=($!); done
  for pid in "${pids[@]}"; do wait "$pid"; done
}

copy() { cp "$(home "$2")/$1" "$(home "$3")"; } # FILE FROM TO

# The host on which the operator works, and the nodes that its cluster should have.
operator=1 members=()

# await_settled [TOLERATED-CODE...]: one process polls, because each `murmur status` would start another.
await_settled() {
  on $operator "node $WORK/murmur/await-settled.mjs $WORK/murmur/dist/client/index.js ${#members[@]} $*"
}

# run_procedure FUNCTION [CHECK]: shows the output of both only if one fails.
run_procedure() {
  local from=$SECONDS
  trap 'report_failure '"$1" EXIT
  { "$1"; "${2:-true}" "$1"; } >"$WORK/step.log" 2>&1
  trap - EXIT
  passed=$((passed + 1))
  echo "ok      $1 ($((SECONDS - from)) s)"
} 3>&1

# step FUNCTION: runs a procedure, and checks the cluster afterwards. Then it writes more rows.
step() { run_procedure "$1" check_cluster; }

check_cluster() { # PREFIX
  await_settled
  if [ -e "$(home $operator)/rows.csv" ]; then
    on $operator 'murmur kv verify shop rows.csv --consistency ALL'
    write_rows "$1"
  fi
}

report_failure() {
  echo "FAILED  $1"
  tail -n 40 "$WORK/step.log"
  tail -n 8 "$WORK"/db*/var/agent.log
} >&3

write_rows() { # PREFIX
  seq 200 | sed "s/.*/$1-&,value-&/" | tee -a "$(home $operator)/rows.csv" >"$(home $operator)/new.csv"
  on $operator 'murmur kv import shop new.csv'
}
