/**
 * Tests the table of pending pings in virtual time: acks, timeouts, process pauses and the size
 * limit.
 */
import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { NEVER } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import { PendingPings, type PingPurpose } from '../../src/gossip/probes/pending-pings.ts'

const purpose: PingPurpose = { kind: 'final-ping', index: 1 }

function createPendingPings(): PendingPings {
  return new PendingPings(Random.from(1))
}

test('each pending ping is either acked or expires, exactly once and never early', async () => {
  const step = fc.record({ timeout: fc.nat(50), elapsedMs: fc.nat(30), isAcked: fc.boolean() })
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const pings = createPendingPings()
      const deadlines = new Map<number, number>()
      let now = 0
      for (const { timeout, elapsedMs, isAcked } of steps) {
        const { seq, deadline } = pings.add(purpose, now, timeout)
        deadlines.set(seq, deadline)
        now += elapsedMs
        for (const expired of pings.takeExpired(now)) {
          expect(deadlines.get(expired.seq)).toBeLessThanOrEqual(now)
          expect(deadlines.delete(expired.seq)).toBe(true)
        }
        for (const due of deadlines.values()) expect(due).toBeGreaterThan(now)
        expect(pings.wakeAt).toBeLessThanOrEqual(Math.min(NEVER, ...deadlines.values()))
        const [first] = deadlines.keys()
        if (!isAcked || first === undefined) continue
        expect(pings.takePending(first)?.purpose).toBe(purpose)
        expect(pings.takePending(first)).toBeUndefined()
        deadlines.delete(first)
      }
      expect(pings.takeExpired(now + 100).map(({ seq }) => seq)).toEqual([...deadlines.keys()])
      expect(pings.wakeAt).toBe(NEVER)
    }),
  )
})

test('a process pause postpones the deadlines of pending pings', () => {
  const pings = createPendingPings()
  pings.add(purpose, 0, 100)
  pings.compensateForPause(5000)
  expect(pings.wakeAt).toBe(5100)
  expect(pings.takeExpired(5099)).toEqual([])
  expect(pings.takeExpired(5100)).toHaveLength(1)
})

test('the table is full at 1024 pending pings, until one is acked', () => {
  const pings = createPendingPings()
  const opened = Array.from({ length: 1024 }, () => pings.add(purpose, 0, 100))
  expect(pings.isFull).toBe(true)
  pings.takePending(opened[0]?.seq ?? -1)
  expect(pings.isFull).toBe(false)
})

test('the send time of a recent ping is found after its ack, and that of no other number', () => {
  const pings = createPendingPings()
  const sent = Array.from({ length: 300 }, (_, now) => pings.add(purpose, now, 10))
  for (const { seq } of sent) pings.takePending(seq)
  const found = sent.map(({ seq }) => pings.takeSendTime(seq))
  expect(found).toEqual(sent.map(({ sentAt }) => (sentAt < 300 - 128 ? undefined : sentAt)))
  const unused = createPendingPings()
  const first = unused.nextSeq(5)
  expect([-1, 0, 1].map((offset) => unused.takeSendTime(first + offset))).toEqual([
    undefined,
    5,
    undefined,
  ])
})

test('sequence numbers are distinct 32-bit integers', () => {
  const pings = new PendingPings(Random.from(2))
  const taken = Array.from({ length: 100 }, () => pings.nextSeq(0))
  expect(new Set(taken).size).toBe(100)
  expect(taken.every((seq) => seq >= 0 && seq <= 4294967295 && Number.isInteger(seq))).toBe(true)
})
