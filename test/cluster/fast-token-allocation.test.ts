import { expect, test } from '@jest/globals'
import {
  getAllocationReplication,
  toRingMember,
  getTokenRing,
} from '../../src/cluster/plan/layout.ts'
import { createJoiningMember } from '../../src/cluster/plan/membership.ts'
import { allocateTokens } from '../../src/ring/allocate.ts'
import { compareTokens } from '../../src/ring/token.ts'
import { applyChanges, bootstrapRing, createJoiningNode, withKeyspace } from './fixture.ts'

test('the planner uses fast token allocation', () => {
  const parent = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const { record } = parent
  const joiner = createJoiningNode('n4', 64)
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
  expect(joined.record.moves).toMatchObject([{ tokens: [{ tokens: allocate(true) }] }])
  expect(allocate(true)).not.toEqual(allocate(false))
})
