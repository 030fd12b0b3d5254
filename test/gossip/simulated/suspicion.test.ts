/**
 * Tests suspicion in a simulated cluster: refutation, and how confirmations shorten the timeout.
 */
import { describe, expect, test } from '@jest/globals'
import { computeInstanceId, type InstanceId } from '../../../src/gossip/identity.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { seeds } from '../../harness/soak.ts'
import { encodeCraftedMessage } from './crafted-messages.ts'
import { isKind } from './setting-effects.ts'
import {
  listDistinctDigests,
  formCluster,
  findMemberView,
  nth,
  listObservedStates,
  findEvents,
  getGossipView,
  hasGossipConverged,
  runUntilSent,
} from './cluster-helpers.ts'

// Nobody may notice a pause that begins at another time. This probe fails after 0.45 s, and a suspicion
// among twelve members lasts at least 1.5 s, so the pause ends between the two.
describe.each(seeds(1, 2, 3))(
  'a member that pauses for 1.8 s just as it is probed (seed %i)',
  (seed) => {
    const { world, hosts } = formCluster(12, { seed })
    const paused = nth(hosts, 4)
    runUntilSent(
      world,
      (sent) => sent.to === paused.address && sent.via === 'datagram' && isKind('ping', sent),
    )
    const since = world.now
    world.stall(paused, 1800)
    world.run(1810)
    const selfView = findMemberView(world, paused, paused.hostId)
    world.run(4000)

    test('is suspected by several nodes', () => {
      const suspicions = findEvents(world, 'member.suspect', since)
      expect(suspicions.length).toBeGreaterThan(1)
      expect(new Set(suspicions.map(({ event }) => event.member.name))).toEqual(new Set(['n5']))
    })

    test('refutes the suspicion immediately after resuming', () => {
      expect(selfView?.incarnation).toBe(1)
      const refuted = findEvents(world, 'member.refuted', since)
      expect(refuted.map(({ event }) => [event.member.name, event.incarnation])).toEqual(
        refuted.map(() => ['n5', 1]),
      )
      expect(refuted).toHaveLength(findEvents(world, 'member.suspect', since).length)
    })

    test('is never marked down, and views converge again', () => {
      expect(findEvents(world, 'member.down', since)).toEqual([])
      expect(listObservedStates(world, hosts, paused)).toEqual(
        Array.from({ length: 11 }, () => 'up'),
      )
      expect(listDistinctDigests(world)).toHaveLength(1)
    })
  },
)

test('a node whose outgoing packets are lost learns of its suspicion from incoming pings (seed 4)', () => {
  const { world, hosts } = formCluster(8, { seed: 4 })
  const muted = nth(hosts, 3)
  world.network.passes = (from) => from !== muted
  const hasRefuted = () => (findMemberView(world, muted, muted.hostId)?.incarnation ?? 0) > 0
  expect(world.until(hasRefuted, 5000, 10)).toBeDefined()
  world.network.passes = () => true
  world.run(3000)
  expect(findEvents(world, 'member.down')).toEqual([])
  expect(hasGossipConverged(world)).toBe(true)
})

/** Effectively disables probing, so that only injected messages cause suspicions. */
const NO_PROBING = { probePeriod: 60_000, monitoredPeers: 0, maxHealthScore: 0 }

/** Six nodes that each probe once a minute leave a gap of at least ten seconds. */
function runUntilLongestGapInProbes(world: World): void {
  const times: number[] = []
  world.network.onSent = (sent) => {
    if (isKind('ping', sent)) times.push(sent.at)
  }
  world.run(NO_PROBING.probePeriod)
  const next = times.map((time) => time + NO_PROBING.probePeriod)
  const gapAfter = (i: number) =>
    (next[i + 1] ?? nth(next, 0) + NO_PROBING.probePeriod) - nth(next, i)
  const longest = next.reduce((best, _, i) => (gapAfter(i) > gapAfter(best) ? i : best), 0)
  world.run(nth(next, longest) + 100 - world.now)
}

/**
 * Forms six nodes and crashes the third. The returned function delivers a suspicion of it,
 * confirmed by the given hosts, to the first node.
 */
function createWithCrashedNode(seed: number): {
  world: World
  hosts: readonly VirtualHost[]
  injectSuspicion: (suspectingHosts: readonly VirtualHost[]) => void
} {
  const { world, hosts } = formCluster(6, { seed, settings: NO_PROBING })
  const observer = nth(hosts, 0)
  const victim = nth(hosts, 2)
  const about = getInstanceId(world, observer, victim)
  runUntilLongestGapInProbes(world)
  world.crash(victim)
  const injectSuspicion = (suspectingHosts: readonly VirtualHost[]): void => {
    const accusers = suspectingHosts.map((host) => ({
      by: getInstanceId(world, observer, host),
      phi: 8,
    }))
    const sender = nth(suspectingHosts, 0)
    const rumor = {
      kind: 'member-update',
      about,
      state: 'suspect',
      incarnation: 0,
      accusers,
    } as const
    const bytes = encodeCraftedMessage({
      sender: getInstanceId(world, observer, sender),
      rumors: [rumor],
    })
    world.inject(observer.address, sender.address, bytes)
  }
  return { world, hosts, injectSuspicion }
}

function getInstanceId(world: World, observer: VirtualHost, subject: VirtualHost): InstanceId {
  return computeInstanceId(
    subject.hostId,
    findMemberView(world, observer, subject.hostId)?.generation ?? 0,
  )
}

test.each([
  { count: 1, timeoutMs: 8400, seed: 15 },
  { count: 2, timeoutMs: 3983, seed: 6 },
  { count: 3, timeoutMs: 1400, seed: 7 },
])(
  'a suspicion held by $count of six nodes lasts $timeoutMs ms, however often it is repeated (seed $seed)',
  ({ count, timeoutMs, seed }) => {
    const { world, hosts, injectSuspicion } = createWithCrashedNode(seed)
    const since = world.now
    const accusers = hosts.slice(3, 3 + count)
    injectSuspicion(accusers)
    for (let delayMs = 100; delayMs < 20_000; delayMs += 100)
      world.after(delayMs, () => injectSuspicion(accusers))
    world.run(timeoutMs + 1000)
    const first = nth(findEvents(world, 'member.down', since), 0)
    expect(first.at - since).toBeGreaterThan(timeoutMs - 5)
    expect(first.at - since).toBeLessThan(timeoutMs + 5)
  },
)

test('later confirmations shorten a running suspicion (seed 8)', () => {
  const { world, hosts, injectSuspicion } = createWithCrashedNode(8)
  const since = world.now
  injectSuspicion(hosts.slice(3, 4))
  world.after(1000, () => injectSuspicion(hosts.slice(4, 5)))
  world.after(2000, () => injectSuspicion(hosts.slice(5, 6)))
  world.run(3000)
  const downs = findEvents(world, 'member.down', since)
  expect(nth(downs, 0).at - since).toBeLessThan(2500)
  expect(nth(downs, 0).event.by.map(({ name }) => name)).toEqual(['n4', 'n5', 'n6'])
})

test('false suspect and down rumors about a live member are refuted in time (seed 9)', () => {
  const { world, hosts } = formCluster(6, { seed: 9, settings: NO_PROBING })
  const observer = nth(hosts, 0)
  const victim = nth(hosts, 2)
  const rumorSource = nth(hosts, 3)
  const about = getInstanceId(world, observer, victim)
  const accusers = [{ by: getInstanceId(world, observer, rumorSource), phi: 20 }]
  for (const state of ['suspect', 'down'] as const) {
    const incarnation = findMemberView(world, observer, victim.hostId)?.incarnation ?? 0
    const rumor = { kind: 'member-update', about, state, incarnation, accusers } as const
    const bytes = encodeCraftedMessage({
      sender: getInstanceId(world, observer, rumorSource),
      rumors: [rumor],
    })
    world.inject(observer.address, rumorSource.address, bytes)
    world.run(2000)
  }
  world.run(10_000)
  expect(findEvents(world, 'member.down')).toEqual([])
  expect(getGossipView(world, victim).counters['refutations']).toBeGreaterThanOrEqual(1)
  expect(hasGossipConverged(world)).toBe(true)
})
