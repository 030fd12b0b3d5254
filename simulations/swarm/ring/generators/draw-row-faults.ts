/**
 * Draws disk and clock faults that affect rows, for a fraction of the scenarios. A disk corrupts
 * rows only if each row retains an intact replica, see `hasRedundantReplicas`.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { RingAction, RingScenario, RingStep } from '../ring-scenario.ts'
import type { RowFault } from '../simulated-parts/row-faults.ts'

const HOUR: Millis = 3_600_000
/** Longer than an attempt to restore a corrupt row. */
const REFUSAL_MS: Millis = 3000

/** @param run the scenario without these steps */
export function drawRowFaults(random: Random, run: RingScenario): RingStep[] {
  const { faultPhase } = run
  const initialMembers = run.nodes.slice(0, run.initialSize).map(({ name }) => name)
  const kind = random.pick([
    'disk full',
    'disk full',
    'future timestamps',
    'corrupt rows',
    'corrupt rows',
    'corrupt rows',
  ] as const)
  const from = random.between(500, faultPhase / 2)
  switch (kind) {
    case 'disk full': {
      const draw = (names: readonly string[]): RowFault => {
        const span = random.pick([300, 1500, 5000])
        return { kind, nodes: random.sample(names, random.pick([1, 1, 2])), span }
      }
      // Also fill the disks of joining nodes, which then reject writes that other replicas
      // acknowledge.
      const duringJoins = findJoiningNodes(run.steps).map(({ at, name }) => ({
        at: Math.round(at + random.between(1000, 8000)),
        action: draw([name, random.pick(initialMembers)]),
      }))
      const later = duringJoins.filter(({ at }) => at < faultPhase)
      return [...drawSeveralFaults(random, from, faultPhase, () => draw(initialMembers)), ...later]
    }
    case 'future timestamps':
      return drawSeveralFaults(random, from, faultPhase, () => {
        const nodes = random.sample(initialMembers, random.pick([1, 2, initialMembers.length]))
        const by = random.pick([2 * HOUR, 24 * HOUR, 9000 * HOUR])
        return { kind, nodes, oneIn: random.pick([1, 3]), by }
      })
    case 'corrupt rows': {
      if (!hasRedundantReplicas(run)) return []
      const node = random.pick(initialMembers)
      const corruptions = drawSeveralFaults(random, from, faultPhase, () => ({
        kind,
        node,
        oneIn: random.pick([1, 3]),
      }))
      const others = run.nodes.map(({ name }) => name).filter((name) => name !== node)
      // After half of the corruptions the node cannot connect, so its attempts to restore rows fail.
      const refusals = corruptions
        .filter(({ at }) => at + REFUSAL_MS < faultPhase && random.int(2) === 0)
        .map(({ at }): RingStep => ({
          at,
          action: {
            kind: 'refuse',
            from: [node],
            to: others,
            breaks: true,
            datagrams: false,
            span: REFUSAL_MS,
          },
        }))
      return [...corruptions, ...refusals]
    }
  }
}

function drawSeveralFaults(
  random: Random,
  from: Millis,
  to: Millis,
  draw: () => RowFault,
): RingStep[] {
  const count = 1 + random.int(3)
  return Array.from({ length: count }, () => ({
    at: Math.round(random.between(from, to)),
    action: draw(),
  }))
}

function findJoiningNodes(steps: readonly RingStep[]): { at: Millis; name: string }[] {
  return steps.flatMap(({ at, action }) => {
    if (action.kind === 'replace') return [{ at, name: action.by }]
    return action.kind === 'start' ? action.nodes.map((name) => ({ at, name })) : []
  })
}

/**
 * Whether each row always has two replicas in each datacenter. The count is per datacenter, because
 * a LOCAL_QUORUM write need not reach the others.
 */
export function hasRedundantReplicas({
  replicationFactor,
  initialSize,
  nodes,
  steps,
}: RingScenario): boolean {
  const dcs = nodes.slice(0, initialSize).map(({ dc }) => dc)
  const hasSingleNodeDc = dcs.some((dc) => dcs.filter((other) => other === dc).length < 2)
  return (
    replicationFactor > 1 &&
    !hasSingleNodeDc &&
    !steps.some(({ action }) => mayReduceReplicas(action))
  )
}

function mayReduceReplicas(action: RingAction): boolean {
  if (action.kind === 'replace') return true
  if (action.kind === 'trap') return action.what === 'lost disk'
  if (action.kind === 'restart') return action.disk !== 'kept'
  if (action.kind !== 'request') return false
  const { request } = action
  return (
    request.kind === 'remove' ||
    request.kind === 'decommission' ||
    (request.kind === 'alter' && request.replicationFactor < 2)
  )
}
