/**
 * Tests persistence of peers in virtual time. Failed or unanswered writes are retried, and a
 * tombstone is not acknowledged until it is on disk.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { NEVER } from '../../src/base/machine.ts'
import type { GossipEvent } from '../../src/gossip/event.ts'
import type { KnownMember } from '../../src/gossip/table/members.ts'
import { MemberStore } from '../../src/gossip/table/member-store.ts'
import { encodeStoredMember, GOSSIP_STORAGE_KEYS } from '../../src/gossip/table/persisted-state.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import type { MemberState } from '../../src/gossip/precedence.ts'
import { createTestIdentity } from './fixture.ts'

interface Fixture {
  readonly store: MemberStore
  /** Returns the write IDs and events since the last call. */
  readonly drain: () => { writeIds: number[]; events: GossipEvent[] }
}

function createStore(tableSize = 3): Fixture {
  const outbox = new Outbox()
  const drain = () => {
    const effects = outbox.drain()
    return {
      writeIds: effects.flatMap((effect) => (effect.kind === 'persist' ? [effect.ticket] : [])),
      events: effects.flatMap((effect) => (effect.kind === 'event' ? [effect.event] : [])),
    }
  }
  return { store: new MemberStore(outbox, { size: tableSize }), drain }
}

function member(number: number, state: MemberState): KnownMember {
  return { identity: createTestIdentity(number), state, incarnation: 0 }
}

/**
 * Runs until `end`, completing each write with the result of `ok`.
 * @returns the time of each write
 */
function completeWritesUntil(
  { store, drain }: Fixture,
  end: number,
  ok: (now: number) => boolean,
): number[] {
  const writeTimes: number[] = []
  for (let now = 0; now <= end; now = store.wakeAt) {
    store.wake(now)
    for (const writeId of drain().writeIds) {
      writeTimes.push(now)
      store.handleWriteResult(writeId, ok(now), now)
    }
  }
  return writeTimes
}

describe('a tombstone', () => {
  test.each(['left', 'removed', 'replaced'] as const)(
    '(%s) counts as durable only once its write completes',
    (state) => {
      const { store, drain } = createStore()
      expect(store.areTombstonesPersisted).toBe(true)
      store.save(member(1, state), 0, 0)
      expect(store.areTombstonesPersisted).toBe(false)
      for (const writeId of drain().writeIds) store.handleWriteResult(writeId, true, 1)
      expect([store.areTombstonesPersisted, store.size, store.wakeAt]).toEqual([true, 0, NEVER])
    },
  )

  test('is not made durable by an earlier write for the same member', () => {
    const { store, drain } = createStore()
    store.save(member(1, 'alive'), 0, 0)
    store.save(member(1, 'left'), 0, 0)
    const [alive = 0, left = 0] = drain().writeIds
    store.handleWriteResult(alive, true, 1)
    expect(store.areTombstonesPersisted).toBe(false)
    store.handleWriteResult(left, true, 2)
    expect(store.areTombstonesPersisted).toBe(true)
  })

  test('no longer needs to be durable once its host has rejoined', () => {
    const { store, drain } = createStore()
    store.save(member(1, 'left'), 0, 0)
    store.save(member(1, 'alive'), 0, 5)
    expect(store.areTombstonesPersisted).toBe(true)
    const [left = 0, alive = 0] = drain().writeIds
    store.handleWriteResult(left, false, 6)
    store.handleWriteResult(alive, true, 6)
    expect([store.areTombstonesPersisted, store.size]).toEqual([true, 0])
  })
})

test.each(['alive', 'suspect', 'down'] as const)(
  'a pending write of a member that is %s does not delay acknowledgements',
  (state) => {
    const { store } = createStore()
    store.save(member(1, state), 0, 0)
    expect([store.areTombstonesPersisted, store.size]).toEqual([true, 1])
  },
)

describe('a member write', () => {
  test('that fails is retried with exponential backoff up to one minute', () => {
    const fixture = createStore()
    fixture.store.save(member(1, 'left'), 0, 0)
    const writeTimes = completeWritesUntil(fixture, 400_000, (now) => now > 200_000)
    const gaps = writeTimes.slice(1).map((at, i) => at - (writeTimes[i] ?? 0))
    expect(gaps).toEqual([1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000, 60_000])
    expect([fixture.store.areTombstonesPersisted, fixture.store.wakeAt]).toEqual([true, NEVER])
  })

  test('that never completes is retried after ten seconds', () => {
    const { store, drain } = createStore()
    store.remove(createTestIdentity(1).hostId, 0)
    drain()
    store.wake(9999)
    expect(drain().writeIds).toEqual([])
    store.wake(10_000)
    expect(drain().writeIds).toHaveLength(1)
  })

  test('that fails emits store.failed only once until a write succeeds', () => {
    const { store, drain } = createStore()
    const completeWrite = (number: number, ok = false) => {
      store.save(member(number, 'alive'), 0, 0)
      const { writeIds } = drain()
      for (const writeId of writeIds) store.handleWriteResult(writeId, ok, 0)
      return drain().events.map(({ kind }) => kind)
    }
    expect([completeWrite(1), completeWrite(2), completeWrite(3, true), completeWrite(4)]).toEqual([
      ['store.failed'],
      [],
      [],
      ['store.failed'],
    ])
  })
})

describe('a table of 10,000 members', () => {
  test('writes the first change at once, and further ones once a second', () => {
    const fixture = createStore(10_000)
    for (let number = 1; number <= 3; number++) fixture.store.save(member(number, 'alive'), 0, 0)
    expect(completeWritesUntil(fixture, 60_000, () => true)).toEqual([0, 1000, 1000])
  })

  test('writes a tombstone at once', () => {
    const fixture = createStore(10_000)
    fixture.store.save(member(1, 'alive'), 0, 0)
    fixture.store.save(member(2, 'left'), 0, 0)
    expect(completeWritesUntil(fixture, 60_000, () => true)).toEqual([0, 0])
  })

  test('ends with the last change of each member on disk, although writes fail', async () => {
    const change = fc.record({
      number: fc.integer({ min: 1, max: 3 }),
      state: fc.constantFrom('alive', 'down', 'left', null),
      elapsedMs: fc.nat(1500),
      isDiskWorking: fc.boolean(),
    })
    await fc.assert(
      fc.property(fc.array(change), (changes) => {
        const outbox = new Outbox()
        const store = new MemberStore(outbox, { size: 10_000 })
        const disk = new Map<string, Uint8Array | null>()
        const expected = new Map<string, Uint8Array | null>()
        let now = 0
        const runWrites = (ok: boolean): void => {
          store.wake(now)
          for (const effect of outbox.drain()) {
            if (effect.kind !== 'persist') continue
            if (ok) disk.set(effect.key, effect.bytes)
            store.handleWriteResult(effect.ticket, ok, now)
          }
        }
        for (const { number, state, elapsedMs, isDiskWorking } of changes) {
          now += elapsedMs
          const { hostId } = createTestIdentity(number)
          if (state === null) store.remove(hostId, now)
          else store.save(member(number, state), now, now)
          const bytes = state && encodeStoredMember(member(number, state), now)
          expected.set(GOSSIP_STORAGE_KEYS.member(hostId), bytes)
          runWrites(isDiskWorking)
        }
        for (now = store.wakeAt; now !== NEVER; now = store.wakeAt) runWrites(true)
        expect([disk, store.size]).toEqual([expected, 0])
      }),
    )
  })
})
