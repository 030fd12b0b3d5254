/** Tests that metadata is sent beyond its limit under packet loss, and only then. */
import { expect, test } from '@jest/globals'
import type { BaselineSwitches } from '../../../src/gossip/baseline.ts'
import { injectFault } from '../../../simulations/engine/fault.ts'
import { World } from '../../../simulations/engine/world.ts'
import { findEvents } from './cluster-helpers.ts'

const SIZE = 32

function publish(seed: number, loss: number, baseline?: BaselineSwitches): World {
  const world = new World({ seed, baseline })
  world.settle(Array.from({ length: SIZE }, (_, i) => world.add(`n${i + 1}`)))
  world.run(2000)
  injectFault(world, { kind: 'link', link: { loss }, span: 60_000 })
  injectFault(world, { kind: 'publish', node: 'n2', key: 'answer', value: '42' })
  return world
}

test('at 50 % loss, an update reaches all nodes within 1.2 s in at least 59 of 60 runs', () => {
  const lateSeeds = Array.from({ length: 60 }, (_, i) => i + 1).filter((seed) => {
    const world = publish(seed, 0.5)
    const since = world.now
    world.run(1200)
    const informed = findEvents(world, 'member.facts', since).filter(
      ({ by, event }) => by !== 'n2' && event.member.name === 'n2',
    )
    return new Set(informed.map(({ by }) => by)).size < SIZE - 1
  })
  expect(lateSeeds.length).toBeLessThanOrEqual(1)
})

test('without loss, an update costs the same bytes as without spent rumors', () => {
  const [withSpent, without] = [undefined, { noSpentRumors: true }].map((baseline) => {
    const world = publish(1, 0, baseline)
    world.run(10_000)
    return world.hosts.map(({ bytesSent }) => bytesSent)
  })
  expect(withSpent).toEqual(without)
})

test('beside a member that keeps pausing, spent rumors add less than 3 % to steady updates', () => {
  const [withSpent = 0, without = 0] = [undefined, { noSpentRumors: true }].map((baseline) => {
    const world = publish(1, 0, baseline)
    const pauses = { stop: 1000, run: 500, span: 20_000 }
    injectFault(world, { kind: 'intermittent stall', nodes: [`n${SIZE}`], ...pauses })
    for (let i = 1; i <= 20; i++) {
      injectFault(world, { kind: 'publish', node: `n${i}`, key: 'k', value: 'v'.repeat(200) })
      world.run(1000)
    }
    return world.hosts.reduce((total, { bytesSent }) => total + bytesSent, 0)
  })
  expect(withSpent / without).toBeLessThan(1.03)
})
