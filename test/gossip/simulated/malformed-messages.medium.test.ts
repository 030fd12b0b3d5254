/** Tests that malformed messages and replayed old messages do not affect a cluster. */
import { describe, expect, test } from '@jest/globals'
import { Random } from '../../../src/base/random.ts'
import { decodeGossipMessage } from '../../../src/gossip/wire/codec.ts'
import type { SentMessage } from '../../../simulations/engine/network.ts'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { seeds } from '../../harness/soak.ts'
import {
  listMarkedDown,
  listDistinctDigests,
  formCluster,
  listHostNames,
  nth,
  findEvents,
  getGossipView,
  hasGossipConverged,
} from './cluster-helpers.ts'

function corruptMessage(random: Random, samples: readonly Uint8Array[]): Uint8Array {
  const sample = random.pick(samples)
  switch (random.int(6)) {
    case 0:
      return randomBytes(random, random.int(200))
    case 1:
      return sample.slice(0, random.int(sample.length))
    case 2:
      return Uint8Array.from([random.int(200) + 2, ...sample.slice(1)])
    case 3:
      return Uint8Array.from([...sample, ...randomBytes(random, 1400)])
    case 4:
      return Uint8Array.from([...sample.slice(0, 2), ...randomBytes(random, 40)])
    default:
      return Uint8Array.from([...sample, 2, 0, 0, 9, ...randomBytes(random, 9)])
  }
}

function randomBytes(random: Random, size: number): Uint8Array {
  return Uint8Array.from({ length: size }, () => random.int(256))
}

/**
 * Returns whether the decoder rejects the bytes, so that the receiver must count them as malformed.
 */
function isMalformed(bytes: Uint8Array, via: 'datagram' | 'stream'): boolean {
  return 'kind' in decodeGossipMessage(bytes, via === 'stream' ? 1_048_576 : 1400)
}

function countMalformed(world: World, host: VirtualHost): number {
  const counts = Object.entries(getGossipView(world, host).counters)
  return counts.reduce((sum, [name, count]) => sum + (name.startsWith('junk.') ? count : 0), 0)
}

describe.each(seeds(1, 2, 3))('a flood of malformed messages (seed %i)', (seed) => {
  const { world, hosts } = formCluster(4, { seed })
  const random = Random.from(seed).fork('junk')
  const samples: Uint8Array[] = []
  world.network.onSent = ({ bytes }) => void samples.push(bytes)
  world.run(3000)
  world.network.onSent = () => undefined
  const before = listDistinctDigests(world)
  const target = nth(hosts, 1)
  const since = world.now
  let expected = 0
  for (let i = 0; i < 6000; i++) {
    const bytes = corruptMessage(random, samples)
    const via = random.int(2) === 0 ? 'datagram' : 'stream'
    if (!isMalformed(bytes, via)) continue
    expected++
    world.inject(target.address, random.pick(hosts).address, bytes, via)
    if (i % 6 === 0) world.run(1)
  }
  world.run(5000)

  test('is counted exactly', () => {
    expect(expected).toBeGreaterThan(4000)
    expect(countMalformed(world, target)).toBe(expected)
  })

  test('changes no view and causes no event', () => {
    expect(listDistinctDigests(world)).toEqual(before)
    expect(world.events.filter(({ at }) => at >= since)).toEqual([])
  })
})

test('single-bit errors cause no lasting damage (seed 4)', () => {
  const { world } = formCluster(4, { seed: 4 })
  const random = Random.from(4).fork('flips')
  const sent: SentMessage[] = []
  world.network.onSent = (message) => void sent.push(message)
  world.run(4000)
  world.network.onSent = () => undefined
  for (const { bytes, to, from, via } of sent) {
    const flipped = Uint8Array.from(bytes)
    // Skip the start of the header, which identifies the cluster and the sender.
    const offset = 12 + random.int(Math.max(1, flipped.length - 12))
    flipped[offset] = (flipped[offset] ?? 0) ^ (1 << random.int(8))
    world.inject(to, from.address, flipped, via)
    world.run(1)
  }
  world.run(15_000)
  expect(hasGossipConverged(world)).toBe(true)
  expect(listMarkedDown(world)).toEqual([])
})

/** Records all messages of a run with a refutation, a crash, a leave, a restart and a join. */
function recordEventfulRun(seed: number): { world: World; sent: SentMessage[] } {
  const { world, hosts } = formCluster(7, { seed })
  const sent: SentMessage[] = []
  world.network.onSent = (message) => void sent.push(message)
  world.sendCommand(nth(hosts, 0), { kind: 'publish', key: 'load', value: new Uint8Array([1]) })
  world.stall(nth(hosts, 1), 1800)
  world.run(6000)
  world.crash(nth(hosts, 2))
  world.run(6000)
  world.sendCommand(nth(hosts, 3), { kind: 'leave' })
  world.run(2000)
  world.crash(nth(hosts, 4))
  world.run(500)
  world.start(nth(hosts, 4))
  world.start(world.add('late'), [nth(hosts, 0).address])
  world.sendCommand(nth(hosts, 0), { kind: 'publish', key: 'load', value: new Uint8Array([2]) })
  world.run(8000)
  world.network.onSent = () => undefined
  return { world, sent }
}

describe.each(seeds(5, 6))('replaying every message of an eventful run (seed %i)', (seed) => {
  const { world, sent } = recordEventfulRun(seed)
  const before = listDistinctDigests(world)
  const since = world.now
  sent.forEach(({ to, from, bytes, via }, index) => {
    world.inject(to, from.address, bytes, via)
    if (index % 10 === 0) world.run(1)
  })
  const digestsAfterReplay = listDistinctDigests(world)
  world.run(10_000)
  const eventKinds = world.events.filter(({ at }) => at >= since).map(({ event }) => event.kind)

  test('changes no view', () => {
    expect(sent.length).toBeGreaterThan(500)
    expect(before).toHaveLength(1)
    expect(digestsAfterReplay).toEqual(before)
    expect(listDistinctDigests(world)).toEqual(before)
  })

  test('causes no events', () => {
    expect(eventKinds).toEqual([])
    expect(listHostNames(world.live)).toEqual(['late', 'n1', 'n2', 'n5', 'n6', 'n7'])
    expect(hasGossipConverged(world)).toBe(true)
  })
})

test('an oversized datagram or stream frame is counted as malformed (seed 7)', () => {
  const { world, hosts } = formCluster(2, { seed: 7 })
  const host = nth(hosts, 0)
  const peer = nth(hosts, 1)
  world.inject(host.address, peer.address, new Uint8Array(1401))
  world.inject(host.address, peer.address, new Uint8Array(1_048_577), 'stream')
  expect(getGossipView(world, host).counters['junk.oversized']).toBe(2)
  expect(findEvents(world, 'member.suspect')).toEqual([])
})
