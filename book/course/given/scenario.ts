/** The scenarios of chapter 35: what a test does to a cluster, and what it gets to see. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Disturbance } from '../../../simulations/engine/disturbance.ts'
import { Mistake, type Cluster } from './cluster.ts'

// ANCHOR: step
/** A scenario is a list of steps in any order. `at` is the time since the start of the run. */
export type Step =
  /** A client sends a request to a node. Every write gets a value of its own: v1, v2 and so on. */
  | { at: Millis; kind: 'write' | 'read'; node: string; key: string }
  /** A node asks to leave the ring, or to join it again. Only n4, n5 and n6 may. */
  | { at: Millis; kind: 'leave' | 'join'; node: string }
  /** A fault strikes some nodes, and ends after `span`. */
  | { at: Millis; kind: FaultKind; nodes: readonly string[]; span: Millis }

export type FaultKind =
  | 'crash' // They lose their memory and their unfinished disk writes, and restart at the end.
  | 'partition' // They reach each other, and nobody else.
  | 'slow-disk' // Their disk writes take up to half a second, instead of a millisecond.
  | 'pause' // Their processes stand still.
  | 'loss' // One in three of their messages is lost.
// ANCHOR_END: step

// ANCHOR: history
export interface History {
  /** All requests, in the order in which they began. */
  readonly operations: readonly Operation[]
  /** What each node's failure detector has reported since that node last started, in order. */
  readonly verdicts: readonly Verdict[]
  /** The end of the run, 40 seconds after its last step has ended. */
  readonly end: Millis
}

export interface Operation {
  readonly kind: 'write' | 'read'
  readonly node: string
  readonly key: string
  /** What was written or returned. A read of a key without a value returns ''. */
  readonly value: string
  readonly start: Millis
  /** When the client got its response, or gave up. */
  readonly end: Millis
  /** False if the request failed, or got no response. Such a read has returned nothing. */
  readonly isOk: boolean
}

/** The node `by` has marked the node `peer` down or up. */
export interface Verdict {
  readonly at: Millis
  readonly by: string
  readonly peer: string
  readonly isDown: boolean
}
// ANCHOR_END: history

export type Fault = Extract<Step, { span: Millis }>

/** Something to do at a time of the run. */
export interface Action {
  readonly at: Millis
  readonly act: () => void
}

export const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']
export const FAULT_KINDS: readonly FaultKind[] = [
  'crash',
  'partition',
  'slow-disk',
  'pause',
  'loss',
]
/** The others stay, so that every key has three replicas. */
const MAY_LEAVE = NAMES.slice(3)
const MAX_STEPS = 2000
const LAST_MOMENT_MS = 60_000
export const CALM_MS = 40_000
const CLIENT_TIMEOUT_MS = 3000

/** @throws {Mistake} if the scenario cannot be run */
export function validateScenario(steps: readonly Step[]): void {
  if (steps.length > MAX_STEPS)
    throw new Mistake(`The scenario has ${steps.length} steps. At most ${MAX_STEPS} are allowed.`)
  for (const step of steps) {
    const problem = findProblem(step)
    if (problem !== undefined) throw new Mistake(`The step ${JSON.stringify(step)} ${problem}.`)
  }
}

function findProblem(step: Step): string | undefined {
  if (!(step.at >= 0 && endOf(step) >= step.at && endOf(step) <= LAST_MOMENT_MS))
    return `must begin and end between 0 and ${LAST_MOMENT_MS} ms`
  const names = 'nodes' in step ? step.nodes : [step.node]
  if (names.length === 0 || names.some((name) => !NAMES.includes(name)))
    return `must name one or more of ${NAMES.join(', ')}`
  if ('key' in step) return /^\S+$/.test(step.key) ? undefined : 'needs a key that is one word'
  if ('node' in step && !MAY_LEAVE.includes(step.node))
    return `must name one of ${MAY_LEAVE.join(', ')}, because the others stay in the ring`
  return undefined
}

function endOf(step: Step): Millis {
  return step.at + ('span' in step ? step.span : 0)
}

/** Runs a scenario on a new cluster. The `observers` act before the steps of the same time. */
export function runScenario(
  nodes: Cluster,
  steps: readonly Step[],
  observers: readonly Action[] = [],
): History {
  const origin = nodes.now
  const requests: Operation[] = []
  const crashes = new Map<string, number>()
  const startedAt = new Map<string, Millis>()
  let writes = 0
  /** Crashes may overlap, and a node restarts when the last of them ends. */
  const countCrash = (names: readonly string[], change: 1 | -1): void => {
    for (const name of names) {
      const count = (crashes.get(name) ?? 0) + change
      crashes.set(name, count)
      nodes.fault({ kind: count === 0 ? 'start' : 'crash', nodes: [name] })
      startedAt.set(name, nodes.now)
    }
  }
  const perform = (step: Step): void => {
    if ('key' in step) {
      const { at: start, kind, node, key } = step
      const value = kind === 'write' ? `v${++writes}` : ''
      nodes.ask(node, 'rows', kind, String(requests.length), key, ...(value === '' ? [] : [value]))
      requests.push({ kind, node, key, value, start, end: start + CLIENT_TIMEOUT_MS, isOk: false })
    } else if ('node' in step) nodes.ask(step.node, 'joining', step.kind)
    else if (step.kind === 'crash') countCrash(step.nodes, 1)
    else nodes.fault(toDisturbance(step))
  }
  const actions = steps.flatMap((step): Action[] => [
    { at: step.at, act: () => perform(step) },
    ...(step.kind === 'crash' ? [{ at: endOf(step), act: () => countCrash(step.nodes, -1) }] : []),
  ])
  for (const { at, act } of [...observers, ...actions].sort((a, b) => a.at - b.at)) {
    nodes.run(origin + at - nodes.now)
    act()
  }
  const end = Math.max(0, ...steps.map(endOf)) + CALM_MS
  nodes.run(origin + end - nodes.now)

  const nameOf = new Map(nodes.names.map((name) => [nodes.addressOf(name), name]))
  const verdicts: Verdict[] = []
  for (const { at: time, by, event } of nodes.told) {
    const at = time - origin
    if ('peer' in event && time >= (startedAt.get(by) ?? origin)) {
      const peer = nameOf.get(event.peer) ?? event.peer
      verdicts.push({ at, by, peer, isDown: event.kind === 'down' })
    }
    if (event.kind !== 'acked' && event.kind !== 'read') continue
    const request = requests[Number(event.id)]
    if (request === undefined || request.isOk) continue
    const value = event.kind === 'read' ? event.value : request.value
    requests[Number(event.id)] = { ...request, value, end: at, isOk: true }
  }
  return { operations: requests, verdicts, end }
}

function toDisturbance({ kind, nodes, span }: Fault): Disturbance {
  if (kind === 'partition') return { kind, sides: [nodes], span }
  if (kind === 'slow-disk') return { kind: 'slow disk', nodes, maxLatency: 500, span }
  if (kind === 'pause') return { kind: 'stall', nodes, span }
  return { kind: 'lossy', nodes, way: 'both', share: 1 / 3, span }
}
