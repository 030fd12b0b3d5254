/**
 * The live view of a cluster, fitted to the terminal: title, status table, recent events and a
 * footer with suggestions. If height is short, events are dropped first.
 */
import type { WatchedCluster } from './cluster-watcher.js'
import { renderEventAdvice } from '../client/command-style.js'
import type { Colours } from '../command-context.js'
import { formatEventLine } from './event.js'
import { formatFittedStatus } from './fitted-status.js'
import type { StatusOptions } from './status.js'

export interface LiveView {
  readonly title: string
  readonly cluster: WatchedCluster
  readonly showNames: boolean
  /** Which nodes are shown, if not all. */
  readonly selection?: Pick<StatusOptions, 'filter' | 'showTags' | 'showVersions'>
  readonly api?: StatusOptions['api']
  /** Shown in place of the table while there is no status. */
  readonly placeholder?: string
  readonly footer: readonly string[]
}

/**
 * The full footer is shown only if this many events fit too. Otherwise only its last line is shown.
 */
const MIN_EVENT_ROWS = 1

export function renderLiveView(
  view: LiveView,
  columns: number,
  rows: number,
  colours: Colours,
): string[] {
  const head = [colours.bold(view.title), '']
  const warning = renderStaleWarning(view, colours)
  const space = { columns, rows: rows - head.length - warning.length - 1 }
  const table = renderStatusTable(view, space, colours)
  const foot = renderFooter(view, rows - head.length - table.length - warning.length)
  const left = rows - head.length - table.length - warning.length - foot.length - 2
  const events = left < 1 ? [] : renderRecentEvents(view, left, colours)
  return [...head, ...table, ...warning, ...events, ...foot]
}

function renderStatusTable(
  view: LiveView,
  space: { readonly columns: number; readonly rows: number },
  colours: Colours,
): string[] {
  const { status } = view.cluster
  if (status === undefined) return [view.placeholder ?? 'Connecting ...']
  const options = { ...view.selection, showNames: view.showNames, api: view.api, colours }
  return formatFittedStatus(status, options, space.columns, space.rows)
}

function renderStaleWarning(view: LiveView, colours: Colours): string[] {
  const { error, status } = view.cluster
  return error === undefined || status === undefined
    ? []
    : ['', colours.yellow(`Out of date: ${error}`)]
}

/** Returns the full footer, or only its last line if there would be no space for events. */
function renderFooter(view: LiveView, space: number): readonly string[] {
  const fits = view.footer.length + 1 + MIN_EVENT_ROWS + 2 <= space
  return fits ? ['', ...view.footer] : view.footer.slice(-1)
}

function renderRecentEvents({ cluster, api }: LiveView, space: number, colours: Colours): string[] {
  if (cluster.events.length === 0) return []
  const lines = cluster.events
    .slice(-space)
    .map((event) => formatEventLine(renderEventAdvice(event, api), colours))
  return ['', colours.bold('Recent events'), ...lines]
}
