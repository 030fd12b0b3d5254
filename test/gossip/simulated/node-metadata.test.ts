/**
 * Tests node metadata in a simulated cluster: small entries are gossiped, large ones are pulled,
 * updates apply in order, and quotas are enforced.
 */
import { describe, expect, test } from '@jest/globals'
import { createGossipSettings } from '../../../src/gossip/settings.ts'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import { World, type WorldOptions } from '../../../simulations/engine/world.ts'
import { Node } from '../../../src/node/node.ts'
import { seeds } from '../../harness/soak.ts'
import {
  bootstrapCluster,
  startJoiningHost,
  waitForRingRecord,
} from '../../cluster/simulated/ring-helpers.ts'
import {
  sumCounter,
  formCluster,
  findMemberView,
  nth,
  findEvents,
  hasGossipConverged,
} from './cluster-helpers.ts'

function readMetadata(
  world: World,
  observer: VirtualHost,
  owner: VirtualHost,
  key: string,
): number[] | undefined {
  const entries = findMemberView(world, observer, owner.hostId)?.facts ?? []
  const found = entries.find((entry) => entry.key === key)
  return found === undefined ? undefined : [...found.value]
}

function haveAllValue(
  world: World,
  owner: VirtualHost,
  key: string,
  value: number[] | undefined,
): boolean {
  return world.live.every((host) => readMetadata(world, host, owner, key)?.join() === value?.join())
}

describe.each(seeds(1, 2))('a small metadata entry (seed %i)', (seed) => {
  const { world, hosts } = formCluster(12, { seed })
  const owner = nth(hosts, 4)
  const since = world.now
  world.sendCommand(owner, { kind: 'publish', key: 'role', value: new Uint8Array([1, 2, 3]) })
  const elapsedMs = world.until(() => haveAllValue(world, owner, 'role', [1, 2, 3]), 3000)
  const events = findEvents(world, 'member.facts', since)
  world.run(5000)
  world.sendCommand(owner, { kind: 'publish', key: 'role', value: null })
  const deletedAfter = world.until(() => haveAllValue(world, owner, 'role', undefined), 3000)

  test('reaches all nodes within a second, with one event each', () => {
    expect(elapsedMs).toBeLessThanOrEqual(1000)
    expect(events.map(({ by: observer }) => observer).sort()).toEqual(
      hosts.map(({ name }) => name).sort(),
    )
    expect(new Set(events.flatMap(({ event }) => event.keys))).toEqual(new Set(['role']))
  })

  test('is deleted on all nodes within a second', () => {
    expect(deletedAfter).toBeLessThanOrEqual(1000)
    world.run(3000)
    expect(hasGossipConverged(world)).toBe(true)
  })
})

test('a large metadata entry is sent over a stream and arrives intact (seed 3)', () => {
  const { world, hosts } = formCluster(8, { seed: 3 })
  const owner = nth(hosts, 2)
  const value = Uint8Array.from({ length: 20_000 }, (_, i) => i % 251)
  let largest = 0
  world.network.onSent = ({ bytes, via }) => {
    if (via === 'stream') largest = Math.max(largest, bytes.length)
  }
  world.sendCommand(owner, { kind: 'publish', key: 'map', value })
  expect(world.until(() => haveAllValue(world, owner, 'map', [...value]), 3000)).toBeDefined()
  expect(largest).toBeGreaterThan(20_000)
})

test('60 KiB of metadata per node reaches all nodes, including one that restarts (seed 6)', () => {
  const { world, hosts } = formCluster(5, { seed: 6 })
  const value = (host: number, part: number): Uint8Array =>
    Uint8Array.from({ length: 20 * 1024 }, (_, i) => (host * 31 + part * 7 + i) % 251)
  const entries = hosts.flatMap((host, n) =>
    [0, 1, 2].map((part) => ({ host, part, value: value(n, part) })),
  )
  const hasAllEntries = (observer: VirtualHost, except?: VirtualHost): boolean =>
    entries.every(({ host, part, value }) => {
      const entries = findMemberView(world, observer, host.hostId)?.facts ?? []
      const entry = entries.find(({ key }) => key === `k${part}`)
      return host === except || (entry !== undefined && Buffer.compare(entry.value, value) === 0)
    })
  for (const each of entries)
    world.sendCommand(each.host, { kind: 'publish', key: `k${each.part}`, value: each.value })
  expect(world.until(() => hosts.every((host) => hasAllEntries(host)), 5000, 100)).toBeDefined()
  const restarted = nth(hosts, 2)
  world.crash(restarted)
  world.run(1000)
  world.start(restarted, world.seedsOf(restarted))
  expect(world.until(() => hasAllEntries(restarted, restarted), 5000, 100)).toBeDefined()
})

describe.each(seeds(4, 5))('rapid metadata updates with loss and reordering (seed %i)', (seed) => {
  const link = { loss: 0.2, late: 0.3, repeated: 0.1 }
  const { world, hosts } = formCluster(6, { seed, link })
  const owner = nth(hosts, 1)
  const latestByHost = new Map<VirtualHost, { version: number; count: number }>()
  const regressedHosts: string[] = []
  world.onStep = (host) => {
    const version = findMemberView(world, host, owner.hostId)?.version ?? 0
    const count = readMetadata(world, host, owner, 'count')?.[0] ?? 0
    const before = latestByHost.get(host) ?? { version: 0, count: 0 }
    if (version < before.version || count < before.count) regressedHosts.push(host.name)
    latestByHost.set(host, { version, count })
  }
  for (let count = 1; count <= 40; count++) {
    world.after(count * 50, () => {
      world.sendCommand(owner, { kind: 'publish', key: 'count', value: new Uint8Array([count]) })
      world.sendCommand(owner, {
        kind: 'publish',
        key: `k${count}`,
        value: new Uint8Array([count]),
      })
    })
  }
  world.run(4000)
  world.onStep = () => undefined
  world.network.links.link = { ...world.network.links.link, loss: 0 }

  test('are applied in order on every node', () => {
    expect(regressedHosts).toEqual([])
  })

  test('all arrive eventually', () => {
    expect(world.until(() => haveAllValue(world, owner, 'count', [40]), 8000)).toBeDefined()
    expect(world.until(() => hasGossipConverged(world), 8000)).toBeDefined()
    for (let count = 1; count <= 40; count++) {
      expect(haveAllValue(world, owner, `k${count}`, [count])).toBe(true)
    }
  })
})

test('publishing rejects entries over the quota or with an invalid key length (seed 6)', () => {
  const { world, hosts } = formCluster(2, { seed: 6, settings: { maxMetadataBytes: 1024 } })
  const owner = nth(hosts, 0)
  for (const [key, size] of [
    ['big', 2000],
    ['', 1],
    ['k'.repeat(65), 1],
    ['huge', 40_000],
  ] as const) {
    world.sendCommand(owner, { kind: 'publish', key, value: new Uint8Array(size) })
  }
  const reasons = findEvents(world, 'command.refused').map(({ event }) => event.reason)
  expect(reasons).toHaveLength(4)
  expect(reasons[0]).toContain('its quota is 1024')
  expect(reasons[1]).toContain('1 to 64 bytes, not 0')
  expect(reasons[2]).toContain('1 to 64 bytes, not 65')
  expect(reasons[3]).toContain('at most 32768 bytes, not 40000')
  world.run(3000)
  expect(hasGossipConverged(world)).toBe(true)
})

test('peers accept metadata from a node with a larger quota than their own (seed 7)', () => {
  const make: WorldOptions['make'] = (options, now, host) => {
    const maxMetadataBytes = host.name === 'n1' ? 500_000 : 1024
    return new Node(
      { ...options, settings: createGossipSettings('lan', { maxMetadataBytes }) },
      now,
    )
  }
  const { world, hosts } = formCluster(3, { seed: 7, make })
  const value = new Uint8Array(30_000)
  for (let key = 0; key < 15; key++)
    world.sendCommand(nth(hosts, 0), { kind: 'publish', key: `k${key}`, value })
  expect(world.until(() => hasGossipConverged(world), 5000)).toBeDefined()
  expect(sumCounter(world, 'facts.overquota')).toBe(0)
})

test('anti-entropy delivers metadata whose rumors were lost (seed 8)', () => {
  const { world, hosts } = formCluster(6, { seed: 8 })
  const owner = nth(hosts, 1)
  const unreachable = nth(hosts, 4)
  world.network.passes = (_, to) => to !== unreachable
  world.sendCommand(owner, { kind: 'publish', key: 'zone', value: new Uint8Array([7]) })
  world.run(1400)
  expect(readMetadata(world, unreachable, owner, 'zone')).toBeUndefined()
  const before = sumCounter(world, 'syncs')
  world.network.passes = () => true
  expect(
    world.until(() => readMetadata(world, unreachable, owner, 'zone') !== undefined, 6000),
  ).toBeDefined()
  expect(sumCounter(world, 'syncs')).toBeGreaterThan(before)
  expect(findEvents(world, 'member.down')).toEqual([])
})

test('a node that missed an entry pulls it when the next one arrives (seed 10)', () => {
  const { world, hosts } = formCluster(6, { seed: 10 })
  const owner = nth(hosts, 1)
  const unreachable = nth(hosts, 4)
  world.network.passes = (_, to) => to !== unreachable
  world.sendCommand(owner, { kind: 'publish', key: 'first', value: new Uint8Array([1]) })
  world.run(1200)
  world.network.passes = () => true
  world.sendCommand(owner, { kind: 'publish', key: 'second', value: new Uint8Array([2]) })
  const elapsedMs = world.until(
    () => readMetadata(world, unreachable, owner, 'second') !== undefined,
    2000,
    5,
  )
  expect(elapsedMs).toBeDefined()
  expect(readMetadata(world, unreachable, owner, 'first')).toEqual([1])
})

test('a converged cluster sends no anti-entropy messages (seed 9)', () => {
  const { world } = formCluster(12, { seed: 9 })
  let repairs = 0
  world.network.onSent = ({ bytes }) => {
    const message = decodeGossipMessage(bytes, 1_048_576)
    if ('kind' in message) throw new Error('a malformed message was sent')
    if (message.buckets.length + message.fetchRequests.length > 0 || message.memberDigests !== null)
      repairs++
  }
  world.run(60_000)
  expect(repairs).toBe(0)
  expect(hasGossipConverged(world)).toBe(true)
})

test('a node can join the ring even if its application has exhausted the metadata quota', () => {
  const { world, hosts } = bootstrapCluster(3, { seed: 2 })
  world.run(5000)
  const late = startJoiningHost(world, 'late')
  world.run(1)
  for (let size = 32_000, i = 0; size >= 1; size = Math.floor(size / 2), i++)
    for (const letter of 'ab')
      world.sendCommand(late, {
        kind: 'publish',
        key: `${letter}${i}`,
        value: new Uint8Array(size),
      })
  const rejections = findEvents(world, 'command.refused').length
  expect(rejections).toBeGreaterThan(0)
  waitForRingRecord(world, [...hosts, late], ({ members }) => members.length === 4, 60_000)
  expect(findEvents(world, 'command.refused')).toHaveLength(rejections)
})

test('deleting a nonexistent entry succeeds with a full quota', () => {
  const { world, hosts } = formCluster(1, { seed: 1, settings: { maxMetadataBytes: 1024 } })
  world.sendCommand(nth(hosts, 0), { kind: 'publish', key: 'k', value: new Uint8Array(1000) })
  world.sendCommand(nth(hosts, 0), { kind: 'publish', key: 'other', value: null })
  expect(findEvents(world, 'command.refused')).toEqual([])
})

test('an application may reuse its buffer for the next published value (seed 1)', () => {
  const { world, hosts } = formCluster(2, { seed: 1 })
  const owner = nth(hosts, 0)
  const other = nth(hosts, 1)
  const value = Buffer.alloc(1)
  for (const count of [1, 2]) {
    value[0] = count
    world.sendCommand(owner, { kind: 'publish', key: 'count', value })
    world.run(1000)
    expect(readMetadata(world, other, owner, 'count')).toEqual([count])
  }
})

test("the ring's reserved metadata is accepted even with the smallest quota", () => {
  const world = new World({ seed: 1, settings: { maxMetadataBytes: 1024 } })
  const host = world.add('n1')
  world.start(host)
  world.sendCommand(host, { kind: 'publish', key: 'intents', value: new Uint8Array(8 * 1024) })
  expect(findEvents(world, 'command.refused')).toEqual([])
})
