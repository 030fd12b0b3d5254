/** Turns half of a scenario's rebalances into changes of a node's weight. */
import type { Random } from '../../../../src/base/random.ts'
import type { RingScenario, RingStep } from '../ring-scenario.ts'
import { DEFAULT_TOKENS } from '../../../../src/ring/weight.ts'

/** Multiples of the weight that the nodes start with. */
const WEIGHT_FACTORS = [0.25, 0.5, 0.5, 1, 2, 4]

export function withWeightChanges(scenario: RingScenario, random: Random): RingScenario {
  const names = scenario.nodes.slice(0, scenario.initialSize + 1).map(({ name }) => name)
  // Few nodes, so that requests for the same node compete.
  const nodes = random.sample(names, 2)
  const steps = scenario.steps.map((step): RingStep => {
    const { action } = step
    if (action.kind !== 'request' || action.request.kind !== 'rebalance' || random.int(2) === 0)
      return step
    const weight = (random.pick(WEIGHT_FACTORS) * scenario.tokens) / DEFAULT_TOKENS
    const request = { kind: 'reweight', node: random.pick(nodes), weight } as const
    return { ...step, action: { ...action, request } }
  })
  return { ...scenario, steps }
}
