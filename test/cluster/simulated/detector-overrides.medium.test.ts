/** Tests the settings of the failure detector that the ring record holds. */
import { describe, expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import {
  deserializeNode,
  serializeNode,
} from '../../../src/features/recording/core/node-snapshot.ts'
import type { DetectorSettings } from '../../../src/gossip/detector/detector-settings.ts'
import { findEvents, getGossipView, nth } from '../../gossip/simulated/cluster-helpers.ts'
import { startRingWithHosts } from './application-hosts.ts'
import { bootstrapCluster, submitChange, waitForRingRecord } from './ring-helpers.ts'

const SEEDS = [1, 2, 3]
const NO_VALUES = { phiThreshold: '', phiAcceptablePause: '', slowMemberTimeout: '' }

/** Sets the values, or resets those that are '', and waits until all the hosts have them. */
function configure(
  world: World,
  hosts: readonly VirtualHost[],
  values: Readonly<Record<string, string>>,
  timeoutMs = 20_000,
): void {
  const entries = Object.entries(values)
  for (const [name, value] of entries)
    submitChange(world, nth(hosts, 0), { kind: 'configure', name, value })
  waitForRingRecord(
    world,
    hosts,
    ({ config }) =>
      entries.every(
        ([name, value]) => (config.find((it) => it.name === name)?.value ?? '') === value,
      ),
    timeoutMs,
  )
}

const countDowns = (world: World): number => findEvents(world, 'member.down').length

function listThresholds(world: World, hosts: readonly VirtualHost[]): number[] {
  return hosts.map((host) => getGossipView(world, host).phiThreshold)
}

/** Returns how long the first host takes to mark the last one down after its outage. */
function measureDetection(
  world: World,
  hosts: readonly VirtualHost[],
  during = (): void => undefined,
) {
  const since = world.now
  const before = countDowns(world)
  injectFault(world, { kind: 'outage', nodes: [nth(hosts, hosts.length - 1).name] })
  during()
  world.until(() => countDowns(world) > before, 200_000)
  return world.now - since
}

describe.each(SEEDS)('with seed %d', (seed) => {
  test('an acceptable pause ends the downs of hosts that pause in turn, without a restart', () => {
    const { world, hosts } = bootstrapCluster(6, { seed })
    const countDownsOfPauses = (): number => {
      // Long enough for the members to forget the earlier pauses.
      world.run(200_000)
      const before = countDowns(world)
      for (const { name } of hosts) {
        injectFault(world, { kind: 'stall', nodes: [name], span: 6000 })
        world.run(20_000)
      }
      return countDowns(world) - before
    }
    expect(countDownsOfPauses()).toBeGreaterThan(0)
    configure(world, hosts, { phiAcceptablePause: '7000' })
    expect(countDownsOfPauses()).toBe(0)
    configure(world, hosts, { phiAcceptablePause: '' })
    expect(countDownsOfPauses()).toBeGreaterThan(0)
    expect(hosts.map(({ startCount }) => startCount)).toEqual(hosts.map(() => 1))
  })

  test('a raised value extends a suspicion in progress, and a lowered one ends it', () => {
    const { world, hosts } = bootstrapCluster(5, { seed, settings: { suspicionFactor: 15 } })
    const voters = hosts.slice(0, -1)
    world.run(20_000)
    const elapsed = measureDetection(world, hosts, () => {
      world.run(4000)
      configure(world, voters, { phiAcceptablePause: '60000' })
      world.run(25_000)
      expect(countDowns(world)).toBe(0)
      configure(world, voters, { phiAcceptablePause: '' })
    })
    expect(elapsed).toBeLessThan(60_000)
  })

  test('the least tolerant values can be taken back on a noisy network', () => {
    const { world, hosts } = bootstrapCluster(9, { seed })
    configure(world, hosts, { phiThreshold: '1', phiAcceptablePause: '0', slowMemberTimeout: '0' })
    const delay = { kind: 'lognormal', median: 150, sigma: 1 } as const
    world.network.links.addOverride({ link: { delay, loss: 0.3 } })
    for (const [i, { name }] of hosts.entries())
      injectFault(world, {
        kind: 'intermittent stall',
        nodes: [name],
        stop: 1500,
        run: 5000 + 700 * i,
        span: 600_000,
        scope: 'process',
      })
    world.run(30_000)
    expect(countDowns(world)).toBeGreaterThan(20)
    configure(world, hosts, NO_VALUES, 300_000)
    expect(listThresholds(world, hosts)).toEqual(hosts.map(() => 8))
  })

  test('the most tolerant values can be taken back while a voter is dead', () => {
    const { world, hosts } = bootstrapCluster(3, { seed })
    configure(world, hosts, {
      phiThreshold: '16',
      phiAcceptablePause: '60000',
      slowMemberTimeout: '600000',
    })
    const live = hosts.filter((_, i) => i !== seed % 3)
    injectFault(world, { kind: 'outage', nodes: [nth(hosts, seed % 3).name] })
    configure(world, live, NO_VALUES, 120_000)
    expect(listThresholds(world, live)).toEqual([8, 8])
  })
})

test("the agents' default is stored too, and overrides their own values until it is reset", () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1, settings: { phiThreshold: 12 } })
  configure(world, hosts, { phiThreshold: '8' })
  expect(listThresholds(world, hosts)).toEqual([8, 8, 8])
  configure(world, hosts, { phiThreshold: '' })
  expect(listThresholds(world, hosts)).toEqual([12, 12, 12])
})

test('nothing of the own values remains in force on a noisy network', () => {
  const run = (settings: Partial<DetectorSettings>): string => {
    const { world, hosts } = bootstrapCluster(5, { seed: 1, settings })
    configure(world, hosts, {
      phiThreshold: '8',
      phiAcceptablePause: '500',
      slowMemberTimeout: '20000',
    })
    const delay = { kind: 'lognormal', median: 150, sigma: 1 } as const
    world.network.links.addOverride({ link: { delay, loss: 0.2 } })
    world.run(60_000)
    expect(findEvents(world, 'member.suspect')).not.toEqual([])
    return JSON.stringify(findEvents(world, 'member.suspect'))
  }
  expect(run({ phiThreshold: 16, phiAcceptablePause: 9000, slowMemberTimeout: 0 })).toBe(run({}))
})

test('a lowered pause makes a missing heartbeat overdue at once', () => {
  // No probe fails meanwhile, so only the heartbeat can raise the suspicion.
  const settings = { phiAcceptablePause: 60_000, indirectProbeTimeout: 60_000, isolationTimeout: 0 }
  const { world, hosts } = bootstrapCluster(1, { seed: 1, settings })
  world.start(world.add('library', { gossipOnly: true }), [nth(hosts, 0).address])
  world.run(20_000)
  injectFault(world, { kind: 'outage', nodes: ['library'] })
  world.run(10_000)
  expect(findEvents(world, 'member.suspect')).toEqual([])
  configure(world, hosts, { phiAcceptablePause: '500' })
  world.run(100)
  expect(findEvents(world, 'member.suspect')).toHaveLength(1)
})

test('the snapshot that starts a recording has the values in force and the own ones', () => {
  const run = (usesSnapshots: boolean): string => {
    const { world, hosts } = bootstrapCluster(4, { seed: 1, settings: { phiThreshold: 4 } })
    configure(world, hosts, { phiThreshold: '16', phiAcceptablePause: '7000' })
    for (const host of usesSnapshots ? hosts : [])
      host.node = deserializeNode(serializeNode(assertDefined(host.node, 'a node')))
    measureDetection(world, hosts)
    const live = hosts.slice(0, -1)
    configure(world, live, NO_VALUES)
    measureDetection(world, live)
    return JSON.stringify(findEvents(world, 'member.down'))
  }
  expect(run(true)).toBe(run(false))
})

test('a restarted node awaits absent members for the stored pause', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 1 })
  configure(world, hosts, { phiAcceptablePause: '40000' })
  world.run(20_000)
  for (const host of hosts) world.crash(host)
  const first = nth(hosts, 0)
  world.start(first, world.seedsOf(first))
  world.run(39_000)
  expect(countDowns(world)).toBe(0)
  world.run(2000)
  expect(countDowns(world)).toBe(2)
})

test('application hosts follow, and a gossip-only member keeps its own value', () => {
  const { world, members, webHosts, launch } = startRingWithHosts(1, 2)
  const library = world.add('library', { gossipOnly: true })
  world.start(library, [nth(members, 0).address])
  configure(world, members, { phiThreshold: '12' })
  const later = launch()
  world.run(10_000)
  expect(listThresholds(world, [...webHosts, later])).toEqual([12, 12, 12])
  expect(listThresholds(world, [library])).toEqual([8])
})
