/** Tests the count of unpurged tombstones per repair segment as segment boundaries change. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../../src/base/assert.ts'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.ts'
import { TombstoneCounts } from '../../../../src/features/kv/core/repair/tombstone-counts.ts'
import {
  splitRangeEvenly,
  computeRepairSegments,
} from '../../../../src/features/kv/core/repair/segment.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'

const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'), 3)
const keyspace = getKeyspaceLabel(assertDefined(record.keyspaces[0], 'a keyspace'))
const cluster = { self: hostIdFor('n1'), record, trusted: true }

test('recounting a segment, whole or split, replaces its earlier count', () => {
  const counts = new TombstoneCounts()
  const [first, second] = computeRepairSegments(record, hostIdFor('n1'), 1).map(
    ({ range }) => range,
  )
  const whole = assertDefined(first, 'a segment')
  counts.add({ keyspace, range: whole, tombstones: 5 }, cluster)
  counts.add({ keyspace, range: assertDefined(second, 'a second segment'), tombstones: 2 }, cluster)
  expect(counts.getTotal(keyspace)).toBe(7)
  for (const range of splitRangeEvenly(whole, 2))
    counts.add({ keyspace, range, tombstones: 1 }, cluster)
  expect(counts.getTotal(keyspace)).toBe(4)
  counts.add({ keyspace, range: whole, tombstones: 0 }, cluster)
  expect(counts.getTotal(keyspace)).toBe(2)
  expect(counts.getTotal('other@1')).toBe(0)
})

test('tombstones of a dropped keyspace are not counted', () => {
  const counts = new TombstoneCounts()
  const ranges = computeRepairSegments(record, hostIdFor('n1'), 1).map(({ range }) => range)
  for (const range of ranges) counts.add({ keyspace, range, tombstones: 1 }, cluster)
  const later = { ...record, epoch: record.epoch + 1, keyspaces: [] }
  counts.add(
    { keyspace: 'new@9', range: assertDefined(ranges[0], 'a segment'), tombstones: 3 },
    { ...cluster, record: later },
  )
  expect(counts.getTotal(keyspace)).toBe(0)
  expect(counts.getTotal('new@9')).toBe(3)
})
