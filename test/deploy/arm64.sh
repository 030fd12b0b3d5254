#!/usr/bin/env bash
# The archive and the .deb for arm64 on Debian 12 with its libraries for arm64. qemu stands for the processor; the shell and
# dpkg are those for x64. Needs Linux 6.7, from which on a user namespace has a binfmt_misc of its own.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
patience=300
for_arm() { sed 's/x64/arm64/; s/amd64/arm64/' <<<"$1"; }
unpacked() { in=/release on "$1" "$(for_arm "$(said docs/install.md 'tar -xzf murmur-0.2.0-linux-x64.tar')"); $(for_arm "$(said docs/install.md 'ln -sf /opt/murmur-0.2.0-linux-x64/')")"; }

hosts debian:bookworm-slim --interactive --init
unpacked 1
check 'on x64 the first error is a sentence' says 1 'murmur --version' 'Install those for its processor'
no_hosts

image_with arm64 debian:bookworm-slim 'dpkg --add-architecture arm64; apt-get update; apt-get install qemu-user-static libstdc++6:arm64'
hosts arm64 --interactive --init --uidmap 0:0:65536 --gidmap 0:0:65536 --entrypoint sh
on_all 'mount -t binfmt_misc none /mnt; grep ^: /usr/lib/binfmt.d/qemu-aarch64.conf >/mnt/register'
check 'the archive is unpacked' unpacked 1
check 'its Node is for arm64' on 1 '/opt/murmur-*/lib/node -p process.arch | grep -x arm64'
check 'it says its version' on 1 'murmur --version | grep "^0[.]2[.]0"'
check 'its agent keeps a row' keeps_row 1
in=/release check 'the .deb is installed' on 2 "$(for_arm "$(said docs/install.md 'dpkg --install')"); id murmur"
check 'it says its version' on 2 'murmur --version | grep "^0[.]2[.]0"'
check 'its agent keeps a row' keeps_row 2
verdict
