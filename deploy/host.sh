#!/bin/sh
# deploy/fleet.sh runs this script as root on each host, in the directory that it uploaded:
#   host.sh install|plan|found|found-ignoring-seeds RELEASE SECONDS HOST
set -eu
# The agent's user must be able to enter the directories created here, whatever root's umask is.
umask 022
cd "$(dirname "$0")"
action=$1 release=$2 wait=$3 host=$4

log() { echo "$host: $*"; }
fail() {
  log "$*" >&2
  exit 1
}
node -e 'const [major, minor] = process.versions.node.split(".").map(Number)
process.exitCode = major > 26 || (major === 26 && minor >= 15) ? 0 : 1' 2>/dev/null || fail 'Node 26.15 or later is required'
command -v systemctl >/dev/null || fail 'systemd is required'

home=/opt/murmur/$release
if [ -e release.tar.gz ]; then
  # A dry run uses the release from the uploaded directory, which is deleted afterwards.
  if [ "$action" = plan ]; then home=$PWD/release; fi
  # Unpack and then rename, so that an interrupted run leaves no partial release.
  rm -rf "$home.part"
  mkdir -p "$home.part"
  tar -xzf release.tar.gz --no-same-owner -C "$home.part"
  chmod -R a+rX "$home.part"
  mv "$home.part" "$home"
fi
murmur() { node "$home/dist/murmur.js" "$@"; }
# read_field NAME JSON: prints a field of a JSON object.
read_field() { node -p 'JSON.parse(process.argv[2])[process.argv[1]]' "$@"; }
# Commands use this host's agent, with the API token of the user who ran fleet.sh.
if [ -e token ]; then export MURMUR_TOKEN_FILE="$PWD/token"; fi
select_local_api() {
  unset MURMUR_API
  # Until they are replaced, only the installed release may understand these settings.
  settings=$(murmur agent --config /etc/murmur/agent.yaml --check --json 2>/dev/null) ||
    settings=$(/usr/local/bin/murmur agent --config /etc/murmur/agent.yaml --check --json) ||
    fail 'cannot read the settings in /etc/murmur/agent.yaml'
  api=$(read_field api "$settings")
  # Use the host name, which the certificate is issued for. An IPv6 address needs brackets.
  name=${host#*@}
  case $name in *:*) name=[$name] ;; esac
  case $api in https://0.0.0.0:* | 'https://[::]:'*) api=https://$name:${api##*:} ;; esac
  export MURMUR_API="$api"
  if [ -e /etc/murmur/ca.crt ]; then export NODE_EXTRA_CA_CERTS=/etc/murmur/ca.crt; fi
}

if [ "${action%%-*}" = found ]; then
  select_local_api
  info=$(murmur info --json) || fail 'cannot query the agent for the state of the ring'
  if [ "$(read_field epoch "$info")" = null ]; then
    set -- cluster bootstrap --if-needed
    [ "$action" = found ] || set -- "$@" --ignore-silent-seeds
    # The last host may still be starting. Each try waits 3 s for the seeds.
    tries=20
    while [ $tries -gt 0 ] && ! error=$(murmur "$@" --json 2>&1 >/dev/null); do
      case $error in *'"seed.silent"'*) tries=$((tries - 1)) ;; *) tries=0 ;; esac
    done
    # The last try prints its error for people.
    [ $tries -gt 0 ] || murmur "$@" >/dev/null || fail 'cannot bootstrap the ring'
    log 'bootstrapped the ring'
  fi
  exit
fi

# put INSTALL_FLAGS SOURCE TARGET: replaces TARGET atomically, unless it is unchanged.
put() {
  # An agent can refuse a secret that all users may read.
  case $1 in *600*) exposed=$(find -L "$3" -perm -004 2>/dev/null || true) ;; *) exposed='' ;; esac
  if [ -z "$exposed" ] && cmp -s "$2" "$3"; then return; fi
  if [ "$action" = plan ]; then
    log "would update $3"
    return
  fi
  # shellcheck disable=SC2086
  install $1 "$2" "$3.new"
  mv "$3.new" "$3"
  log "updated $3"
}

# This marker is written only after the agent has started, so an interrupted run is repeated.
marker=/opt/murmur/running
wanted="$release $(cat agent.yaml murmur.service | cksum)"
runs=no
if systemctl --quiet is-active murmur; then runs=yes; fi
is_new=yes
if [ "$runs" = yes ] && [ "$(cat $marker 2>/dev/null)" = "$wanted" ]; then is_new=no; fi

if [ "$action" = install ]; then
  id murmur >/dev/null 2>&1 || useradd --system --home-dir /var/lib/murmur murmur
  mkdir -p /etc/murmur
fi
# The agent reloads these files without a restart.
for file in keyring tokens join ca.crt; do
  if [ -e $file ]; then put '-m 600 -o murmur' $file /etc/murmur/$file; fi
done
if [ "$is_new" = no ]; then
  log 'up to date'
  exit
fi

if [ "$runs" = yes ]; then
  PATH=/usr/local/bin:$PATH sh package.sh check || fail 'not upgraded: the running version is too old'
fi

if [ "$action" = plan ]; then
  if [ "$runs" = no ]; then
    log 'would be installed'
  else
    select_local_api
    log "would be upgraded; $(murmur drain --check 2>&1 || true)"
  fi
  exit
fi

check_readiness='const api = process.env.MURMUR_API, socketPath = /^unix:(.*)/.exec(api)?.[1]
const base = socketPath ? "http://localhost" : api.includes("://") ? api : "http://" + api
const client = base.startsWith("https:") ? https : http
const options = { socketPath, signal: AbortSignal.timeout(5000) }
client.get(new URL("/readyz", base), options, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1))'
# Without a ring, `murmur health` fails, so readiness decides instead.
is_healthy() {
  if [ "$has_ring" = yes ]; then murmur health; else node -e "$check_readiness"; fi >/dev/null 2>&1
}

was_healthy=no has_ring=yes
if [ "$runs" = yes ]; then
  variables=$(systemctl show --property Environment --value murmur 2>/dev/null | tr ' ' '\n' | grep '^MURMUR_' || true)
  # shellcheck disable=SC2086
  report=$(unset MURMUR_API; cd / && env $variables node "$home/dist/murmur.js" agent --config "$OLDPWD/agent.yaml" --check --strict 2>&1) ||
    fail "not upgraded: $report"
  select_local_api
  murmur drain --check --wait "$wait" ||
    fail "not upgraded: the agent cannot be stopped safely. To accept an outage, run 'systemctl stop murmur' on that host first"
  info=$(murmur info --json) || fail 'not upgraded: cannot query the agent for the state of the ring'
  if [ "$(read_field epoch "$info")" = null ]; then has_ring=no; fi
  if is_healthy; then was_healthy=yes; fi
  # If the caller disconnected during the wait, this write fails and the script exits with no
  # change.
  log 'restarting the agent'
fi

rm -f $marker
# A join token in the settings is a secret.
if grep -q murmur1- agent.yaml; then access='-m 600 -o murmur'; else access='-m 644'; fi
put "$access" agent.yaml /etc/murmur/agent.yaml
put '-m 644' murmur.service /etc/systemd/system/murmur.service
before=$(readlink /usr/local/bin/murmur || true)
ln -sf "$home/dist/murmur.js" /usr/local/bin/murmur.new
mv /usr/local/bin/murmur.new /usr/local/bin/murmur
systemctl daemon-reload
systemctl --quiet enable murmur
# The check above reserved nothing. This comes last, so that no failure can leave the agent stopped.
[ "$runs" = no ] || murmur drain --if-safe --wait "$wait" >/dev/null ||
  fail 'installed but not restarted: the agent can no longer be stopped safely'
systemctl restart murmur || fail 'the agent failed to start; see journalctl -u murmur'
select_local_api
tries=60
until [ $was_healthy = no ] || is_healthy; do
  tries=$((tries - 1))
  [ $tries -gt 0 ] || fail 'the agent is not healthy 60 s after the restart; run murmur doctor on that host'
  sleep 1
done
echo "$wanted" >$marker
# Delete old releases, but keep the previous one for rollback. Delete nothing if this release was
# already installed, as after a settings change or an interrupted run.
for old in /opt/murmur/*/; do
  case $before in "$old"* | "$home"/*) continue ;; esac
  if [ "$old" != "$home/" ]; then rm -rf "$old"; fi
done
log "running $release"
