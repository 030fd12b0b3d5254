/** Places keys on a ring of three nodes, then computes how much data a fourth node takes over. */
import {
  allocateTokens,
  computeTransfers,
  Placement,
  Ring,
  simpleStrategy,
} from 'murmuration-cluster/ring'

const replication = simpleStrategy(2)

function addNode(ring: Ring, id: string): Ring {
  const joiner = { id, dc: 'dc1', rack: 'rack1' }
  return ring.with({ ...joiner, tokens: allocateTokens(ring, replication, { joiner }) })
}

const ring = ['a', 'b', 'c'].reduce(addNode, Ring.of([]))
const before = new Placement(ring, replication)
const replicas = before.replicasOfKey('user:17').map(({ id }) => id)
console.log(`user:17 is stored on ${replicas.join(' and ')}`)

const after = new Placement(addNode(ring, 'd'), replication)
const fraction = computeTransfers(before, after).reduce((sum, { share }) => sum + share, 0)
console.log(`d receives ${Math.round(fraction * 100)}% of the keys`)
