/** Tests the counts of unavailable and endangered ranges. */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../../src/base/assert.ts'
import { createRangeCounter } from '../../../src/features/doctor/core/range-counts.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../cluster/fixture.ts'

test.each([3, 4, 5])(
  'the at-risk count is the number of ranges that the worst further failure makes unavailable, at RF %i',
  (factor) => {
    const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']
    const { record } = withKeyspace(bootstrapRing(...names), factor)
    const keyspace = assertDefined(record.keyspaces[0], 'a keyspace')
    const count = (...absent: string[]) =>
      createRangeCounter(record, new Set(absent.map(hostIdFor))).countRanges(keyspace)
    for (const first of names) {
      const worst = Math.max(...names.map((second) => count(first, second).unavailable))
      expect(count(first)).toMatchObject({ unavailable: 0, atRisk: worst })
    }
  },
)
