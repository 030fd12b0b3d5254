/**
 * Draws a healthy ring in which one disk silently loses repaired rows, shortly before or during a
 * range movement. Every row has at least three replicas at that time, because a loss can be told
 * from a deletion only if the faulty disk is in the minority.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { DEFAULT_TOKENS } from '../../../../src/ring/weight.ts'
import type { ScenarioRequest, RingScenario, RingStep } from '../ring-scenario.ts'

const SEEDS_PER_SILENT_LOSS = 8
/** Only rows below a purge watermark are lost, so clients write and repair runs for this long first. */
const WARM_UP_MS: Millis = 7000
/** How long the clients go on after the last step. */
const LOAD_AFTER_STEPS_MS: Millis = 4000
/** Repair restores rows that are lost much earlier than this before the movement. */
const MAX_LEAD_MS: Millis = 500
const MAX_LAG_MS: Millis = 1500
const INITIAL_SIZE = 4
const TOKENS = 2
/** The nodes that can lose rows. The fourth member is the one that leaves, dies or hangs. */
const FAULTY_NODES = ['n1', 'n2', 'n3']
const REMOTE_NODES = ['n7', 'n8', 'n9']

interface Movement {
  /** Their times are relative to the end of the warm-up. */
  readonly steps: readonly RingStep[]
  /** When the ranges start to move, if not at once. */
  readonly startsAt?: Millis
  readonly replicationFactor?: number
}

const startAt = (at: Millis, nodes: readonly string[]): RingStep => {
  return { at, action: { kind: 'start', nodes } }
}
const requestAt = (at: Millis, request: ScenarioRequest): RingStep => {
  return { at, action: { kind: 'request', by: 'n1', request } }
}
const alterTo = (replicationFactor: number) => requestAt(0, { kind: 'alter', replicationFactor })
/** A removal is refused until the others have seen the node down. */
const DOWNTIME_MS: Millis = 4000
const CRASH: RingStep = { at: 0, action: { kind: 'crash', nodes: ['n4'] } }
/** The hung disk keeps the movement from completing. A cancel does nothing before it has begun. */
const CANCELLATION: readonly RingStep[] = [
  { at: 0, action: { kind: 'disk hang', nodes: ['n4'], span: 6000 } },
  ...[1500, 2000, 2500].map((at) => requestAt(at, { kind: 'cancel' })),
]

const MOVEMENTS = {
  join: { steps: [startAt(0, ['n5'])], startsAt: 500 },
  'batch of joins': { steps: [startAt(0, ['n5', 'n6'])], startsAt: 500 },
  decommission: { steps: [requestAt(0, { kind: 'decommission', node: 'n4', force: false })] },
  removal: {
    steps: [CRASH, requestAt(DOWNTIME_MS, { kind: 'remove', node: 'n4', loseData: false })],
    startsAt: DOWNTIME_MS,
  },
  replacement: {
    steps: [CRASH, { at: DOWNTIME_MS, action: { kind: 'replace', node: 'n4', by: 'n5' } }],
    startsAt: DOWNTIME_MS,
  },
  'token move': {
    steps: [requestAt(0, { kind: 'reweight', node: 'n2', weight: TOKENS / DEFAULT_TOKENS / 4 })],
  },
  'higher factor': { steps: [alterTo(4)] },
  'lower factor': { steps: [alterTo(3)], replicationFactor: 4 },
  'new datacenter': { steps: [startAt(-WARM_UP_MS, REMOTE_NODES), alterTo(3)] },
  rollback: { steps: [alterTo(4), ...CANCELLATION] },
} satisfies Record<string, Movement>

export type MovementKind = keyof typeof MOVEMENTS
export const MOVEMENT_KINDS = Object.keys(MOVEMENTS).filter(
  (kind): kind is MovementKind => kind in MOVEMENTS,
)

export function isSilentLossSeed(random: Random): boolean {
  return random.int(SEEDS_PER_SILENT_LOSS) === 0
}

/** @param kind by default, the seed chooses it */
export function drawSilentLoss(seed: number, kind?: MovementKind): RingScenario {
  const random = Random.from(seed).fork('silent loss scenario')
  const movement: Movement = MOVEMENTS[kind ?? random.fork('movement').pick(MOVEMENT_KINDS)]
  const offset = random.int(2) === 0 ? -random.int(MAX_LEAD_MS) : random.int(MAX_LAG_MS)
  const loss: RingStep = {
    at: (movement.startsAt ?? 0) + offset,
    action: { kind: 'lose rows', node: random.pick(FAULTY_NODES), oneIn: random.pick([1, 1, 3]) },
  }
  const steps = [...movement.steps, loss]
    .map((step) => ({ ...step, at: WARM_UP_MS + step.at }))
    .sort((a, b) => a.at - b.at)
  return {
    name: `silent-loss-${seed}`,
    initialSize: INITIAL_SIZE,
    nodes: Array.from({ length: 9 }, (_, i) => {
      const name = `n${i + 1}`
      const dc = REMOTE_NODES.includes(name) ? 'dc2' : 'dc1'
      return { name, dc, rack: 'rack1', startAt: i < INITIAL_SIZE ? 0 : null }
    }),
    links: [],
    tokens: TOKENS,
    replicationFactor: movement.replicationFactor ?? 3,
    // With few keys, the clients would overwrite the lost rows.
    load: { clients: 3, keys: 60, pause: 200, fencing: random.int(4) === 0 },
    maxRowLatency: random.pick([4, 50, 200]),
    maxWriteLatency: random.pick([0, 0, 20]),
    steps,
    faultPhase: Math.max(...steps.map(({ at }) => at)) + LOAD_AFTER_STEPS_MS,
    repairInterval: random.pick([500, 1000]),
    finalRowFaults: [],
  }
}
