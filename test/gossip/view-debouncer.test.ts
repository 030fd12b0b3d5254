/**
 * Tests the debounced membership events in virtual time: view changes, cuts (groups of members that
 * failed together), and name or address conflicts.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import type { GossipEvent } from '../../src/gossip/event.ts'
import type { Identity } from '../../src/gossip/identity.ts'
import { SELF, type MemberTable } from '../../src/gossip/table/members.ts'
import { Outbox } from '../../src/gossip/outbox.ts'
import { computeCutId, ViewDebouncer } from '../../src/gossip/probes/view-debouncer.ts'
import { drainEvents, createTestIdentity, createMemberTable } from './fixture.ts'

const settings = { viewDebounce: 1500, failureDebounce: 2500 }

interface Fixture {
  readonly members: MemberTable
  readonly debouncer: ViewDebouncer
  /** Advances time to `end` and returns the emitted events with their times. */
  readonly advanceTo: (end: number) => [number, GossipEvent][]
}

function createDebouncer(members = createMemberTable(12)): Fixture {
  const outbox = new Outbox()
  const debouncer = new ViewDebouncer(settings, members, outbox)
  const advanceTo = (end: number): [number, GossipEvent][] => {
    const events: [number, GossipEvent][] = []
    for (let now = debouncer.wakeAt; now <= end; now = debouncer.wakeAt) {
      debouncer.wake(now)
      for (const event of drainEvents(outbox)) events.push([now, event])
    }
    return events
  }
  return { members, debouncer, advanceTo }
}

const ids = (...numbers: number[]): string[] =>
  numbers.map((number) => createTestIdentity(number).hostId).sort()

describe('view.changed', () => {
  test('is emitted after the debounce window, with all accumulated changes', () => {
    const { debouncer, advanceTo } = createDebouncer()
    debouncer.onJoined(createTestIdentity(1), 0)
    debouncer.onJoined(createTestIdentity(2), 1000)
    debouncer.onGone(createTestIdentity(3), 'left', 2000)
    expect(advanceTo(99999)).toEqual([
      [3500, { kind: 'view.changed', size: 12, joined: ids(1, 2), gone: ids(3) }],
    ])
  })

  test('is not emitted if the changes cancel out', () => {
    const { debouncer, advanceTo } = createDebouncer()
    debouncer.onJoined(createTestIdentity(1), 0)
    debouncer.onGone(createTestIdentity(1), 'left', 100)
    debouncer.onGone(createTestIdentity(2), 'down', 200)
    debouncer.onJoined(createTestIdentity(2), 300)
    expect(advanceTo(99999)).toEqual([])
  })

  test('lists restarted members as joined, or as gone if they then leave', () => {
    const { debouncer, advanceTo } = createDebouncer()
    debouncer.onNewGeneration(createTestIdentity(1), 0)
    debouncer.onNewGeneration(createTestIdentity(2), 0)
    debouncer.onGone(createTestIdentity(2), 'left', 100)
    debouncer.onJoined(createTestIdentity(3), 200)
    debouncer.onNewGeneration(createTestIdentity(3), 300)
    debouncer.onGone(createTestIdentity(3), 'left', 400)
    expect(advanceTo(9999)).toMatchObject([[1900, { joined: ids(1), gone: ids(2) }]])
  })

  test('lists members that briefly went away and came back restarted as joined', () => {
    const { debouncer, advanceTo } = createDebouncer()
    const restarted = (number: number): Identity => ({
      ...createTestIdentity(number),
      generation: createTestIdentity(number).generation + 5,
    })
    debouncer.onGone(createTestIdentity(1), 'down', 0)
    debouncer.onJoined(restarted(1), 100)
    debouncer.onNewGeneration(restarted(2), 200)
    debouncer.onGone(restarted(2), 'left', 300)
    debouncer.onJoined(restarted(2), 400)
    debouncer.onJoined(createTestIdentity(3), 500)
    debouncer.onGone(createTestIdentity(3), 'down', 600)
    debouncer.onJoined(restarted(3), 700)
    debouncer.onGone(restarted(3), 'left', 800)
    expect(advanceTo(9999)).toMatchObject([[2300, { joined: ids(1, 2), gone: [] }]])
  })

  test('is delayed by at most twenty windows under constant churn', () => {
    const { debouncer, advanceTo } = createDebouncer()
    const emittedAt: number[] = []
    for (let now = 0; now < 40000; now += 1000) {
      emittedAt.push(...advanceTo(now).map(([at]) => at))
      if ((now / 1000) % 2 === 0) debouncer.onJoined(createTestIdentity(now / 1000 + 20), now)
      else debouncer.onGone(createTestIdentity((now - 1000) / 1000 + 500), 'left', now)
    }
    expect(emittedAt).toEqual([30000])
  })
})

describe('a cut', () => {
  test('contains all members that went down, and is emitted once that set is stable', () => {
    const { debouncer, advanceTo } = createDebouncer()
    debouncer.onGone(createTestIdentity(5), 'down', 0)
    debouncer.onGone(createTestIdentity(3), 'down', 2000)
    const cuts = advanceTo(99999).filter(([, { kind }]) => kind === 'cut.detected')
    expect(cuts).toMatchObject([
      [4500, { members: [createTestIdentity(3), createTestIdentity(5)] }],
    ])
  })

  test('is not emitted if its members recovered, left or were removed', () => {
    const { debouncer, advanceTo } = createDebouncer()
    for (const number of [1, 2, 3]) debouncer.onGone(createTestIdentity(number), 'down', 0)
    debouncer.onJoined(createTestIdentity(1), 2499)
    debouncer.onGone(createTestIdentity(2), 'left', 2499)
    debouncer.onGone(createTestIdentity(3), 'removed', 2499)
    expect(advanceTo(99999).map(([, { kind }]) => kind)).toEqual(['view.changed'])
  })

  test('has the same ID regardless of the order in which its members went down', async () => {
    const downMembers = fc.uniqueArray(fc.nat(200), { minLength: 1, maxLength: 12 })
    const twoOrders = downMembers.chain((numbers) =>
      fc.tuple(fc.constant(numbers), fc.shuffledSubarray(numbers, { minLength: numbers.length })),
    )
    const detectCut = (numbers: readonly number[]): unknown => {
      const { debouncer, advanceTo } = createDebouncer()
      numbers.forEach((number, i) => debouncer.onGone(createTestIdentity(number), 'down', i))
      const cut = advanceTo(99999).find(([, { kind }]) => kind === 'cut.detected')
      return cut?.[1]
    }
    await fc.assert(
      fc.property(twoOrders, ([numbers, restarted]) => {
        expect(detectCut(restarted)).toEqual(detectCut(numbers))
      }),
    )
  })

  test('has a different ID for different members or generations', () => {
    const ids = [
      computeCutId([createTestIdentity(1)]),
      computeCutId([createTestIdentity(2)]),
      computeCutId([createTestIdentity(1), createTestIdentity(2)]),
      computeCutId([createTestIdentity(1, { generation: 1001 })]),
      computeCutId([]),
    ]
    expect(new Set(ids).size).toBe(5)
    for (const id of ids) expect(id).toMatch(/^[0-9a-f]{16}$/)
  })

  test('is emitted after 20 debounce windows although members keep failing', () => {
    const { debouncer, advanceTo } = createDebouncer()
    const cutTimes: number[] = []
    for (let now = 0; now < 60_000; now += 2000) {
      for (const [at, { kind }] of advanceTo(now)) if (kind === 'cut.detected') cutTimes.push(at)
      debouncer.onGone(createTestIdentity(1 + now / 2000), 'down', now)
    }
    expect(cutTimes).toEqual([50_000])
  })

  test('is postponed by a process pause', () => {
    const { debouncer, advanceTo } = createDebouncer()
    debouncer.onGone(createTestIdentity(1), 'down', 0)
    debouncer.compensateForPause(60000)
    expect(advanceTo(99999).map(([at]) => at)).toEqual([61500, 62500])
  })
})

describe('a conflict', () => {
  function collectEventsAfterJoin(fixture: Fixture, number: number, now: number): GossipEvent[] {
    fixture.debouncer.onJoined(createTestIdentity(number), now)
    return fixture.advanceTo(now + 5000).map(([, event]) => event)
  }

  test('of names or addresses is reported once, and again if it recurs', () => {
    const fixture = createDebouncer(createMemberTable(2))
    const twin = createTestIdentity(7, { name: 'n1', address: createTestIdentity(0).address })
    fixture.members.add({ identity: twin, state: 'alive', incarnation: 0 }, 0)
    const conflicts = [
      { kind: 'name.conflict', name: 'n1', hostIds: ids(1, 7) },
      { kind: 'address.conflict', address: createTestIdentity(0).address, hostIds: ids(0, 7) },
    ]
    expect(collectEventsAfterJoin(fixture, 7, 0).slice(1)).toEqual(conflicts)
    expect(collectEventsAfterJoin(fixture, 8, 10000).slice(1)).toEqual([])
    fixture.members.set(2, 'down', 0, 20000)
    expect(collectEventsAfterJoin(fixture, 9, 20000).slice(1)).toEqual([])
    fixture.members.set(2, 'alive', 1, 30000)
    expect(collectEventsAfterJoin(fixture, 7, 30000).slice(1)).toEqual(conflicts)
  })

  test("with the local node's own name is reported", () => {
    const fixture = createDebouncer(createMemberTable(1))
    fixture.members.add(
      { identity: createTestIdentity(1, { name: 'n0' }), state: 'alive', incarnation: 0 },
      0,
    )
    expect(fixture.members.identity(SELF).name).toBe('n0')
    expect(collectEventsAfterJoin(fixture, 1, 0)).toContainEqual({
      kind: 'name.conflict',
      name: 'n0',
      hostIds: ids(0, 1),
    })
  })
})
