/**
 * Tests the simulator's timing models: limited link bandwidth, slow hosts, and clocks that jump or
 * drift.
 */
import { describe, expect, test } from '@jest/globals'
import { injectFault } from '../../simulations/engine/fault.ts'
import { FAULT_FREE_LINK, Links } from '../../simulations/engine/links.ts'
import { Kernel } from '../../simulations/engine/kernel.ts'
import { NEVER, type Effect, type Machine, type Millis } from '../../src/base/machine.ts'
import { Random } from '../../src/base/random.ts'
import {
  listMarkedDown,
  formCluster,
  nth,
  findEvents,
  hasGossipConverged,
} from '../gossip/simulated/cluster-helpers.ts'

interface Beat {
  readonly kind: 'beat'
  readonly now: Millis
}

const PERIOD_MS: Millis = 100

/**
 * A state machine that emits an event every 100 ms of its own clock, and one for each message
 * received.
 */
class Ticker implements Machine<never, Beat> {
  wakeAt: Millis

  constructor(now: Millis) {
    this.wakeAt = now + PERIOD_MS
  }

  receive(_from: string, _bytes: Uint8Array, _via: string, now: Millis): Effect<Beat>[] {
    return [{ kind: 'event', event: { kind: 'beat', now } }]
  }

  command(): Effect<Beat>[] {
    return []
  }

  stored(): Effect<Beat>[] {
    return []
  }

  closed(): Effect<Beat>[] {
    return []
  }

  wake(now: Millis): Effect<Beat>[] {
    this.wakeAt = this.wakeAt === NEVER ? NEVER : this.wakeAt + PERIOD_MS
    return [{ kind: 'event', event: { kind: 'beat', now } }]
  }
}

function startTicker(): {
  kernel: Kernel<Ticker, never, Beat>
  host: ReturnType<typeof addTickerHost>
} {
  const kernel = new Kernel<Ticker, never, Beat>({
    seed: 1,
    createMachine: (_, now) => new Ticker(now),
  })
  return { kernel, host: addTickerHost(kernel) }
}

function addTickerHost(kernel: Kernel<Ticker, never, Beat>) {
  const host = kernel.add('drum')
  kernel.startProcess(host, [])
  return host
}

describe('a bandwidth-limited link', () => {
  const stations = [0, 1, 2].map((index) => ({ index, name: `n${index}`, dc: 'dc1' }))
  const one = nth(stations, 0)
  const two = nth(stations, 1)
  const three = nth(stations, 2)
  const link = { ...FAULT_FREE_LINK, capacity: 10_000 }

  test('sends packets sequentially at its capacity', () => {
    const links = new Links(Random.from(1), link)
    const departureTimes = [500, 500, 1000].map((size) => links.enqueue(link, one, two, size, 0))
    expect(departureTimes).toEqual([50_000, 100_000, 200_000])
    expect(links.enqueue(link, one, two, 100, 1_000_000)).toBe(1_010_000)
  })

  test('has a separate queue per sender', () => {
    const links = new Links(Random.from(1), link)
    links.enqueue(link, one, three, 1000, 0)
    expect(links.enqueue(link, two, three, 1000, 0)).toBe(100_000)
  })

  test('drops packets that overflow its buffer', () => {
    const links = new Links(Random.from(1), link)
    const departureTimes = Array.from({ length: 8 }, () => links.enqueue(link, one, two, 1000, 0))
    expect(departureTimes.filter((at) => at === NEVER)).toHaveLength(2)
    expect(Math.max(...departureTimes.filter((at) => at !== NEVER))).toBe(600_000)
  })

  test('of 10 kB/s is enough for an idle cluster (seed 21)', () => {
    const { world } = formCluster(10, { seed: 21, link: { capacity: 10_000 } })
    world.run(20_000)
    expect(listMarkedDown(world)).toEqual([])
    expect(hasGossipConverged(world)).toBe(true)
  })
})

describe('a slow host', () => {
  test('processes messages sequentially, each with the configured delay', () => {
    const { kernel, host } = startTicker()
    kernel.setInputTime(host, 20)
    for (let i = 0; i < 4; i++) kernel.inject(host.address, host.address, new Uint8Array(1))
    kernel.run(PERIOD_MS - 1)
    expect(kernel.events.map(({ at }) => at)).toEqual([0, 20, 40, 60])
  })

  test("recovers after the fault's span and is not marked down (seed 22)", () => {
    const { world, hosts } = formCluster(6, { seed: 22 })
    injectFault(world, { kind: 'slow', nodes: ['n2'], perInput: 30, span: 5000 })
    expect(nth(hosts, 1).timePerInput).toBe(30_000)
    world.run(5000)
    expect(nth(hosts, 1).timePerInput).toBe(0)
    expect(listMarkedDown(world)).toEqual([])
  })
})

describe('a clock', () => {
  test('that jumps forward fires the skipped timer once', () => {
    const { kernel, host } = startTicker()
    kernel.run(50)
    kernel.jumpClock(host, 60)
    kernel.run(0)
    expect(kernel.events.map(({ at, event }) => [at, event.now])).toEqual([[50, 110]])
    kernel.run(100)
    expect(kernel.events.map(({ at }) => at)).toEqual([50, 140])
  })

  test('that jumps is detected by the node as a process pause (seed 23)', () => {
    const { world } = formCluster(6, { seed: 23 })
    injectFault(world, { kind: 'clock jump', nodes: ['n3'], jump: 30_000 })
    world.run(10_000)
    expect(findEvents(world, 'node.stalled').map(({ by }) => by)).toEqual(['n3'])
    expect(listMarkedDown(world)).toEqual([])
  })

  test.each([
    { rate: 2, beats: 20 },
    { rate: 1.1, beats: 11 },
    { rate: 0.5, beats: 5 },
  ])('with rate $rate fires a 100 ms timer $beats times per second', ({ rate, beats }) => {
    const { kernel, host } = startTicker()
    kernel.setClockRate(host, rate)
    kernel.run(1000)
    expect(kernel.events).toHaveLength(beats)
    expect(kernel.events.at(-1)?.event.now).toBeCloseTo(beats * PERIOD_MS, 2)
  })

  test('that drifted keeps its offset after returning to the normal rate (seed 24)', () => {
    const { world, hosts } = formCluster(6, { seed: 24 })
    const host = nth(hosts, 1)
    const getOffset = (): number => host.clock.at(world.now * 1000) - world.now
    injectFault(world, { kind: 'drift', nodes: ['n2'], rate: 1.05, span: 10_000 })
    world.run(10_000)
    expect(getOffset()).toBeCloseTo(500, 3)
    world.run(10_000)
    expect(getOffset()).toBeCloseTo(500, 3)
    expect(listMarkedDown(world)).toEqual([])
  })
})
