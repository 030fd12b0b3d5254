/** Tests which conditions lengthen the detection of a dead host, and that the threshold scales it. */
import { expect, test } from '@jest/globals'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { World } from '../../../simulations/engine/world.ts'
import { getOrCompute } from '../../../src/base/collections/cache.ts'
import { protocolSettings, type ProtocolSettings } from '../../../src/gossip/protocol-settings.ts'
import { findEvents, listHostNames, measureDetectionTime, nth } from './cluster-helpers.ts'

const SEEDS = [1, 2, 3, 4, 5, 6, 7]

type Condition = (world: World) => void

function createCluster(size: number, seed: number, settings: Partial<ProtocolSettings> = {}) {
  const world = new World({ seed, settings })
  const hosts = Array.from({ length: size }, (_, index) => world.add(`n${index + 1}`))
  world.settle(hosts)
  world.run(10_000)
  return { world, hosts }
}

function delayLast(count: number, from: number, to: number): Condition {
  return (world) => {
    const names = listHostNames(world.hosts.slice(-count))
    world.network.links.addOverride({ from: names, link: { delay: { kind: 'uniform', from, to } } })
    world.run(60_000)
  }
}

const calm: Condition = (world) => world.run(60_000)
const twoSlowMembers = delayLast(2, 1600, 1600)

const irregularVictim: Condition = (world) => {
  for (let i = 0; i < 5; i++) {
    world.stall(nth(world.hosts, 0), 4000)
    world.run(12_000)
  }
}

/**
 * Powers off the first of twelve hosts.
 * @returns the median over all seeds of the time from its first suspicion until the next five hosts
 *   have marked it down
 */
function measureSuspicion(condition: Condition, phiThreshold: number): number {
  const times = SEEDS.map((seed) => {
    const { world, hosts } = createCluster(12, seed, { phiThreshold })
    const victim = nth(hosts, 0)
    condition(world)
    const since = world.now
    injectFault(world, { kind: 'outage', nodes: [victim.name] })
    const measure = () => measureDetectionTime(world, [victim], hosts.slice(1, 6), since)
    world.until(() => measure() !== undefined, 90_000, 1000)
    const suspicions = findEvents(world, 'member.suspect', since)
    const suspectedAt = suspicions.find(({ event }) => event.member.name === victim.name)?.at ?? NaN
    return since + (measure() ?? Infinity) - suspectedAt
  })
  return nth(
    times.sort((a, b) => a - b),
    times.length >> 1,
  )
}

const THRESHOLD = protocolSettings.phiThreshold.default
/** The times at the default threshold, kept because two tests need the same runs. */
const defaultTimes = new Map<Condition, number>()

function measureAtDefault(condition: Condition): number {
  return getOrCompute(defaultTimes, condition, () => measureSuspicion(condition, THRESHOLD))
}

test('two slow members do not delay the detection of a fast host, in the median of seven seeds', () => {
  expect(measureAtDefault(twoSlowMembers)).toBeLessThan(1.3 * measureAtDefault(calm))
})

test.each([
  { name: 'a calm cluster', condition: calm },
  { name: 'two slow members', condition: twoSlowMembers },
  { name: 'an overload', condition: delayLast(6, 0, 1500) },
  { name: 'an irregular member', condition: irregularVictim },
])(
  'with $name, half the threshold nearly halves the time from a suspicion to the verdict, in the median of seven seeds',
  ({ condition }) => {
    expect(measureAtDefault(condition)).toBeLessThan(
      0.75 * measureSuspicion(condition, 2 * THRESHOLD),
    )
  },
)

test.each([1, 2, 3])(
  'three survivors of 30 hosts mark the others down within 30 s (seed %i)',
  (seed) => {
    const { world, hosts } = createCluster(30, seed)
    const since = world.now
    injectFault(world, { kind: 'outage', nodes: listHostNames(hosts.slice(3)) })
    world.run(30_000)
    expect(measureDetectionTime(world, hosts.slice(3), hosts.slice(0, 3), since)).toBeDefined()
  },
)

test.each([1, 2, 3])(
  'the sole survivor of three hosts marks the others down within 15 s (seed %i)',
  (seed) => {
    const { world, hosts } = createCluster(3, seed)
    const since = world.now
    injectFault(world, { kind: 'outage', nodes: listHostNames(hosts.slice(1)) })
    world.run(15_000)
    expect(measureDetectionTime(world, hosts.slice(1), hosts.slice(0, 1), since)).toBeDefined()
  },
)
