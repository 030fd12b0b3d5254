#!/usr/bin/env bash
# The files of the release on three hosts that have Debian's base system and nothing else, without a way to any other
# host: bare.sh bookworm|trixie
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
suite=$1

hosts "debian:$suite-slim" --interactive --init
check 'there is no Node, npm, Python or compiler' on 1 '! command -v node npm python3 cc'
check 'docs/install.md leads to three agents in one ring within five minutes' by_install_page
in=/release check 'the checksums fit' on 1 "$(said docs/install.md 'sha256sum --check')"
no_hosts

# Each host gets the command in another way. The two packages that this needs bring no Node.
booted "$suite"
image_with "packages-$suite" "host-$suite" 'apt-get install python3-venv rpm'
hosts "packages-$suite" --systemd always
within 60 on_all 'systemctl is-system-running' >/dev/null
in=/release check 'the .deb' on 1 "$(said docs/install.md 'dpkg --install')"
in=/release check 'the archive' on 2 "$(said docs/install.md 'tar -xzf murmur-0.2.0-linux-x64.tar'); $(said docs/install.md 'ln -sf /opt/murmur-0.2.0-linux-x64/')"
in=/release check 'the wheel' on 3 "$(said docs/install.md 'python3 -m venv'); $(said docs/install.md '/opt/murmuration/bin/pip')
  $(said docs/install.md 'ln -s /opt/murmuration')"
by_code() {
  local join
  started 1 "$(said docs/install.md 'murmur agent --new')" && within 60 code || return
  join=$(said docs/install.md 'murmur agent --name db2')
  join=${join/murmur1-*/$(code)}
  started 2 "$join" && started 3 "${join/db2/db3}" && ring && on_all 'murmur drain'
}
check 'three agents by the line that the first one shows' by_code
by_hand() {
  local unit
  unit="$(said docs/install.md 'useradd'); $(said docs/install.md 'install -D -m 644'); $(said docs/install.md 'install -m 644')"
  in=/opt/murmur-0.2.0-linux-x64/share on 2 "$unit" || return
  in=/opt/murmuration/share/murmuration on 3 "$unit" || return
  on 1 "$(said docs/install.md 'murmur cluster join-token --first')" || return
  for i in 2 3; do on 1 'cat join' | on $i 'cat >join'; done
  on_all "$(said docs/install.md 'install -D -m 600'); $(said docs/install.md 'murmur agent --config')
    $(said docs/install.md 'systemctl enable')" || return
  within 120 on 1 'murmur status | grep "3 up"' && on 1 "$(said docs/install.md 'sudo murmur cluster bootstrap')" && ring
}
check 'three services by hand' by_hand
check 'purging the .deb leaves nothing' on 1 "$(said docs/install.md 'dpkg --purge'); ! ls -d /var/lib/murmur"
# Debian's rpm knows none of the installed packages.
in=/release check 'the .rpm makes a service' on 1 "$(said docs/install.md 'rpm --upgrade') --nodeps; cd /root
  $(said docs/install.md 'install -D -m 600'); $(said docs/install.md 'systemctl enable')"
pid() { on 1 'systemctl show murmur --property MainPID --value'; }
upgraded() {
  local before
  before=$(pid)
  in=/release on 1 "$(said docs/install.md 'rpm --upgrade') --nodeps --replacepkgs; systemctl is-active murmur" && [ "$(pid)" != "$before" ]
}
check 'its upgrade starts the agent again' upgraded
check 'and ends it when it is removed' on 1 'rpm --erase murmur; ls /var/lib/murmur/witness.json; ! systemctl is-active murmur'
verdict
