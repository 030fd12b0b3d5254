#!/bin/sh
# A host is cut off while the others keep writing. How stale are the responses of its Consul API?
cd "$(dirname "$0")" && . ./hosts.sh
hosts 3 --consul 127.0.0.1:8500
request() { on=$1; shift; ip netns exec n$on curl -s --max-time 9 -w ' (%{http_code})\n' "$@"; }
key=http://127.0.0.1:8500/v1/kv/service/shop/leader
request 1 -X PUT -d x http://127.0.0.1:8500/v1/kv/service/shop/config; request 1 -X PUT -d one $key; sleep 1
ip -n bridge link set to-n1 down; sleep 3
echo "n2 writes 'two': $(request 2 -X PUT -d two $key)"
for _ in 1 2; do
  echo "n1, ?consistent:         $(request 1 "$key?consistent")"
  echo "n1, ?consistent&index=1: $(request 1 "$key?consistent&index=1")"
  sleep 10
done
