/**
 * The number of seeds that each swarm runs, starting at 1: thousands in the soak, hundreds in
 * CI.
 */
import { sample } from '../../harness/soak.js'

export const SEEDS_PER_SWARM = {
  gossip: sample(5000, 330),
  ring: sample(5000, 200),
  locks: sample(100_000, 500),
} as const
