/**
 * Tests that the read and write replicas that the API reports for each range are those that the
 * built-in store uses.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.ts'
import { hasPlanChangedSince } from '../../src/features/kv/core/requests/epoch-fence.ts'
import { getReplicaPlan } from '../../src/cluster/plan/replica-plan.ts'
import type { RingRecord } from '../../src/cluster/record/record.ts'
import { computeKeyReplicaSets, computeServedRanges } from '../../src/reports/served-ranges.ts'
import { rangeContains } from '../../src/ring/range.ts'
import { parseToken, tokenOf } from '../../src/ring/token.ts'
import {
  applyChanges,
  createAllAcks,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../cluster/fixture.ts'

/** Returns the records of n4 joining and n1 leaving, stage by stage. */
function createRecordHistory(): RingRecord[] {
  const first = bootstrapRing('n1', 'n2', 'n3')
  const second = withKeyspace(first)
  const joining = applyChanges(second, [{ kind: 'join', who: createJoiningNode('n4') }])
  const reading = applyChanges(joining, [], createAllAcks(joining))
  const joined = finishMoves(joining)
  const leaving = applyChanges(joined, [{ kind: 'leave', hostId: hostIdFor('n1'), force: false }])
  const left = applyChanges(leaving, [], createAllAcks(leaving))
  return [first, second, joining, reading, joined, leaving, left].map(({ record }) => record)
}

test('each served range lists its write replicas, its read replicas and the epoch of its last change', () => {
  const records = createRecordHistory()
  const keyspaceLabel = 'shop@2'
  for (let end = 2; end <= records.length; end++) {
    const upTo = records.slice(0, end)
    const newest = assertDefined(records[end - 1], 'a record')
    const ranges = computeServedRanges(upTo, keyspaceLabel).map((served) => {
      const [left, right] = served.range.map((end) => assertDefined(parseToken(end), 'a token'))
      return {
        served,
        bounds: {
          left: assertDefined(left, 'a left end'),
          right: assertDefined(right, 'a right end'),
        },
      }
    })
    for (let i = 0; i < 200; i++) {
      const token = tokenOf(`key ${i}`)
      const location = { keyspace: keyspaceLabel, token }
      const plan = assertDefined(getReplicaPlan(newest, location), 'a replica plan')
      const found = ranges.filter(({ bounds }) => rangeContains(bounds, token))
      const served = assertDefined(
        computeKeyReplicaSets(upTo, keyspaceLabel, token),
        'the replicas of the key',
      )
      expect(found).toMatchObject([{ served }])
      const epochs = Array.from({ length: newest.epoch - 1 }, (_, i) => i + 2)
      expect({
        writes: served.writes,
        reads: served.reads,
        staleEpochs: epochs.filter((epoch) => epoch < served.since),
      }).toEqual({
        writes: plan.writes.map(({ members }) => members.map(({ id }) => id)),
        reads: plan.reads.members.map(({ id }) => id),
        staleEpochs: epochs.filter((epoch) => hasPlanChangedSince(upTo, location, epoch)),
      })
    }
  }
})
