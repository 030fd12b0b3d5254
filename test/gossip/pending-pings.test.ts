/**
 * Tests the table of pending pings in virtual time: acks, timeouts, process pauses and the size
 * limit.
 */
import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { NEVER } from '../../src/base/machine.js'
import { Random } from '../../src/base/random.js'
import { PendingPings, type PingPurpose } from '../../src/gossip/probes/pending-pings.js'

const purpose: PingPurpose = { kind: 'final-ping', index: 1 }

function createPendingPings(): PendingPings {
  return new PendingPings(Random.from(1))
}

test('each pending ping is either acked or expires, exactly once and never early', () => {
  const step = fc.record({ patience: fc.nat(50), pass: fc.nat(30), answer: fc.boolean() })
  fc.assert(
    fc.property(fc.array(step), (steps) => {
      const contacts = createPendingPings()
      const open = new Map<number, number>()
      let now = 0
      for (const { patience: timeout, pass, answer } of steps) {
        const { seq, deadline } = contacts.add(purpose, now, timeout)
        open.set(seq, deadline)
        now += pass
        for (const expired of contacts.takeExpired(now)) {
          expect(open.get(expired.seq)).toBeLessThanOrEqual(now)
          expect(open.delete(expired.seq)).toBe(true)
        }
        for (const due of open.values()) expect(due).toBeGreaterThan(now)
        expect(contacts.wakeAt).toBeLessThanOrEqual(Math.min(NEVER, ...open.values()))
        const [first] = open.keys()
        if (!answer || first === undefined) continue
        expect(contacts.takePending(first)?.purpose).toBe(purpose)
        expect(contacts.takePending(first)).toBeUndefined()
        open.delete(first)
      }
      expect(contacts.takeExpired(now + 100).map(({ seq }) => seq)).toEqual([...open.keys()])
      expect(contacts.wakeAt).toBe(NEVER)
    }),
  )
})

test('a process pause postpones the deadlines of pending pings', () => {
  const contacts = createPendingPings()
  contacts.add(purpose, 0, 100)
  contacts.compensateForPause(5000)
  expect(contacts.wakeAt).toBe(5100)
  expect(contacts.takeExpired(5099)).toEqual([])
  expect(contacts.takeExpired(5100)).toHaveLength(1)
})

test('the table is full at 1024 pending pings, until one is acked', () => {
  const contacts = createPendingPings()
  const opened = Array.from({ length: 1024 }, () => contacts.add(purpose, 0, 100))
  expect(contacts.isFull).toBe(true)
  contacts.takePending(opened[0]?.seq ?? -1)
  expect(contacts.isFull).toBe(false)
})

test('sequence numbers are distinct 32-bit integers', () => {
  const contacts = new PendingPings(Random.from(2))
  const taken = Array.from({ length: 100 }, () => contacts.nextSeq())
  expect(new Set(taken).size).toBe(100)
  expect(taken.every((seq) => seq >= 0 && seq <= 4294967295 && Number.isInteger(seq))).toBe(true)
})
