/**
 * Tests the precedence of member updates (SWIM section 4.2, extended with leaving and banning).
 * Precedence is a strict order, so all nodes converge regardless of delivery order.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import {
  isBanned,
  isGone,
  isPresent,
  MEMBER_STATES,
  supersedes,
  type MemberState,
} from '../../src/gossip/precedence.js'
import { sample } from '../soak.js'

interface StateVersion {
  readonly state: MemberState
  readonly incarnation: number
}

const stateVersion: fc.Arbitrary<StateVersion> = fc.record({
  state: fc.constantFrom(...MEMBER_STATES),
  incarnation: fc.nat(4),
})

/** Applies the updates in order and returns the resulting state. */
function merge(claims: readonly StateVersion[]): StateVersion | undefined {
  let current = claims[0]
  for (const received of claims)
    if (current !== undefined && supersedes(received, current)) current = received
  return current
}

/** Drops the incarnation of a tombstone, for which it is irrelevant. */
function normalize(claim: StateVersion | undefined): unknown {
  return claim === undefined || isGone(claim.state) ? claim?.state : claim
}

describe('precedence of member updates', () => {
  /**
   * Each row lists which of the received incarnations 4, 5 and 6 override a stored incarnation of
   * 5.
   */
  test.each([
    ['alive', 'alive', '6'],
    ['alive', 'suspect', '6'],
    ['alive', 'down', '6'],
    ['alive', 'left', ''],
    ['alive', 'removed', ''],
    ['alive', 'replaced', ''],
    ['suspect', 'alive', '56'],
    ['suspect', 'suspect', '6'],
    ['suspect', 'down', '6'],
    ['suspect', 'left', ''],
    ['suspect', 'removed', ''],
    ['suspect', 'replaced', ''],
    ['down', 'alive', '56'],
    ['down', 'suspect', '56'],
    ['down', 'down', '6'],
    ['down', 'left', ''],
    ['down', 'removed', ''],
    ['down', 'replaced', ''],
    ['left', 'alive', '456'],
    ['left', 'suspect', '456'],
    ['left', 'down', '456'],
    ['left', 'left', ''],
    ['left', 'removed', ''],
    ['left', 'replaced', ''],
    ['removed', 'alive', '456'],
    ['removed', 'suspect', '456'],
    ['removed', 'down', '456'],
    ['removed', 'left', '456'],
    ['removed', 'removed', ''],
    ['removed', 'replaced', '456'],
    ['replaced', 'alive', '456'],
    ['replaced', 'suspect', '456'],
    ['replaced', 'down', '456'],
    ['replaced', 'left', '456'],
    ['replaced', 'removed', ''],
    ['replaced', 'replaced', ''],
  ] as const)('received %s overrides stored %s at incarnations %j', (received, current, wins) => {
    const found = [4, 5, 6].filter((incarnation) =>
      supersedes({ state: received, incarnation }, { state: current, incarnation: 5 }),
    )
    expect(found.join('')).toBe(wins)
  })
})

describe('precedence is a strict order', () => {
  test('it is irreflexive and asymmetric', () => {
    fc.assert(
      fc.property(stateVersion, stateVersion, (a, b) => {
        expect(supersedes(a, a)).toBe(false)
        expect(supersedes(a, b) && supersedes(b, a)).toBe(false)
      }),
    )
  })

  test('updates that do not override each other are equivalent', () => {
    fc.assert(
      fc.property(stateVersion, stateVersion, (a, b) => {
        fc.pre(!supersedes(a, b) && !supersedes(b, a))
        expect(normalize(a)).toEqual(normalize(b))
      }),
    )
  })

  test('it is transitive', () => {
    fc.assert(
      fc.property(stateVersion, stateVersion, stateVersion, (a, b, c) => {
        fc.pre(supersedes(a, b) && supersedes(b, c))
        expect(supersedes(a, c)).toBe(true)
      }),
      { numRuns: sample(500, 150) },
    )
  })

  test('reordered and duplicated updates converge to the same state', () => {
    const reordered = fc
      .array(stateVersion, { minLength: 1, maxLength: 8 })
      .chain((claims) =>
        fc.tuple(
          fc.constant(claims),
          fc.shuffledSubarray([...claims, ...claims], { minLength: claims.length * 2 }),
        ),
      )
    fc.assert(
      fc.property(reordered, ([claims, again]) => {
        expect(normalize(merge(again))).toEqual(normalize(merge(claims)))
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
