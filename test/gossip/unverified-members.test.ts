/**
 * Tests the queue of members known only from gossip: they are pinged in limited batches and dropped
 * if they never respond.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Random } from '../../src/base/random.ts'
import { UnverifiedMembers } from '../../src/gossip/table/unverified-members.ts'
import { createTestIdentity } from './fixture.ts'

function createUnverified(count: number, seed = 1): UnverifiedMembers {
  const unverified = new UnverifiedMembers(Random.from(seed))
  for (let number = 0; number < count; number++) unverified.add(createTestIdentity(number), number)
  return unverified
}

const takeInstanceIds = (unverified: UnverifiedMembers): number[] =>
  unverified.takeNextToPing().map(({ identity }) => identity.tag)

describe('unverified members', () => {
  test('are pinged four at a time, in an order that differs between nodes', () => {
    const unverified = createUnverified(100)
    const first = takeInstanceIds(unverified)
    expect([first.length, unverified.canPing, unverified.size]).toEqual([4, false, 100])
    expect(takeInstanceIds(createUnverified(100, 2))).not.toEqual(first)
    for (const tag of first.slice(0, 2)) unverified.remove(tag)
    expect(unverified.canPing).toBe(true)
    expect(takeInstanceIds(unverified)).toHaveLength(2)
  })

  test.each([
    { prompt: 6, slow: 0, window: 10 },
    { prompt: 100, slow: 0, window: 64 },
    { prompt: 100, slow: 2, window: 16 },
    { prompt: 100, slow: 9, window: 4 },
  ])(
    'are pinged $window at a time after $prompt prompt and $slow slow replies',
    ({ prompt, slow, window }) => {
      const unverified = createUnverified(100)
      for (let reply = 0; reply < prompt + slow; reply++) unverified.recordReply(reply < prompt)
      expect(takeInstanceIds(unverified)).toHaveLength(window)
    },
  )

  test('that do not respond at all widen the window', () => {
    const unverified = createUnverified(100)
    for (const tag of takeInstanceIds(unverified)) unverified.handleTimeout(tag, 100, 0, 0)
    expect(takeInstanceIds(unverified)).toHaveLength(8)
  })

  test('that are deferred are not pinged before their time', () => {
    const unverified = createUnverified(0)
    unverified.add(createTestIdentity(1), 0, 5000)
    unverified.wake(4999)
    expect([unverified.canPing, unverified.wakeAt]).toEqual([false, 5000])
    unverified.wake(5000)
    expect(takeInstanceIds(unverified)).toEqual([createTestIdentity(1).tag])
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
    unverified.handleTimeout(createTestIdentity(1).tag, 100, 0, 0)
    unverified.add(createTestIdentity(1), 9)
    expect([0, 1, 2].map((number) => unverified.remove(createTestIdentity(number).tag))).toEqual([
      1, 4, 0,
    ])
  })

  test('that stay silent are pinged less and less often, and forgotten after eight pings', () => {
    const unverified = createUnverified(1)
    const times = [0, 0, 800, 2400, 5600, 9600, 13_600, 17_600]
    for (const now of times) {
      expect(unverified.canPing ? 0 : unverified.wakeAt).toBe(now)
      unverified.wake(now)
      expect(takeInstanceIds(unverified)).toEqual([createTestIdentity(0).tag])
      unverified.handleTimeout(createTestIdentity(0).tag, 100, now, now)
    }
    expect([unverified.size, unverified.canPing]).toEqual([0, false])
  })

  test('are removed once verified, whether queued or being pinged', () => {
    const unverified = createUnverified(2)
    unverified.remove(createTestIdentity(0).tag)
    expect(takeInstanceIds(unverified)).toEqual([createTestIdentity(1).tag])
    unverified.remove(createTestIdentity(1).tag)
    unverified.handleTimeout(createTestIdentity(1).tag, 100, 0, 0)
    expect(unverified.size).toBe(0)
  })

  test('beyond 20,000 are dropped', () => {
    expect(createUnverified(20_100).size).toBe(20_000)
  })
})

test('at most 64 verification pings are in flight after any sequence of operations', async () => {
  const step = fc.record({
    kind: fc.constantFrom('add', 'take', 'remove', 'handleTimeout', 'prompt'),
    number: fc.nat(200),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
      const unverified = createUnverified(150)
      const inFlight = new Set<number>()
      for (const { kind, number } of steps) {
        const { tag } = createTestIdentity(number)
        if (kind === 'add') unverified.add(createTestIdentity(number), 0)
        else if (kind === 'prompt') for (let i = 0; i < number; i++) unverified.recordReply(true)
        else if (kind === 'take')
          for (const taken of takeInstanceIds(unverified)) inFlight.add(taken)
        else {
          unverified[kind](tag, 100, 0, 0)
          unverified.wake(Infinity)
          inFlight.delete(tag)
        }
        expect(inFlight.size).toBeLessThanOrEqual(64)
      }
    }),
    { numRuns: 50 },
  )
})
