/** Runs the first outages of the ring swarm, which begin after the seeds of `seeds.slow.test.ts`. */
import { expect, test } from '@jest/globals'
import {
  findOutageOfSeed,
  getOutageSeed,
} from '../../../simulations/swarm/ring/generators/draw-outage.js'
import { tryRingSeed } from '../../../simulations/swarm/ring/ring-trial.js'
import { findMissingOutagePairs, OUTAGES_PER_ROUND } from '../../../simulations/swarm/outage.js'

const SEEDS = Array.from({ length: OUTAGES_PER_ROUND }, (_, index) => getOutageSeed(index))
const TIMEOUT_MS = 600_000

test('the outages of the ring swarm in CI have every possible pair of choices', () => {
  expect(findMissingOutagePairs(SEEDS.flatMap((seed) => findOutageOfSeed(seed) ?? []))).toEqual([])
})

test.each(SEEDS)(
  'the ring comes back from the outage of seed %i without an operator',
  async (seed) => {
    expect((await tryRingSeed(seed)).violation).toBeNull()
  },
  TIMEOUT_MS,
)
