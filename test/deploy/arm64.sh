#!/usr/bin/env bash
# Tests the arm64 archive and .deb on Debian 12 with arm64 libraries. qemu emulates the CPU; the
# shell and dpkg remain x64. Needs Linux 6.7, which gives each user namespace its own binfmt_misc.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
require root image:debian:bookworm-slim "$CHECKOUT/release/SHA256SUMS"
agent_timeout=300
for_arm() { sed 's/x64/arm64/; s/amd64/arm64/' <<<"$1"; }
unpack_archive() { in=/release on "$1" "$(for_arm "$(doc_command docs/packages.md 'tar -xzf murmur-0.15.0-linux-x64.tar')"); $(for_arm "$(doc_command docs/packages.md 'ln -sf /opt/murmur-0.15.0-linux-x64/')")"; }

hosts debian:bookworm-slim --interactive --init
unpack_archive 1
check 'on x64 the command fails with a one-line explanation' fails_with 1 'murmur --version' 'Install the build for this architecture'
remove_hosts

image_with arm64 debian:bookworm-slim 'dpkg --add-architecture arm64; apt-get update; apt-get install qemu-user-static libatomic1:arm64 libstdc++6:arm64'
hosts arm64 --interactive --init --uidmap 0:0:65536 --gidmap 0:0:65536 --entrypoint sh
on_all 'mount -t binfmt_misc none /mnt; grep ^: /usr/lib/binfmt.d/qemu-aarch64.conf >/mnt/register'
check 'the archive is unpacked' unpack_archive 1
check 'the bundled Node is for arm64' on 1 '/opt/murmur-*/lib/node -p process.arch | grep -x arm64'
check 'the archive prints its version' on 1 'murmur --version | grep -Fx 0.15.0'
check 'an agent from the archive keeps a row across a restart' row_survives_restart 1
in=/release check 'the .deb is installed' on 2 "$(for_arm "$(doc_command docs/install.md 'dpkg --install')"); id murmur"
check 'the .deb prints its version' on 2 'murmur --version | grep -Fx 0.15.0'
check 'an agent from the .deb keeps a row across a restart' row_survives_restart 2
print_summary
