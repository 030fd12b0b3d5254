/**
 * The live view of a cluster, fitted to the terminal: title, status table, recent events and a
 * footer with suggestions. If height is short, the table's legend is dropped first, then the events.
 */
import type { WatchedCluster } from './cluster-watcher.ts'
import { renderEventAdvice } from '../client/command-style.ts'
import type { Colours } from '../command-context.ts'
import { wrap } from '../terminal/clip.ts'
import { formatEventLine, formatEventSentence } from './event.ts'
import { formatFittedStatus } from './fitted-status.ts'
import type { StatusOptions } from './status.ts'

/** Lines that are shown in full or not at all. They never displace a node. */
export interface LivePanel {
  readonly lines: readonly string[]
  /** Whether it may displace the footer and the last event. */
  readonly hasPriority: boolean
}

export interface LiveView {
  readonly title: string
  readonly cluster: WatchedCluster
  readonly showNames: boolean
  /** Which nodes are shown, if not all. */
  readonly selection?: Pick<StatusOptions, 'filter' | 'showTags' | 'showVersions'>
  readonly style?: StatusOptions['style']
  /** Shown in place of the table while there is no status. */
  readonly placeholder?: string
  /** Lines below the table. */
  readonly notes?: readonly string[]
  readonly panel?: LivePanel | undefined
  /** Whether events are described as in the dashboard, instead of by their codes. */
  readonly useSentences?: true
  readonly footer: readonly string[]
}

/** The height of the list of events with its heading and one event. */
const MIN_EVENTS_HEIGHT = 3
/** The most lines that a table without its legend needs in addition to one per node. */
const COMPACT_TABLE_LINES = 5

/** Hashes would push what happened off the line. `murmur events` shows them. */
const NO_HASHES = { digest: null, clusterId: null, cut: null }

export function renderLiveView(
  view: LiveView,
  columns: number,
  rows: number,
  colours: Colours,
): string[] {
  const head = [colours.bold(view.title), '']
  const notes = [...(view.notes ?? []), ...renderStaleWarning(view, colours)]
  const panel = renderPanel(view, columns, rows - head.length - notes.length)
  const space = rows - head.length - notes.length - panel.length
  const table = renderStatusTable(view, { columns, rows: getTableHeight(view, space) }, colours)
  const foot = renderFooter(view, space - table.length)
  const left = space - table.length - foot.length - 2
  const events = left < 1 ? [] : renderRecentEvents(view, left, colours)
  return [...head, ...table, ...notes, ...panel, ...events, ...foot]
}

function renderPanel(view: LiveView, columns: number, space: number): string[] {
  const { panel, footer } = view
  if (panel === undefined) return []
  const lines = ['', ...panel.lines.flatMap((line) => wrap(line, columns))]
  const reserved = 1 + (panel.hasPriority ? 0 : footer.length + MIN_EVENTS_HEIGHT)
  return getCompactHeight(view) + lines.length + reserved <= space ? lines : []
}

function getCompactHeight({ cluster }: LiveView): number {
  return (cluster.status?.nodes.length ?? 0) + COMPACT_TABLE_LINES
}

/** The table drops its legend to make space for the footer and an event, but never a node. */
function getTableHeight(view: LiveView, space: number): number {
  const spare = space - view.footer.length - 1 - MIN_EVENTS_HEIGHT
  return Math.min(space - 1, Math.max(getCompactHeight(view), spare))
}

function renderStatusTable(
  view: LiveView,
  space: { readonly columns: number; readonly rows: number },
  colours: Colours,
): string[] {
  const { status } = view.cluster
  if (status === undefined) return [view.placeholder ?? 'Connecting ...']
  const options = { ...view.selection, showNames: view.showNames, style: view.style, colours }
  return formatFittedStatus(status, options, space.columns, space.rows)
}

function renderStaleWarning(view: LiveView, colours: Colours): string[] {
  const { error, status } = view.cluster
  return error === undefined || status === undefined
    ? []
    : ['', colours.yellow(`Out of date: ${error}`)]
}

/** Returns the full footer, or only its last line if it does not fit. */
function renderFooter(view: LiveView, space: number): readonly string[] {
  const fits = view.footer.length + 1 <= space
  return fits ? ['', ...view.footer] : view.footer.slice(-1)
}

function renderRecentEvents(
  { cluster, style, useSentences }: LiveView,
  space: number,
  colours: Colours,
): string[] {
  const format = useSentences ? formatEventSentence : formatEventLine
  const lines = cluster.events
    .flatMap((event) => format({ ...renderEventAdvice(event, style), ...NO_HASHES }, colours) ?? [])
    .slice(-space)
  return lines.length === 0 ? [] : ['', colours.bold('Recent events'), ...lines]
}
