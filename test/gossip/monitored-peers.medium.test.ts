/**
 * Tests the monitoring topology. It depends only on the member set, so nodes with the same view
 * agree on it. Every member has an observer, and a join or leave changes few pairs.
 */
import { describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Random } from '../../src/base/random.ts'
import {
  findAllObservers,
  MonitoredPeers,
  findObservers,
  countHashRings,
  findSubjects,
} from '../../src/gossip/probes/monitored-peers.ts'
import { createIdentity } from '../../src/gossip/identity.ts'
import { RumorQueue } from '../../src/gossip/dissemination/rumors.ts'
import { preloadFromTable } from '../../src/gossip/membership/preset-members.ts'
import { MemberTable, SELF, type MemberIndex } from '../../src/gossip/table/members.ts'
import { createProtocolSettings, createTestIdentity, createMemberTable } from './fixture.ts'

const settings = createProtocolSettings()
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
  return Array.from({ length: members.end }, (_, index) => index)
}

/** Returns all monitoring pairs as `observer>subject`, by node name. */
function listMonitoringPairs(members: MemberTable, count: number): Set<string> {
  const name = (index: MemberIndex): string => members.identity(index).name
  const list = listIndexes(members)
    .filter((index) => members.isPresent(index))
    .flatMap((index) =>
      findSubjects(members, index, count).map((to) => `${name(index)}>${name(to)}`),
    )
  return new Set(list)
}

describe('the monitoring topology', () => {
  test('has observer and subject relations that are inverses', async () => {
    await fc.assert(
      fc.property(nodeNumbers, ringCount, (numbers, count) => {
        const members = createTable(numbers)
        for (const index of listIndexes(members)) {
          const observers = findObservers(members, index, count)
          const inverse = listIndexes(members).filter((other) =>
            findSubjects(members, other, count).includes(index),
          )
          expect([...observers].sort()).toEqual(inverse.sort())
        }
      }),
    )
  })

  test('is the same whether computed for all members at once or for each separately', async () => {
    await fc.assert(
      fc.property(nodeNumbers, fc.nat(500), ringCount, (numbers, downIndex, count) => {
        const members = createTable(numbers)
        members.set(downIndex % members.end, 'down', 0, 1)
        const present = listIndexes(members).filter((index) => members.isPresent(index))
        const each = present.map((index) => [index, findObservers(members, index, count)] as const)
        expect(findAllObservers(members, count)).toEqual(new Map(each))
      }),
    )
  })

  test('gives each member 1 to K distinct observers, excluding itself', async () => {
    await fc.assert(
      fc.property(nodeNumbers, ringCount, (numbers, count) => {
        const members = createTable(numbers)
        for (const index of listIndexes(members)) {
          const observers = findObservers(members, index, count)
          expect(observers.length).toBeGreaterThanOrEqual(1)
          expect(observers.length).toBeLessThanOrEqual(Math.min(count, numbers.length - 1))
          expect(new Set(observers).size).toBe(observers.length)
          expect(observers).not.toContain(index)
        }
      }),
    )
  })

  test('does not depend on the order in which members were added', async () => {
    const shuffled = nodeNumbers.chain((numbers) =>
      fc.tuple(fc.constant(numbers), fc.shuffledSubarray(numbers, { minLength: numbers.length })),
    )
    await fc.assert(
      fc.property(shuffled, ringCount, ([numbers, reordered], count) => {
        expect(listMonitoringPairs(createTable(reordered), count)).toEqual(
          listMonitoringPairs(createTable(numbers), count),
        )
      }),
    )
  })

  test('changes at most three pairs per ring when one member joins or leaves', async () => {
    await fc.assert(
      fc.property(nodeNumbers, ringCount, (numbers, count) => {
        const [first, ...rest] = numbers
        // In smaller clusters every member monitors every other member.
        fc.pre(first !== undefined && rest.length - 1 > count)
        const before = listMonitoringPairs(createTable(rest), count)
        const after = listMonitoringPairs(createTable(numbers), count)
        const added = [...after].filter((pair) => !before.has(pair))
        const removed = [...before].filter((pair) => !after.has(pair))
        expect(added.length).toBeLessThanOrEqual(2 * count)
        expect(removed.length).toBeLessThanOrEqual(count)
      }),
    )
  })

  test('is a complete graph if there are at most K other members', () => {
    const members = createMemberTable(4)
    for (const index of listIndexes(members)) {
      const others = listIndexes(members).filter((other) => other !== index)
      expect(findSubjects(members, index, 3)).toEqual(others)
      expect(findObservers(members, index, 3)).toEqual(others)
    }
  })

  test('excludes members that are down or have left', () => {
    const members = createMemberTable(10)
    for (const index of [3, 4, 5]) members.set(index, 'down', 0, 0)
    members.set(6, 'left', 0, 0)
    const all = listIndexes(members).flatMap((index) => findSubjects(members, index, 4))
    expect(all.filter((index) => index >= 3 && index <= 6)).toEqual([])
  })

  test('uses one ring fewer from largeClusterSize members on, but keeps at least one if enabled', () => {
    expect([2, 99, 100, 10000].map((count) => countHashRings(settings, count))).toEqual([
      3, 3, 2, 2,
    ])
    expect(countHashRings({ ...settings, monitoredPeers: 1 }, 100)).toBe(1)
    expect(countHashRings({ ...settings, monitoredPeers: 0 }, 100)).toBe(0)
  })
})

describe("a node's monitored peers", () => {
  function createMonitoredPeers(members: MemberTable, now: number): MonitoredPeers {
    const peers = new MonitoredPeers(settings, members, Random.from(1).fork('edges'))
    peers.takeDueProbes(now, false)
    return peers
  }

  /** Counts the pings due to each member up to the given time. */
  function countDuePings(peers: MonitoredPeers, until: number): Map<MemberIndex, number> {
    const due = new Map<MemberIndex, number>()
    for (let now = peers.wakeAt; now <= until; now = peers.wakeAt) {
      for (const index of peers.takeDueProbes(now, false)) due.set(index, (due.get(index) ?? 0) + 1)
    }
    return due
  }

  test('are those of a scan if the table was preloaded, even if it has changed since', async () => {
    await fc.assert(
      fc.property(nodeNumbers, ringCount, fc.nat(), fc.boolean(), (numbers, count, pick, grows) => {
        const members = createTable(numbers.slice(pick % numbers.length).slice(0, 1))
        const monitoredPeers = new MonitoredPeers(
          { ...settings, monitoredPeers: count },
          members,
          Random.from(1),
        )
        preloadFromTable(
          createTable(numbers),
          { members, monitoredPeers, rumors: new RumorQueue(1) },
          0,
        )
        expect(monitoredPeers.presetSuccessors !== undefined).toBe(numbers.length - 1 > count)
        if (grows)
          members.add({ identity: createTestIdentity(501), state: 'alive', incarnation: 0 }, 0)
        monitoredPeers.takeDueProbes(0, false)
        expect(monitoredPeers.subjects.map(({ index }) => index)).toEqual(
          findSubjects(members, SELF, count),
        )
      }),
      { seed: 1 },
    )
  })

  test('are each pinged once per period', () => {
    const members = createMemberTable(20)
    const peers = createMonitoredPeers(members, 0)
    const due = countDuePings(peers, 10 * settings.monitorPeriod)
    expect([...due.keys()].sort()).toEqual(findSubjects(members, SELF, 3).sort())
    for (const count of due.values()) expect([9, 10]).toContain(count)
  })

  test('are pinged together with a nearby probe round, without a separate timer', () => {
    const peers = createMonitoredPeers(createMemberTable(20), 0)
    const last = new Map<MemberIndex, number>()
    for (let round = 1000; round < 100_000; round += 1001) {
      for (const index of peers.takeDueProbes(round, true)) {
        const interval = round - (last.get(index) ?? round - 3000)
        if (last.size === 3) expect(interval).toBeCloseTo(settings.monitorPeriod, -1)
        last.set(index, round)
      }
      if (round > 4000) expect(peers.wakeAt).toBeGreaterThan(round + 1001)
    }
    expect(last.size).toBe(3)
  })

  test('are recomputed shortly after a membership change, and retained peers keep their phi history', () => {
    const members = createMemberTable(20)
    const peers = createMonitoredPeers(members, 0)
    const before = findSubjects(members, SELF, 3).map((index) => ({
      index,
      accrual: peers.getAccrual(index),
    }))
    const [lost] = before
    members.set(lost?.index ?? 0, 'down', 0, 1000)
    peers.handleMemberChange(lost?.index ?? 0, 1000)
    peers.handleMemberChange(lost?.index ?? 0, 1100)
    peers.takeDueProbes(1199, false)
    expect(peers.isMonitored(lost?.index ?? 0)).toBe(true)
    peers.takeDueProbes(1200, false)
    expect(peers.isMonitored(lost?.index ?? 0)).toBe(false)
    for (const { index, accrual } of before.slice(1)) expect(peers.getAccrual(index)).toBe(accrual)
  })

  test('are reported silent after missed acks, but not after a local process pause', () => {
    const members = createMemberTable(3)
    const peers = createMonitoredPeers(members, 0)
    const pausedPeers = createMonitoredPeers(members, 0)
    peers.getAccrual(1)?.recordHeartbeat(settings.monitorPeriod)
    const later = 10 * settings.monitorPeriod
    expect(peers.checkSilentPeers(settings.monitorPeriod, 8)).toEqual([])
    expect(new Set(peers.checkSilentPeers(later, 8).map(({ index }) => index))).toEqual(
      new Set([1, 2]),
    )
    pausedPeers.compensateForPause(later)
    expect(pausedPeers.checkSilentPeers(later, 8)).toEqual([])
  })

  test("do not attribute an old instance's silence to the restarted one", () => {
    const members = createMemberTable(3)
    const peers = createMonitoredPeers(members, 0)
    const later = 10 * settings.monitorPeriod
    const identity = createIdentity({ ...members.identity(1), generation: 7 })
    members.replaceGeneration(1, { identity, state: 'alive', incarnation: 0 }, later)
    expect(peers.checkSilentPeers(later, 8).map(({ index }) => index)).toEqual([2])
  })

  test('schedule a wake-up for the moment phi crosses the threshold', () => {
    const peers = createMonitoredPeers(createMemberTable(3), 0)
    for (let now = 500; now < 300_000; now += settings.monitorPeriod) {
      peers.takeDueProbes(now, true)
      for (const index of [1, 2]) peers.recordHeartbeat(index, now + 10 * index)
      expect(peers.checkSilentPeers(now + 20, 8)).toEqual([])
    }
    peers.takeDueProbes(300_500, true)
    const first = peers.wakeAt
    expect(peers.checkSilentPeers(first - 1, 8)).toEqual([])
    expect(peers.checkSilentPeers(first, 8)).toEqual([
      { index: 1, phi: expect.closeTo(8, 5), since: expect.closeTo(300_510, 5) },
    ])
    expect(peers.wakeAt).toBeCloseTo(first + 10, 5)
    expect(peers.checkSilentPeers(peers.wakeAt, 8)).toHaveLength(2)
    expect(peers.wakeAt).toBe(303_500 + settings.monitorPeriod / 12)
  })

  test('measure arrival intervals only from the first ack on', () => {
    const peers = createMonitoredPeers(createMemberTable(3), 0)
    for (const now of [200, 3200, 6200]) peers.recordHeartbeat(1, now)
    expect(peers.getAccrual(1)?.expectedAt).toBe(6200 + settings.monitorPeriod)
  })
})
