/**
 * Selects the rows that `--show` draws of a failed run. By default these are the start and the end
 * of the part that the check points to. What the reader chooses is drawn in full.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { escapeText, truncateText } from '../../../src/base/text/escape-text.ts'
import type { ChapterPart, Verdict } from '../chapter.ts'
import type { Cluster } from '../given/cluster.ts'
import { ROUNDING_MS, type Entry, type Message } from '../given/record.ts'
import { getMessage, getNode, isMessageEntry, listRows } from './rows.ts'
import type { Note, Row, Sequence } from './rows.ts'
import { compareNames, describeEntry, describeFate, describeNetwork } from './words.ts'
import { formatSeconds, listNodes } from './words.ts'

/** What the reader has chosen, in place of the check's focus. */
export interface Choice {
  readonly nodes?: readonly string[] | undefined
  readonly from?: Millis | undefined
  readonly to?: Millis | undefined
}

/** The rows that a long view keeps at each of its ends. */
const END_ROWS = 18
/** The most notes that it keeps between its ends, and the most faults before its start. */
const MAX_NOTES = 12
const LEAD_ROWS = 6
/** The most characters of a label, unless the reader has chosen a time. */
const MAX_LABEL = 90
/** A larger cluster has a lane for each node in focus, and one for all others. */
const MAX_LANES = 7
/** A cluster of at most this size is drawn whole. */
const FEW_NODES = 3

type Module = Pick<ChapterPart, 'name' | 'ignores'>

interface Filter {
  /** The module whose messages are all shown. Without it and without `about`, every module's are. */
  readonly module: string | undefined
  readonly ignores: readonly string[]
  readonly nodes: readonly string[]
  readonly about: readonly string[]
  /** Whether every node's `ring` events are shown, because all else depends on them. */
  readonly hasAllRings: boolean
}

/** @returns the reason if there is nothing to draw */
export function viewFailure(
  cluster: Cluster | undefined,
  verdict: Verdict,
  module: Module | undefined,
  choice: Choice = {},
): Sequence | string {
  if (cluster === undefined) return 'Nothing is drawn: this check runs no cluster of your nodes.'
  const { names, record } = cluster
  const unknown = choice.nodes?.find((name) => !names.includes(name))
  if (unknown !== undefined)
    return `Nothing is drawn: this run has ${listNodes(names)}, and no node ${unknown}.`
  const filter = createFilter(cluster, verdict, module, choice)
  const isTimeChosen = choice.from !== undefined || choice.to !== undefined
  const failedAt = Math.min(verdict.at ?? Infinity, cluster.now)
  const end = Math.min(verdict.until ?? failedAt, cluster.now)
  const to = choice.to ?? ((choice.from ?? 0) > end ? cluster.now : end)
  const maxLabel = isTimeChosen ? Infinity : MAX_LABEL
  const entries = record.entries.filter(
    (entry) => entry.at <= to && isShown(entry, filter, cluster),
  )
  const all = listRows(record, entries, (entry) => createLabel(entry, cluster, maxLabel)).map(
    addEnds,
  )
  const { since = Infinity } = verdict
  const start = since <= failedAt ? since : findStart(all, failedAt)
  const from = isTimeChosen ? (choice.from ?? 0) : start

  const within = all.filter(({ at }) => at >= from)
  const failure: Note = {
    kind: 'failure',
    at: failedAt,
    label: `the check fails: ${cut(escapeText(verdict.saw), MAX_LABEL)}`,
  }
  if (from <= failedAt && failedAt <= to)
    within.splice(within.findLastIndex(({ at }) => at <= failedAt) + 1, 0, failure)
  const rows = [...listEarlierFaults(cluster, from), ...(isTimeChosen ? within : shorten(within))]
  if (from < record.startsAt) {
    const label = `This run is so long that its record starts at ${formatSeconds(record.startsAt)}.`
    rows.unshift({ kind: 'gap', at: 0, label })
  }
  if (rows.length === 0)
    return `Nothing is drawn: no row is in that time. The check fails at ${formatSeconds(failedAt)}.`
  return {
    title: createTitle(filter, from, to),
    nodes: listLanes(names, filter.nodes, rows),
    rows,
  }
}

function createFilter(
  cluster: Cluster,
  { node, peer, about = [] }: Verdict,
  module: Module | undefined,
  choice: Choice,
): Filter {
  const ignores = module?.ignores ?? []
  if (choice.nodes !== undefined)
    return { module: module?.name, ignores, nodes: choice.nodes, about: [], hasAllRings: false }
  const { names, messages } = cluster
  const focus = [...new Set([node, peer])].filter((name) => name !== undefined)
  // All messages of a large cluster are too many to follow, so one node stands for the others.
  const isCrowded = focus.length === 0 && about.length === 0 && names.length > MAX_LANES
  const nodes = isCrowded ? names.slice(0, 1) : names.length <= FEW_NODES ? [] : focus
  // A module that never mentions the words, such as streaming beside a request, is drawn whole.
  const isNarrowed = messages.some(
    (message) => isOfModule(message, module?.name) && mentions(message, about, cluster),
  )
  return { module: isNarrowed ? undefined : module?.name, ignores, nodes, about, hasAllRings: true }
}

function isShown(entry: Entry, filter: Filter, cluster: Cluster): boolean {
  const { module, ignores, nodes, about, hasAllRings } = filter
  if ('fault' in entry) return true
  if (entry.kind === 'event' && entry.event.kind === 'ring' && hasAllRings) return true
  if (entry.kind === 'event' && ignores.includes(entry.event.kind)) return false
  if (nodes.length > 0 && !listInvolved(entry, cluster).some((name) => nodes.includes(name)))
    return false
  if (isMessageEntry(entry) && isOfModule(getMessage(entry), module)) return true
  if (about.length > 0) return mentions(entry, about, cluster)
  return !isMessageEntry(entry) || module === undefined
}

function isOfModule({ text }: Message, module: string | undefined): boolean {
  return text.split(' ', 1)[0] === module
}

function mentions(entry: Entry, words: readonly string[], cluster: Cluster): boolean {
  return words.some((word) =>
    new RegExp(`\\b${RegExp.escape(word)}\\b`).test(describeEntry(entry, cluster)),
  )
}

/** Returns both ends of a message, or the node of a note and the peer that it judges. */
function listInvolved(entry: Entry, { names, addressOf }: Cluster): string[] {
  if (isMessageEntry(entry)) return [getMessage(entry).from, getMessage(entry).to]
  const peer = entry.kind === 'event' && 'peer' in entry.event ? entry.event.peer : undefined
  return names.filter((name) => name === getNode(entry) || addressOf(name) === peer)
}

function createLabel(entry: Entry, cluster: Cluster, maxLength: number): string {
  const text = describeEntry(entry, cluster)
  const shown = cut(text, maxLength)
  if (!isMessageEntry(entry)) return shown
  const size = shown !== text ? ` (${getMessage(entry).text.length} characters)` : ''
  return `${describeFate(entry, cluster)}: ${shown}${size}`
}

function cut(text: string, maxLength: number): string {
  return text.length > maxLength ? `${truncateText(text, maxLength)}…` : text
}

/** Names the sender and the receivers, because a lane may stand for many nodes. */
function addEnds(row: Row): Row {
  if (row.kind !== 'arrow') return row
  return {
    ...row,
    label: `${row.from} → ${listNodes(row.targets.map(({ to }) => to))}${row.label}`,
  }
}

/** A short run is drawn whole, and a long one from a few rows before its last fault. */
function findStart(rows: readonly Row[], failedAt: Millis): Millis {
  if (rows.length <= 2 * END_ROWS + MAX_NOTES) return 0
  const fault = rows.findLastIndex(({ kind, at }) => kind === 'fault' && at < failedAt)
  return rows[fault - LEAD_ROWS]?.at ?? 0
}

/** Returns the network's own faults, and those that were injected earlier and have not ended. */
function listEarlierFaults(cluster: Cluster, from: Millis): Row[] {
  const { record } = cluster
  const lasting = record.entries.filter(
    (entry) =>
      entry.kind === 'fault' &&
      entry.at < from &&
      (!('span' in entry.fault) || entry.at + entry.fault.span + ROUNDING_MS >= from),
  )
  const rows = listRows(record, lasting.slice(-MAX_NOTES), (entry) => describeEntry(entry, cluster))
  const label = describeNetwork(record.link)
  return label === undefined ? rows : [{ kind: 'fault', at: 0, label }, ...rows]
}

/** Keeps the first rows, those before the failure and at the end, and the main notes in between. */
function shorten(rows: readonly Row[]): readonly Row[] {
  if (rows.length <= 2 * END_ROWS + MAX_NOTES) return rows
  const failure = rows.findIndex(({ kind }) => kind === 'failure')
  const isAtAnEnd = (index: number): boolean =>
    index < END_ROWS ||
    (index >= failure - END_ROWS && index <= failure) ||
    index >= rows.length - 3
  const notes = rows.filter(({ kind }, index) => kind !== 'arrow' && !isAtAnEnd(index))
  const isFault = ({ kind }: Row): boolean => kind.startsWith('fault')
  const ranked = notes.toSorted((a, b) => Number(isFault(b)) - Number(isFault(a)))
  const kept = new Set(ranked.slice(0, MAX_NOTES))
  const shown: Row[] = []
  let omitted: Row[] = []
  for (const [index, row] of rows.entries()) {
    if (!isAtAnEnd(index) && !kept.has(row)) {
      omitted.push(row)
      continue
    }
    const [first, second] = omitted
    if (first !== undefined) shown.push(second === undefined ? first : createGap(first.at, omitted))
    omitted = []
    shown.push(row)
  }
  return shown
}

function createGap(at: Millis, omitted: readonly Row[]): Note {
  const range = `--from ${Math.floor(at) / 1000} --to ${Math.ceil(omitted.at(-1)?.at ?? at) / 1000}`
  const events = omitted.filter(({ kind }) => kind === 'event').length
  const detail = events === 0 ? '' : `, with ${events} ${events === 1 ? 'event' : 'events'}`
  return { kind: 'gap', at, label: `${omitted.length} more rows${detail}: ${range}` }
}

function listLanes(
  names: readonly string[],
  focus: readonly string[],
  rows: readonly Row[],
): string[] {
  const ends = rows.flatMap((row) =>
    row.kind === 'arrow' ? [row.from, ...row.targets.map(({ to }) => to)] : (row.node ?? []),
  )
  const all = new Set([...(names.length <= MAX_LANES ? names : focus), ...ends])
  const known = [...all].filter((name) => names.includes(name))
  const lanes = (known.length <= MAX_LANES ? known : [...new Set(focus)]).sort(compareNames)
  return lanes.length === all.size && lanes.length > 0 ? lanes : [...lanes, 'others']
}

function createTitle({ module, nodes, about }: Filter, from: Millis, to: Millis): string {
  const kinds = [
    ...(module === undefined ? [] : [`of \`${module}\``]),
    ...(about.length > 0 ? [`that contain ${about.join(' or ')}`] : []),
  ]
  return [
    kinds.length === 0 ? 'All messages' : `The messages ${kinds.join(' and those ')}`,
    ...(nodes.length > 0 ? [`from and to ${listNodes(nodes)}`] : []),
    `between ${formatSeconds(from)} and ${formatSeconds(to)}`,
  ].join(' ')
}
