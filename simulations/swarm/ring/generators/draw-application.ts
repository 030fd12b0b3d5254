/**
 * Draws a scenario in which every agent runs an application. Its faults are long enough for locks to
 * expire, and stay within the assumptions of the guarantees: no disk is rolled back, clocks run at
 * one rate, and no connection repeats a frame.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import type { RingAction, RingScenario, RingStep } from '../ring-scenario.ts'
import { drawDisturbance } from './draw-disturbances.ts'

const APPLICATION_ONE_IN = 9
/** By then the instances have found each other, and own their shards. */
const FIRST_FAULT_MS: Millis = 3000
const MEAN_STEP_INTERVAL_MS: Millis = 2500
const LONG_SPANS: readonly Millis[] = [9000, 14_000]
const SPANS: readonly Millis[] = [1500, 4000, ...LONG_SPANS]

/** Every scenario begins with these, in any order and for long, and then has half of the others too. */
const COMMON_KINDS = ['stalled connections', 'graceful restart', 'cut off'] as const
const OPTIONAL_KINDS = [
  ...(['stall', 'partition', 'cut', 'lossy', 'lag', 'slow disk', 'dead connections'] as const),
  ...(['crash', 'crash with a backlog', 'clock offset'] as const),
  ...(['join', 'decommission', 'replace'] as const),
]
type StepKind = (typeof COMMON_KINDS | typeof OPTIONAL_KINDS)[number]

interface DrawState {
  readonly random: Random
  /** The nodes that should be members. */
  readonly members: string[]
  /** The nodes that have never started. */
  readonly spares: string[]
  /** At most one member goes for good, so the voters keep their majority. */
  hasLostMember: boolean
}

export function isApplicationSeed(seed: number): boolean {
  return seed % APPLICATION_ONE_IN === 2
}

/** Replaces the steps of a general scenario, and most of its load on the rows. */
export function withApplication(general: RingScenario, random: Random): RingScenario {
  const initialSize = random.pick([3, 3, 4])
  const nodes = general.nodes.map((node, i) => ({ ...node, startAt: i < initialSize ? 0 : null }))
  const names = nodes.map(({ name }) => name)
  const faultPhase = Math.round(random.between(20_000, 35_000))
  const restores = drawRestores(random.fork('restores'), names.slice(0, initialSize), faultPhase)
  const state = {
    random: random.fork('steps'),
    members: names.slice(0, initialSize),
    spares: names.slice(initialSize),
    hasLostMember: false,
  }
  return {
    ...general,
    initialSize,
    nodes,
    replicationFactor: 3,
    load: { clients: 1, keys: 4, pause: 1000, fencing: false },
    maxRowLatency: 4,
    application: {
      shards: random.pick([2, 4, 8]),
      answersHang: random.int(2) === 0,
      stopsHang: random.int(3) === 0,
    },
    steps: [...drawSteps(state, faultPhase), ...restores].sort((a, b) => a.at - b.at),
    faultPhase,
  }
}

function drawSteps(state: DrawState, faultPhase: Millis): RingStep[] {
  const { random } = state
  const kinds = [...COMMON_KINDS, ...OPTIONAL_KINDS.filter(() => random.int(2) === 0)]
  const opening = random.sample(COMMON_KINDS, COMMON_KINDS.length)
  const steps: RingStep[] = []
  for (let at = FIRST_FAULT_MS; at < faultPhase; at += random.int(2 * MEAN_STEP_INTERVAL_MS)) {
    const span = Math.min(random.pick(opening.length > 0 ? LONG_SPANS : SPANS), faultPhase - at)
    const kind = opening.shift() ?? random.pick(kinds)
    const [first, last] = drawActions(state, kind, span)
    if (first !== undefined) steps.push({ at, action: first })
    if (last !== undefined) steps.push({ at: at + Math.ceil(span / 2), action: last })
  }
  return steps
}

/** In half of the scenarios, restores raise the fencing floor while the instances hold locks. */
function drawRestores(random: Random, members: readonly string[], faultPhase: Millis): RingStep[] {
  return Array.from({ length: random.pick([0, 0, 1, 2]) }, () => ({
    at: Math.round(random.between(FIRST_FAULT_MS, faultPhase)),
    action: { kind: 'request', by: random.pick(members), request: { kind: 'raise floor' } },
  }))
}

/** @returns an action, and possibly one that follows it after half of the span */
function drawActions(state: DrawState, kind: StepKind, span: Millis): RingAction[] {
  const { random, members } = state
  const nodes = random.sample(members, 1)
  switch (kind) {
    case 'stalled connections':
    case 'dead connections':
      return [{ kind, nodes: random.sample(members, 1 + random.int(members.length)), span }]
    case 'graceful restart':
      return [{ kind, nodes, span: Math.ceil(span / 2) }]
    case 'cut off':
      return [{ kind: 'partition', sides: [nodes], span }]
    case 'crash':
      return [
        { kind: random.pick(['crash', 'outage'] as const), nodes },
        { kind: 'start', nodes },
      ]
    case 'crash with a backlog':
      return [
        { kind: 'stalled connections', nodes, span },
        { kind: 'restart', nodes, disk: 'kept' },
      ]
    case 'clock offset':
      return [{ kind, nodes, offset: random.pick([-20_000, 20_000]) }]
    case 'join':
    case 'decommission':
    case 'replace':
      return drawRingChange(state, kind)
    default:
      return [drawDisturbance(random, members, kind, span)]
  }
}

function drawRingChange(state: DrawState, kind: 'join' | 'decommission' | 'replace'): RingAction[] {
  const { random, members, spares } = state
  if (kind === 'join') {
    const nodes = spares.splice(0, 1)
    members.push(...nodes)
    return nodes.length === 0 ? [] : [{ kind: 'start', nodes }]
  }
  if (state.hasLostMember) return []
  state.hasLostMember = true
  const [node = ''] = members.splice(random.int(members.length), 1)
  if (kind === 'decommission')
    return [{ kind: 'request', by: node, request: { kind, node, force: true } }]
  const by = spares.shift()
  const crash = { kind: 'crash', nodes: [node] } as const
  return by === undefined ? [crash] : [crash, { kind, node, by }]
}
