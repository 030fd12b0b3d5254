/**
 * Tests the precedence of member updates (SWIM section 4.2, extended with leaving and banning).
 * Precedence is a strict order, so all nodes converge regardless of delivery order.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  isBanned,
  isGone,
  isPresent,
  MEMBER_STATES,
  supersedes,
  type MemberState,
} from '../../src/gossip/precedence.ts'
import { sample } from '../harness/soak.ts'

interface StateVersion {
  readonly state: MemberState
  readonly incarnation: number
}

const stateVersion: fc.Arbitrary<StateVersion> = fc.record({
  state: fc.constantFrom(...MEMBER_STATES),
  incarnation: fc.nat(4),
})

/** Applies the updates in order and returns the resulting state. */
function merge(updates: readonly StateVersion[]): StateVersion | undefined {
  let current = updates[0]
  for (const received of updates)
    if (current !== undefined && supersedes(received, current)) current = received
  return current
}

/** Drops the incarnation of a tombstone, for which it is irrelevant. */
function normalize(update: StateVersion | undefined): unknown {
  return update === undefined || isGone(update.state) ? update?.state : update
}

describe('precedence of member updates', () => {
  /**
   * Each row lists which of the received incarnations 4, 5 and 6 override a stored incarnation of
   * 5.
   */
  test.each([
    { received: 'alive', stored: 'alive', overriding: '6' },
    { received: 'alive', stored: 'suspect', overriding: '6' },
    { received: 'alive', stored: 'down', overriding: '6' },
    { received: 'alive', stored: 'left', overriding: '' },
    { received: 'alive', stored: 'removed', overriding: '' },
    { received: 'alive', stored: 'replaced', overriding: '' },
    { received: 'suspect', stored: 'alive', overriding: '56' },
    { received: 'suspect', stored: 'suspect', overriding: '6' },
    { received: 'suspect', stored: 'down', overriding: '6' },
    { received: 'suspect', stored: 'left', overriding: '' },
    { received: 'suspect', stored: 'removed', overriding: '' },
    { received: 'suspect', stored: 'replaced', overriding: '' },
    { received: 'down', stored: 'alive', overriding: '56' },
    { received: 'down', stored: 'suspect', overriding: '56' },
    { received: 'down', stored: 'down', overriding: '6' },
    { received: 'down', stored: 'left', overriding: '' },
    { received: 'down', stored: 'removed', overriding: '' },
    { received: 'down', stored: 'replaced', overriding: '' },
    { received: 'left', stored: 'alive', overriding: '456' },
    { received: 'left', stored: 'suspect', overriding: '456' },
    { received: 'left', stored: 'down', overriding: '456' },
    { received: 'left', stored: 'left', overriding: '' },
    { received: 'left', stored: 'removed', overriding: '' },
    { received: 'left', stored: 'replaced', overriding: '' },
    { received: 'removed', stored: 'alive', overriding: '456' },
    { received: 'removed', stored: 'suspect', overriding: '456' },
    { received: 'removed', stored: 'down', overriding: '456' },
    { received: 'removed', stored: 'left', overriding: '456' },
    { received: 'removed', stored: 'removed', overriding: '' },
    { received: 'removed', stored: 'replaced', overriding: '456' },
    { received: 'replaced', stored: 'alive', overriding: '456' },
    { received: 'replaced', stored: 'suspect', overriding: '456' },
    { received: 'replaced', stored: 'down', overriding: '456' },
    { received: 'replaced', stored: 'left', overriding: '456' },
    { received: 'replaced', stored: 'removed', overriding: '' },
    { received: 'replaced', stored: 'replaced', overriding: '' },
  ] as const)(
    'received $received overrides stored $stored at incarnations "$overriding"',
    ({ received, stored: current, overriding }) => {
      const actual = [4, 5, 6].filter((incarnation) =>
        supersedes({ state: received, incarnation }, { state: current, incarnation: 5 }),
      )
      expect(actual.join('')).toBe(overriding)
    },
  )
})

describe('precedence is a strict order', () => {
  test('it is irreflexive and asymmetric', async () => {
    await fc.assert(
      fc.property(stateVersion, stateVersion, (a, b) => {
        expect(supersedes(a, a)).toBe(false)
        expect(supersedes(a, b) && supersedes(b, a)).toBe(false)
      }),
    )
  })

  test('updates that do not override each other are equivalent', async () => {
    await fc.assert(
      fc.property(stateVersion, stateVersion, (a, b) => {
        fc.pre(!supersedes(a, b) && !supersedes(b, a))
        expect(normalize(a)).toEqual(normalize(b))
      }),
    )
  })

  test('it is transitive', async () => {
    await fc.assert(
      fc.property(stateVersion, stateVersion, stateVersion, (a, b, c) => {
        fc.pre(supersedes(a, b) && supersedes(b, c))
        expect(supersedes(a, c)).toBe(true)
      }),
      { numRuns: sample(500, 150) },
    )
  })

  test('reordered and duplicated updates converge to the same state', async () => {
    const reordered = fc
      .array(stateVersion, { minLength: 1, maxLength: 8 })
      .chain((updates) =>
        fc.tuple(
          fc.constant(updates),
          fc.shuffledSubarray([...updates, ...updates], { minLength: updates.length * 2 }),
        ),
      )
    await fc.assert(
      fc.property(reordered, ([updates, reordered]) => {
        expect(normalize(merge(reordered))).toEqual(normalize(merge(updates)))
      }),
      { numRuns: sample(500, 150) },
    )
  })
})

test('each state is classified correctly as present, gone or banned', () => {
  expect(MEMBER_STATES.filter(isPresent)).toEqual(['alive', 'suspect'])
  expect(MEMBER_STATES.filter(isGone)).toEqual(['left', 'removed', 'replaced'])
  expect(MEMBER_STATES.filter(isBanned)).toEqual(['removed', 'replaced'])
})
