/**
 * Draws scenarios in which one node stays dead while another returns. All work that does not need
 * the dead node must still complete. With replication factor 2, the rows stored only on these two
 * nodes have no quorum.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { placeInOneRack, type RingScenario } from '../ring-scenario.ts'

const ONE_IN_SCENARIOS = 48
const KEY_COUNT = 120
/** At the lowest streaming rate, a node sends one row per second. */
const SLOWEST_STREAMING_MS: Millis = KEY_COUNT * 1000

/** Occasionally replaces the scenario with one in which a node stays dead. */
export function withAbsence(scenario: RingScenario, random: Random): RingScenario {
  return random.int(ONE_IN_SCENARIOS) === 0 ? drawAbsence(scenario, random) : scenario
}

export function drawAbsence(scenario: RingScenario, random: Random): RingScenario {
  const ring = placeInOneRack(scenario, random.pick([3, 4]))
  const names = ring.nodes.slice(0, ring.initialSize).map(({ name }) => name)
  const [dead = '', back = ''] = random.sample(names, 2)
  // The later the dead node crashes, the more hints for the returning node lose their quorum.
  const crashes = [random.between(1000, 8000), random.between(1000, 3000)].map(Math.round)
  const returns = Math.round(random.between(9000, 15_000))
  const [deadAt = 0, downAt = 0] = crashes
  return {
    ...{ name: scenario.name, ...ring },
    links: [{ link: { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } }],
    // With one token per node, many consecutive rows have the same replicas.
    ...{
      tokens: 1,
      replicationFactor: random.pick([2, 2, 3]),
      maxRowLatency: 4,
      maxWriteLatency: 0,
    },
    load: { clients: 4, keys: KEY_COUNT, pause: 50, fencing: false, atOne: true },
    steps: [
      { at: deadAt, action: { kind: 'crash', nodes: [dead] } as const },
      { at: downAt, action: { kind: 'crash', nodes: [back] } as const },
      { at: returns, action: { kind: 'start', nodes: [back] } as const },
    ].sort((a, b) => a.at - b.at),
    faultPhase: returns + 1000,
    deadNode: {
      node: dead,
      within: SLOWEST_STREAMING_MS + Math.round(random.between(20_000, 40_000)),
    },
  }
}
