#!/usr/bin/env bash
# Tests the release artifacts on three hosts with only Debian's base system and libatomic, and no outside network:
#   bare.sh bookworm|trixie
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
suite=$1
require root "image:debian:$suite-slim" "$CHECKOUT/release/SHA256SUMS"

hosts "debian:$suite-slim" --interactive --init
check 'there is no Node, npm, Python or compiler' on 1 '! command -v node npm python3 cc'
check 'docs/install.md leads to three agents in one ring within five minutes' follow_install_guide
in=/release check 'the checksums match' on 1 "$(doc_command docs/packages.md 'sha256sum --check')"
remove_hosts

# Each host installs the command differently. The two extra packages do not include Node.
build_systemd_image "$suite"
image_with "packages-$suite" "host-$suite" 'apt-get install python3-venv rpm'
hosts "packages-$suite" --systemd always
within 60 on_all 'systemctl is-system-running' >/dev/null
in=/release check 'the .deb installs' on 1 "$(doc_command docs/install.md 'dpkg --install')"
in=/release check 'the archive installs' on 2 "$(doc_command docs/packages.md 'tar -xzf murmur-0.15.0-linux-x64.tar'); $(doc_command docs/packages.md 'ln -sf /opt/murmur-0.15.0-linux-x64/')"
in=/release check 'the wheel installs' on 3 "$(doc_command docs/packages.md 'python3 -m venv'); $(doc_command docs/packages.md '/opt/murmuration/bin/pip')
  $(doc_command docs/packages.md 'ln -s /opt/murmuration')"
join_with_token() {
  local join
  start_in_background 1 "$(doc_command docs/install.md 'murmur agent --new')" && within 60 join_token || return
  join=$(doc_command docs/install.md 'murmur agent --name db2')
  copy_join_token 2 && copy_join_token 3 || return
  start_in_background 2 "$join" && start_in_background 3 "${join/db2/db3}" && await_ring && on_all 'murmur drain'
}
check 'three agents form a ring with the join token of the first' join_with_token
install_services_manually() {
  local unit
  unit="$(doc_command docs/packages.md 'useradd'); $(doc_command docs/packages.md 'install -D -m 644'); $(doc_command docs/packages.md 'install -m 644')"
  in=/opt/murmur-0.15.0-linux-x64/share on 2 "$unit" || return
  in=/opt/murmuration/share/murmuration on 3 "$unit" || return
  on 1 "$(doc_command docs/install.md 'murmur cluster join-token --first')" || return
  for i in 2 3; do on 1 'cat join' | on $i 'cat >join'; done
  on_all "$(doc_command docs/install.md 'install -D -m 600'); $(doc_command docs/install.md 'murmur agent --config')
    $(doc_command docs/install.md 'systemctl enable')" || return
  within 120 on 1 'murmur status | grep "3 up"' && on 1 "$(doc_command docs/install.md 'sudo murmur cluster bootstrap')" && await_ring
}
check 'three manually installed services form a ring' install_services_manually
check 'purging the .deb leaves nothing' on 1 "$(doc_command docs/install.md 'dpkg --purge'); ! ls -d /var/lib/murmur"
# Use --nodeps, because rpm on Debian does not know the installed packages.
in=/release check 'the .rpm installs a service' on 1 "$(doc_command docs/install.md 'rpm --upgrade') --nodeps; cd /root
  $(doc_command docs/install.md 'install -D -m 600'); $(doc_command docs/install.md 'systemctl enable')"
pid() { on 1 'systemctl show murmur --property MainPID --value'; }
upgrade_restarts_agent() {
  local before
  before=$(pid)
  in=/release on 1 "$(doc_command docs/install.md 'rpm --upgrade') --nodeps --replacepkgs; systemctl is-active murmur" && [ "$(pid)" != "$before" ]
}
check 'upgrading the .rpm restarts the agent' upgrade_restarts_agent
check 'removing the .rpm stops the agent and keeps its data' on 1 'rpm --erase murmur; ls /var/lib/murmur/witness.json; ! systemctl is-active murmur'
print_summary
