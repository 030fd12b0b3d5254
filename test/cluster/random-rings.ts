/** Draws ring records with every kind of layout, by running the planner on a random history. */
import { at } from '../../src/base/assert.ts'
import type { Random } from '../../src/base/random.ts'
import type { JoiningNode, RingChange } from '../../src/cluster/change-request.ts'
import { createFirstRecord } from '../../src/cluster/plan/first-record.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import type { RecordMember } from '../../src/cluster/record/record.ts'
import { networkTopologyStrategy, simpleStrategy } from '../../src/ring/replication.ts'
import { applyChanges, createJoiningNode, finishMoves } from './fixture.ts'

export function completeChange(ring: EncodedRecord, change: RingChange): EncodedRecord {
  return finishMoves(applyChanges(ring, [change]))
}

export function listOwners({ record }: EncodedRecord): RecordMember[] {
  return record.members.filter(({ tokens }) => tokens.length > 0)
}

/**
 * Draws one or two datacenters, from one rack to a rack per node, racks of uneven size, weights,
 * 1 to 256 tokens, a tie-breaker, and one or two keyspaces. Some nodes have left, so most rings are
 * uneven.
 */
export function drawRing(random: Random): EncodedRecord {
  const tokens = random.pick([1, 2, 4, 8, 16, 16, 16, 16, 32, 256])
  const dcs = random.pick([['dc1'], ['dc1'], ['dc1', 'dc2']])
  const size = dcs.length * random.pick(tokens > 32 ? [4, 6] : [4, 6, 9, 12, 16])
  const rackCount = random.pick([1, 2, 3, 4, 5, 7, size])
  const hasEvenRacks = random.pick([true, false])
  const weights = random.pick([[1], [1], [0.5, 1, 1, 2]])
  const racks = Array.from({ length: rackCount }, (_, i) => `r${i}`)
  // The order of the names differs from that of the host IDs, as in a real cluster.
  const nodes = Array.from({ length: size }, (_, i): JoiningNode => {
    const rack = hasEvenRacks
      ? at(racks, Math.floor(i / dcs.length) % rackCount)
      : random.pick(racks)
    const count = Math.ceil(tokens * random.pick(weights))
    const node = createJoiningNode(`n${i + 1}@${at(dcs, i % dcs.length)}/${rack}`, count)
    return { ...node, name: `n${size - i}` }
  })
  const tieBreakers = random.pick([[], [], [createJoiningNode('n99@dc3/r0', 0)]])
  let ring = createFirstRecord([...nodes.slice(0, -2), ...tieBreakers], 0)
  for (const name of random.pick([['shop'], ['shop', 'logs']])) {
    const drawFactor = (): number => random.pick([1, 2, 3, 3, 3, 5])
    const replication = random.pick([false, false, false, false, true])
      ? simpleStrategy(drawFactor())
      : networkTopologyStrategy(Object.fromEntries(dcs.map((dc) => [dc, drawFactor()])))
    ring = completeChange(ring, { kind: 'create', name, replication })
  }
  for (const who of nodes.slice(-2)) ring = completeChange(ring, { kind: 'join', who })
  for (const { hostId } of random.sample(nodes, Math.floor(size / 4)))
    ring = completeChange(ring, { kind: 'leave', hostId, force: true })
  return ring
}
