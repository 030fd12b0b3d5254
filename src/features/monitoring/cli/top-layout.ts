/**
 * Renders `murmur top`: a headline with the next step, then the nodes, ring changes and locks,
 * fitted to the terminal. The node table is the last to be cut.
 */
import { toCommandLabel } from '../../../base/text/change-labels.ts'
import {
  command,
  joinMessages,
  msg,
  renderMessage,
  type MessageStyle,
} from '../../../base/text/message.ts'
import { formatBytes, formatSeconds } from '../../../base/text/quantity.ts'
import type { DoctorResponse, MovesResponse } from '../../../client/api/change-schemas.ts'
import type { HeldLockEntry } from '../../../client/api/lock-schemas.ts'
import type { Colours } from '../../../cli/command-context.ts'
import { clip, wrap, wrapParagraph } from '../../../cli/terminal/clip.ts'
import {
  createHeadline,
  formatRestartSafety,
  formatToleranceWithHint,
} from '../../common/cli/headline.ts'
import {
  formatTopNodes,
  SORT_ORDERS,
  listPresentNodes,
  type NodeTableOptions,
} from './top-nodes.ts'
import { formatOwnershipNote, formatShare } from '../../../cli/layout/ownership.ts'
import { formatTable } from '../../../cli/layout/table.ts'
import { formatClockTime } from '../../../cli/layout/time.ts'
import type { WatchedCluster } from '../../../cli/layout/cluster-watcher.ts'
import { countNodes } from '../../../base/node-counts.ts'
import type { ClusterStatus } from '../../../reports/status.ts'
import { getReplicaLiveness } from '../../../base/store-status.ts'

/** The data that is fetched in addition to the status. */
export interface TopDetails {
  readonly doctor: DoctorResponse
  readonly moves: Pick<MovesResponse, 'moves' | 'intents'>
  /** The first 1,000 locks in name order. */
  readonly locks: readonly HeldLockEntry[]
  /**
   * When each node stopped being up, in epoch milliseconds, or null if unknown. Fetched for at most
   * `MAX_EXPLAINED_NODES` nodes.
   */
  readonly notUpSince: readonly (readonly [hostId: string, since: number | null])[]
}

export interface TopView extends Pick<NodeTableOptions, 'order' | 'isReversed' | 'scrollOffset'> {
  readonly cluster: WatchedCluster
  readonly details: TopDetails | undefined
  /** How suggested commands are spelled. */
  readonly style?: MessageStyle | undefined
  /** Epoch milliseconds. */
  readonly now: number
}

type Move = MovesResponse['moves'][number]

/** A range movement or a pending change request. */
interface ChangeRow {
  readonly cells: string[]
  readonly waitReason: string | null
}

/** Maximum lines in each of the sections on ring changes and locks. */
const MAX_SECTION_LINES = 5
/** The node table needs its heading, one node and the node count. */
const MIN_NODE_TABLE_ROWS = 3
/** The headline takes at most a third of the screen. */
const SCREEN_ROWS_PER_HEADLINE_ROW = 3
/** Maximum number of locks in one response. */
const LOCKS_PAGE_SIZE = 1000

/**
 * @param rows Infinity if the output cannot be redrawn. Everything is then shown, without the key
 *   help.
 */
export function renderTop(
  view: TopView,
  columns: number,
  rows: number,
  colours: Colours,
): string[] {
  const { cluster, details } = view
  if (cluster.status === undefined || details === undefined)
    return [cluster.error ?? 'Connecting ...']
  const { status } = cluster
  const headline =
    renderStaleNotice(cluster, colours) ?? renderHeadline(status, details, colours, view.style)
  const maxHeadlineRows = Math.ceil(rows / SCREEN_ROWS_PER_HEADLINE_ROW)
  const header = [
    ...headline.flatMap((line) => wrap(line, columns)).slice(0, maxHeadlineRows),
    colours.dim(formatSummary(status, cluster)),
    ...formatOwnershipNote(status)
      .flatMap((note) => wrapParagraph(note, columns))
      .map(colours.dim),
    '',
  ]
  const footer = rows === Infinity ? [] : ['', renderKeyHelp(view, colours)]
  const bodyRows = Math.max(rows - header.length - footer.length, MIN_NODE_TABLE_ROWS)
  const body = renderBody(view, status, details, bodyRows, colours)
  return [...header, ...body, ...footer].map((line) => clip(line, columns))
}

/**
 * Fills the rows with the node table, ring changes and locks. Up to half of them are reserved for
 * the table, which also gets those that the other sections do not need.
 */
function renderBody(
  view: TopView,
  status: ClusterStatus,
  details: TopDetails,
  rows: number,
  colours: Colours,
): string[] {
  const fullTableRows = listPresentNodes(status).length + 1
  const reservedRows = Math.min(fullTableRows, Math.max(MIN_NODE_TABLE_ROWS, Math.ceil(rows / 2)))
  const maxSectionLines = rows === Infinity ? Infinity : MAX_SECTION_LINES
  const sections = [
    ...renderMoves(details.moves, maxSectionLines, colours),
    ...renderLocks(details, view.now, maxSectionLines, colours),
  ].slice(0, rows - reservedRows)
  const notes = buildNodeNotes(status, details, view.now)
  const table = formatTopNodes(status, { ...view, notes }, rows - sections.length, colours)
  const lines = [...table, ...sections]
  if (rows !== Infinity) while (lines.length < rows) lines.push('')
  return lines
}

/**
 * Replaces the headline while no agent responds, since a stale headline might claim that all is
 * well.
 */
function renderStaleNotice(
  { error, agentAddress }: WatchedCluster,
  colours: Colours,
): string[] | undefined {
  if (error === undefined) return undefined
  return [
    colours.red(`Out of date: ${error.replace(/\.$/, '')}.`),
    msg`This is the last state from ${agentAddress}. To ask another agent, run ${command('top --api HOST')}.`
      .text,
  ]
}

/** The main problem with its impact and first step, and the fault tolerance of the cluster. */
function renderHeadline(
  status: ClusterStatus,
  { doctor, moves }: TopDetails,
  colours: Colours,
  style: MessageStyle = {},
): string[] {
  const { cause, impact, steps, code, isCritical, findings } = createHeadline(doctor, moves, style)
  const isWell = code === '' && doctor.unknown === undefined
  const paint = isCritical ? colours.red : isWell ? colours.green : colours.yellow
  const hasMore = steps.length > 1 || doctor.findings.length > findings.length
  const more = hasMore ? msg`Run ${command('doctor')} for details.` : ''
  const action = renderMessage(joinMessages([steps[0] ?? '', more]), style)
  const nodeCount = listPresentNodes(status).length
  const upCount = countNodes(status.nodes).up
  const tolerance = renderMessage(
    msg`${formatToleranceWithHint(doctor, nodeCount)} ${formatRestartSafety(doctor, upCount)}`,
    style,
  )
  return [paint(`${cause} ${impact}`.trim()), action, tolerance.trim()].filter(
    (line) => line !== '',
  )
}

function formatSummary(status: ClusterStatus, { agentAddress, error }: WatchedCluster): string {
  const byLiveness = countNodes(status.nodes, getReplicaLiveness)
  const counts = (['up', 'suspect', 'down'] as const)
    .filter((liveness) => byLiveness[liveness] > 0 || liveness === 'up')
    .map((liveness) => `${byLiveness[liveness]} ${liveness}`)
  const ring = status.epoch === null ? 'no ring' : `epoch ${status.epoch}`
  const seenBy = error === undefined ? 'as seen by' : 'as last seen by'
  return `${status.cluster}, ${ring}, ${seenBy} ${agentAddress}: ${counts.join(', ')}`
}

/** Lists range movements and pending change requests, each followed by what it is waiting for. */
function renderMoves(moves: TopDetails['moves'], maxLines: number, colours: Colours): string[] {
  const changes: ChangeRow[] = [
    ...moves.moves.map((move) => ({
      cells: [move.id, toCommandLabel(move.what), ...formatStreamProgress(move)],
      waitReason: findWaitReason(move),
    })),
    ...moves.intents.map(({ id, what, why }) => ({
      cells: [id, toCommandLabel(what)],
      waitReason: why,
    })),
  ]
  const lines = formatTable(changes.map(({ cells }) => cells)).flatMap((line, i) => {
    const waitReason = changes[i]?.waitReason ?? null
    return waitReason === null ? [line] : [line, `  ${waitReason}`]
  })
  return renderSection(`Ring changes: ${changes.length}`, lines, maxLines, colours)
}

/** Returns a cell for the percentage and one for what is left; none if nothing is streamed. */
function formatStreamProgress({ copies: streams }: Move): string[] {
  if (streams.length === 0) return []
  const fraction = streams.reduce((sum, stream) => sum + stream.fraction, 0) / streams.length
  const bytes = streams.reduce((sum, { bytesLeft }) => sum + (bytesLeft ?? 0), 0)
  const seconds = Math.max(...streams.map(({ secondsLeft }) => secondsLeft ?? 0))
  const left = `${formatBytes(bytes)}, about ${formatSeconds(seconds)} left`
  return [formatShare(fraction, 0), bytes === 0 ? '' : left]
}

function findWaitReason({ copies: streams, waitsFor }: Move): ChangeRow['waitReason'] {
  const obstacles = streams.flatMap((stream) => stream.waitsFor)
  if (obstacles.length > 0) return `waiting for ${obstacles.join('; ')}`
  // Waiting for a stream that is making progress is normal, so it is not shown.
  return streams.length > 0 ? null : waitsFor
}

function renderLocks(
  { locks }: TopDetails,
  now: number,
  maxLines: number,
  colours: Colours,
): string[] {
  const rows = locks.map(({ name, holder, since, waiting, note }) => {
    const age = `for ${formatSeconds((now - Date.parse(since)) / 1000)}`
    return [name, holder.name, age, waiting === 0 ? '' : `${waiting} waiting`, note]
  })
  const count = `${rows.length}${rows.length === LOCKS_PAGE_SIZE ? ' or more' : ''}`
  return renderSection(`Locks: ${count}`, formatTable(rows), maxLines, colours)
}

/**
 * Returns a note per host ID: how long the node has not been up, whether it is stalled, its streaming
 * progress, or what is pending on it.
 */
function buildNodeNotes(
  status: ClusterStatus,
  details: TopDetails,
  now: number,
): Map<string, string> {
  const notes = new Map<string, string[]>()
  const add = (hostId: string, note: string): void => {
    notes.set(hostId, [...(notes.get(hostId) ?? []), note])
  }
  for (const [hostId, since] of details.notUpSince)
    if (since !== null) add(hostId, `for ${formatSeconds((now - since) / 1000)}`)
  for (const { hostId, stalled } of status.nodes) if (stalled) add(hostId, 'stalled')
  for (const { copies } of details.moves.moves)
    for (const { hostId = '', fraction } of copies)
      add(hostId, `streaming, ${formatShare(fraction, 0)}`)
  for (const { hostId, for: reason } of status.waitingFor)
    if (!notes.has(hostId)) add(hostId, `pending: ${reason}`)
  return new Map([...notes].map(([hostId, all]) => [hostId, all.join(', ')]))
}

/** Lists the key bindings, with the current sort order highlighted. */
function renderKeyHelp({ order, isReversed, now }: TopView, colours: Colours): string {
  const orders = Object.entries(SORT_ORDERS).map(([key, { name }]) => {
    const text = `${key} ${name}`
    return key === order ? colours.inverse(` ${text}${isReversed ? ' \u2191' : ''} `) : text
  })
  return `Sort: ${orders.join('  ')}   \u2191\u2193 scroll   q quit   ${formatClockTime(now).slice(0, 8)}`
}

function renderSection(
  title: string,
  lines: readonly string[],
  maxLines: number,
  colours: Colours,
): string[] {
  return lines.length === 0 ? [] : ['', colours.dim(title), ...lines.slice(0, maxLines)]
}
