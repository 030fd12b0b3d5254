#!/bin/sh
# A lock holder's host is cut off, so `murmur lock` stops its command, which takes 0.75 s to exit.
# When does another host get the lock?
cd "$(dirname "$0")" && . ./hosts.sh
hosts 3 --lock-ttl "${TTL:-10000}"
for _ in 1 2 3; do
  job 1; contend 2; sleep 1
  ip -n bridge link set to-n1 down; echo "$(at) n1 is cut off" >>"$work/timeline"
  print_timeline; ip -n bridge link set to-n1 up; sleep 3; echo
done
