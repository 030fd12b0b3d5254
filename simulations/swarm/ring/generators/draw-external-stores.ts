/**
 * Switches a fraction of the scenarios to external stores. These have no corrupt or stale disks,
 * which an external store must handle itself. All their nodes run the same build.
 */
import type { Random } from '../../../../src/base/random.ts'
import { hasRedundantReplicas } from './draw-row-faults.ts'
import type { RingScenario, RingStep } from '../ring-scenario.ts'

const ONE_IN_SCENARIOS = 6
/** Some hangs are too short for the agent to report. */
const HANG_SPANS_MS = [3000, 15_000, 25_000]

export function withExternalStores(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(ONE_IN_SCENARIOS) > 0) return scenario
  return {
    ...scenario,
    steps: scenario.steps.filter(({ action }) => action.kind !== 'corrupt rows'),
    repairInterval: scenario.repairInterval ?? random.pick([300, 1000, 3000]),
    storeFailureInterval: random.pick([3000, 8000, 20_000]),
    olderBuilds: [],
    ...(hasRedundantReplicas(scenario) && { finalRowFaults: [] }),
  }
}

/** In half of the scenarios with external stores, the storage of one hangs for a while. */
export function withHungStore(scenario: RingScenario, random: Random): RingScenario {
  const { storeFailureInterval, nodes, initialSize, faultPhase } = scenario
  if (storeFailureInterval === undefined || random.int(2) > 0) return scenario
  const span = Math.min(random.pick(HANG_SPANS_MS), faultPhase)
  const hang: RingStep = {
    at: Math.floor(random.between(0, faultPhase - span)),
    action: { kind: 'disk hang', nodes: [random.pick(nodes.slice(0, initialSize)).name], span },
  }
  return { ...scenario, steps: [...scenario.steps, hang].sort((a, b) => a.at - b.at) }
}
