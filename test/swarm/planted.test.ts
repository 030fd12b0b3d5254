/**
 * Mutation tests of the simulator's checks: each bug planted in a copy of the code must be detected
 * by a randomly generated scenario, not by a test written for it.
 */
import { hunt } from './hunt.js'
import { plantedInCopies } from './planted-copies.js'
import { plantedInLocks } from './planted-locks.js'
import { plantedInRing } from './planted-ring.js'
import { plantedInRows } from './planted-rows.js'
import { plantedInStores } from './planted-stores.js'
import { plantedInWorkers } from './planted-workers.js'
import { planted } from './planted.js'

const inRows = [...plantedInRows, ...plantedInCopies, ...plantedInStores, ...plantedInWorkers]

hunt(
  { swarm: 'gossip', bugs: planted, seeds: 400 },
  { swarm: 'ring', bugs: [...plantedInRing, ...inRows], seeds: 4000 },
  { swarm: 'locks', bugs: plantedInLocks, seeds: 20_000 },
)
