/** The run of chapter 19: one member pauses again and again, and a steady one loses power. */
import type { Millis } from '../../src/base/machine.ts'
import type { Cluster, MakeCluster } from './given/cluster.ts'

export const PAUSING = 'n3'
export const STEADY = 'n7'

const FIRST_PAUSE_AT = 10_000
const OUTAGE_AT = 145_000
const END_AT = 175_000
const PAUSE_MS = 12_000
const CYCLE_MS = 30_000
/** A detector cannot know a member's habits before it has seen them. */
const LEARNING_PAUSES = 2

export interface PauseResult {
  /** The `down` events about live members, apart from those during the first two pauses. */
  readonly falsePositives: number
  /** The time until every steady member had marked the dead one down. */
  readonly detectionTime: Millis
}

/** Performs the whole run. `step` advances the cluster, and may observe it on the way. */
export function runPauses(
  cluster: MakeCluster,
  seed: number,
  step = (nodes: Cluster, span: Millis): void => nodes.run(span),
): Cluster {
  const nodes = cluster(8, seed)
  step(nodes, FIRST_PAUSE_AT)
  pauseRepeatedly(nodes, END_AT - FIRST_PAUSE_AT)
  step(nodes, OUTAGE_AT - FIRST_PAUSE_AT)
  nodes.fault({ kind: 'outage', nodes: [STEADY] })
  step(nodes, END_AT - OUTAGE_AT)
  return nodes
}

export function pauseRepeatedly(nodes: Cluster, span: Millis): void {
  const times = { stop: PAUSE_MS, run: CYCLE_MS - PAUSE_MS, span }
  nodes.fault({ kind: 'intermittent stall', nodes: [PAUSING], ...times })
}

export function measurePauses(nodes: Cluster): PauseResult {
  const dead = nodes.addressOf(STEADY)
  const wrong = nodes.told.filter(
    ({ at, event }) =>
      event.kind === 'down' &&
      at >= FIRST_PAUSE_AT + LEARNING_PAUSES * CYCLE_MS &&
      (event.peer !== dead || at < OUTAGE_AT),
  )
  return {
    falsePositives: wrong.length,
    detectionTime: measureDetection(nodes, STEADY, OUTAGE_AT),
  }
}

/** The time from `since` until all other steady members had marked a node down, or Infinity. */
export function measureDetection(nodes: Cluster, dead: string, since: Millis): Millis {
  const peer = nodes.addressOf(dead)
  const verdicts = nodes.told.filter(
    ({ at, event }) => at >= since && event.kind === 'down' && event.peer === peer,
  )
  const observers = nodes.names.filter((name) => name !== dead && name !== PAUSING)
  const times = observers.map((name) => verdicts.find(({ by }) => by === name)?.at ?? Infinity)
  return Math.max(...times) - since
}

/** Asks n1 for a member's phi. Returns NaN if it does not respond with a number. */
export function askPhi(nodes: Cluster, name: string): number {
  const before = nodes.told.length
  nodes.ask('n1', 'swim', 'phi', nodes.addressOf(name))
  const answers = nodes.told.slice(before).map(({ event }) => event)
  return Number(answers.find((event) => event.kind === 'answer')?.text)
}
