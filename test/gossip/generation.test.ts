/**
 * Tests the plausibility check for generations: at most a year ahead of the local clock, the local
 * generation or the cluster median.
 */
import { expect, test } from '@jest/globals'
import { isPlausibleGeneration } from '../../src/gossip/table/generation.ts'
import type { Identity } from '../../src/gossip/identity.ts'
import { MemberTable, type MemberIndex } from '../../src/gossip/table/members.ts'
import { createTestIdentity } from './fixture.ts'

const YEAR_SECONDS = 366 * 86400
const NOW_SECONDS = 1_800_000_000

/** A member table that counts identity lookups. */
class CountedMembers extends MemberTable {
  lookups = 0

  override identity(index: MemberIndex): Identity {
    this.lookups++
    return super.identity(index)
  }
}

/** Creates a table with the given generations, the local node's first. */
function createTable(localGeneration: number, ...others: number[]): CountedMembers {
  const members = new CountedMembers()
  for (const [number, generation] of [localGeneration, ...others].entries()) {
    members.add(
      { identity: createTestIdentity(number, { generation }), state: 'alive', incarnation: 0 },
      0,
    )
  }
  return members
}

test.each([
  { reference: 'the local clock', clockSeconds: NOW_SECONDS, members: createTable(1) },
  {
    reference: 'the local generation, if the clock is behind it',
    clockSeconds: 0,
    members: createTable(NOW_SECONDS),
  },
  {
    reference: 'the median of those accepted, when both are behind',
    clockSeconds: 0,
    members: createTable(1, NOW_SECONDS, NOW_SECONDS, NOW_SECONDS, 5),
  },
])('the one-year limit on generations is measured from $reference', ({ clockSeconds, members }) => {
  expect(isPlausibleGeneration(1, members, clockSeconds * 1000)).toBe(true)
  expect(isPlausibleGeneration(NOW_SECONDS + YEAR_SECONDS, members, clockSeconds * 1000)).toBe(true)
  expect(isPlausibleGeneration(NOW_SECONDS + YEAR_SECONDS + 1, members, clockSeconds * 1000)).toBe(
    false,
  )
})

test('a minority of generations far in the future does not raise the limit', () => {
  const members = createTable(
    NOW_SECONDS,
    NOW_SECONDS,
    NOW_SECONDS,
    NOW_SECONDS + YEAR_SECONDS,
    NOW_SECONDS + YEAR_SECONDS,
  )
  expect(isPlausibleGeneration(NOW_SECONDS + YEAR_SECONDS + 1, members, NOW_SECONDS * 1000)).toBe(
    false,
  )
})

test('fractions of a second do not raise the limit', () => {
  expect(
    isPlausibleGeneration(NOW_SECONDS + YEAR_SECONDS + 1, createTable(1), NOW_SECONDS * 1000 + 999),
  ).toBe(false)
})

test('rejecting many generations scans the member table only once', () => {
  const members = createTable(NOW_SECONDS, NOW_SECONDS, NOW_SECONDS)
  members.lookups = 0
  for (let i = 1; i <= 1000; i++)
    expect(isPlausibleGeneration(NOW_SECONDS + YEAR_SECONDS + i, members, NOW_SECONDS * 1000)).toBe(
      false,
    )
  expect(members.lookups).toBeLessThan(1010)
  members.add(
    {
      identity: createTestIdentity(9, { generation: NOW_SECONDS + YEAR_SECONDS }),
      state: 'alive',
      incarnation: 0,
    },
    0,
  )
  expect(isPlausibleGeneration(NOW_SECONDS + YEAR_SECONDS + 1, members, NOW_SECONDS * 1000)).toBe(
    false,
  )
})
