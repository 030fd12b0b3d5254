/**
 * Tests the monitoring topology. It depends only on the member set, so nodes with the same view
 * agree on it. Every member has an observer, and a join or leave changes few pairs.
 */
import { describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { Random } from '../../src/base/random.js'
import {
  findAllObservers,
  MonitoredPeers,
  findObservers,
  countHashRings,
  findSubjects,
} from '../../src/gossip/probes/monitored-peers.js'
import { createIdentity } from '../../src/gossip/identity.js'
import { MemberTable, SELF, type MemberIndex } from '../../src/gossip/table/members.js'
import { createGossipSettings } from '../../src/gossip/settings.js'
import { createTestIdentity, createMemberTable } from './fixture.js'

const settings = createGossipSettings('lan')
const ringCount = fc.integer({ min: 1, max: 6 })
const nodeNumbers = fc.uniqueArray(fc.nat(500), { minLength: 2, maxLength: 30 })

function createTable(numbers: readonly number[]): MemberTable {
  const members = new MemberTable()
  for (const number of numbers) {
    members.add({ identity: createTestIdentity(number), state: 'alive', incarnation: 0 }, 0)
  }
  return members
}

function listIndexes(members: MemberTable): MemberIndex[] {
  return Array.from({ length: members.end }, (_, row) => row)
}

/** Returns all monitoring pairs as `observer>subject`, by node name. */
function listMonitoringPairs(members: MemberTable, count: number): Set<string> {
  const name = (row: MemberIndex): string => members.identity(row).name
  const list = listIndexes(members)
    .filter((row) => members.isPresent(row))
    .flatMap((row) => findSubjects(members, row, count).map((to) => `${name(row)}>${name(to)}`))
  return new Set(list)
}

describe('the monitoring topology', () => {
  test('has observer and subject relations that are inverses', () => {
    fc.assert(
      fc.property(nodeNumbers, ringCount, (numbers, count) => {
        const members = createTable(numbers)
        for (const row of listIndexes(members)) {
          const observers = findObservers(members, row, count)
          const inverse = listIndexes(members).filter((other) =>
            findSubjects(members, other, count).includes(row),
          )
          expect([...observers].sort()).toEqual(inverse.sort())
        }
      }),
    )
  })

  test('is the same whether computed for all members at once or for each separately', () => {
    fc.assert(
      fc.property(nodeNumbers, fc.nat(500), ringCount, (numbers, gone, count) => {
        const members = createTable(numbers)
        members.set(gone % members.end, 'down', 0, 1)
        const present = listIndexes(members).filter((row) => members.isPresent(row))
        const each = present.map((row) => [row, findObservers(members, row, count)] as const)
        expect(findAllObservers(members, count)).toEqual(new Map(each))
      }),
    )
  })

  test('gives each member 1 to K distinct observers, excluding itself', () => {
    fc.assert(
      fc.property(nodeNumbers, ringCount, (numbers, count) => {
        const members = createTable(numbers)
        for (const row of listIndexes(members)) {
          const observers = findObservers(members, row, count)
          expect(observers.length).toBeGreaterThanOrEqual(1)
          expect(observers.length).toBeLessThanOrEqual(Math.min(count, numbers.length - 1))
          expect(new Set(observers).size).toBe(observers.length)
          expect(observers).not.toContain(row)
        }
      }),
    )
  })

  test('does not depend on the order in which members were added', () => {
    const shuffled = nodeNumbers.chain((numbers) =>
      fc.tuple(fc.constant(numbers), fc.shuffledSubarray(numbers, { minLength: numbers.length })),
    )
    fc.assert(
      fc.property(shuffled, ringCount, ([numbers, again], count) => {
        expect(listMonitoringPairs(createTable(again), count)).toEqual(
          listMonitoringPairs(createTable(numbers), count),
        )
      }),
    )
  })

  test('changes at most three pairs per ring when one member joins or leaves', () => {
    fc.assert(
      fc.property(nodeNumbers, ringCount, (numbers, count) => {
        const [first, ...rest] = numbers
        // In smaller clusters every member monitors every other member.
        fc.pre(first !== undefined && rest.length - 1 > count)
        const [before, after] = [
          listMonitoringPairs(createTable(rest), count),
          listMonitoringPairs(createTable(numbers), count),
        ]
        const come = [...after].filter((edge) => !before.has(edge))
        const gone = [...before].filter((edge) => !after.has(edge))
        expect(come.length).toBeLessThanOrEqual(2 * count)
        expect(gone.length).toBeLessThanOrEqual(count)
      }),
    )
  })

  test('is a complete graph if there are at most K other members', () => {
    const members = createMemberTable(4)
    for (const row of listIndexes(members)) {
      const others = listIndexes(members).filter((other) => other !== row)
      expect(findSubjects(members, row, 3)).toEqual(others)
      expect(findObservers(members, row, 3)).toEqual(others)
    }
  })

  test('excludes members that are down or have left', () => {
    const members = createMemberTable(10)
    for (const row of [3, 4, 5]) members.set(row, 'down', 0, 0)
    members.set(6, 'left', 0, 0)
    const all = listIndexes(members).flatMap((row) => findSubjects(members, row, 4))
    expect(all.filter((row) => row >= 3 && row <= 6)).toEqual([])
  })

  test('uses one ring fewer from edgesThin members on, but keeps at least one if enabled', () => {
    expect([2, 99, 100, 10000].map((count) => countHashRings(settings, count))).toEqual([
      3, 3, 2, 2,
    ])
    expect(countHashRings({ ...settings, edges: 1 }, 100)).toBe(1)
    expect(countHashRings({ ...settings, edges: 0 }, 100)).toBe(0)
  })
})

describe("a node's monitored peers", () => {
  function createMonitoredPeers(members: MemberTable, now: number): MonitoredPeers {
    const edges = new MonitoredPeers(settings, members, Random.from(1).fork('edges'))
    edges.takeDueProbes(now, false)
    return edges
  }

  /** Counts the pings due to each member up to the given time. */
  function countDuePings(edges: MonitoredPeers, until: number): Map<MemberIndex, number> {
    const due = new Map<MemberIndex, number>()
    for (let now = edges.wakeAt; now <= until; now = edges.wakeAt) {
      for (const row of edges.takeDueProbes(now, false)) due.set(row, (due.get(row) ?? 0) + 1)
    }
    return due
  }

  test('are each pinged once per period', () => {
    const members = createMemberTable(20)
    const edges = createMonitoredPeers(members, 0)
    const due = countDuePings(edges, 10 * settings.edgePeriod)
    expect([...due.keys()].sort()).toEqual(findSubjects(members, SELF, 3).sort())
    for (const count of due.values()) expect([9, 10]).toContain(count)
  })

  test('are pinged together with a nearby probe round, without a separate timer', () => {
    const edges = createMonitoredPeers(createMemberTable(20), 0)
    const last = new Map<MemberIndex, number>()
    for (let round = 1000; round < 100_000; round += 1001) {
      for (const row of edges.takeDueProbes(round, true)) {
        const interval = round - (last.get(row) ?? round - 3000)
        if (last.size === 3) expect(interval).toBeCloseTo(settings.edgePeriod, -1)
        last.set(row, round)
      }
      if (round > 4000) expect(edges.wakeAt).toBeGreaterThan(round + 1001)
    }
    expect(last.size).toBe(3)
  })

  test('are recomputed shortly after a membership change, and retained peers keep their phi history', () => {
    const members = createMemberTable(20)
    const edges = createMonitoredPeers(members, 0)
    const before = findSubjects(members, SELF, 3).map((row) => ({
      row,
      accrual: edges.getAccrual(row),
    }))
    const [lost] = before
    members.set(lost?.row ?? 0, 'down', 0, 1000)
    edges.handleMemberChange(lost?.row ?? 0, 1000)
    edges.handleMemberChange(lost?.row ?? 0, 1100)
    edges.takeDueProbes(1199, false)
    expect(edges.isMonitored(lost?.row ?? 0)).toBe(true)
    edges.takeDueProbes(1200, false)
    expect(edges.isMonitored(lost?.row ?? 0)).toBe(false)
    for (const { row, accrual } of before.slice(1)) expect(edges.getAccrual(row)).toBe(accrual)
  })

  test('are reported silent after missed acks, but not after a local process pause', () => {
    const members = createMemberTable(3)
    const [edges, still] = [createMonitoredPeers(members, 0), createMonitoredPeers(members, 0)]
    edges.getAccrual(1)?.recordHeartbeat(settings.edgePeriod)
    const later = 10 * settings.edgePeriod
    expect(edges.checkSilentPeers(settings.edgePeriod, 8)).toEqual([])
    expect(new Set(edges.checkSilentPeers(later, 8).map(({ index }) => index))).toEqual(
      new Set([1, 2]),
    )
    still.compensateForPause(later)
    expect(still.checkSilentPeers(later, 8)).toEqual([])
  })

  test("do not attribute an old instance's silence to the restarted one", () => {
    const members = createMemberTable(3)
    const edges = createMonitoredPeers(members, 0)
    const later = 10 * settings.edgePeriod
    const identity = createIdentity({ ...members.identity(1), generation: 7 })
    members.replaceGeneration(1, { identity, state: 'alive', incarnation: 0 }, later)
    expect(edges.checkSilentPeers(later, 8).map(({ index }) => index)).toEqual([2])
  })

  test('schedule a wake-up for the moment phi crosses the threshold', () => {
    const edges = createMonitoredPeers(createMemberTable(3), 0)
    for (let now = 500; now < 300_000; now += settings.edgePeriod) {
      edges.takeDueProbes(now, true)
      for (const row of [1, 2]) edges.recordHeartbeat(row, now + 10 * row)
      expect(edges.checkSilentPeers(now + 20, 8)).toEqual([])
    }
    edges.takeDueProbes(300_500, true)
    const first = edges.wakeAt
    expect(edges.checkSilentPeers(first - 1, 8)).toEqual([])
    expect(edges.checkSilentPeers(first, 8)).toEqual([
      { index: 1, phi: expect.closeTo(8, 5), since: expect.closeTo(300_510, 5) },
    ])
    expect(edges.wakeAt).toBeCloseTo(first + 10, 5)
    expect(edges.checkSilentPeers(edges.wakeAt, 8)).toHaveLength(2)
    expect(edges.wakeAt).toBe(303_500 + settings.edgePeriod / 12)
  })

  test('measure arrival intervals only from the first ack on', () => {
    const edges = createMonitoredPeers(createMemberTable(3), 0)
    for (const now of [200, 3200, 6200]) edges.recordHeartbeat(1, now)
    expect(edges.getAccrual(1)?.expectedAt).toBe(6200 + settings.edgePeriod)
  })
})
