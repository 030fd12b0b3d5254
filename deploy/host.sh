#!/bin/sh
# deploy/fleet.sh runs this script as root on each host, in the directory that it uploaded:
#   host.sh install|plan|found RELEASE SECONDS HOST
set -eu
# The user of the agent has to get into the folders that are made here, whatever umask root has.
umask 022
cd "$(dirname "$0")"
action=$1 release=$2 wait=$3 host=$4

say() { echo "$host: $*"; }
fail() {
  say "$*" >&2
  exit 1
}
of_node='const [a, b] = process.versions.node.split("."); process.exitCode = a > 20 || (a == 20 && b >= 19) ? 0 : 1'
node -e "$of_node" 2>/dev/null || fail 'Node 20.19 or later is required'
command -v systemctl >/dev/null || fail 'systemd is required'

home=/opt/murmur/$release
if [ -e release.tar.gz ]; then
  # Whole or not at all: this may be broken off at any moment, and is then done again.
  rm -rf "$home.part"
  mkdir -p "$home.part"
  tar -xzf release.tar.gz --no-same-owner -C "$home.part"
  chmod -R a+rX "$home.part"
  mv "$home.part" "$home"
fi
murmur() {
  if [ -d "$home" ]; then "$home/dist/murmur.js" "$@"; else command murmur "$@"; fi
}
# Commands ask the agent of this host, with the token of whoever called fleet.sh.
if [ -e token ]; then export MURMUR_TOKEN_FILE="$PWD/token"; fi
asks() {
  unset MURMUR_API
  api=$(murmur agent --config /etc/murmur/agent.yaml --check | sed -n 's/^  API  *//p')
  # A certificate is for the name of a host. An IPv6 address stands in brackets before a port.
  name=${host#*@}
  case $name in *:*) name=[$name] ;; esac
  case $api in https://0.0.0.0:* | 'https://[::]:'*) api=https://$name:${api##*:} ;; esac
  export MURMUR_API="$api"
  if [ -e /etc/murmur/ca.crt ]; then export NODE_EXTRA_CA_CERTS=/etc/murmur/ca.crt; fi
}

if [ "$action" = found ]; then
  asks
  info=$(murmur info --json) || fail 'cannot query the agent for the state of the ring'
  case $info in
    *'"epoch": null'*)
      murmur cluster found >/dev/null || fail 'cannot bootstrap the ring'
      say 'bootstrapped the ring'
      ;;
  esac
  exit
fi

# Replaces a file in one step, unless it is the same.
put() {
  if cmp -s "$2" "$3"; then return; fi
  if [ "$action" = plan ]; then
    say "would update $3"
    return
  fi
  # shellcheck disable=SC2086
  install $1 "$2" "$3.new"
  mv "$3.new" "$3"
  say "updated $3"
}

# Noted once it has started: what broke off before that is not taken for done.
note=/opt/murmur/running
wanted="$release $(cat agent.yaml murmur.service | cksum)"
runs=no
if systemctl --quiet is-active murmur; then runs=yes; fi
is_new=yes
if [ "$runs" = yes ] && [ "$(cat $note 2>/dev/null)" = "$wanted" ]; then is_new=no; fi

if [ "$action" = install ]; then
  id murmur >/dev/null 2>&1 || useradd --system --home-dir /var/lib/murmur murmur
  mkdir -p /etc/murmur
fi
# An agent reads these again by itself.
for file in keyring tokens join ca.crt; do
  if [ -e $file ]; then put '-m 600 -o murmur' $file /etc/murmur/$file; fi
done
if [ "$is_new" = no ]; then
  say 'up to date'
  exit
fi

if [ "$action" = plan ]; then
  if [ "$runs" = no ]; then
    say 'would be installed'
  else
    asks
    say "would be upgraded; $(murmur drain --check 2>&1 || true)"
  fi
  exit
fi

was_healthy=no
if [ "$runs" = yes ]; then
  asks
  murmur drain --check --wait "$wait" || fail 'not upgraded: the agent cannot be stopped safely'
  if murmur health >/dev/null 2>&1; then was_healthy=yes; fi
  # Whoever called may have gone while this waited. Then it ends here, and nothing has changed.
  say 'restarting the agent'
fi

rm -f $note
put '-m 644' agent.yaml /etc/murmur/agent.yaml
put '-m 644' murmur.service /etc/systemd/system/murmur.service
before=$(readlink /usr/local/bin/murmur || true)
ln -sf "$home/dist/murmur.js" /usr/local/bin/murmur.new
mv /usr/local/bin/murmur.new /usr/local/bin/murmur
systemctl daemon-reload
systemctl --quiet enable murmur
systemctl restart murmur || fail 'the agent failed to start; see journalctl -u murmur'
asks
tries=60
until [ $was_healthy = no ] || murmur health >/dev/null 2>&1; do
  tries=$((tries - 1))
  [ $tries -gt 0 ] || fail 'the agent is not healthy 60 s after the restart; run murmur doctor on that host'
  sleep 1
done
echo "$wanted" >$note
# The release before stays, for whoever wants it back. Where this one was here already, only its settings are new, or
# an earlier run broke off: then nothing goes.
for old in /opt/murmur/*/; do
  case $before in "$old"* | "$home"/*) continue ;; esac
  if [ "$old" != "$home/" ]; then rm -rf "$old"; fi
done
say "running $release"
