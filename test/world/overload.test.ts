/** Tests that a cluster stabilizes by itself when its agents overload a shared CPU. */
import { expect, test } from '@jest/globals'
import { World } from '../../simulations/world.js'
import { calledDown, tales, whole } from './story.js'

/**
 * Starts hosts almost simultaneously on one core, on which each processing step takes `step` ms.
 */
function crowd(world: World, count: number, step: number): void {
  const hosts = Array.from({ length: count }, (_, index) => world.add(`n${index + 1}`))
  world.crowd(hosts, 1, step)
  hosts.forEach((host, index) =>
    world.after(index * 20, () => world.start(host, world.seedsOf(host))),
  )
}

/** Returns the core's utilization over the next ten seconds. */
function busy(world: World, step: number): number {
  const before = world.steps
  world.run(10_000)
  return ((world.steps - before) * step) / 10_000
}

test('thirty nodes started on one core converge and go idle without marking any node down (seed 1)', () => {
  const world = new World({ seed: 1 })
  const step = 2
  crowd(world, 30, step)
  world.run(20_000)
  expect(whole(world)).toBe(true)
  const since = world.now
  expect(busy(world, step)).toBeLessThan(0.4)
  expect([calledDown(world), tales(world, 'member.suspect', since)]).toEqual([[], []])
})

test('twenty nodes whose acks are initially seconds late converge and stop suspecting each other (seed 1)', () => {
  const world = new World({ seed: 1 })
  const step = 5
  crowd(world, 20, step)
  world.run(40_000)
  expect(whole(world)).toBe(true)
  const since = world.now
  expect(busy(world, step)).toBeLessThan(0.6)
  expect([tales(world, 'member.suspect', since), tales(world, 'member.down', since)]).toEqual([
    [],
    [],
  ])
})
