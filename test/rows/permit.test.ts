/** Tests the conditions under which a replica takes part in a repair round. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import { getKeyspaceLabel, type RingRecord } from '../../src/cluster/record/record.js'
import { findRoundRejection } from '../../src/rows/repair/round-admission.js'
import { computeRepairSegments } from '../../src/rows/repair/segment.js'
import { after, finished, founders, idOf, newcomer, withKeyspace } from '../cluster/fixture.js'

const settled = withKeyspace(founders('n1', 'n2', 'n3'), 3)
const label = getKeyspaceLabel(assertDefined(settled.record.keyspaces[0], 'a keyspace'))
const moving = after(settled, [{ kind: 'join', who: newcomer('n4') }])

function objections(record: RingRecord, features = 2): readonly (string | undefined)[] {
  const sight = { self: idOf('n2'), record: { ...record, features }, trusted: true }
  return computeRepairSegments(settled.record, idOf('n1'), 1).map(({ range }) => {
    const times = { promise: 5, upTo: 5, floor: 0 }
    const head = { epoch: record.epoch, by: idOf('n1'), to: idOf('n2'), life: 0, keyspace: label }
    return findRoundRejection({ ...head, ...times, range, request: { kind: 'raise' } }, sight, 1)
  })
}

test('a replica rejects repair of a moving range, and all repair below feature level 2', () => {
  expect(new Set(objections(settled.record))).toEqual(new Set([undefined]))
  expect(new Set(objections(moving.record))).toEqual(new Set(['the range is moving', undefined]))
  expect(objections(finished(moving).record)).not.toContain('the range is moving')
  expect(new Set(objections(settled.record, 1))).toEqual(new Set(['repair needs feature level 2']))
})
