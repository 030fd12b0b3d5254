/**
 * Tests wall clocks that are wrong by up to years. All nodes report the skewed node, it recovers by
 * itself, and nodes with correct clocks are unaffected.
 */
import { describe, expect, test } from '@jest/globals'
import { diagnose } from '../../src/features/doctor/core/doctor.js'
import { assertDefined } from '../../src/base/assert.js'
import { CLOCK_SAMPLE_TTL_MS } from '../../src/gossip/table/cluster-clock.js'
import type { VirtualHost } from '../../simulations/host.js'
import { World } from '../../simulations/world.js'
import {
  formCluster,
  findMemberView,
  nth,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.js'

const YEAR_MS = 365 * 86_400_000

/** Returns the messages of the clock findings in a host's doctor report. */
function listClockFindings(world: World, host: VirtualHost): string[] {
  const ring = assertDefined(host.node, 'it runs').ringView()
  return diagnose(getGossipView(world, host), ring, 0).flatMap(({ code, what }) =>
    code.startsWith('clock.') ? [what] : [],
  )
}

function restartWithClockOffset(world: World, host: VirtualHost, offsetMs: number): void {
  world.crash(host)
  world.setClock(host, offsetMs)
  world.start(host, world.seedsOf(host))
}

describe.each([2 * YEAR_MS, -2 * YEAR_MS, -53 * YEAR_MS])(
  'one of four nodes starts with a clock offset of %d ms',
  (offsetMs) => {
    const { world, hosts } = formCluster(4, { seed: 11 })
    const wrong = nth(hosts, 3)
    const newcomer = world.add('new')
    restartWithClockOffset(world, wrong, offsetMs)
    newcomer.wallClockOffset = offsetMs
    world.start(newcomer, world.seedsOf(newcomer))
    const took = world.until(() => hasGossipConverged(world), 20_000)

    test('it still joins, without an identity conflict', () => {
      expect(took).toBeDefined()
      expect(findEvents(world, 'identity.conflict')).toEqual([])
    })

    test('all nodes agree on the cluster time used for row timestamps', () => {
      const times = world.live.map((host) => assertDefined(host.node, 'it runs').time(world.now))
      expect(Math.max(...times) - Math.min(...times)).toBeLessThan(1000)
      // Timestamps are encoded as integers.
      expect(times.filter((time) => !Number.isInteger(time))).toEqual([])
    })

    test('every node reports it and an equally skewed new node until their clocks are corrected', () => {
      const how = `is \\d+ days ${offsetMs > 0 ? 'ahead of' : 'behind'} the others`
      const what = ['n4', 'new'].map((name) =>
        expect.stringMatching(new RegExp(`^The clock of ${name} ${how}`)),
      )
      for (const host of world.live) {
        expect(listClockFindings(world, host).sort()).toEqual(what)
      }
      for (const host of [wrong, newcomer]) world.setClock(host, 0)
      world.run(60_000)
      expect(world.live.flatMap((host) => listClockFindings(world, host))).toEqual([])
      expect(hasGossipConverged(world)).toBe(true)
    })
  },
)

describe('one of two nodes starts two years ahead, so there is no majority clock', () => {
  const startWithSkew = () => {
    const { world, hosts } = formCluster(2, { seed: 12 })
    const [right, wrong] = [nth(hosts, 0), nth(hosts, 1)]
    restartWithClockOffset(world, wrong, 2 * YEAR_MS)
    world.run(20_000)
    return { world, right, wrong }
  }

  test('the skewed node is rejected, and both nodes report the skew', () => {
    const { world, right, wrong } = startWithSkew()
    expect(listObservedStates(world, [right], wrong)).toEqual(['down'])
    expect(listClockFindings(world, right).join()).toMatch(
      /n2 started with a clock 73\d days ahead/,
    )
    expect(listClockFindings(world, wrong).join()).toMatch(
      /clock of n1 is 73\d days behind this agent's clock/,
    )
    const told = findEvents(world, 'member.refused')
    expect(told.map(({ by, event }) => [by, event.member.name])).toEqual([['n1', 'n2']])
    const kinds = right.node?.evidence(wrong.hostId).map(({ kind }) => kind)
    expect(kinds).toContain('refused')
  })

  test.each(['while it runs', 'and it is started again'])(
    'the skewed node rejoins once its clock is corrected, %s',
    (how) => {
      const { world, wrong } = startWithSkew()
      if (how === 'while it runs') world.setClock(wrong, 0)
      else restartWithClockOffset(world, wrong, 0)
      expect(world.until(() => hasGossipConverged(world), 20_000)).toBeDefined()
      world.run(60_000)
      expect(world.live.flatMap((host) => listClockFindings(world, host))).toEqual([])
    },
  )
})

test('a skewed new node joins even if an existing member has the same skew', () => {
  for (const place of [0, 1, 2, 3, 4]) {
    const { world, hosts } = formCluster(5, { seed: 15 })
    world.setClock(nth(hosts, place), 2 * YEAR_MS)
    world.run(20_000)
    const newcomer = world.add('new')
    newcomer.wallClockOffset = 2 * YEAR_MS
    world.start(newcomer, world.seedsOf(newcomer))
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
  const newcomer = world.add('new')
  world.start(newcomer, world.seedsOf(newcomer))
  expect(world.until(() => hasGossipConverged(world), 30_000)).toBeDefined()
  expect(findMemberView(world, newcomer, nth(hosts, 0).hostId)?.liveness).toBe('up')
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
    const sleeper = nth(hosts, 0)
    // The monotonic clock does not advance during a suspend.
    world.stall(sleeper, hour)
    world.setClockRate(sleeper, 1e-9)
    world.run(hour - 1)
    world.setClockRate(sleeper, 1)
    world.run(2)
    const since = world.now
    world.setClock(sleeper, hour)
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
    const blamed = findEvents(world, 'clock.differs', since).filter(({ by }) => by === sleeper.name)
    expect(blamed).toEqual([])
  },
)

test("a removed node's skewed clock is not reported when it tries to rejoin", () => {
  const { world, hosts } = formCluster(4, { seed: 17 })
  const [first, removed] = [nth(hosts, 0), nth(hosts, 3)]
  world.crash(removed)
  world.run(15_000)
  world.tell(first, { kind: 'ban', hostId: removed.hostId, as: 'removed' })
  world.run(5000)
  restartWithClockOffset(world, removed, -YEAR_MS)
  world.run(10_000)
  expect(hosts.slice(0, 3).flatMap((host) => listClockFindings(world, host))).toEqual([])
})

test('a node outvoted by two skewed clocks returns to its own once both have left (seed 1)', () => {
  const { world, hosts } = formCluster(3, { seed: 1 })
  const right = nth(hosts, 0)
  for (const wrong of hosts.slice(1)) world.setClock(wrong, 3_600_000)
  world.run(10_000)
  expect(getGossipView(world, right).clocks).toMatchObject([{ name: right.name }])
  for (const wrong of hosts.slice(1)) world.tell(wrong, { kind: 'leave' })
  world.run(CLOCK_SAMPLE_TTL_MS + 5000)
  expect(getGossipView(world, right).clocks).toEqual([])
  expect(findEvents(world, 'clock.agrees').at(-1)).toMatchObject({ by: right.name })
})

test('a paused node does not mistake old timestamps in queued messages for clock skew (seed 1)', () => {
  const { world, hosts } = formCluster(3, { seed: 1 })
  const [stalled, wrong] = [nth(hosts, 1), nth(hosts, 2)]
  world.stall(stalled, 100_000)
  world.run(110_000)
  expect(findEvents(world, 'clock.differs')).toEqual([])
  expect(assertDefined(stalled.node, 'it runs').time(world.now)).toBe(wrong.node?.time(world.now))
  world.setClock(wrong, -100_000)
  world.run(10_000)
  expect(listClockFindings(world, stalled)).toEqual([expect.stringContaining('clock of n3')])
})

test.each([2, 4])(
  'one of %i nodes stops reporting skew as soon as its own clock is corrected (seed 1)',
  (count) => {
    const { world, hosts } = formCluster(count, { seed: 1 })
    const wrong = nth(hosts, 1)
    world.setClock(wrong, 3_600_000)
    world.run(10_000)
    expect(listClockFindings(world, wrong)).toHaveLength(1)
    world.setClock(wrong, 0)
    expect(listClockFindings(world, wrong)).toEqual([])
  },
)

test('a host that keeps restarting with an empty disk has only one vote on the cluster time (seed 1)', () => {
  const { world, hosts } = formCluster(2, { seed: 1 })
  const wrong = world.add('wrong')
  wrong.wallClockOffset = 3_600_000
  for (let starts = 0; starts < 4; starts++) {
    world.start(wrong, world.seedsOf(wrong))
    world.run(500)
    world.crash(wrong)
    world.loseDisk(wrong)
  }
  for (const host of hosts)
    expect(getGossipView(world, host).clocks).toMatchObject([{ name: 'wrong' }])
})

test('two of six nodes whose clocks jump together recognize it as skew, not as a suspend (seed 2)', () => {
  const { world, hosts } = formCluster(6, { seed: 2 }, 60_000)
  const wrong = hosts.slice(4)
  for (const host of wrong) world.setClock(host, 3_600_000)
  world.run(20_000)
  for (const host of wrong) {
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
