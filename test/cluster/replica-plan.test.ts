/** Tests which replicas serve writes and reads during each kind of range movement. */
import { describe, expect, test } from '@jest/globals'
import { getReplicaPlan } from '../../src/cluster/plan/replica-plan.ts'
import type { RingChange } from '../../src/cluster/change-request.ts'
import type { EncodedRecord } from '../../src/cluster/record/record-codec.ts'
import { networkTopologyStrategy } from '../../src/ring/replication.ts'
import { tokenOf } from '../../src/ring/token.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from './fixture.ts'

const ringWithKeyspace = withKeyspace(bootstrapRing('n1', 'n2', 'n3', 'n4'), 2)
const keys = Array.from({ length: 64 }, (_, i) => Uint8Array.of(i))
const changes: readonly RingChange[] = [
  { kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 3 }) },
  { kind: 'alter', name: 'shop', replication: networkTopologyStrategy({ dc1: 1 }) },
  { kind: 'join', who: createJoiningNode('n5') },
  { kind: 'leave', hostId: hostIdFor('n2'), force: false },
]

/** Returns the host IDs of each write set of a key, and of its read set. */
function findReplicas({ record }: EncodedRecord, key: Uint8Array) {
  const plan = getReplicaPlan(record, { keyspace: 'shop@2', token: tokenOf(key) })
  const ids = (replicaSet = plan?.reads): string[] =>
    (replicaSet?.members ?? []).map(({ id }) => id).sort()
  return { writes: (plan?.writes ?? []).map((replicaSet) => ids(replicaSet)), reads: ids() }
}

describe.each(changes)('during a movement of kind $kind', (change) => {
  const prepared = applyChanges(ringWithKeyspace, [change])
  const reading = applyChanges(prepared, [], createAllAcks(prepared))
  const done = finishMoves(prepared)

  test('writes go to the old and new replicas, and reads switch from old to new', () => {
    for (const key of keys) {
      const oldReplicas = findReplicas(ringWithKeyspace, key).reads
      const newReplicas = findReplicas(done, key).reads
      const both =
        String(oldReplicas) === String(newReplicas) ? [oldReplicas] : [oldReplicas, newReplicas]
      expect(findReplicas(prepared, key)).toEqual({ writes: both, reads: oldReplicas })
      expect(findReplicas(reading, key)).toEqual({ writes: both, reads: newReplicas })
    }
  })

  test('at least one test key changes replicas', () => {
    expect(keys.some((key) => findReplicas(prepared, key).writes.length === 2)).toBe(true)
  })
})
