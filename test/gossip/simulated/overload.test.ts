/** Tests that a cluster stabilizes by itself when its agents overload a shared CPU. */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/world.js'
import { listMarkedDown, findEvents, hasGossipConverged } from './cluster-helpers.js'

/**
 * Starts hosts almost simultaneously on one core, on which each processing step takes `stepMs` ms.
 */
function startOnSharedCore(world: World, count: number, stepMs: number): void {
  const hosts = Array.from({ length: count }, (_, index) => world.add(`n${index + 1}`))
  world.shareCores(hosts, 1, stepMs)
  hosts.forEach((host, index) =>
    world.after(index * 20, () => world.start(host, world.seedsOf(host))),
  )
}

/** Returns the core's utilization over the next ten seconds. */
function measureCpuUsage(world: World, stepMs: number): number {
  const before = world.steps
  world.run(10_000)
  return ((world.steps - before) * stepMs) / 10_000
}

test('thirty nodes started on one core converge and go idle without marking any node down (seed 1)', () => {
  const world = new World({ seed: 1 })
  const stepMs = 2
  startOnSharedCore(world, 30, stepMs)
  world.run(20_000)
  expect(hasGossipConverged(world)).toBe(true)
  const since = world.now
  expect(measureCpuUsage(world, stepMs)).toBeLessThan(0.4)
  expect([listMarkedDown(world), findEvents(world, 'member.suspect', since)]).toEqual([[], []])
})

test('twenty nodes whose acks are initially seconds late converge and stop suspecting each other (seed 1)', () => {
  const world = new World({ seed: 1 })
  const stepMs = 5
  startOnSharedCore(world, 20, stepMs)
  world.run(40_000)
  expect(hasGossipConverged(world)).toBe(true)
  const since = world.now
  expect(measureCpuUsage(world, stepMs)).toBeLessThan(0.6)
  expect([
    findEvents(world, 'member.suspect', since),
    findEvents(world, 'member.down', since),
  ]).toEqual([[], []])
})
