#!/bin/sh
# What a .deb and an .rpm do on a host besides bringing files: package.sh stop|start|remove|purge. scripts/linux.py makes
# their scripts of this one.
set -eu
# There while an agent is to run again after an upgrade.
again=/run/murmur-upgrade
# Not so in a container, or while an image is made.
has_systemd() { [ -d /run/systemd/system ]; }

case $1 in
  stop)
    # Before an upgrade: a running agent still loads files of its own release.
    has_systemd && systemctl --quiet is-active murmur || exit 0
    # From 4.20 on rpm may run this in a network of its own, where no agent is.
    if own=$(readlink /proc/1/ns/net) && [ "$own" != "$(readlink /proc/self/ns/net)" ]; then
      murmur() { nsenter --net=/proc/1/ns/net murmur "$@"; }
    fi
    MURMUR_API=$(murmur agent --config /etc/murmur/agent.yaml --check | sed -n 's/^  API  *//p')
    export MURMUR_API
    if [ -e /etc/murmur/ca.crt ]; then export NODE_EXTRA_CA_CERTS=/etc/murmur/ca.crt; fi
    murmur drain --if-safe --wait 60 || {
      echo 'murmur was not upgraded: the agent cannot be stopped safely and is still running. Retry later, or stop it first with: systemctl stop murmur' >&2
      exit 1
    }
    : >$again
    systemctl stop murmur
    ;;
  start)
    id murmur >/dev/null 2>&1 ||
      useradd --system --home-dir /var/lib/murmur --shell /usr/sbin/nologin murmur
    has_systemd || exit 0
    systemctl daemon-reload
    [ -e $again ] || exit 0
    rm $again
    systemctl start murmur || echo 'The agent failed to start; see journalctl -u murmur' >&2
    ;;
  remove)
    if has_systemd; then systemctl --quiet disable --now murmur; fi
    ;;
  purge)
    rm -rf /var/lib/murmur /var/log/murmur /etc/murmur
    if id murmur >/dev/null 2>&1; then userdel murmur; fi
    ;;
esac
