/**
 * Tests cluster formation: nodes discover each other through one seed and converge on the same
 * view.
 */
import { describe, expect, test } from '@jest/globals'
import { scramble } from '../../../src/base/random.ts'
import { World, type WorldOptions } from '../../../simulations/engine/world.ts'
import { Node } from '../../../src/node/node.ts'
import {
  listDistinctDigests,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

const sizes = [1, 2, 3, 4, 5, 12]
const seeds = [1, 2, 3]

describe.each(seeds)('with seed %i', (seed) => {
  test.each(sizes)('%i agents form a cluster within three seconds', (count) => {
    const world = new World({ seed })
    const hosts = world.boot(count)
    expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
    world.run(10_000)
    expect(hasGossipConverged(world)).toBe(true)
    expect(listDistinctDigests(world)).toHaveLength(1)
    expect(getGossipView(world, hosts[0] ?? world.add('none')).members).toHaveLength(count)
    expect(findEvents(world, 'member.suspect')).toEqual([])
    expect(findEvents(world, 'member.down')).toEqual([])
  })
})

test('fifty agents form a cluster with at most two view changes per node on average (seed 4)', () => {
  const world = new World({ seed: 4 })
  world.boot(50)
  expect(world.until(() => hasGossipConverged(world), 3000, 250)).toBeDefined()
  world.run(6000)
  const views = findEvents(world, 'view.changed')
  expect(new Set(views.map(({ event }) => event.size)).size).toBeLessThanOrEqual(2)
  expect(views.length).toBeLessThanOrEqual(2 * 50)
  expect(findEvents(world, 'member.suspect')).toEqual([])
})

test('thirty agents form a cluster though a tenth of all packets is lost, within two seconds in most runs', () => {
  // About one run in ten takes longer.
  const times = Array.from({ length: 9 }, (_, i) => {
    const world = new World({ seed: 11 + i, link: { loss: 0.1 } })
    world.boot(30)
    return world.until(() => hasGossipConverged(world), 20_000, 250) ?? Infinity
  })
  expect(times).not.toContain(Infinity)
  expect(times.filter((time) => time <= 2000).length).toBeGreaterThan(times.length / 2)
})

test('agents that start one after the other find each other too (seed 5)', () => {
  const world = new World({ seed: 5 })
  const hosts = Array.from({ length: 8 }, (_, index) => world.add(`n${index + 1}`))
  hosts.forEach((host, index) => {
    const before = hosts[index - 1]
    world.after(index * 3000, () => {
      world.start(host, before === undefined ? [] : [before.address])
    })
  })
  world.run(21_000)
  expect(world.live).toHaveLength(8)
  expect(world.until(() => hasGossipConverged(world), 2000)).toBeDefined()
})

test('every node emits view.changed for a single join within two seconds (seed 6)', () => {
  const world = new World({ seed: 6 })
  const hosts = world.boot(12)
  world.run(8000)
  const late = world.add('late')
  const since = world.now
  world.start(late, [hosts[5]?.address ?? ''])
  world.run(2000)
  const events = findEvents(world, 'view.changed', since).filter(({ by }) => by !== 'late')
  expect(events.map(({ event }) => event.joined)).toEqual(hosts.map(() => [late.hostId]))
})

/** Runs a scenario and hashes all its messages and events. */
function hashTrace(seed: number): { hash: number; messages: number } {
  const world = new World({ seed, link: { loss: 0.1, repeated: 0.05, late: 0.05 } })
  let hash = 0
  let messages = 0
  world.network.onSent = ({ at, from, to, bytes, via }) => {
    messages++
    hash = hashString(hash, `${at} ${from.address} ${to} ${via}`)
    hash = bytes.reduce((sum, byte) => (Math.imul(sum, 31) + byte) | 0, hash)
  }
  const hosts = world.boot(6)
  world.after(5000, () => hosts.slice(4).forEach((host) => world.crash(host)))
  world.run(15_000)
  for (const { at, by, event } of world.events)
    hash = hashString(hash, `${at} ${by} ${serializeEvent(event)}`)
  return { hash, messages }
}

function serializeEvent(event: object): string {
  return JSON.stringify(event)
}

function hashString(start: number, text: string): number {
  let hash = start
  for (let i = 0; i < text.length; i++) hash = (Math.imul(hash, 31) + text.charCodeAt(i)) | 0
  return scramble(hash, text.length)
}

test('messages and events are determined by the seed (seeds 7 and 8)', () => {
  const first = hashTrace(7)
  expect(first.messages).toBeGreaterThan(200)
  expect(hashTrace(7)).toEqual(first)
  expect(hashTrace(8)).not.toEqual(first)
})

test("a node with a small datagram limit still accepts its peers' larger datagrams (seed 8)", () => {
  const make: WorldOptions['make'] = (options, now, host) => {
    const { settings } = options
    return new Node(
      host.name === 'small'
        ? { ...options, settings: { ...settings, maxDatagramBytes: 512 } }
        : options,
      now,
    )
  }
  const world = new World({ seed: 8, make })
  const hosts = world.boot(5)
  const value = new Uint8Array(200)
  for (const host of hosts)
    for (const key of ['a', 'b', 'c', 'd']) world.sendCommand(host, { kind: 'publish', key, value })
  world.run(5000)
  world.start(world.add('small'), [hosts[1]?.address ?? ''])
  expect(world.until(() => hasGossipConverged(world), 3000)).toBeDefined()
})
