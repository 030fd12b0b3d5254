/**
 * Switches a fraction of the scenarios to external stores. These have no corrupt or stale disks,
 * which an external store must handle itself, and no nodes of an older build, which do not repair.
 */
import type { Random } from '../../../../src/base/random.js'
import { hasRedundantReplicas } from './draw-row-faults.js'
import type { RingScenario } from '../ring-scenario.js'

const ONE_IN_SCENARIOS = 6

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
