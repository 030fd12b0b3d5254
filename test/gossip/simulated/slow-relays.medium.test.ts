/** Tests probes whose relays are too distant for their nacks to arrive before the probe's deadline. */
import { expect, test } from '@jest/globals'
import type { Millis } from '../../../src/base/machine.ts'
import { injectFault } from '../../../simulations/engine/fault.ts'
import {
  findEvents,
  formCluster,
  listHostNames,
  listMarkedDown,
  measureDetectionTime,
  sumCounter,
} from './cluster-helpers.ts'

const SEEDS = [1, 2, 3, 4, 5, 6]

function formDistantCluster(roundTrip: Millis, seed: number) {
  const delay = { kind: 'uniform', from: 0.49 * roundTrip, to: 0.51 * roundTrip } as const
  return formCluster(6, { seed, link: { delay } }, 20_000 + 311 * seed)
}

test.each([2, 150, 350])(
  'two survivors of six know of all deaths within 10 s, at round trips of %i ms',
  (roundTrip) => {
    for (const seed of SEEDS) {
      const { world, hosts } = formDistantCluster(roundTrip, seed)
      const dead = hosts.slice(2)
      const since = world.now
      injectFault(world, { kind: 'outage', nodes: listHostNames(dead) })
      world.run(10_000)
      expect(measureDetectionTime(world, dead, world.live, since)).toBeDefined()
      expect(listMarkedDown(world)).toEqual(listHostNames(dead))
    }
  },
)

test('a node that is cut off for 4 s still excuses its probes, and marks nobody down', () => {
  for (const seed of SEEDS) {
    const { world, hosts } = formDistantCluster(150, seed)
    injectFault(world, { kind: 'partition', sides: [['n1']], span: 4000 })
    world.run(15_000)
    expect(sumCounter(world, 'probes.void', hosts.slice(0, 1))).toBeGreaterThan(0)
    expect(findEvents(world, 'member.down').filter(({ by }) => by === 'n1')).toEqual([])
  }
})
