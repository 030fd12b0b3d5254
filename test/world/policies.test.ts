/** Tests the automatic policies in the cluster configuration: autoReplace and autoRebalance. */
import { describe, expect, test } from '@jest/globals'
import { network } from '../../src/ring/replication.js'
import { World } from '../../simulations/world.js'
import { nth, tales } from './story.js'
import {
  epochOf,
  intend,
  keyspace,
  membersIn,
  part,
  recordOf,
  ringOf,
  settle,
  recordedReasons,
} from './ring-story.js'

/**
 * Bootstraps a ring with a keyspace and the given settings. The default is eight nodes in four
 * racks.
 */
function configured(
  seed: number,
  settings: Readonly<Record<string, string>>,
  { nodes = 8, racks = 4 } = {},
) {
  const world = new World({ seed, expect: nodes, tokens: 4 })
  const hosts = Array.from({ length: nodes }, (_, i) =>
    world.add(`n${i + 1}`, { rack: `r${i % racks}` }),
  )
  for (const host of hosts) world.start(host, [nth(hosts, 0).address])
  settle(world, hosts, ({ epoch }) => epoch === 1)
  keyspace(world, hosts)
  for (const [name, value] of Object.entries(settings)) {
    intend(world, nth(hosts, 0), { kind: 'configure', name, value })
    settle(world, hosts, ({ config }) => config.some((entry) => entry.name === name))
  }
  return { world, hosts, live: () => hosts.filter(({ node }) => node !== undefined) }
}

const replacing = { autoReplace: 'true', autoReplaceAfter: '300', autoRebalance: 'false' }

function prepares(world: World) {
  return recordedReasons(world).filter(
    (reason) => 'start' in reason && reason.start === 'streaming',
  )
}

describe('with autoReplace, nodes that are down', () => {
  test('are removed after the timeout, in one change if they failed together', () => {
    const { world, hosts, live } = configured(1, replacing)
    // Both are in one rack, so no range loses more than one replica.
    const dead = [nth(hosts, 0), nth(hosts, 4)]
    for (const host of dead) world.crash(host)
    world.run(290_000)
    expect(prepares(world)).toEqual([])
    settle(world, live(), ({ members }) => members.length === 6, 60_000)
    const nodes = expect.arrayContaining(['n1', 'n5'])
    expect(prepares(world)).toMatchObject([{ code: 'remove.started', nodes }])
    world.run(60_000)
    expect(new Set(tales(world, 'ring.changed').map(({ event }) => event.epoch)).size).toBe(
      epochOf(nth(live(), 0)),
    )
  })

  test('are kept if a range would lose a majority of its replicas', () => {
    const { world, hosts, live } = configured(2, replacing)
    const before = epochOf(nth(hosts, 0))
    for (const host of hosts.slice(0, 3)) world.crash(host)
    world.run(400_000)
    expect(live().map(epochOf)).toEqual(live().map(() => before))
  })

  test('are kept, without a new record, if their datacenter would lose its majority', () => {
    const world = new World({ seed: 1, expect: 3, tokens: 1 })
    const hosts = ['dc1', 'dc1', 'dc2'].map((dc, i) => world.add(`n${i + 1}`, { dc }))
    const n1 = nth(hosts, 0)
    for (const host of hosts) world.start(host, [n1.address])
    settle(world, hosts, ({ epoch }) => epoch === 1)
    intend(world, n1, { kind: 'create', name: 'shop', replication: network({ dc1: 2, dc2: 1 }) })
    for (const [name, value] of Object.entries(replacing))
      intend(world, n1, { kind: 'configure', name, value })
    settle(world, hosts, ({ config }) => config.length === 3)
    const before = epochOf(n1)
    world.crash(nth(hosts, 2))
    world.run(330_000)
    expect(epochOf(n1)).toBe(before)
  })

  test('are kept if they return before the timeout, even repeatedly', () => {
    const { world, hosts } = configured(3, replacing, { nodes: 4 })
    const flapping = nth(hosts, 3)
    const before = epochOf(flapping)
    for (let i = 0; i < 4; i++) {
      world.crash(flapping)
      world.run(200_000)
      world.start(flapping, world.seedsOf(flapping))
      world.run(20_000)
    }
    expect(hosts.map(epochOf)).toEqual(hosts.map(() => before))
  })

  test('are kept after their removal is cancelled, until they restart and fail again', () => {
    const { world, hosts, live } = configured(8, replacing, { nodes: 4 })
    const [n1, n4] = [nth(hosts, 0), nth(hosts, 3)]
    world.crash(n4)
    const asked = (): string | undefined =>
      ringOf(n1).intents.find(({ wish }) => wish.kind === 'remove')?.id
    expect(world.until(() => asked() !== undefined, 400_000, 100)).toBeDefined()
    intend(world, n1, { kind: 'cancel', move: asked() ?? '' })
    world.run(20_000)
    expect(recordOf(n1).members).toHaveLength(4)
    const epoch = epochOf(n1)
    world.run(600_000)
    expect(epochOf(n1)).toBe(epoch)
    world.start(n4, world.seedsOf(n4))
    world.run(20_000)
    world.crash(n4)
    settle(world, live(), ({ members }) => members.length === 3, 400_000)
  })

  test('are not removed by a partition that lacks a majority', () => {
    const { world, hosts } = configured(4, replacing, { nodes: 4 })
    const before = epochOf(nth(hosts, 0))
    part(world, hosts.slice(0, 2))
    world.run(400_000)
    expect(hosts.map(epochOf)).toEqual(hosts.map(() => before))
  })
})

test('without autoReplace, dead nodes stay in the ring', () => {
  const never = { autoReplaceAfter: '300', autoRebalance: 'false' }
  const { world, hosts } = configured(5, never, { nodes: 4 })
  const before = epochOf(nth(hosts, 0))
  world.crash(nth(hosts, 3))
  world.run(400_000)
  expect(epochOf(nth(hosts, 0))).toBe(before)
})

describe('automatic rebalancing after nodes leave', () => {
  function uneven(seed: number, settings: Readonly<Record<string, string>>) {
    const made = configured(seed, settings, { racks: 1 })
    const { world, hosts } = made
    for (const host of hosts.slice(4)) {
      intend(world, nth(hosts, 0), { kind: 'leave', hostId: host.hostId, force: false })
      const stay = hosts.slice(0, 4)
      settle(world, stay, (record) => !membersIn(record).some((name) => name.startsWith(host.name)))
    }
    return { ...made, stay: hosts.slice(0, 4) }
  }
  const eager = { rebalancePause: '30', rebalanceAbove: '1.02', rebalanceGain: '0.01' }

  test('runs once, after the ring has been unchanged for rebalancePause', () => {
    const { world, stay } = uneven(6, eager)
    const before = recordOf(nth(stay, 0)).epoch
    world.run(25_000)
    expect(epochOf(nth(stay, 0))).toBe(before)
    settle(world, stay, ({ epoch }) => epoch >= before + 3, 60_000)
    expect(prepares(world).filter(({ code }) => code === 'rebalance.started')).toHaveLength(1)
    const after = epochOf(nth(stay, 0))
    world.run(60_000)
    expect(epochOf(nth(stay, 0))).toBe(after)
  })

  test('does not run while it is disabled or a node is down', () => {
    const { world, stay } = uneven(7, { ...eager, autoRebalance: 'false' })
    const [first, last] = [nth(stay, 0), nth(stay, 3)]
    const staysSo = (): void => {
      const before = epochOf(first)
      world.run(100_000)
      expect(epochOf(first)).toBe(before)
    }
    staysSo()
    world.crash(last)
    intend(world, first, { kind: 'configure', name: 'autoRebalance', value: 'true' })
    settle(world, world.live, ({ config }) => config.every(({ name }) => name !== 'autoRebalance'))
    staysSo()
    // Confirm that only the down node blocked the rebalance.
    const before = epochOf(first)
    world.start(last, world.seedsOf(last))
    settle(world, stay, ({ epoch }) => epoch > before, 60_000)
  })
})
