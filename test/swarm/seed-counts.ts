/**
 * The number of seeds that each swarm runs, starting at 1: thousands in the soak, a few in the
 * regular suite.
 */
import { sample } from '../soak.js'

export const SEEDS_PER_SWARM = {
  gossip: sample(5000, 6),
  ring: sample(5000, 3),
  locks: sample(100_000, 12),
} as const
