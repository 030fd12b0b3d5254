/**
 * Tests wall clocks that are wrong by up to years. All nodes report the skewed node, it recovers by
 * itself, and nodes with correct clocks are unaffected.
 */
import { describe, expect, test } from '@jest/globals'
import { diagnose } from '../../../src/features/doctor/core/doctor.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { CLOCK_SAMPLE_TTL_MS } from '../../../src/gossip/table/cluster-clock.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World } from '../../../simulations/engine/world.ts'
import {
  formCluster,
  findMemberView,
  nth,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

const YEAR_MS = 365 * 86_400_000

/** Returns the clock findings in a host's doctor report. */
function listClockFindings(world: World, host: VirtualHost) {
  const ring = assertDefined(host.node, 'it runs').ringView()
  return diagnose(getGossipView(world, host), ring, 0).filter(({ code }) =>
    code.startsWith('clock.'),
  )
}

/** Matches a finding that a node's clock is this far ahead, to within a minute. */
function findingOf(code: string, node: string, aheadMs: number) {
  const evidence = expect.objectContaining({ node, aheadMs: expect.closeTo(aheadMs, -5) })
  return expect.objectContaining({ code, evidence })
}

function restartWithClockOffset(world: World, host: VirtualHost, offsetMs: number): void {
  world.crash(host)
  world.setClock(host, offsetMs)
  world.start(host, world.seedsOf(host))
}

describe.each([2 * YEAR_MS, -2 * YEAR_MS, -53 * YEAR_MS])(
  'one of four nodes starts with a clock offset of %d ms',
  (offsetMs) => {
    const startWithSkew = () => {
      const { world, hosts } = formCluster(4, { seed: 11 })
      const skewed = nth(hosts, 3)
      const joiningNode = world.add('new')
      restartWithClockOffset(world, skewed, offsetMs)
      joiningNode.wallClockOffset = offsetMs
      world.start(joiningNode, world.seedsOf(joiningNode))
      const elapsedMs = world.until(() => hasGossipConverged(world), 20_000)
      return { world, skewed, joiningNode, elapsedMs }
    }

    test('it still joins, without an identity conflict', () => {
      const { world, elapsedMs } = startWithSkew()
      expect(elapsedMs).toBeDefined()
      expect(findEvents(world, 'identity.conflict')).toEqual([])
    })

    test('all nodes agree on the cluster time used for row timestamps', () => {
      const { world } = startWithSkew()
      const times = world.live.map((host) => assertDefined(host.node, 'it runs').time(world.now))
      expect(Math.max(...times) - Math.min(...times)).toBeLessThan(1000)
      // Timestamps are encoded as integers.
      expect(times.filter((time) => !Number.isInteger(time))).toEqual([])
    })

    test('every node reports it and an equally skewed new node until their clocks are corrected', () => {
      const { world, skewed, joiningNode } = startWithSkew()
      for (const host of world.live) {
        const findings = listClockFindings(world, host)
        expect(findings).toHaveLength(2)
        for (const name of ['n4', 'new'])
          expect(findings).toContainEqual(findingOf('clock.differs', name, offsetMs))
      }
      for (const host of [skewed, joiningNode]) world.setClock(host, 0)
      world.run(60_000)
      expect(world.live.flatMap((host) => listClockFindings(world, host))).toEqual([])
      expect(hasGossipConverged(world)).toBe(true)
    })
  },
)

describe('one of two nodes starts two years ahead, so there is no majority clock', () => {
  const startWithSkew = () => {
    const { world, hosts } = formCluster(2, { seed: 12 })
    const accurate = nth(hosts, 0)
    const skewed = nth(hosts, 1)
    restartWithClockOffset(world, skewed, 2 * YEAR_MS)
    world.run(20_000)
    return { world, accurate, skewed }
  }

  test('the skewed node is rejected, and both nodes report the skew', () => {
    const { world, accurate, skewed } = startWithSkew()
    expect(listObservedStates(world, [accurate], skewed)).toEqual(['down'])
    expect(listClockFindings(world, accurate)).toContainEqual(
      findingOf('clock.refused', 'n2', 2 * YEAR_MS),
    )
    expect(listClockFindings(world, skewed)).toContainEqual(
      findingOf('clock.differs', 'n1', -2 * YEAR_MS),
    )
    const events = findEvents(world, 'member.refused')
    expect(events.map(({ by, event }) => [by, event.member.name])).toEqual([['n1', 'n2']])
    const kinds = accurate.node?.evidence(skewed.hostId).map(({ kind }) => kind)
    expect(kinds).toContain('refused')
  })

  test.each(['while it runs', 'and it is started again'])(
    'the skewed node rejoins once its clock is corrected, %s',
    (when) => {
      const { world, skewed } = startWithSkew()
      if (when === 'while it runs') world.setClock(skewed, 0)
      else restartWithClockOffset(world, skewed, 0)
      expect(world.until(() => hasGossipConverged(world), 20_000)).toBeDefined()
      world.run(60_000)
      expect(world.live.flatMap((host) => listClockFindings(world, host))).toEqual([])
    },
  )
})

test('a skewed new node joins even if an existing member has the same skew', () => {
  for (const index of [0, 1, 2, 3, 4]) {
    const { world, hosts } = formCluster(5, { seed: 15 })
    world.setClock(nth(hosts, index), 2 * YEAR_MS)
    world.run(20_000)
    const joiningNode = world.add('new')
    joiningNode.wallClockOffset = 2 * YEAR_MS
    world.start(joiningNode, world.seedsOf(joiningNode))
    expect(world.until(() => hasGossipConverged(world), 20_000)).toBeDefined()
  }
})

test('a cluster whose clocks were all ahead keeps working after the correction and accepts new nodes', () => {
  const world = new World({ seed: 13 })
  const hosts = [1, 2, 3].map((number) => world.add(`n${number}`))
  for (const host of hosts) {
    host.wallClockOffset = 2 * YEAR_MS
    world.start(host, world.seedsOf(host))
  }
  expect(world.until(() => hasGossipConverged(world), 20_000)).toBeDefined()
  for (const host of hosts) world.setClock(host, 0)
  restartWithClockOffset(world, nth(hosts, 1), 0)
  const joiningNode = world.add('new')
  world.start(joiningNode, world.seedsOf(joiningNode))
  expect(world.until(() => hasGossipConverged(world), 30_000)).toBeDefined()
  expect(findMemberView(world, joiningNode, nth(hosts, 0).hostId)?.liveness).toBe('up')
})

test('a generation from a wrong clock is superseded by the lower one from the corrected clock', () => {
  const { world, hosts } = formCluster(3, { seed: 14 })
  const [, second, third] = hosts
  for (const host of [assertDefined(second, 'n2'), assertDefined(third, 'n3')])
    restartWithClockOffset(world, host, 2 * YEAR_MS)
  world.run(10_000)
  for (const host of hosts) world.setClock(host, 0)
  restartWithClockOffset(world, assertDefined(third, 'n3'), 0)
  expect(world.until(() => hasGossipConverged(world), 30_000)).toBeDefined()
  expect(findEvents(world, 'identity.conflict')).toEqual([])
})

test.each([2, 5])(
  'one of %i nodes that was suspended for an hour trusts its wall clock and reports no skew',
  (count) => {
    const hour = 3_600_000
    const { world, hosts } = formCluster(count, { seed: 16 }, 60_000)
    const suspended = nth(hosts, 0)
    // The monotonic clock does not advance during a suspend.
    world.stall(suspended, hour)
    world.setClockRate(suspended, 1e-9)
    world.run(hour - 1)
    world.setClockRate(suspended, 1)
    world.run(2)
    const since = world.now
    world.setClock(suspended, hour)
    world.run(3000)
    const times = hosts.map((host) => {
      let time = 0
      world.drive(host, (node, now) => {
        time = node.time(now)
        return []
      })
      return time
    })
    expect(Math.max(...times) - Math.min(...times)).toBeLessThan(1000)
    world.run(60_000)
    const skewReports = findEvents(world, 'clock.differs', since).filter(
      ({ by }) => by === suspended.name,
    )
    expect(skewReports).toEqual([])
  },
)

test("a removed node's skewed clock is not reported when it tries to rejoin", () => {
  const { world, hosts } = formCluster(4, { seed: 17 })
  const first = nth(hosts, 0)
  const removed = nth(hosts, 3)
  world.crash(removed)
  world.run(15_000)
  world.sendCommand(first, { kind: 'ban', hostId: removed.hostId, as: 'removed' })
  world.run(5000)
  restartWithClockOffset(world, removed, -YEAR_MS)
  world.run(10_000)
  expect(hosts.slice(0, 3).flatMap((host) => listClockFindings(world, host))).toEqual([])
})

test('a node outvoted by two skewed clocks returns to its own once both have left (seed 1)', () => {
  const { world, hosts } = formCluster(3, { seed: 1 })
  const accurate = nth(hosts, 0)
  for (const skewed of hosts.slice(1)) world.setClock(skewed, 3_600_000)
  world.run(10_000)
  expect(getGossipView(world, accurate).clocks).toMatchObject([{ name: accurate.name }])
  for (const skewed of hosts.slice(1)) world.sendCommand(skewed, { kind: 'leave' })
  world.run(CLOCK_SAMPLE_TTL_MS + 5000)
  expect(getGossipView(world, accurate).clocks).toEqual([])
  expect(findEvents(world, 'clock.agrees').at(-1)).toMatchObject({ by: accurate.name })
})

test('skewed nodes whose only message is their leave are ignored, and do not outvote a node (seed 1)', () => {
  const { world, hosts } = formCluster(1, { seed: 1 })
  const accurate = nth(hosts, 0)
  for (const name of ['skewed1', 'skewed2']) {
    const skewed = world.add(name)
    world.setClock(skewed, -3_600_000)
    world.network.passes = () => false
    world.start(skewed, [accurate.address])
    world.run(100)
    world.network.passes = () => true
    world.sendCommand(skewed, { kind: 'leave' })
    world.run(5000)
    expect(listObservedStates(world, [accurate], skewed)).toEqual(['unknown'])
  }
  expect(getGossipView(world, accurate).clocks).toEqual([])
})

test('a paused node does not mistake old timestamps in queued messages for clock skew (seed 1)', () => {
  const { world, hosts } = formCluster(3, { seed: 1 })
  const stalled = nth(hosts, 1)
  const skewed = nth(hosts, 2)
  world.stall(stalled, 100_000)
  world.run(110_000)
  expect(findEvents(world, 'clock.differs')).toEqual([])
  expect(assertDefined(stalled.node, 'it runs').time(world.now)).toBe(skewed.node?.time(world.now))
  world.setClock(skewed, -100_000)
  world.run(10_000)
  expect(listClockFindings(world, stalled)).toEqual([findingOf('clock.differs', 'n3', -100_000)])
})

test.each([2, 4])(
  'one of %i nodes stops reporting skew as soon as its own clock is corrected (seed 1)',
  (count) => {
    const { world, hosts } = formCluster(count, { seed: 1 })
    const skewed = nth(hosts, 1)
    world.setClock(skewed, 3_600_000)
    world.run(10_000)
    expect(listClockFindings(world, skewed)).toHaveLength(1)
    world.setClock(skewed, 0)
    expect(listClockFindings(world, skewed)).toEqual([])
  },
)

test('a host that keeps restarting with an empty disk has only one vote on the cluster time (seed 1)', () => {
  const { world, hosts } = formCluster(2, { seed: 1 })
  const skewed = world.add('wrong')
  skewed.wallClockOffset = 3_600_000
  for (let starts = 0; starts < 4; starts++) {
    world.start(skewed, world.seedsOf(skewed))
    world.run(500)
    world.crash(skewed)
    world.loseDisk(skewed)
  }
  for (const host of hosts)
    expect(getGossipView(world, host).clocks).toMatchObject([{ name: 'wrong' }])
})

test('two of six nodes whose clocks jump together recognize it as skew, not as a suspend (seed 2)', () => {
  const { world, hosts } = formCluster(6, { seed: 2 }, 60_000)
  const skewed = hosts.slice(4)
  for (const host of skewed) world.setClock(host, 3_600_000)
  world.run(20_000)
  for (const host of skewed) {
    const names = getGossipView(world, host).clocks.map(({ name }) => name)
    expect(names.sort()).toEqual(['n5', 'n6'])
  }
})

test.each([
  { count: 12, stepped: 4, gap: 0, wait: 5000 },
  { count: 20, stepped: 14, gap: 500, wait: 25_000 },
])(
  'the cluster time converges after $stepped of $count clocks jump by the same amount (seed 3)',
  ({ count, stepped, gap, wait }) => {
    const { world, hosts } = formCluster(count, { seed: 3 })
    for (const host of hosts.slice(0, stepped)) {
      world.setClock(host, 3_600_000)
      world.run(gap)
    }
    world.run(wait)
    const times = hosts.map((host) => assertDefined(host.node, 'it runs').time(world.now))
    expect(Math.max(...times) - Math.min(...times)).toBeLessThan(1000)
  },
)

test('a node with a wrong clock keeps the cluster time when the simulator skips an idle day (seed 11)', () => {
  const { world, hosts } = formCluster(4, { seed: 11 })
  const skewed = nth(hosts, 3)
  restartWithClockOffset(world, skewed, -3 * 3_600_000)
  world.run(60_000)
  world.until(() => world.isIdle, 60_000, 137)
  world.skip(86_400_000)
  const readTime = (host: VirtualHost): number =>
    assertDefined(host.node, 'it runs').time(world.readClock(host))
  const isOff = (): boolean => Math.abs(readTime(skewed) - readTime(nth(hosts, 0))) > 1000
  expect(world.until(isOff, 60_000, 100)).toBeUndefined()
})
