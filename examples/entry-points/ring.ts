/** Spreads keys over a fixed list of servers. A fourth server takes keys, and no other key moves. */
import { hashRing } from 'murmuration-cluster/ring'

const three = hashRing(['a', 'b', 'c'])
const four = hashRing(['d', 'c', 'b', 'a'])

const keys = Array.from({ length: 1000 }, (_, i) => `user:${i}`)
const moved = keys.filter((key) => three.ownerOfKey(key)?.id !== four.ownerOfKey(key)?.id)
const receivers = new Set(moved.map((key) => four.ownerOfKey(key)?.id))
console.log(`${moved.length} of ${keys.length} keys move, to ${[...receivers].join(' and ')}`)
