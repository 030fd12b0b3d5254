/** The seeds of the swarms that the tests run. */
import type { SwarmKind } from '../../../simulations/command/swarm/task.ts'
import { OUTAGES_PER_ROUND } from '../../../simulations/swarm/outage.ts'
import { getOutageSeed } from '../../../simulations/swarm/ring/generators/draw-outage.ts'
import { sample } from '../../harness/soak.ts'

/** The number of seeds that each swarm runs, starting at 1: thousands in the soak, hundreds in CI. */
export const SEEDS_PER_SWARM = {
  gossip: sample(5000, 330),
  ring: sample(5000, 200),
  locks: sample(100_000, 500),
} as const

/** The first round of outages of the ring swarm, which begins after CI's other seeds. */
export const OUTAGE_SEEDS = Array.from({ length: OUTAGES_PER_ROUND }, (_, i) => getOutageSeed(i))

/** Whether `seeds.slow.test.ts` or `outages.slow.test.ts` runs this seed. */
export function isSeedOfSuite(swarm: SwarmKind, seed: number): boolean {
  return seed <= SEEDS_PER_SWARM[swarm] || (swarm === 'ring' && OUTAGE_SEEDS.includes(seed))
}
