/** Runs the ring swarm's datacenter removal on rings without rows, where a seed is cheap. */
import { expect, test } from '@jest/globals'
import { runRemovalEpisode } from '../../../simulations/swarm/ring/datacenter-removal/removal-episode.ts'
import { Random } from '../../../src/base/random.ts'
import { networkTopologyStrategy } from '../../../src/ring/replication.ts'
import { seeds } from '../../harness/soak.ts'
import { nth } from '../../gossip/simulated/cluster-helpers.ts'
import { bootstrapDatacenters } from './datacenter-helpers.ts'
import { submitChange, waitForRingRecord } from './ring-helpers.ts'

const TOPOLOGIES: readonly Readonly<Record<string, number>>[] = [
  { dc1: 2, dc2: 2 },
  { dc1: 3, dc2: 3 },
  { dc1: 2, dc2: 3 },
  { dc1: 2, dc2: 1, dc3: 1 },
]

const SEEDS = Array.from({ length: 200 }, (_, index) => index + 4)

// The first forty cover each layout and each outcome, so they run outside the soak too.
test.each([...SEEDS.slice(0, 39), ...seeds(...SEEDS.slice(39))])(
  'a lost datacenter is removed despite concurrent operators, crashes and its return (seed %i)',
  async (seed) => {
    const sizes = nth(TOPOLOGIES, seed % TOPOLOGIES.length)
    const { world } = bootstrapDatacenters(sizes, seed)
    const replication = networkTopologyStrategy(sizes)
    submitChange(world, nth(world.hosts, 0), { kind: 'create', name: 'shop', replication })
    waitForRingRecord(world, world.hosts, ({ keyspaces }) => keyspaces.length === 1)
    expect((await runRemovalEpisode(world, Random.from(seed))).violations).toEqual([])
  },
)
