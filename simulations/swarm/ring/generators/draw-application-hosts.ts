/** Adds application hosts to the end of some runs. What precedes them stays the same. */
import type { Random } from '../../../../src/base/random.ts'
import type { RingScenario } from '../ring-scenario.ts'

export function withApplicationHosts(scenario: RingScenario, random: Random): RingScenario {
  const { drill, policies, nodes, initialSize, removesDatacenter } = scenario
  if (drill !== undefined || policies !== undefined) return scenario
  // Few runs end with several datacenters, and only those can recover online.
  const mayRecover =
    removesDatacenter !== true && nodes.slice(0, initialSize).some(({ dc }) => dc !== 'dc1')
  if (!mayRecover && random.int(10) > 0) return scenario
  const episodes = mayRecover
    ? random.pick([['recovery'], ['restart', 'recovery'], ['recovery', 'restart']] as const)
    : random.pick([['restart'], ['rebuild'], ['restart', 'rebuild']] as const)
  return { ...scenario, applicationHosts: { count: random.pick([1, 2, 5]), episodes } }
}
