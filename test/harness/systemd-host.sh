#!/bin/sh
# Boots the Debian root file system in FOLDER. Its systemd runs in private namespaces, without a
# network, and exits with this process.
#   systemd-host.sh FOLDER
# Needs root, and cgroup v1 or the hybrid layout.
set -eu
root=$1
if [ $# = 1 ]; then
  group=/sys/fs/cgroup/systemd/murmur-$$
  mkdir "$group"
  echo $$ >"$group/cgroup.procs"
  exec unshare --mount --uts --ipc --net --pid --cgroup --fork --kill-child "$0" "$root" inside
fi
mount --make-rprivate /
mount --rbind "$root" "$root"
cd "$root"
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t tmpfs tmpfs sys/fs/cgroup
mkdir sys/fs/cgroup/systemd
mount -t cgroup -o none,name=systemd cgroup sys/fs/cgroup/systemd
for folder in run tmp dev; do mount -t tmpfs tmpfs $folder; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
for name in null zero full random urandom tty; do
  touch dev/$name
  mount --bind /dev/$name dev/$name
done
ip link set lo up
pivot_root . mnt
umount -l mnt
exec env -i container=other PATH=/usr/sbin:/usr/bin:/sbin:/bin /sbin/init
