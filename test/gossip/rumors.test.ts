/**
 * Tests the rumor queue: priority, retransmit limit, merging per member and datagram capacity. Each
 * rumor is encoded as one byte, to make capacity easy to count.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Writer } from '../../src/base/wire/bytes.ts'
import {
  RUMOR_CONTENT,
  RumorQueue,
  type PendingRumor,
} from '../../src/gossip/dissemination/rumors.ts'

/**
 * Fills a datagram that has space for the given number of rumors.
 * @returns the indexes of the members whose rumors were included
 */
function fillDatagram(rumors: RumorQueue, capacity: number, present = 9): number[] {
  const out = new Writer(1000).reset(capacity)
  const count = rumors.fill(out, present, (into, { index }) => into.u8(index))
  const indexes = [...out.take()]
  expect(indexes).toHaveLength(count)
  return indexes
}

/** Returns the queued rumors as they are passed to the encoder. */
function listPendingRumors(rumors: RumorQueue): PendingRumor[] {
  const all: PendingRumor[] = []
  rumors.fill(new Writer(10), 9, (_, rumor) => void all.push({ ...rumor }))
  return all
}

describe('a rumor', () => {
  test('is sent exactly retransmits x ceil(log10(N + 1)) times', () => {
    for (const [present, expectedSends] of [
      [2, 4],
      [9, 4],
      [10, 8],
      [99, 8],
      [100, 12],
      [9999, 16],
    ] as const) {
      const rumors = new RumorQueue(4)
      rumors.spread(1, RUMOR_CONTENT.state)
      let count = 0
      while (rumors.hasPending) count += fillDatagram(rumors, 10, present).length
      expect(count).toBe(expectedSends)
    }
  })

  test.each([
    [9, 4],
    [10, 6],
    [10_000, 6],
  ])('about an admission among %i members is sent %i times', (present, expectedSends) => {
    const rumors = new RumorQueue(4)
    rumors.spreadAdmission(1, present)
    let count = 0
    while (rumors.hasPending) count += fillDatagram(rumors, 10, present).length
    expect(count).toBe(expectedSends)
  })

  test('requests fast rounds for a failure, but not for an announced shutdown', () => {
    const rumors = new RumorQueue(4)
    rumors.spreadDownReport(1, [])
    expect([rumors.size, rumors.urgentRounds]).toEqual([1, 0])
    rumors.spreadDownReport(2, [{ by: 1, phi: 9 }])
    expect([rumors.size, rumors.urgentRounds]).toEqual([2, 2])
  })

  test('does not leak memory if updates always arrive faster than they can be sent', () => {
    const rumors = new RumorQueue(4)
    for (let sent = 0; sent < 1000; sent++) {
      for (let member = 1; member <= 10; member++) rumors.spread(member, RUMOR_CONTENT.metadata)
      fillDatagram(rumors, 2)
    }
    // Without compaction, each round would leave two stale entries.
    expect(rumors.size).toBe(10)
    expect(rumors.entryCount).toBeLessThan(400)
  })

  test('resets its send count when the member is updated again', () => {
    const rumors = new RumorQueue(4)
    rumors.spread(1, RUMOR_CONTENT.state)
    for (let i = 0; i < 3; i++) fillDatagram(rumors, 10)
    rumors.spread(1, RUMOR_CONTENT.state)
    let count = 0
    while (rumors.hasPending) count += fillDatagram(rumors, 10).length
    expect(count).toBe(4)
  })

  test('is forgotten with its member', () => {
    const rumors = new RumorQueue(4)
    rumors.spread(1, RUMOR_CONTENT.state)
    rumors.forget(1)
    expect([rumors.hasPending, fillDatagram(rumors, 10)]).toEqual([false, []])
  })
})

describe('rumor priority', () => {
  test('every rumor is sent once before any is repeated', () => {
    const rumors = new RumorQueue(4)
    for (let member = 1; member <= 9; member++) rumors.spread(member, RUMOR_CONTENT.state)
    const order = Array.from({ length: 6 }, () => fillDatagram(rumors, 3)).flat()
    expect(order.slice(0, 9)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9])
    expect(new Set(order.slice(9))).toEqual(new Set([1, 2, 3, 4, 5, 6, 7, 8, 9]))
  })

  test('a new rumor precedes those already sent', () => {
    const rumors = new RumorQueue(4)
    rumors.spread(1, RUMOR_CONTENT.state)
    rumors.spread(2, RUMOR_CONTENT.state)
    fillDatagram(rumors, 2)
    rumors.spread(3, RUMOR_CONTENT.state)
    expect(fillDatagram(rumors, 2)).toEqual([3, 1])
  })

  test('send counts of pending rumors never differ by more than one', async () => {
    const run = fc.record({
      memberCount: fc.integer({ min: 1, max: 12 }),
      capacities: fc.array(fc.nat(6), { maxLength: 20 }),
    })
    await fc.assert(
      fc.property(run, ({ memberCount, capacities }) => {
        const rumors = new RumorQueue(32)
        const counts = new Map<number, number>()
        for (let member = 1; member <= memberCount; member++) {
          rumors.spread(member, RUMOR_CONTENT.state)
          counts.set(member, 0)
        }
        for (const capacity of capacities) {
          const included = fillDatagram(rumors, capacity)
          expect(new Set(included).size).toBe(included.length)
          expect(included).toHaveLength(Math.min(capacity, memberCount))
          for (const member of included) counts.set(member, (counts.get(member) ?? 0) + 1)
          const values = [...counts.values()]
          expect(Math.max(...values) - Math.min(...values)).toBeLessThanOrEqual(1)
        }
      }),
    )
  })
})

describe('updates about one member', () => {
  test('merge into one rumor, with metadata from the oldest version on', () => {
    const rumors = new RumorQueue(4)
    rumors.spread(1, RUMOR_CONTENT.metadata, 7)
    rumors.spread(1, RUMOR_CONTENT.state)
    rumors.spread(1, RUMOR_CONTENT.metadata, 5)
    rumors.spread(1, RUMOR_CONTENT.metadata, 9)
    rumors.spread(1, RUMOR_CONTENT.introduction)
    const content = RUMOR_CONTENT.metadata | RUMOR_CONTENT.state | RUMOR_CONTENT.introduction
    expect(listPendingRumors(rumors)).toEqual([
      { index: 1, content, afterVersion: 5, sendCount: 0 },
    ])
  })

  test('keep the starting version of metadata that is merged into a state rumor', () => {
    const rumors = new RumorQueue(4)
    rumors.spread(1, RUMOR_CONTENT.state)
    rumors.spread(1, RUMOR_CONTENT.metadata, 7)
    expect(listPendingRumors(rumors)).toMatchObject([
      { content: RUMOR_CONTENT.metadata | RUMOR_CONTENT.state, afterVersion: 7 },
    ])
  })

  test('occupy one queue entry however often they are queued', () => {
    const rumors = new RumorQueue(4)
    for (let i = 0; i < 50; i++) rumors.spread(1, RUMOR_CONTENT.metadata, i)
    let encodeCalls = 0
    rumors.fill(new Writer(10).reset(0), 9, (into) => {
      encodeCalls++
      into.u8(1)
    })
    expect(encodeCalls).toBe(1)
  })
})

describe('filling a datagram', () => {
  test('skips a rumor that does not fit and adds smaller ones after it', () => {
    const rumors = new RumorQueue(4)
    for (let member = 1; member <= 3; member++) rumors.spread(member, RUMOR_CONTENT.state)
    const out = new Writer(10).reset(4)
    rumors.fill(out, 9, (into, { index }) =>
      into.raw(new Uint8Array(index === 1 ? 5 : 2).fill(index)),
    )
    expect([...out.take()]).toEqual([2, 2, 3, 3])
    expect(fillDatagram(rumors, 1)).toEqual([1])
  })

  test('stops after four rumors that do not fit', () => {
    const rumors = new RumorQueue(4)
    for (let member = 1; member <= 100; member++) rumors.spread(member, RUMOR_CONTENT.state)
    let encodeCalls = 0
    rumors.fill(new Writer(10).reset(0), 9, (into, { index }) => {
      encodeCalls++
      into.u8(index)
    })
    expect(encodeCalls).toBe(4)
    expect(fillDatagram(rumors, 200)).toHaveLength(100)
  })
})
