/** Draws the routine of a large cluster that only gossips: rare pauses, and one episode after another. */
import { at } from '../../../../src/base/assert.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { ln } from '../../../../src/base/math.ts'
import { Random } from '../../../../src/base/random.ts'
import type { FaultStep } from '../../../engine/fault.ts'
import type { Scenario } from '../../../engine/scenario.ts'

/** What really happens to some hosts for a while. */
export interface PlannedCause {
  readonly kind: 'pause' | 'restart' | 'crash' | 'death' | 'flaky link'
  /** One host, or the two ends of a link. */
  readonly nodes: readonly string[]
  readonly from: Millis
  readonly to: Millis
}

export interface GossipLife {
  readonly scenario: Scenario
  /** The ground truth, from which the scenario's faults derive. */
  readonly causes: readonly PlannedCause[]
}

/** Nothing happens for this long before the routine. */
export const QUIET_START_MS: Millis = 25_000
const QUIET_END_MS: Millis = 50_000

const MEMBERS = 150
/** Each host pauses this often on average, as for a snapshot of its virtual machine. */
const PAUSE_INTERVAL_MS: Millis = 600_000
const PAUSE_MS: Millis = 3000

/** In the order in which they take turns. A dead host stays off for longer than its detection may take. */
const EPISODES = [
  { kind: 'death', span: 90_000 },
  { kind: 'restart', span: 3000 },
  { kind: 'flaky link', span: 40_000 },
  { kind: 'crash', span: 10_000 },
  { kind: 'restart', span: 3000 },
] as const
const MAX_EPISODES = 100
const MIN_EPISODE_INTERVAL_MS: Millis = 20_000

const STOP_FAULTS = { restart: 'drain', crash: 'crash', death: 'outage' } as const

/** @param duration of the routine, without the quiet periods before and after it */
export function drawGossipLife(seed: number, duration: Millis): GossipLife {
  const random = Random.from(seed).fork('gossip life')
  const names = Array.from({ length: MEMBERS }, (_, i) => `n${i + 1}`)
  const end = QUIET_START_MS + duration
  const causes: PlannedCause[] = []
  const updates: FaultStep[] = []
  const addCause = (kind: PlannedCause['kind'], from: Millis, span: Millis): void => {
    const to = from + span
    const busy = causes.flatMap((each) => (each.from <= to && each.to >= from ? each.nodes : []))
    const idle = names.filter((name) => !busy.includes(name))
    causes.push({ kind, nodes: random.sample(idle, kind === 'flaky link' ? 2 : 1), from, to })
  }

  const interval = Math.max(MIN_EPISODE_INTERVAL_MS, Math.ceil(duration / MAX_EPISODES))
  for (let i = 0, from = QUIET_START_MS; from < end; i++, from += interval) {
    const { kind, span } = at(EPISODES, i % EPISODES.length)
    addCause(kind, from, span)
    const fault = { kind: 'publish', node: random.pick(names), key: 'role', value: `${i}` } as const
    updates.push({ at: from + Math.floor(interval / 2), fault })
  }
  const drawGap = (): Millis =>
    Math.round((-ln(1 - random.between(0, 1)) * PAUSE_INTERVAL_MS) / MEMBERS)
  for (let from = QUIET_START_MS + drawGap(); from < end; from += drawGap())
    addCause('pause', from, PAUSE_MS)

  const scenario: Scenario = {
    name: `gossip-life-${seed}`,
    nodes: names.map((name) => ({ name, dc: 'dc1', rack: 'rack1', startAt: 0 })),
    settled: true,
    links: [],
    settings: { profile: 'lan' },
    steps: [...causes.flatMap(toSteps), ...updates],
    faultPhase: end,
    recoveryPhase: QUIET_END_MS,
  }
  return { scenario, causes }
}

function toSteps({ kind, nodes, from, to }: PlannedCause): FaultStep[] {
  const span = to - from
  if (kind === 'pause') return [{ at: from, fault: { kind: 'stall', nodes, span } }]
  if (kind === 'flaky link') {
    const ends = { from: nodes.slice(0, 1), to: nodes.slice(1) }
    return [{ at: from, fault: { kind: 'flipflop', ...ends, on: 12_000, off: 3000, span } }]
  }
  return [
    { at: from, fault: { kind: STOP_FAULTS[kind], nodes } },
    { at: to, fault: { kind: 'start', nodes } },
  ]
}
