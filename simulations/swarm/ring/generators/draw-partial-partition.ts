/**
 * Adds a lasting partial partition to some ring scenarios. The cuts among the ordinary faults are
 * mostly too short for nodes to notice a broken link and route around it.
 */
import type { Random } from '../../../../src/base/random.ts'
import type { RingScenario, RingStep } from '../ring-scenario.ts'

const PARTIAL_PARTITION_ONE_IN = 8

/** Cuts one initial member off from some others until the faults end. At least one initial member reaches all. */
export function withPartialPartition(scenario: RingScenario, random: Random): RingScenario {
  const { initialSize, nodes, faultPhase } = scenario
  if (initialSize < 3 || random.int(PARTIAL_PARTITION_ONE_IN) !== 0) return scenario
  const names = nodes.slice(0, initialSize).map(({ name }) => name)
  const ends = random.sample(names, 2 + random.int(initialSize - 2))
  const one = ends.slice(0, 1)
  const others = ends.slice(1)
  const at = Math.round(random.between(0, faultPhase / 4))
  const span = faultPhase - at
  const cuts: RingStep[] = [
    { at, action: { kind: 'cut', from: one, to: others, span } },
    { at, action: { kind: 'cut', from: others, to: one, span } },
  ]
  return { ...scenario, steps: [...scenario.steps, ...cuts].sort((a, b) => a.at - b.at) }
}
