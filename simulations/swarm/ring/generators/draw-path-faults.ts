/** Adds a fault of `path-faults.ts` to some ring scenarios. */
import type { Random } from '../../../../src/base/random.ts'
import type { RingScenario } from '../ring-scenario.ts'
import type { PathFault } from '../simulated-parts/path-faults.ts'

const PATH_FAULT_ONE_IN = 6
/** The smallest MTUs of IPv4 and IPv6, and that of WireGuard. */
const PACKET_LIMITS = [576, 1280, 1420]

export function withPathFault(scenario: RingScenario, random: Random): RingScenario {
  if (random.int(PATH_FAULT_ONE_IN) !== 0) return scenario
  const { initialSize, faultPhase } = scenario
  const members = scenario.nodes.slice(0, initialSize).map(({ name }) => name)
  const nodes = random.sample(members, 1 + random.int(initialSize))
  const fault = random.pick<PathFault>([
    { kind: 'dead connections', nodes },
    {
      kind: 'packet limit',
      nodes: nodes.slice(0, 1),
      way: random.pick(['in', 'out', 'both'] as const),
      bytes: random.pick(PACKET_LIMITS),
    },
  ])
  const at = Math.round(random.between(0, faultPhase / 2))
  const step = { at, action: { ...fault, span: faultPhase - at } }
  return { ...scenario, steps: [...scenario.steps, step].sort((a, b) => a.at - b.at) }
}
