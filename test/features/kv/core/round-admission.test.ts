/** Tests the conditions under which a replica takes part in a repair round. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../../src/cluster/record/record.ts'
import { findRoundRejection } from '../../../../src/features/kv/core/repair/round-admission.ts'
import { computeRepairSegments } from '../../../../src/features/kv/core/repair/segment.ts'
import {
  applyChanges,
  finishMoves,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'

const stableRing = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const label = getKeyspaceLabel(assertDefined(stableRing.record.keyspaces[0], 'a keyspace'))
const movingRing = applyChanges(stableRing, [{ kind: 'join', who: createJoiningNode('n4') }])

function getRejectionReasons(record: RingRecord): readonly (string | undefined)[] {
  const cluster = { self: hostIdFor('n2'), record, trusted: true }
  return computeRepairSegments(stableRing.record, hostIdFor('n1'), 1).map(({ range }) => {
    const watermarks = { writeBarrier: 5, upTo: 5, purgeWatermark: 0 }
    const header = {
      epoch: record.epoch,
      leader: hostIdFor('n1'),
      to: hostIdFor('n2'),
      sessionId: 0,
      keyspace: label,
    }
    return findRoundRejection(
      { ...header, ...watermarks, range, operation: { kind: 'raiseWatermark' } },
      cluster,
      1,
    )
  })
}

test('a replica rejects repair of a moving range', () => {
  expect(new Set(getRejectionReasons(stableRing.record))).toEqual(new Set([undefined]))
  expect(new Set(getRejectionReasons(movingRing.record))).toEqual(
    new Set(['the range is moving', undefined]),
  )
  expect(getRejectionReasons(finishMoves(movingRing).record)).not.toContain('the range is moving')
})
