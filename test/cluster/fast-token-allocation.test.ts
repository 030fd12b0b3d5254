/**
 * Tests that the planner uses fast token allocation only from its feature level on. Below that
 * level it must search all positions, as older agents do.
 */
import { expect, test } from '@jest/globals'
import { assertDefined } from '../../src/base/assert.js'
import {
  getAllocationReplication,
  toRingMember,
  getTokenRing,
} from '../../src/cluster/plan/layout.js'
import { createJoiningMember } from '../../src/cluster/plan/membership.js'
import { FEATURE_LEVELS } from '../../src/cluster/record/features.js'
import { encodeRecord } from '../../src/cluster/record/record-codec.js'
import { allocateTokens } from '../../src/ring/allocate.js'
import { compareTokens } from '../../src/ring/token.js'
import { applyChanges, bootstrapRing, createJoiningNode, withKeyspace } from './fixture.js'

test.each([
  [FEATURE_LEVELS.fastTokenAllocation, true],
  [FEATURE_LEVELS.fastTokenAllocation - 1, false],
])('at feature level %i, use of fast token allocation is %s', (features, isFast) => {
  const { record } = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const parent = assertDefined(encodeRecord({ ...record, features }), 'a record that fits')
  const joiner = createJoiningNode('n4', 64, features)
  const joined = applyChanges(parent, [{ kind: 'join', who: joiner }])
  const wanted = { joiner: toRingMember(createJoiningMember(joiner)), count: 64 }
  const allocate = (isFast: boolean) =>
    allocateTokens(
      getTokenRing(record),
      getAllocationReplication(record, ['dc1']),
      wanted,
      parent.digest,
      isFast,
    )
      .sort(compareTokens)
      .map(({ hi, lo }) => ({ hi, lo }))
  expect(joined.record.moves).toMatchObject([{ tokens: [{ tokens: allocate(isFast) }] }])
  expect(allocate(true)).not.toEqual(allocate(false))
})
