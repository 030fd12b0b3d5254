/**
 * Draws a healthy ring in a common layout of datacenters, one of which `removal-episode.ts` then
 * removes. Other scenarios rarely end with three nodes in each datacenter.
 */
import { Random } from '../../../../src/base/random.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import type { RingScenario } from '../ring-scenario.ts'

const SEEDS_PER_REMOVAL = 24
/** The number of nodes in each datacenter. */
const LAYOUTS = [
  [3, 3],
  [3, 3],
  [3, 2],
  [4, 1],
  [2, 2, 2],
]
const TIE_BREAKER: PlannedNode = {
  name: 'tie1',
  dc: 'dc3',
  rack: 'rack1',
  startAt: null,
  tieBreaker: true,
}

export function isRemovalSeed(random: Random): boolean {
  return random.int(SEEDS_PER_REMOVAL) === 0
}

export function drawRemoval(seed: number): RingScenario {
  const random = Random.from(seed).fork('removal scenario')
  const layout = random.pick(LAYOUTS)
  const initialMembers = layout
    .flatMap((size, index) => Array<string>(size).fill(`dc${index + 1}`))
    .map((dc, index) => ({ name: `n${index + 1}`, dc, rack: 'rack1', startAt: 0 }))
  const hasTieBreaker = layout.length === 2 && random.int(2) === 0
  return {
    name: `removal-${seed}`,
    initialSize: initialMembers.length,
    nodes: hasTieBreaker ? [...initialMembers, TIE_BREAKER] : initialMembers,
    links: [],
    tokens: random.pick([1, 2, 4]),
    replicationFactor: random.pick([2, 3, 3, 3]),
    // With few keys, the clients would overwrite the last writes to the lost datacenter.
    load: { clients: 4, keys: 100, pause: 250, fencing: random.int(4) === 0 },
    maxRowLatency: random.pick([4, 400]),
    maxWriteLatency: random.pick([0, 0, 20]),
    steps: hasTieBreaker ? [{ at: 0, action: { kind: 'start', nodes: [TIE_BREAKER.name] } }] : [],
    faultPhase: 3000,
    removesDatacenter: true,
  }
}
