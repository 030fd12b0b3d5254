# Shared by the scenarios in this directory: runs agents in network namespaces (n1, n2, ...) joined
# by a bridge. Needs root. MURMUR overrides the command, by default this checkout's dist/murmur.js.
# Each scenario has its own PID and mount namespaces, which are freed when it exits.
[ -n "${APART:-}" ] || APART=1 exec unshare --mount --pid --fork --kill-child sh "./${0##*/}" "$@"
mount -t proc proc /proc && mount -t tmpfs run /run
MURMUR=${MURMUR:-$(cd ../../.. && pwd)/dist/murmur.js}
unset MURMUR_API
. ../../harness/namespaces.sh
work=/run/work
mkdir "$work"
count=0
at() { date +%s.%N | cut -c8-14; }

# hosts COUNT [SETTINGS...]: creates the hosts and starts an agent on each.
hosts() {
  count=$1; shift; settings=$*
  create_bridge
  for i in $(seq "$count"); do
    create_namespace n$i 10.78.0.$i
    start $i
  done
  until murmur 1 lock begin --try -- true 2>/dev/null; do sleep 0.3; done
}

# start HOST: starts the host's agent with real-time priority, to imitate an otherwise idle host.
start() {
  skew=; [ "$1" = 1 ] && [ -n "${AHEAD:-}" ] && skew="env LD_PRELOAD=$AHEAD JUDGE_CLOCK=$work/ahead"
  # shellcheck disable=SC2086
  ip netns exec n$1 chrt -r 20 $skew node "$MURMUR" agent --name n$1 --bind 10.78.0.$1:7946 --data-dir "$work/n$1" \
    --seeds 10.78.0.1:7946,10.78.0.2:7946 --expect "$count" --encryption off $settings >>"$work/n$1.log" 2>&1 &
  eval "pid$1=$!"
}

# pid HOST: prints the PID of the host's agent.
pid() { eval "echo \$pid$1"; }

# murmur HOST ARGS...: runs the CLI on that host.
murmur() { on=$1; shift; ip netns exec n$on node "$MURMUR" "$@"; }


# The command to run under `murmur lock`. It takes 0.75 s to clean up after SIGTERM.
cat >"$work/job.sh" <<'JOB'
at() { date +%s.%N | cut -c8-14; }
trap 'end=1' TERM
echo $$ >"$1.pid"
echo "$(at) the command runs, with token $MURMUR_TOKEN" >>"$1"
while [ -z "$end" ]; do sleep 0.02; done
echo "$(at) the command receives SIGTERM" >>"$1"
for i in $(seq 35); do sleep 0.02; echo "$(at) the command still works" >>"$1"; done
JOB

# job HOST: runs that command under the lock, and returns once it has started.
job() {
  : >"$work/timeline"
  ip netns exec n$1 chrt -r 20 node "$MURMUR" lock deploy -- chrt -o 0 sh "$work/job.sh" "$work/timeline" 2>/dev/null &
  job=$!
  until grep -q runs "$work/timeline"; do sleep 0.05; done
}

# contend HOST: requests the same lock on that host, in the background, until it is granted.
contend() {
  ip netns exec n$1 chrt -r 20 node -e '
    const request = async () => {
      for (;;) try {
        const { body } = await fetch("http://127.0.0.1:7980/v1/locks/deploy", { method: "POST" })
        for await (const line of body.pipeThrough(new TextDecoderStream()))
          if (line.includes("granted")) return line
      } catch { await new Promise((again) => setTimeout(again, 10)) }
    }
    request().then((line) => {
      console.log(`${(Date.now() / 1000).toFixed(3).slice(-7)} another program has the lock: ${line.trim()}`)
      setTimeout(() => process.exit(), 200)
    })' >>"$work/timeline" &
  contend=$!
}

# print_timeline: waits for the holder and the contender, then prints the events in order.
print_timeline() { wait "$job" "$contend"; sort "$work/timeline" | grep -v 'still works'; sort "$work/timeline" | grep 'still works' | tail -1; }
