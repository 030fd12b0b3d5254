/**
 * Draws disk and clock faults that affect rows, for a fraction of the scenarios. A disk corrupts
 * rows only if each row retains an intact replica, see `hasRedundantReplicas`.
 */
import type { Millis } from '../../src/base/machine.js'
import type { Random } from '../../src/base/random.js'
import type { RingAction, RingScenario, RingStep } from './ring-scenario.js'
import type { RowFault } from './row-faults.js'

const HOUR: Millis = 3_600_000

/** @param run the scenario without these steps */
export function drawRowFaults(random: Random, run: RingScenario): RingStep[] {
  const { trouble } = run
  const founders = run.nodes.slice(0, run.founders).map(({ name }) => name)
  const kind = random.pick(['full', 'full', 'ahead', 'rot', 'none', 'none'] as const)
  const from = random.between(500, trouble / 2)
  switch (kind) {
    case 'full': {
      const draw = (names: readonly string[]): RowFault => {
        const span = random.pick([300, 1500, 5000])
        return { kind, nodes: random.sample(names, random.pick([1, 1, 2])), span }
      }
      // Also fill the disks of joining nodes, which then reject writes that other replicas
      // acknowledge.
      const duringJoins = findJoiningNodes(run.steps).map(({ at, name }) => ({
        at: Math.round(at + random.between(1000, 8000)),
        act: draw([name, random.pick(founders)]),
      }))
      const later = duringJoins.filter(({ at }) => at < trouble)
      return [...drawSeveralFaults(random, from, trouble, () => draw(founders)), ...later]
    }
    case 'ahead':
      return drawSeveralFaults(random, from, trouble, () => {
        const nodes = random.sample(founders, random.pick([1, 2, founders.length]))
        const by = random.pick([2 * HOUR, 24 * HOUR, 9000 * HOUR])
        return { kind, nodes, oneIn: random.pick([1, 3]), by }
      })
    case 'rot': {
      if (!hasRedundantReplicas(run)) return []
      const node = random.pick(founders)
      return drawSeveralFaults(random, from, trouble, () => ({
        kind,
        node,
        oneIn: random.pick([1, 3]),
      }))
    }
    case 'none':
      return []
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
    act: draw(),
  }))
}

function findJoiningNodes(steps: readonly RingStep[]): { at: Millis; name: string }[] {
  return steps.flatMap(({ at, act }) => {
    if (act.kind === 'replace') return [{ at, name: act.by }]
    return act.kind === 'start' ? act.nodes.map((name) => ({ at, name })) : []
  })
}

/**
 * Whether each row always has two replicas in each datacenter. The count is per datacenter, because
 * a LOCAL_QUORUM write need not reach the others.
 */
export function hasRedundantReplicas({ copies, founders, nodes, steps }: RingScenario): boolean {
  const dcs = nodes.slice(0, founders).map(({ dc }) => dc)
  const hasSingleNodeDc = dcs.some((dc) => dcs.filter((other) => other === dc).length < 2)
  return copies > 1 && !hasSingleNodeDc && !steps.some(({ act }) => mayReduceReplicas(act))
}

function mayReduceReplicas(act: RingAction): boolean {
  if (act.kind === 'replace') return true
  if (act.kind === 'trap') return act.what === 'lost disk'
  if (act.kind === 'restart') return act.disk !== 'kept'
  if (act.kind !== 'ask') return false
  const { request } = act
  return (
    request.kind === 'remove' ||
    request.kind === 'decommission' ||
    (request.kind === 'alter' && request.copies < 2)
  )
}
