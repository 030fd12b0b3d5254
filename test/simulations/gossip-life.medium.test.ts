/** Runs the routine of a large cluster that only gossips: for 100 s, and for a day in the soak. */
import { expect, test } from '@jest/globals'
import { runGossipLife } from '../../simulations/swarm/gossip/life/run-gossip-life.ts'
import { sample } from '../harness/soak.ts'

const DAY_MS = 86_400_000

test(
  '150 members that only gossip raise no false warning, end every wait and do not age (seed 1)',
  () => {
    const { violations, counts } = runGossipLife(1, sample(DAY_MS, 100_000))
    expect(violations.slice(0, 3)).toEqual([])
    expect(counts.stalls).toBeGreaterThan(10)
    expect(counts['members marked down']).toBeGreaterThan(3 * 140)
  },
  sample(DAY_MS, 300_000),
)
