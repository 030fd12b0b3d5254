/**
 * Draws scenarios in which the only replica of many rows moves to a joining node that is cut off as
 * soon as streaming starts. In other scenarios, an interrupted stream has few rows left, or other
 * replicas have them too.
 */
import type { Random } from '../../../../src/base/random.ts'
import { placeInOneRack, type RingScenario } from '../ring-scenario.ts'

const ONE_IN_SCENARIOS = 128
const INITIAL_MEMBERS = 3

/** Occasionally replaces the scenario with one that interrupts streaming. */
export function withInterruptedStreaming(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(ONE_IN_SCENARIOS) > 0) return scenario
  const ring = placeInOneRack(scenario, INITIAL_MEMBERS)
  const joiner = ring.nodes.at(-1)?.name ?? ''
  const at = Math.round(random.between(3000, 5000))
  const wait = random.pick([0, 1, 5])
  const link = { delay: { kind: 'uniform', from: 0.2, to: 0.8 }, loss: 0 } as const
  return {
    ...{ name: scenario.name, ...ring, links: [{ link }], tokens: 1, replicationFactor: 1 },
    ...{
      load: { clients: 4, keys: 120, pause: 40, fencing: false },
      maxRowLatency: 50,
      maxWriteLatency: 0,
    },
    steps: [
      // The partition outlasts the stream timeout.
      { at, action: { kind: 'trap', on: 'copy', wait, what: 'cut off', span: 6000, to: [] } },
      { at: at + 1, action: { kind: 'start', nodes: [joiner] } },
    ],
    faultPhase: at + 14_000,
  }
}
