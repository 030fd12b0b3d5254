/**
 * Adds the failure of whole datacenters to scenarios that have several. A ring in two datacenters
 * also gets a tie-breaker, which may restart, lose its disk, be replaced or be decommissioned.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import type { RingAction, RingScenario, RingStep } from '../ring-scenario.ts'

const TIE_BREAKER = 'tie1'
const SPARE_TIE_BREAKER = 'tie2'
/** Long enough for the others to mark a node down, also over slow links. */
const DETECTION_MS: Millis = 9000

export function withDatacenterLoss(scenario: RingScenario, random: Random): RingScenario {
  const datacenters = [...new Set(scenario.nodes.map(({ dc }) => dc))]
  const hasOlderBuilds = scenario.olderBuilds !== undefined || scenario.features !== undefined
  if (datacenters.length === 1 || hasOlderBuilds || random.int(2) === 0) return scenario
  const needsTieBreaker = datacenters.length === 2
  const nodes = needsTieBreaker
    ? [...scenario.nodes, ...[TIE_BREAKER, SPARE_TIE_BREAKER].map(planTieBreaker)]
    : scenario.nodes
  const steps = [
    ...scenario.steps,
    ...(needsTieBreaker ? drawTieBreakerSteps(random, scenario.faultPhase) : []),
    ...drawOutage(random, scenario, nodes, random.pick(datacenters)),
  ].sort((a, b) => a.at - b.at)
  return { ...scenario, nodes, steps, failover: true }
}

function planTieBreaker(name: string): PlannedNode {
  return { name, dc: 'dc3', rack: 'rack1', startAt: null, tieBreaker: true }
}

function drawTieBreakerSteps(random: Random, faultPhase: Millis): RingStep[] {
  const nodes = [TIE_BREAKER]
  const at = Math.round(random.between(0.3, 0.6) * faultPhase)
  const decommission: RingAction = {
    kind: 'request',
    by: 'n1',
    request: { kind: 'decommission', node: TIE_BREAKER, force: false },
  }
  const replacement: RingAction = { kind: 'replace', node: TIE_BREAKER, by: SPARE_TIE_BREAKER }
  const later = random.pick<RingStep[]>([
    [],
    [{ at, action: { kind: 'restart', nodes, disk: 'kept' } }],
    [{ at, action: { kind: 'restart', nodes, disk: 'lost' } }],
    [{ at, action: decommission }],
    [
      { at, action: { kind: 'crash', nodes } },
      { at: Math.min(at + DETECTION_MS, faultPhase), action: replacement },
    ],
  ])
  return [{ at: 0, action: { kind: 'start', nodes } }, ...later]
}

/** Cuts a datacenter off for a while, or crashes its initial members together. */
function drawOutage(
  random: Random,
  { initialSize, faultPhase }: RingScenario,
  nodes: readonly PlannedNode[],
  lost: string,
): RingStep[] {
  const listNames = (some: readonly PlannedNode[], isInside: boolean): string[] =>
    some.filter(({ dc }) => (dc === lost) === isInside).map(({ name }) => name)
  const at = Math.round(random.between(0, 0.8) * faultPhase)
  const span = Math.min(faultPhase - at, random.pick([1500, 4000, 15_000]))
  const crashed = listNames(nodes.slice(0, initialSize), true)
  if (crashed.length === 0 || random.int(2) === 0) {
    const sides = [listNames(nodes, true), listNames(nodes, false)]
    return [{ at, action: { kind: 'partition', sides, span } }]
  }
  return [
    { at, action: { kind: 'crash', nodes: crashed } },
    { at: at + span, action: { kind: 'start', nodes: crashed } },
  ]
}
