#!/bin/sh
# Five healthy hosts; the first host's clock is ${1:-3} s ahead. Do later writes from other hosts
# win?
cd "$(dirname "$0")" && . ./hosts.sh
AHEAD=$work/clock.so
cc -std=gnu23 -O2 -shared -fPIC -o "$AHEAD" ../preload/clock.c -ldl
node -e 'const b = Buffer.alloc(8); b.writeBigInt64LE(BigInt(process.argv[2]) * 1000000000n); require("fs").writeFileSync(process.argv[1], b)' "$work/ahead" "${1:-3}"
hosts 5 --kv
murmur 1 keyspace create shop --replication dc1=3 --wait >/dev/null 2>&1
murmur 1 doctor
for i in 2 3 4 5; do for key in a$i b$i c$i; do
  murmur 1 kv put shop $key first >/dev/null
  echo "$key: n$i writes 'second': $(murmur $i kv put shop $key second) Then kv get: $(murmur $i kv get shop $key)"
done; done
