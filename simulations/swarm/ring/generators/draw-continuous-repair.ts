/**
 * Draws scenarios with continuous repair and the faults that its rules address: late writes, writes
 * with old timestamps, range movements, and a stale disk. Each row is written rarely, because the
 * next write would mask an error.
 */
import type { Random } from '../../../../src/base/random.ts'
import { drawDisturbance } from './draw-disturbances.ts'
import type { RingAction, RingScenario, RingStep } from '../ring-scenario.ts'

const STEP_KINDS = [
  'lag',
  'cut',
  'duplicate',
  'stall',
  'slow disk',
  'crash',
  'move',
  'old stamps',
] as const

/** A quorum is two replicas in both cases. */
const REPLICATION_FACTORS = [2, 3] as const

export function withContinuousRepair(scenario: RingScenario, random: Random): RingScenario {
  const initialSize = random.pick([3, 3, 4])
  const nodes = scenario.nodes.map((node, i) => ({
    ...node,
    dc: 'dc1',
    startAt: i < initialSize ? 0 : null,
  }))
  const [slow = '', ...others] = nodes.slice(0, initialSize).map(({ name }) => name)
  const joiners = nodes.slice(initialSize).map(({ name }) => name)
  const faultPhase = Math.round(random.between(4000, 9000))
  const by = random.pick([100, 400, 1500])
  const steps: RingStep[] = [
    { at: 0, action: { kind: 'lag', from: [slow], to: others, by, span: faultPhase } },
  ]
  const enabled = STEP_KINDS.filter(() => random.int(2) === 0)
  for (let at = random.between(200, 1500); at < faultPhase; at += random.between(50, 1500))
    if (enabled.length > 0)
      steps.push(...drawSteps(random, random.pick(enabled), at, [slow, ...others], joiners))
  const recall = { kind: 'restore rows', node: slow } as const
  const hang = { kind: 'disk hang', nodes: others, span: 24_000 } as const
  return {
    ...scenario,
    initialSize,
    nodes,
    faultPhase,
    tokens: 1,
    replicationFactor: random.pick(REPLICATION_FACTORS),
    load: {
      clients: 6,
      keys: random.pick([12, 40]),
      pause: random.pick([40, 100]),
      fencing: false,
      deletions: 2,
    },
    maxRowLatency: random.pick([50, 400, 1000]),
    steps: steps.map((step) => ({ ...step, at: Math.round(step.at) })).sort((a, b) => a.at - b.at),
    repairInterval: random.pick([150, 400]),
    finalRowFaults: [recall, recall, ...(random.int(2) === 0 ? [hang, recall] : [])],
  }
}

function drawSteps(
  random: Random,
  kind: (typeof STEP_KINDS)[number],
  at: number,
  names: readonly string[],
  joiners: readonly string[],
): RingStep[] {
  switch (kind) {
    case 'move':
      return [{ at, action: drawMove(random, names, joiners) }]
    case 'old stamps': {
      // Until a new replica has inherited the write barriers, it accepts writes that the other
      // replicas reject as too old.
      const nodes = random.sample(names, random.pick([1, 2]))
      const then = at + random.between(0, 2500)
      const clock = {
        kind: 'clock jump',
        nodes,
        jump: random.pick([-600_000, -3000, -3000]),
      } as const
      return [
        { at, action: drawMove(random, names, joiners) },
        { at: then, action: clock },
      ]
    }
    case 'crash': {
      const nodes = random.sample(names, 1)
      return [
        { at, action: { kind, nodes } },
        { at: at + random.pick([100, 1000, 5000]), action: { kind: 'start', nodes } },
      ]
    }
    default:
      return [{ at, action: drawDisturbance(random, names, kind, random.pick([300, 1500, 4000])) }]
  }
}

function drawMove(
  random: Random,
  names: readonly string[],
  joiners: readonly string[],
): RingAction {
  const by = random.pick(names)
  const alter = { kind: 'alter', replicationFactor: random.pick(REPLICATION_FACTORS) } as const
  return random.pick<RingAction>([
    { kind: 'request', by, request: alter },
    { kind: 'request', by, request: alter },
    { kind: 'request', by, request: { kind: 'rebalance' } },
    ...(joiners.length === 0
      ? []
      : [{ kind: 'start' as const, nodes: [random.pick(joiners.slice(0, 3))] }]),
  ])
}
