import { expect, test } from '@jest/globals'
import { createFirstRecord } from '../../src/cluster/plan/first-record.js'
import { MAX_FEATURE_LEVEL } from '../../src/cluster/record/features.js'
import { describeUnsupportedUpgrade } from '../../src/cluster/reports/upgrade-path.js'
import { createJoiningNode } from './fixture.js'

test.each([
  { ring: 1, peer: 1, warns: true },
  { ring: 4, peer: 5, warns: true },
  { ring: 4, peer: MAX_FEATURE_LEVEL, warns: false },
  { ring: 5, peer: 5, warns: false },
])('an upgrade at level $ring beside a peer of level $peer warns: $warns', (each) => {
  const self = createJoiningNode('n1', 8, each.ring)
  const { record } = createFirstRecord([self, createJoiningNode('n2', 8, each.peer)], 0)
  expect(describeUnsupportedUpgrade(record, self.hostId) !== undefined).toBe(each.warns)
})
