/**
 * Adds the permanent loss of a node during a ring change: either a streaming node or a member that
 * the change depends on. The operator then only removes that node, and the change must terminate.
 */
import type { Random } from '../../../../src/base/random.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import type { RingAction, RingScenario, RingStep } from '../ring-scenario.ts'

const ONE_IN_SCENARIOS = 6
/** One in this many lost-node scenarios also creates a keyspace. */
const KEYSPACE_CREATION_ONE_IN = 4
/**
 * Scenarios with a heavier client load are skipped, because they would take too long to simulate.
 */
const MIN_CLIENT_PAUSE_MS = 100
/** After this time all nodes know that a node is down. */
const FAILURE_DETECTION_MS = 20_000

export function withLostNode(scenario: RingScenario, random: Random): RingScenario {
  const names = scenario.nodes.map(({ name }) => name)
  const initialMembers = names.slice(0, scenario.initialSize)
  if (
    random.int(ONE_IN_SCENARIOS) > 0 ||
    scenario.load.pause < MIN_CLIENT_PAUSE_MS ||
    initialMembers.length < 4
  )
    return scenario
  const isDeadBefore = random.int(2) === 0
  const at =
    Math.round(random.between(200, scenario.faultPhase / 2)) +
    (isDeadBefore ? FAILURE_DETECTION_MS : 0)
  const [lost = '', other = '', by = ''] = random.sample(initialMembers, 3)
  const replacement = findReplacement(scenario.nodes, scenario.initialSize, other)
  const change = random.pick<RingAction>([
    { kind: 'start', nodes: names.slice(-1) },
    { kind: 'request', by, request: { kind: 'decommission', node: other, force: true } },
    { kind: 'request', by, request: { kind: 'alter', replicationFactor: random.pick([2, 3]) } },
    { kind: 'request', by, request: { kind: 'rebalance' } },
    replacement === undefined
      ? { kind: 'request', by, request: { kind: 'remove', node: other, loseData: false } }
      : { kind: 'replace', node: other, by: replacement },
  ])
  const targetsDeadNode = change.kind === 'replace' || isRemoval(change)
  const span = random.pick([2000, 20_000])
  const lossStep: RingStep = isDeadBefore
    ? { at: at - FAILURE_DETECTION_MS, action: { kind: 'restart', nodes: [lost], disk: 'lost' } }
    : { at, action: loseDiskOnStreaming(random.pick([0, 5, 50, 400, 1500]), span) }
  const steps: RingStep[] = [
    ...scenario.steps,
    ...(targetsDeadNode
      ? [{ at: at - 8000, action: { kind: 'crash', nodes: [other] } } as const]
      : []),
    lossStep,
    { at: at + 1, action: change },
    ...drawKeyspaceCreation(random.fork('later'), at, by),
  ]
  const clamped = steps.map((step) => ({ ...step, at: Math.max(0, step.at) }))
  return {
    ...scenario,
    steps: clamped.sort((a, b) => a.at - b.at),
    faultPhase: Math.max(scenario.faultPhase, at + 15_000),
  }
}

/**
 * Sometimes creates a keyspace, which may then have dead replicas, and which the next change has to
 * move too.
 */
function drawKeyspaceCreation(random: Random, at: number, by: string): RingStep[] {
  if (random.int(KEYSPACE_CREATION_ONE_IN) > 0) return []
  const replicationFactor = random.pick([1, 2, 3])
  const request = { kind: 'create', keyspace: 'later', replicationFactor } as const
  return [
    { at: Math.round(at + random.between(0, 4000)), action: { kind: 'request', by, request } },
  ]
}

function isRemoval(action: RingAction): boolean {
  return action.kind === 'request' && action.request.kind === 'remove'
}

/** Makes the next node that streams rows lose its disk. */
function loseDiskOnStreaming(wait: number, span: number): RingAction {
  return { kind: 'trap', on: 'copy', wait, what: 'lost disk', span, to: [] }
}

/** A node of the same rack that has not joined yet. */
function findReplacement(
  nodes: readonly PlannedNode[],
  initialSize: number,
  name: string,
): string | undefined {
  const old = nodes.find((node) => node.name === name)
  const isAlike = ({ dc, rack }: PlannedNode): boolean => dc === old?.dc && rack === old.rack
  return nodes.slice(initialSize).findLast(isAlike)?.name
}
