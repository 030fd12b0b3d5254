/** Runs the first outages of the ring swarm, which begin after the seeds of `seeds.slow.test.ts`. */
import { expect, test } from '@jest/globals'
import { findOutageOfSeed } from '../../../simulations/swarm/ring/generators/draw-outage.ts'
import { tryRingSeed } from '../../../simulations/swarm/ring/ring-trial.ts'
import { findMissingOutagePairs } from '../../../simulations/swarm/outage.ts'
import { OUTAGE_SEEDS } from './seed-counts.ts'

const TIMEOUT_MS = 600_000

test('the outages of the ring swarm in CI have every possible pair of choices', () => {
  const outages = OUTAGE_SEEDS.flatMap((seed) => findOutageOfSeed(seed) ?? [])
  expect(findMissingOutagePairs(outages)).toEqual([])
})

test.each(OUTAGE_SEEDS)(
  'the ring comes back from the outage of seed %i without an operator',
  async (seed) => {
    expect((await tryRingSeed(seed)).violation).toBeNull()
  },
  TIMEOUT_MS,
)
