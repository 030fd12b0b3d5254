/**
 * A node caches its next deadline and skips recomputing it after steps that cannot change it. This
 * file checks the cached value against a full recomputation.
 */
import { expect, test } from '@jest/globals'
import { World } from '../../../simulations/engine/world.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'

const SEED = 20_261_126

test(`a node's cached wake-up time always equals its earliest deadline (seed ${SEED})`, () => {
  const world = new World({ seed: SEED, link: { loss: 0.1 }, expect: 3, tokens: 4 })
  let steps = 0
  world.onStep = ({ name, node }) => {
    if (node === undefined) return
    steps++
    if (node.wakeAt !== node.deadline)
      throw new Error(`${name} at ${world.now}: ${node.wakeAt}, found ${node.deadline}`)
  }
  const hosts = world.boot(7)
  const victim = nth(hosts, 1)
  const slow = nth(hosts, 2)
  const leavingNode = nth(hosts, 3)
  world.run(5000)
  world.sendCommand(nth(hosts, 0), { kind: 'publish', key: 'colour', value: new Uint8Array([7]) })
  world.crash(victim)
  world.stall(slow, 2500)
  world.run(15_000)
  world.start(victim, world.seedsOf(victim))
  world.sendCommand(leavingNode, { kind: 'leave' })
  world.run(15_000)
  expect(steps).toBeGreaterThan(1000)
})
