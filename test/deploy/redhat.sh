#!/usr/bin/env bash
# Tests the archive and the .rpm on the Red Hat family's glibc, with no file of Debian's C library.
# This is not a real Fedora: conda-forge provides AlmaLinux's glibc and its own builds of bash,
# coreutils, tar and rpm. There is no systemd, SELinux or dnf.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"
require root micromamba podman "$CHECKOUT/release/SHA256SUMS"

build_userland() { # GLIBC LIBSTDC++ PACKAGES...: in $root
  root=$WORK/redhat
  rm -rf "$root" "$root-system"
  micromamba create -y -q --always-copy -p "$root/usr" --relocate-prefix /usr -c conda-forge bash coreutils findutils grep gzip sed tar "${@:3}"
  micromamba create -y -q --always-copy -p "$root-system" -c conda-forge "sysroot_linux-64=$1" "libstdcxx-ng=$2" "libgcc-ng=$2"
  mkdir -p "$root"/{etc,home,opt,root,tmp,var/{lib,tmp},usr/{lib64,sbin,local/bin}}
  find "$root-system/x86_64-conda-linux-gnu/sysroot/lib64/" -maxdepth 1 -name '*.so*' -exec cp -a -t "$root/usr/lib64" {} +
  cp -L "$root-system"/lib/{libatomic.so.1,libstdc++.so.6,libgcc_s.so.1} "$root/usr/lib64"
  rm -rf "$root-system"
  for name in bin sbin lib64; do ln -s usr/$name "$root/$name"; done
  ln -sf bash "$root/usr/bin/sh"
  echo root:x:0:0:root:/root:/bin/bash >"$root/etc/passwd"
  echo root:x:0: >"$root/etc/group"
}
test_glibc() { # GLIBC
  hosts "redhat-$1" --interactive --init
  check "glibc is $1, and there is no Node" on 1 "/lib64/libc.so.6 | grep 'GNU libc.* version $1'; ! command -v node npm cc"
  check 'docs/install.md leads to three agents in one ring within five minutes' follow_install_guide
  check 'an agent keeps a row across a restart' row_survives_restart 1
  remove_hosts
}

# AlmaLinux 8's glibc is the oldest that docs/packages.md supports.
podman image exists localhost/redhat-2.28 || { build_userland 2.28 7.5 && import_image redhat-2.28 "$root"; }
test_glibc 2.28

# AlmaLinux 10's glibc. conda-forge has no useradd, so copy this machine's, which is built from the
# same source as shadow-utils.
if ! podman image exists localhost/redhat-2.39; then
  build_userland 2.39 14 rpm-tools=4.20
  cp /usr/sbin/useradd "$root/usr/sbin"
  ldd /usr/sbin/useradd | awk '/=>/ && !/libc[.]so/ { print $3 }' | xargs cp -L -t "$root/usr/lib64"
  import_image redhat-2.39 "$root"
fi
test_glibc 2.39

hosts redhat-2.39 --interactive --init
install=$(doc_command docs/install.md 'rpm --upgrade')
needs() { [ "$(in=/release on 1 "$install 2>&1 || true" | awk '/is needed by/ { print $1 }' | xargs)" = '/bin/sh glibc libatomic libstdc++ shadow-utils' ]; }
check 'the .rpm requires sh, glibc, libatomic, libstdc++ and shadow-utils' needs
# Use --nodeps, because the dependencies were not installed through rpm.
in=/release check 'the .rpm installs the command and creates its user' on 1 "$install --nodeps; id murmur; murmur --version; rpm --verify --nodeps murmur"
check 'an agent from the .rpm keeps a row across a restart' row_survives_restart 1
in=/release check 'an upgrade keeps modified settings' on 1 "echo '# mine' >>/etc/murmur/agent.yaml
  $install --nodeps --replacepkgs; grep mine /etc/murmur/agent.yaml; murmur --version"
check 'removing the .rpm keeps data and settings' on 1 'mkdir /var/lib/murmur; touch /var/lib/murmur/row; rpm --erase murmur
  ls /var/lib/murmur/row; grep mine /etc/murmur/agent.yaml.rpmsave; [ ! -e /usr/lib/murmur ] && [ ! -L /usr/bin/murmur ]'
print_summary
