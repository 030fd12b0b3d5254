/** The rows of a sequence diagram, and how they derive from the record of a run. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Entry, Message, RunRecord } from '../given/record.ts'

/**
 * What becomes of a message. One that is `delayed` has a second row where it arrives, which is
 * `late`. One that is `underway` has not arrived by the end of the run, but is not lost.
 */
export type Fate = 'delivered' | 'lost' | 'delayed' | 'underway' | 'late' | 'duplicate'

/** One message, or equal messages that a node sent to several others at once. */
export interface Arrow {
  readonly kind: 'arrow'
  readonly at: Millis
  readonly from: string
  readonly label: string
  readonly targets: { readonly to: string; readonly fate: Fate }[]
}

/** Anything else that happened, the moment at which a check failed, or rows that are left out. */
export interface Note {
  readonly kind: 'event' | 'command' | 'fault' | 'fault end' | 'failure' | 'gap'
  readonly at: Millis
  /** Undefined unless it concerns exactly one node. */
  readonly node?: string | undefined
  readonly label: string
}

export type Row = Arrow | Note

export interface Sequence {
  readonly title: string
  /** The name of each lane. The last one also stands for every node that has none. */
  readonly nodes: readonly string[]
  readonly rows: readonly Row[]
}

/** @param labelOf returns undefined to omit an entry. Only messages with equal labels share a row. */
export function listRows(
  record: RunRecord,
  entries: readonly Entry[],
  labelOf: (entry: Entry) => string | undefined,
): Row[] {
  const rows: Row[] = []
  for (const entry of entries) {
    const { at } = entry
    const label = labelOf(entry)
    if (label === undefined) continue
    if (!isMessageEntry(entry)) {
      rows.push({ kind: entry.kind, at, node: getNode(entry), label })
      continue
    }
    const { from, to } = getMessage(entry)
    const target = { to, fate: getFate(record, entry) }
    const arrow = findOpenArrows(rows, at, from).find(
      (each) => each.label === label && each.targets.every((other) => other.to !== to),
    )
    if (arrow === undefined) rows.push({ kind: 'arrow', at, from, label, targets: [target] })
    else arrow.targets.push(target)
  }
  return rows
}

/**
 * Returns the rows that a message may join: the last ones, if its sender has just sent them. An
 * earlier row would put it before its cause.
 */
function findOpenArrows(rows: readonly Row[], at: Millis, from: string): Arrow[] {
  const isOpen = (row: Row): row is Arrow =>
    row.kind === 'arrow' &&
    row.at === at &&
    row.from === from &&
    row.targets.every(({ fate }) => fate !== 'late' && fate !== 'duplicate')
  return rows.slice(rows.findLastIndex((row) => !isOpen(row)) + 1).filter(isOpen)
}

export type MessageEntry = Extract<Entry, { kind: 'message' | 'late' | 'duplicate' }>

export function isMessageEntry(entry: Entry): entry is MessageEntry {
  return entry.kind === 'message' || 'message' in entry
}

export function getMessage(entry: MessageEntry): Message {
  return entry.kind === 'message' ? entry : entry.message
}

export function getFate(record: RunRecord, entry: MessageEntry): Fate {
  if (entry.kind !== 'message') return entry.kind
  if (entry.arrivals.length > 0) return record.isLate(entry) ? 'delayed' : 'delivered'
  return record.isUnderway(entry) ? 'underway' : 'lost'
}

/** Whether the receiver handles the message at the time of its row. */
export function hasArrived(fate: Fate): boolean {
  return fate === 'delivered' || fate === 'late' || fate === 'duplicate'
}

/** Returns the node of an event or a command, or of a fault that strikes only one. */
export function getNode(entry: Entry): string | undefined {
  if (entry.kind === 'event') return entry.by
  if (entry.kind === 'command') return entry.node
  if (!('fault' in entry)) return undefined
  const { fault } = entry
  const [node, ...others] =
    'nodes' in fault ? fault.nodes : 'sides' in fault ? (fault.sides[0] ?? []) : []
  return others.length === 0 ? node : undefined
}

export function getLane(lanes: readonly string[], node: string): number {
  return lanes.includes(node) ? lanes.indexOf(node) : lanes.length - 1
}
