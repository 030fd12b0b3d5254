/**
 * Tests the queue of members known only from gossip: they are pinged in limited batches and dropped
 * if they never respond.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { UnverifiedMembers } from '../../src/gossip/table/unverified-members.js'
import { createTestIdentity } from './fixture.js'

function createUnverified(count: number): UnverifiedMembers {
  const unverified = new UnverifiedMembers()
  for (let number = 0; number < count; number++) unverified.add(createTestIdentity(number), number)
  return unverified
}

const takeInstanceIds = (unverified: UnverifiedMembers): number[] =>
  unverified.takeNextToPing().map(({ identity }) => identity.tag)

describe('unverified members', () => {
  test('are pinged in FIFO order, at most 64 at a time', () => {
    const unverified = createUnverified(100)
    const first = unverified.takeNextToPing()
    expect(first.map(({ incarnation }) => incarnation)).toEqual(
      Array.from({ length: 64 }, (_, i) => i),
    )
    expect([unverified.canPing, unverified.size]).toEqual([false, 100])
    for (const { identity } of first.slice(0, 31)) unverified.remove(identity.tag)
    expect(unverified.canPing).toBe(false)
    unverified.remove(createTestIdentity(31).tag)
    expect(unverified.canPing).toBe(true)
    expect(takeInstanceIds(unverified)).toEqual(
      Array.from({ length: 32 }, (_, i) => createTestIdentity(64 + i).tag),
    )
  })

  test('are not duplicated by repeated rumors', () => {
    const unverified = createUnverified(3)
    unverified.add(createTestIdentity(1), 9)
    expect(unverified.size).toBe(3)
    unverified.takeNextToPing()
    unverified.add(createTestIdentity(1), 9)
    expect([unverified.size, unverified.canPing]).toEqual([3, false])
  })

  test('count the rumors about them, before and after being pinged', () => {
    const unverified = createUnverified(2)
    unverified.add(createTestIdentity(1), 9)
    unverified.takeNextToPing()
    unverified.add(createTestIdentity(1), 9)
    unverified.handleTimeout(createTestIdentity(1).tag)
    unverified.add(createTestIdentity(1), 9)
    expect([0, 1, 2].map((number) => unverified.remove(createTestIdentity(number).tag))).toEqual([
      1, 4, 0,
    ])
  })

  test('that stay silent are forgotten after eight pings', () => {
    const unverified = createUnverified(1)
    for (let tries = 0; tries < 8; tries++) {
      expect(takeInstanceIds(unverified)).toEqual([createTestIdentity(0).tag])
      unverified.handleTimeout(createTestIdentity(0).tag)
    }
    expect([unverified.size, unverified.canPing]).toEqual([0, false])
  })

  test('are removed once verified, whether queued or being pinged', () => {
    const unverified = createUnverified(2)
    unverified.remove(createTestIdentity(0).tag)
    expect(takeInstanceIds(unverified)).toEqual([createTestIdentity(1).tag])
    unverified.remove(createTestIdentity(1).tag)
    unverified.handleTimeout(createTestIdentity(1).tag)
    expect(unverified.size).toBe(0)
  })

  test('beyond 20,000 are dropped', () => {
    expect(createUnverified(20_100).size).toBe(20_000)
  })
})

test('at most 64 verification pings are in flight after any sequence of operations', () => {
  const step = fc.record({
    kind: fc.constantFrom('add', 'take', 'remove', 'handleTimeout'),
    number: fc.nat(200),
  })
  fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
      const unverified = createUnverified(150)
      const inFlight = new Set<number>()
      for (const { kind, number } of steps) {
        const { tag } = createTestIdentity(number)
        if (kind === 'add') unverified.add(createTestIdentity(number), 0)
        else if (kind === 'take')
          for (const taken of takeInstanceIds(unverified)) inFlight.add(taken)
        else {
          unverified[kind](tag)
          inFlight.delete(tag)
        }
        expect(inFlight.size).toBeLessThanOrEqual(64)
      }
    }),
    { numRuns: 50 },
  )
})
