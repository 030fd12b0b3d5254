/**
 * Draws scenarios in which writes are in flight during repair: a coordinator's messages reach one
 * of two replicas much later than the other. A write timestamped just before a write barrier then
 * reaches the first replica after its comparison, and the second after the round has ended.
 */
import type { Random } from '../../../../src/base/random.ts'
import { placeInOneRack, type RingScenario } from '../ring-scenario.ts'

const ONE_IN_SCENARIOS = 64
const INITIAL_MEMBERS = 3

/** Occasionally replaces the scenario with one that has late writes. */
export function withLateWrites(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(ONE_IN_SCENARIOS) > 0) return scenario
  const ring = placeInOneRack(scenario, INITIAL_MEMBERS)
  const names = ring.nodes.slice(0, INITIAL_MEMBERS).map(({ name }) => name)
  const [coordinator = '', laggingReplica = ''] = random.sample(names, 2)
  const near = { kind: 'uniform', from: 1, to: random.pick([20, 60]) } as const
  const far = { kind: 'uniform', from: 500, to: 900 } as const
  return {
    ...{ name: scenario.name, ...ring, tokens: 1, replicationFactor: 2, maxWriteLatency: 0 },
    links: [
      { link: { delay: near, loss: 0 } },
      { from: [coordinator], to: [laggingReplica], link: { delay: far } },
    ],
    // Half of the writes are deletions, so a tombstone that shadows an older row may still be in
    // flight to a replica.
    load: { clients: 12, keys: 40, pause: 40, fencing: false, deletions: 2, atOne: true },
    maxRowLatency: random.pick([50, 400, 1000]),
    steps: [],
    faultPhase: 8000,
    repairInterval: 150,
    finalRowFaults: [],
  }
}
