#!/usr/bin/env bash
# The archive and the .rpm on the glibc of the Red Hat family, without a file of Debian's C library. This is no Fedora:
# conda-forge gives the glibc of AlmaLinux, and its own builds of bash, coreutils, tar and rpm. There is no systemd, no
# SELinux and no dnf.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"

userland() { # GLIBC LIBSTDC++ PACKAGES...: in $root
  root=$WORK/redhat
  rm -rf "$root" "$root-system"
  micromamba create -y -q --always-copy -p "$root/usr" --relocate-prefix /usr -c conda-forge bash coreutils findutils grep gzip sed tar "${@:3}"
  micromamba create -y -q --always-copy -p "$root-system" -c conda-forge "sysroot_linux-64=$1" "libstdcxx-ng=$2" "libgcc-ng=$2"
  mkdir -p "$root"/{etc,home,opt,root,tmp,var/{lib,tmp},usr/{lib64,sbin,local/bin}}
  find "$root-system/x86_64-conda-linux-gnu/sysroot/lib64/" -maxdepth 1 -name '*.so*' -exec cp -a -t "$root/usr/lib64" {} +
  cp -L "$root-system"/lib/{libstdc++.so.6,libgcc_s.so.1} "$root/usr/lib64"
  rm -rf "$root-system"
  for name in bin sbin lib64; do ln -s usr/$name "$root/$name"; done
  ln -sf bash "$root/usr/bin/sh"
  echo root:x:0:0:root:/root:/bin/bash >"$root/etc/passwd"
  echo root:x:0: >"$root/etc/group"
}
tried() { # GLIBC
  hosts "redhat-$1" --interactive --init
  check "glibc is $1, and there is no Node" on 1 "/lib64/libc.so.6 | grep 'GNU libc.* version $1'; ! command -v node npm cc"
  check 'docs/install.md leads to three agents in one ring within five minutes' by_install_page
  check 'an agent keeps a row' keeps_row 1
  no_hosts
}

# That of AlmaLinux 8 is the oldest that docs/install.md names.
podman image exists localhost/redhat-2.28 || { userland 2.28 7.5 && image_of redhat-2.28 "$root"; }
tried 2.28

# That of AlmaLinux 10. conda-forge has no useradd: this one is the machine's, from the same source as that of shadow-utils.
if ! podman image exists localhost/redhat-2.39; then
  userland 2.39 14 rpm-tools=4.20
  cp /usr/sbin/useradd "$root/usr/sbin"
  ldd /usr/sbin/useradd | awk '/=>/ && !/libc[.]so/ { print $3 }' | xargs cp -L -t "$root/usr/lib64"
  image_of redhat-2.39 "$root"
fi
tried 2.39

hosts redhat-2.39 --interactive --init
install=$(said docs/install.md 'rpm --upgrade')
needs() { [ "$(in=/release on 1 "$install 2>&1 || true" | awk '/is needed by/ { print $1 }' | xargs)" = '/bin/sh glibc libstdc++ shadow-utils' ]; }
check 'the .rpm asks for sh, glibc, libstdc++ and shadow-utils' needs
# No package has brought these.
in=/release check 'it brings the command and its user' on 1 "$install --nodeps; id murmur; murmur --version; rpm --verify --nodeps murmur"
check 'its agent keeps a row' keeps_row 1
in=/release check 'an upgrade keeps settings that were changed' on 1 "echo '# mine' >>/etc/murmur/agent.yaml
  $install --nodeps --replacepkgs; grep mine /etc/murmur/agent.yaml; murmur --version"
check 'removing it keeps data and settings' on 1 'mkdir /var/lib/murmur; touch /var/lib/murmur/row; rpm --erase murmur
  ls /var/lib/murmur/row; grep mine /etc/murmur/agent.yaml.rpmsave; [ ! -e /usr/lib/murmur ] && [ ! -L /usr/bin/murmur ]'
verdict
