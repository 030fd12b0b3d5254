#!/bin/sh
# Installs or upgrades an agent on each host of a list, one after another: docs/packages.md.
set -eu

usage() {
  cat <<'END'
Usage: deploy/fleet.sh [--new [--ignore-silent-seeds]] [--dry-run]
                       [--wait SECONDS] FOLDER

Installs or upgrades the agent on each host, one host at a time.

Files in FOLDER:
  hosts       one line per host: its SSH address, then its own settings
              (example: 10.0.0.1 rack=r1)
  agent.yaml  settings shared by all hosts
  keyring     optional: encryption keys, copied to /etc/murmur
  tokens      optional: API tokens, copied to /etc/murmur
  join        optional: the join token, copied to /etc/murmur
  ca.crt      optional: the private CA of the API certificates, copied likewise

Options:
  --new           create an encrypted cluster: write FOLDER/join and bootstrap
                  the ring. Anyone who can read that file can join the cluster.
  --ignore-silent-seeds
                  with --new: also bootstrap while a seed does not respond. If
                  that host has a ring, this creates a second one.
  --dry-run       print the planned changes without applying them
  --wait SECONDS  how long to wait until a running agent is safe to stop
                  (default: 600)

Hosts that are up to date are skipped, so it is safe to rerun after an error.

Environment:
  SSH  the remote shell, called as $SSH HOST COMMAND
       (default: ssh -o BatchMode=yes)
END
}

fail() {
  echo "fleet.sh: $1" >&2
  exit "${2:-1}"
}

# Formats HOST:PORT. An IPv6 address needs brackets here, which the SSH address does not have.
address() {
  case $1 in *:*) echo "[$1]:$2" ;; *) echo "$1:$2" ;; esac
}

# read_field NAME: prints a field of the JSON object on standard input.
read_field() { node -p 'JSON.parse(fs.readFileSync(0, "utf8"))[process.argv[1]]' "$1"; }

action=install wait=600 folder='' new=no bootstrap=found
while [ $# -gt 0 ]; do
  case $1 in
    --dry-run) action=plan ;;
    --new) new=yes ;;
    --ignore-silent-seeds) bootstrap=found-ignoring-seeds ;;
    --wait) shift; wait=${1:-} ;;
    --help) usage; exit 0 ;;
    -*) fail "unknown option $1; see deploy/fleet.sh --help" 2 ;;
    *) [ -z "$folder" ] || fail 'expected exactly one folder; see deploy/fleet.sh --help' 2; folder=$1 ;;
  esac
  shift
done
case $wait in '' | *[!0-9]*) fail '--wait must be a whole number of seconds' 2 ;; esac
[ "$bootstrap" = found ] || [ "$new" = yes ] || fail '--ignore-silent-seeds needs --new' 2
[ -n "$folder" ] || { usage >&2; exit 2; }
for file in hosts agent.yaml; do
  [ -r "$folder/$file" ] || fail "cannot read $folder/$file; see deploy/fleet.sh --help" 2
done

deploy=$(cd "$(dirname "$0")" && pwd)
ssh=${SSH:-ssh -o BatchMode=yes}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

"$deploy/pack.sh" "$work/release"
# Sort in a fixed locale, so that a release has the same checksum on every machine.
sum=$(cd "$work/release" && find . -type f | LC_ALL=C sort | xargs cksum | cksum)
release=$("$work/release/dist/murmur.js" --version)-${sum%% *}
tar -czf "$work/release.tar.gz" -C "$work/release" .

# stage_files HOST SETTINGS: collects the host's configuration and service files in $work/host.
stage_files() {
  rm -rf "$work/host"
  mkdir -m 700 "$work/host"
  # Per-host settings override shared ones, including multi-line lists.
  names=' '
  for pair in $2; do names="$names${pair%%=*} "; done
  {
    awk -v own="$names" '
      /^[^ \t#-]/ { is_own = index(own, " " substr($0, 1, index($0, ":") - 1) " ") }
      /^#/ || !is_own' "$folder/agent.yaml"
    for pair in $2; do echo "${pair%%=*}: ${pair#*=}"; done
  } >"$work/host/agent.yaml"
  if [ -e "$join" ]; then
    cp "$join" "$work/host/join"
    grep -q '^join:' "$work/host/agent.yaml" || echo 'join: /etc/murmur/join' >>"$work/host/agent.yaml"
  fi
  for file in keyring tokens ca.crt; do
    if [ -e "$folder/$file" ]; then cp "$folder/$file" "$work/host"; fi
  done
  token=${MURMUR_TOKEN_FILE:-$HOME/.murmur/token}
  if [ -r "$token" ]; then cp "$token" "$work/host/token"; fi
  cp "$deploy/murmur.service" "$deploy/host.sh" "$deploy/package.sh" "$work/host"
}

grep -v '^ *\(#\|$\)' "$folder/hosts" >"$work/hosts" || fail "$folder/hosts lists no hosts" 2

# The join token of a new cluster lists all of its hosts as seeds.
join=$folder/join
if [ "$new" = yes ] && [ ! -e "$join" ]; then
  if [ "$action" = plan ]; then join=$work/join; fi
  first=''
  while read -r host own; do
    stage_files "$host" "$own"
    "$work/release/dist/murmur.js" agent --config "$work/host/agent.yaml" --check --json >"$work/check" || exit 2
    bind=$(read_field bind <"$work/check")
    first=$first,$(address "${host#*@}" "${bind##*:}")
  done <"$work/hosts"
  cluster=$(read_field cluster <"$work/check")
  "$work/release/dist/murmur.js" cluster join-token --quiet --first "${first#,}" --cluster "$cluster" >"$work/code"
  mv "$work/code" "$join"
fi

# Validate the settings of all hosts before changing any host.
while read -r host own; do
  stage_files "$host" "$own"
  "$work/release/dist/murmur.js" agent --config "$work/host/agent.yaml" --check >/dev/null ||
    fail "invalid settings for $host; no host was changed" 2
done <"$work/hosts"

# send HOST ACTION: uploads the staged files and runs host.sh there.
send() {
  # shellcheck disable=SC2086
  tar -czf - -C "$work/host" . | $ssh "$1" "
    set -e; new=\$(mktemp -d); trap 'rm -rf \$new' EXIT; trap 'exit 1' HUP INT TERM; tar -xzf - -C \$new
    sudo=; [ \$(id -u) = 0 ] || sudo='sudo -n'; \$sudo sh \$new/host.sh $2 $release $wait $1" ||
    fail "failed on $1; earlier hosts are done. Fix the error and run this command again"
}

# Read the host list from descriptor 3, because $ssh may consume standard input.
while read -r host own <&3; do
  stage_files "$host" "$own"
  # shellcheck disable=SC2086
  present=$($ssh "$host" "test -d /opt/murmur/$release && echo yes || echo no" </dev/null) ||
    fail "cannot reach $host; earlier hosts are done. Fix the connection and run this command again"
  if [ "$present" = no ]; then cp "$work/release.tar.gz" "$work/host"; fi
  send "$host" "$action"
done 3<"$work/hosts"

# Bootstrap last: if one host already belongs to a ring, the others have joined it by now.
if [ "$new" = yes ] && [ "$action" = install ]; then
  read -r host own <"$work/hosts"
  stage_files "$host" "$own"
  send "$host" "$bootstrap"
fi
