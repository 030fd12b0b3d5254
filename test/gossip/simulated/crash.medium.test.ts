/**
 * Tests crash detection: every survivor detects the crash in time, without false positives, and
 * simultaneous crashes form one cut.
 */
import { describe, expect, test } from '@jest/globals'
import type { VirtualHost } from '../../../simulations/engine/host.ts'
import type { World } from '../../../simulations/engine/world.ts'
import { sample } from '../../harness/soak.ts'
import {
  listMarkedDown,
  formCluster,
  measureDetectionTime,
  listHostNames,
  nth,
  listObservedStates,
  findEvents,
  hasGossipConverged,
} from './cluster-helpers.ts'

interface CrashScenario {
  readonly clusterSize: number
  readonly victims: number
  readonly seed: number
  /** The time by which every survivor must have detected every crash. */
  readonly deadlineMs: number
}

const scenarios: readonly CrashScenario[] = [
  { clusterSize: 2, victims: 1, seed: 1, deadlineMs: 6000 },
  { clusterSize: 2, victims: 1, seed: 2, deadlineMs: 6000 },
  { clusterSize: 3, victims: 1, seed: 3, deadlineMs: 5000 },
  { clusterSize: 5, victims: 1, seed: 4, deadlineMs: 5000 },
  { clusterSize: 5, victims: 1, seed: 5, deadlineMs: 5000 },
  { clusterSize: 12, victims: 1, seed: 6, deadlineMs: 5000 },
  { clusterSize: 30, victims: 1, seed: 7, deadlineMs: 4500 },
  { clusterSize: 30, victims: 1, seed: 8, deadlineMs: 4500 },
  { clusterSize: 30, victims: 3, seed: 9, deadlineMs: 6000 },
  { clusterSize: 30, victims: 3, seed: 10, deadlineMs: 6000 },
  { clusterSize: 12, victims: 6, seed: 11, deadlineMs: 25_000 },
  { clusterSize: 12, victims: 6, seed: 12, deadlineMs: 25_000 },
  { clusterSize: 3, victims: 2, seed: 13, deadlineMs: 40_000 },
  { clusterSize: 3, victims: 2, seed: 14, deadlineMs: 40_000 },
  { clusterSize: 4, victims: 3, seed: 15, deadlineMs: 45_000 },
  { clusterSize: 4, victims: 3, seed: 16, deadlineMs: 45_000 },
]

/** The quick suite runs every second scenario. */
const selectedScenarios = sample(
  scenarios,
  scenarios.filter((_, i) => i % 2 === 0),
)

describe.each(selectedScenarios)(
  '$victims of $clusterSize crash at once (seed $seed)',
  (scenario) => {
    const { world, hosts } = formCluster(
      scenario.clusterSize,
      { seed: scenario.seed },
      5000 + scenario.seed * 97,
    )
    const victims = hosts.slice(1, 1 + scenario.victims)
    const since = world.now
    for (const victim of victims) world.crash(victim)
    const detectedAfterMs = world.until(
      () => haveAllDetected(world, victims, since),
      scenario.deadlineMs,
      500,
    )
    world.run(8000)

    test('every survivor detects the crashes in time', () => {
      expect(detectedAfterMs).toBeDefined()
      expect(measureDetectionTime(world, victims, world.live, since)).toBeLessThanOrEqual(
        scenario.deadlineMs,
      )
      for (const victim of victims) {
        expect(new Set(listObservedStates(world, world.live, victim))).toEqual(new Set(['down']))
      }
      expect(hasGossipConverged(world)).toBe(true)
    })

    test('no live node is marked down', () => {
      expect(listMarkedDown(world, since)).toEqual(listHostNames(victims))
    })

    test('each survivor emits one member.down per crashed node', () => {
      expect(findEvents(world, 'member.down', since)).toHaveLength(
        victims.length * world.live.length,
      )
    })

    test('each survivor emits between one view change and one per crashed node', () => {
      const views = findEvents(world, 'view.changed', since)
      expect(views.length).toBeGreaterThanOrEqual(world.live.length)
      expect(views.length).toBeLessThanOrEqual(victims.length * world.live.length)
    })
  },
)

test.each([
  { clusterSize: 30, count: 3, seed: 17 },
  { clusterSize: 30, count: 10, seed: 18 },
  { clusterSize: 12, count: 2, seed: 19 },
])(
  'in a cluster of $clusterSize, all survivors report $count simultaneous crashes as the same cut (seed $seed)',
  ({ clusterSize, count, seed }) => {
    const { world, hosts } = formCluster(clusterSize, { seed })
    const victims = hosts.slice(2, 2 + count)
    const since = world.now
    for (const victim of victims) world.crash(victim)
    world.run(14_000)
    const cuts = findEvents(world, 'cut.detected', since)
    expect(cuts.map(({ by }) => by).sort()).toEqual(listHostNames(world.live))
    expect(new Set(cuts.map(({ event }) => event.id)).size).toBe(1)
    for (const { event } of cuts) {
      expect(event.members.map(({ name }) => name).sort()).toEqual(listHostNames(victims))
    }
  },
)

test('two crashes 12 s apart are reported as two cuts with different IDs (seed 20)', () => {
  const { world, hosts } = formCluster(8, { seed: 20 })
  const since = world.now
  world.crash(hosts[6] ?? world.add('none'))
  world.run(12_000)
  world.crash(hosts[7] ?? world.add('none'))
  world.run(12_000)
  const ids = findEvents(world, 'cut.detected', since).map(({ event }) => event.id)
  expect(ids).toHaveLength(7 + 6)
  expect(new Set(ids).size).toBe(2)
})

function haveAllDetected(world: World, victims: readonly VirtualHost[], since: number): boolean {
  return measureDetectionTime(world, victims, world.live, since) !== undefined
}

test('a crash is reported as a cut even while other nodes keep leaving (seed 1)', () => {
  const { world, hosts } = formCluster(8, { seed: 1 })
  world.crash(nth(hosts, 1))
  for (const host of hosts.slice(5)) {
    world.run(2000)
    world.sendCommand(host, { kind: 'leave' })
  }
  expect(findEvents(world, 'cut.detected').filter(({ by }) => by === 'n1')).toHaveLength(1)
})

test('a crash is still detected with the maximum crashTimeout (seed 1)', () => {
  const { world, hosts } = formCluster(5, {
    seed: 1,
    settings: { crashTimeout: 10_000, suspicionFactor: 30 },
  })
  world.crash(nth(hosts, 1))
  world.run(12_000)
  expect(listObservedStates(world, world.live, nth(hosts, 1))).toEqual([
    'down',
    'down',
    'down',
    'down',
  ])
})
