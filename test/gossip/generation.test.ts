/**
 * Tests the plausibility check for generations: at most a year ahead of the local clock, the local
 * generation or the cluster median.
 */
import { expect, test } from '@jest/globals'
import { isPlausible } from '../../src/gossip/table/generation.js'
import type { Identity } from '../../src/gossip/identity.js'
import { Members, type RowNumber } from '../../src/gossip/table/members.js'
import { node } from './fixture.js'

const YEAR = 366 * 86400
const NOW = 1_800_000_000

/** A member table that counts identity lookups. */
class CountedMembers extends Members {
  looks = 0

  override identity(row: RowNumber): Identity {
    this.looks++
    return super.identity(row)
  }
}

/** Creates a table with the given generations, the local node's first. */
function among(own: number, ...others: number[]): CountedMembers {
  const members = new CountedMembers()
  for (const [number, generation] of [own, ...others].entries()) {
    members.add({ identity: node(number, { generation }), state: 'alive', incarnation: 0 }, 0)
  }
  return members
}

test.each([
  ['the local clock', NOW, among(1)],
  ['the local generation, if the clock is behind it', 0, among(NOW)],
  ['the median of those accepted, when both are behind', 0, among(1, NOW, NOW, NOW, 5)],
])('the one-year limit on generations is measured from %s', (_, clock, members) => {
  expect(isPlausible(1, members, clock * 1000)).toBe(true)
  expect(isPlausible(NOW + YEAR, members, clock * 1000)).toBe(true)
  expect(isPlausible(NOW + YEAR + 1, members, clock * 1000)).toBe(false)
})

test('a minority of generations far in the future does not raise the limit', () => {
  const members = among(NOW, NOW, NOW, NOW + YEAR, NOW + YEAR)
  expect(isPlausible(NOW + YEAR + 1, members, NOW * 1000)).toBe(false)
})

test('fractions of a second do not raise the limit', () => {
  expect(isPlausible(NOW + YEAR + 1, among(1), NOW * 1000 + 999)).toBe(false)
})

test('rejecting many generations scans the member table only once', () => {
  const members = among(NOW, NOW, NOW)
  members.looks = 0
  for (let i = 1; i <= 1000; i++)
    expect(isPlausible(NOW + YEAR + i, members, NOW * 1000)).toBe(false)
  expect(members.looks).toBeLessThan(1010)
  members.add({ identity: node(9, { generation: NOW + YEAR }), state: 'alive', incarnation: 0 }, 0)
  expect(isPlausible(NOW + YEAR + 1, members, NOW * 1000)).toBe(false)
})
