/**
 * Tests the debounced membership events in virtual time: view changes, cuts (groups of members that
 * failed together), and name or address conflicts.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import type { GossipEvent } from '../../src/gossip/event.js'
import type { Identity } from '../../src/gossip/identity.js'
import { SELF, type MemberTable } from '../../src/gossip/table/members.js'
import { Outbox } from '../../src/gossip/outbox.js'
import { computeCutId, ViewDebouncer } from '../../src/gossip/probes/view-debouncer.js'
import { drainEvents, createTestIdentity, createMemberTable } from './fixture.js'

const settings = { viewQuiet: 1500, cutQuiet: 2500 }

interface Fixture {
  readonly members: MemberTable
  readonly watch: ViewDebouncer
  /** Advances time to `end` and returns the emitted events with their times. */
  readonly until: (end: number) => [number, GossipEvent][]
}

function createDebouncer(members = createMemberTable(12)): Fixture {
  const outbox = new Outbox()
  const watch = new ViewDebouncer(settings, members, outbox)
  const until = (end: number): [number, GossipEvent][] => {
    const all: [number, GossipEvent][] = []
    for (let now = watch.wakeAt; now <= end; now = watch.wakeAt) {
      watch.wake(now)
      for (const event of drainEvents(outbox)) all.push([now, event])
    }
    return all
  }
  return { members, watch, until }
}

const ids = (...numbers: number[]): string[] =>
  numbers.map((number) => createTestIdentity(number).hostId).sort()

describe('view.changed', () => {
  test('is emitted after the debounce window, with all accumulated changes', () => {
    const { watch, until } = createDebouncer()
    watch.onJoined(createTestIdentity(1), 0)
    watch.onJoined(createTestIdentity(2), 1000)
    watch.onGone(createTestIdentity(3), 'left', 2000)
    expect(until(99999)).toEqual([
      [3500, { kind: 'view.changed', size: 12, joined: ids(1, 2), gone: ids(3) }],
    ])
  })

  test('is not emitted if the changes cancel out', () => {
    const { watch, until } = createDebouncer()
    watch.onJoined(createTestIdentity(1), 0)
    watch.onGone(createTestIdentity(1), 'left', 100)
    watch.onGone(createTestIdentity(2), 'down', 200)
    watch.onJoined(createTestIdentity(2), 300)
    expect(until(99999)).toEqual([])
  })

  test('lists restarted members as joined, or as gone if they then leave', () => {
    const { watch, until } = createDebouncer()
    watch.onNewGeneration(createTestIdentity(1), 0)
    watch.onNewGeneration(createTestIdentity(2), 0)
    watch.onGone(createTestIdentity(2), 'left', 100)
    watch.onJoined(createTestIdentity(3), 200)
    watch.onNewGeneration(createTestIdentity(3), 300)
    watch.onGone(createTestIdentity(3), 'left', 400)
    expect(until(9999)).toMatchObject([[1900, { joined: ids(1), gone: ids(2) }]])
  })

  test('lists members that briefly went away and came back restarted as joined', () => {
    const { watch, until } = createDebouncer()
    const restarted = (number: number): Identity => ({
      ...createTestIdentity(number),
      generation: createTestIdentity(number).generation + 5,
    })
    watch.onGone(createTestIdentity(1), 'down', 0)
    watch.onJoined(restarted(1), 100)
    watch.onNewGeneration(restarted(2), 200)
    watch.onGone(restarted(2), 'left', 300)
    watch.onJoined(restarted(2), 400)
    watch.onJoined(createTestIdentity(3), 500)
    watch.onGone(createTestIdentity(3), 'down', 600)
    watch.onJoined(restarted(3), 700)
    watch.onGone(restarted(3), 'left', 800)
    expect(until(9999)).toMatchObject([[2300, { joined: ids(1, 2), gone: [] }]])
  })

  test('is delayed by at most twenty windows under constant churn', () => {
    const { watch, until } = createDebouncer()
    const emittedAt: number[] = []
    for (let now = 0; now < 40000; now += 1000) {
      emittedAt.push(...until(now).map(([at]) => at))
      if ((now / 1000) % 2 === 0) watch.onJoined(createTestIdentity(now / 1000 + 20), now)
      else watch.onGone(createTestIdentity((now - 1000) / 1000 + 500), 'left', now)
    }
    expect(emittedAt).toEqual([30000])
  })
})

describe('a cut', () => {
  test('contains all members that went down, and is emitted once that set is stable', () => {
    const { watch, until } = createDebouncer()
    watch.onGone(createTestIdentity(5), 'down', 0)
    watch.onGone(createTestIdentity(3), 'down', 2000)
    const cuts = until(99999).filter(([, { kind }]) => kind === 'cut.detected')
    expect(cuts).toMatchObject([
      [4500, { members: [createTestIdentity(3), createTestIdentity(5)] }],
    ])
  })

  test('is not emitted if its members recovered, left or were removed', () => {
    const { watch, until } = createDebouncer()
    for (const number of [1, 2, 3]) watch.onGone(createTestIdentity(number), 'down', 0)
    watch.onJoined(createTestIdentity(1), 2499)
    watch.onGone(createTestIdentity(2), 'left', 2499)
    watch.onGone(createTestIdentity(3), 'removed', 2499)
    expect(until(99999).map(([, { kind }]) => kind)).toEqual(['view.changed'])
  })

  test('has the same ID regardless of the order in which its members went down', () => {
    const fallen = fc.uniqueArray(fc.nat(200), { minLength: 1, maxLength: 12 })
    const both = fallen.chain((numbers) =>
      fc.tuple(fc.constant(numbers), fc.shuffledSubarray(numbers, { minLength: numbers.length })),
    )
    const detectCut = (numbers: readonly number[]): unknown => {
      const { watch, until } = createDebouncer()
      numbers.forEach((number, i) => watch.onGone(createTestIdentity(number), 'down', i))
      const cut = until(99999).find(([, { kind }]) => kind === 'cut.detected')
      return cut?.[1]
    }
    fc.assert(
      fc.property(both, ([numbers, restarted]) => {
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

  test('is postponed by a process pause', () => {
    const { watch, until } = createDebouncer()
    watch.onGone(createTestIdentity(1), 'down', 0)
    watch.compensateForPause(60000)
    expect(until(99999).map(([at]) => at)).toEqual([61500, 62500])
  })
})

describe('a conflict', () => {
  function collectEventsAfterJoin(fixture: Fixture, number: number, now: number): GossipEvent[] {
    fixture.watch.onJoined(createTestIdentity(number), now)
    return fixture.until(now + 5000).map(([, event]) => event)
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
