/** Draws the operator's requests and the faults of a general ring scenario. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { PlannedNode } from '../../../engine/scenario.ts'
import type { ScenarioSize } from './draw-size.ts'
import { drawPersistentSlowdown, drawDisturbance } from './draw-disturbances.ts'
import type { RingAction, ScenarioRequest, RingStep } from '../ring-scenario.ts'

const STEP_KINDS = [
  'join',
  'join',
  'decommission',
  'decommission',
  'remove',
  'replace',
  'rebalance',
  'cancel',
  'cancel',
  'mid-move crash',
  'keyspaces',
  'alter',
  'crash',
  'revive',
  'revive',
  'restart',
  'lost disk',
  'old disk',
  'stall',
  'slow',
  'clock jump',
  'partition',
  'cut',
  'lossy',
  'slow disk',
  'lag',
  'lag',
  'duplicate',
  'trap',
  'trap',
  'found disk',
] as const

type StepKind = (typeof STEP_KINDS)[number]

/** Each of these faults loses a node permanently, so too many of them would destroy the quorum. */
const RARE_KINDS = new Set<StepKind>(['lost disk', 'old disk'])

/** The state of the nodes after the steps drawn so far. */
interface DrawState {
  readonly random: Random
  readonly names: readonly string[]
  /** Nodes that have been started; bounded by the names. */
  readonly started: Set<string>
  /** Nodes that should be down; bounded by the names. */
  readonly down: Set<string>
  /** Nodes that have lost a disk; bounded by the names. */
  readonly lost: Set<string>
}

export function drawSteps(
  random: Random,
  nodes: readonly PlannedNode[],
  initialSize: number,
  faultPhase: Millis,
  { isRace }: ScenarioSize,
): RingStep[] {
  const names = nodes.map(({ name }) => name)
  const started = new Set(names.slice(0, initialSize))
  const state = { random, names, started, down: new Set<string>(), lost: new Set<string>() }
  const all = isRace ? RACE_KINDS : STEP_KINDS
  const enabled = all.filter((kind) => random.int(RARE_KINDS.has(kind) ? 6 : 2) === 0)
  const meanInterval = isRace ? 1500 : random.pick([700, 1500, 4000])
  const slowdown = drawPersistentSlowdown(random.fork('ailment'), [...started], faultPhase)
  const steps: RingStep[] = isRace ? [{ at: 0, action: slowdown }] : []
  for (
    let at = random.between(500, 3000);
    at < faultPhase;
    at += random.between(50, 2 * meanInterval)
  ) {
    if (enabled.length === 0) break
    const kind = random.pick(enabled)
    const action = drawAction(state, kind, faultPhase - at)
    if (action === undefined) continue
    steps.push(
      ...drawPrecedingCrash(state, action, at),
      { at, action },
      ...drawCancellations(state, kind, at),
    )
    steps.push(...drawSlowdowns(state, kind, at, enabled, faultPhase))
  }
  return steps
    .filter(({ action }) => !('nodes' in action) || action.nodes.length > 0)
    .map((step) => ({ ...step, at: Math.max(0, Math.round(step.at)) }))
    .sort((a, b) => a.at - b.at)
}

/**
 * Usually crashes the target of a removal or replacement in advance, because only dead nodes are
 * eligible.
 */
function drawPrecedingCrash(
  { random, down }: DrawState,
  action: RingAction,
  at: Millis,
): RingStep[] {
  const removed =
    action.kind === 'request' && action.request.kind === 'remove' ? action.request.node : ''
  const node = action.kind === 'replace' ? action.node : removed
  if (node === '' || random.int(4) === 0) return []
  down.add(node)
  return [{ at: at - random.between(4000, 9000), action: { kind: 'crash', nodes: [node] } }]
}

const MOVEMENT_KINDS: readonly StepKind[] = [
  'join',
  'decommission',
  'remove',
  'replace',
  'rebalance',
  'alter',
]

/** The step kinds used in race scenarios. Other kinds would end the race. */
const RACE_KINDS = [
  'join',
  'decommission',
  'rebalance',
  'alter',
  'cancel',
  'slow disk',
  'trap',
] as const

const SLOWDOWN_KINDS = ['slow disk', 'lag', 'stall', 'cut', 'lossy', 'trap', 'slow'] as const

/** Adds faults that slow nodes down while ranges move. */
function drawSlowdowns(
  state: DrawState,
  kind: StepKind,
  at: Millis,
  enabled: readonly StepKind[],
  end: Millis,
): RingStep[] {
  const { random } = state
  const slowing = SLOWDOWN_KINDS.filter((each) => enabled.includes(each))
  if (!MOVEMENT_KINDS.includes(kind) || slowing.length === 0) return []
  return Array.from({ length: random.int(3) }, (): RingStep[] => {
    const when = at + random.between(0, 2500)
    const action = drawAction(state, random.pick(slowing), end - when)
    return action === undefined || when >= end ? [] : [{ at: when, action }]
  }).flat()
}

/** Cancels a third of the movements, at any stage. */
function drawCancellations({ random, started }: DrawState, kind: StepKind, at: Millis): RingStep[] {
  if (!MOVEMENT_KINDS.includes(kind) || random.int(3) > 0) return []
  const by = random.pick([...started])
  const cancels = Array.from({ length: 1 + random.int(4) }, (): RingStep => ({
    at: at + random.between(300, 9000),
    action: { kind: 'request', by, request: { kind: 'cancel' } },
  }))
  // Paused nodes hold the movement in its current stage while the cancellations arrive.
  const nodes = random.sample([...started], random.int(3))
  const stall: RingAction = { kind: 'stall', nodes, span: random.pick([3000, 8000]) }
  return [...cancels, { at: at + random.between(300, 3000), action: stall }]
}

function drawAction(state: DrawState, kind: StepKind, left: Millis): RingAction | undefined {
  const { random, started, down } = state
  const span = Math.round(Math.min(left, random.pick([300, 1500, 4000, 10_000])))
  const up = [...started].filter((name) => !down.has(name))
  switch (kind) {
    case 'join':
    case 'replace':
      return drawJoinOrReplace(state, kind)
    case 'decommission':
    case 'remove':
    case 'rebalance':
    case 'cancel':
    case 'keyspaces':
    case 'alter':
      return drawOperatorAction(state, kind)
    case 'mid-move crash': {
      const [by = '', ...nodes] = random.sample(up, 1 + random.pick([1, 2, 2, 3]))
      return nodes.length === 0 ? undefined : { kind, nodes, by }
    }
    case 'crash': {
      const nodes = random.sample(up, random.pick([1, 1, 1, 2]))
      for (const name of nodes) down.add(name)
      return { kind: 'crash', nodes }
    }
    case 'revive': {
      const nodes = random.sample([...down], 2)
      for (const name of nodes) down.delete(name)
      return nodes.length === 0 ? undefined : { kind: 'start', nodes }
    }
    case 'restart':
    case 'lost disk':
    case 'old disk':
    case 'found disk':
      return drawRestart(state, kind)
    case 'trap':
      return drawTrap(random, [...started])
    case 'stall':
    case 'slow':
    case 'clock jump':
    case 'partition':
    case 'cut':
    case 'lossy':
    case 'slow disk':
    case 'lag':
    case 'duplicate':
      return drawDisturbance(random, [...started], kind, span)
  }
}

function drawTrap(random: Random, names: readonly string[]): RingAction {
  return {
    kind: 'trap',
    on: random.pick(['proposed', 'proposed', 'changed', 'copy']),
    wait: random.pick([0, 1, 5, 10, 50, 400]),
    what: random.pick(['crash', 'crash', 'stall', 'cut off', 'late', 'late', 'slow disk']),
    span: random.pick([300, 1500, 5000]),
    to: random.sample(names, random.pick([1, 2, names.length])),
  }
}

function drawRestart(
  { random, started, down, lost }: DrawState,
  kind: 'restart' | 'lost disk' | 'old disk' | 'found disk',
): RingAction | undefined {
  if (kind === 'found disk') {
    const nodes = random.sample([...lost], 1)
    return nodes.length === 0 ? undefined : { kind: 'restart', nodes, disk: 'found' }
  }
  const up = [...started].filter((name) => !down.has(name))
  const nodes = random.sample(up, 1)
  if (kind === 'lost disk') for (const name of nodes) lost.add(name)
  const disk = kind === 'restart' ? 'kept' : kind === 'lost disk' ? 'lost' : 'old'
  return { kind: 'restart', nodes, disk }
}

function drawJoinOrReplace(
  { random, names, started, down }: DrawState,
  kind: 'join' | 'replace',
): RingAction | undefined {
  const [name] = names.filter((each) => !started.has(each))
  if (name === undefined) return undefined
  const old = pickRemovalTarget(random, started, down)
  started.add(name)
  return kind === 'join'
    ? { kind: 'start', nodes: [name] }
    : { kind: 'replace', node: old, by: name }
}

/** Draws a node to remove or replace, often one that is down. */
function pickRemovalTarget(
  random: Random,
  started: ReadonlySet<string>,
  down: ReadonlySet<string>,
): string {
  return random.pick(down.size > 0 && random.int(2) > 0 ? [...down] : [...started])
}

function drawOperatorAction(
  { random, started, down }: DrawState,
  kind: 'decommission' | 'remove' | 'rebalance' | 'cancel' | 'keyspaces' | 'alter',
): RingAction {
  const node =
    kind === 'remove' ? pickRemovalTarget(random, started, down) : random.pick([...started])
  const others = [...started].filter((name) => name !== node && !down.has(name))
  const by = random.pick(others.length === 0 ? [node] : others)
  return { kind: 'request', by, request: drawRequest(random, kind, node) }
}

function drawRequest(random: Random, kind: StepKind, node: string): ScenarioRequest {
  switch (kind) {
    case 'decommission':
      return { kind, node, force: random.int(2) === 0 }
    case 'remove':
      return { kind, node, loseData: random.int(6) === 0 }
    case 'cancel':
      return { kind }
    case 'alter':
      return { kind, replicationFactor: random.pick([1, 2, 3]) }
    case 'keyspaces': {
      const keyspace = `k${random.int(2)}`
      return random.int(2) === 0
        ? { kind: 'create', keyspace, replicationFactor: random.pick([1, 2, 3]) }
        : { kind: 'drop keyspace', keyspace }
    }
    default:
      return { kind: 'rebalance' }
  }
}
