/** Determines which updates the nodes should receive as a result of a fault. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Fault } from '../../engine/fault.ts'
import type { RunRecorder } from './recorder.ts'
import type { UpdateKind } from './propagation.ts'

export type Publication = Extract<Fault, { kind: 'publish' }>

interface ExpectedUpdates {
  readonly kind: UpdateKind
  /** There is one update about each of these nodes. A partition is one update, about none. */
  readonly nodes: readonly string[]
}

export function getExpectedUpdates(fault: Fault): ExpectedUpdates | undefined {
  switch (fault.kind) {
    case 'crash':
    case 'outage':
    case 'drain':
      return { kind: 'fall', nodes: fault.nodes }
    case 'leave':
      return { kind: 'departure', nodes: fault.nodes }
    case 'start':
    case 'restart':
    case 'rejoin':
      return { kind: 'arrival', nodes: fault.nodes }
    case 'publish':
      return { kind: 'fact', nodes: [fault.node] }
    case 'partition':
      return { kind: 'partition', nodes: [] }
    default:
      return undefined
  }
}

/** Records only the nodes that a fault stops, for a protocol that never notices any. */
export function registerStoppedNodes(recorder: RunRecorder, fault: Fault): void {
  const { kind, nodes = [] } = getExpectedUpdates(fault) ?? {}
  if (kind === 'fall' || kind === 'departure') recorder.markStopping(nodes)
}

/** @param published the time by the clock of the node that publishes, if the fault is a publication */
export function registerExpectedUpdates(
  recorder: RunRecorder,
  fault: Fault,
  now: Millis,
  published = now,
): void {
  if (fault.kind === 'publish')
    return recorder.trackUpdate('fact', fault.node, now, { key: fault.key, published })
  if (fault.kind === 'partition') return recorder.trackPartition(fault, now)
  const updates = getExpectedUpdates(fault)
  if (updates === undefined) return
  registerStoppedNodes(recorder, fault)
  for (const name of updates.nodes) recorder.trackUpdate(updates.kind, name, now)
}
