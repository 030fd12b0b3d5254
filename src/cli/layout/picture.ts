/**
 * The live view of a cluster, fitted to the terminal: title, status table, recent events and a
 * footer with suggestions. If height is short, events are dropped first.
 */
import type { WatchedCluster } from './watching.js'
import { renderEventAdvice } from '../client/typed-here.js'
import type { Colours } from '../command-context.js'
import { eventLine } from './event.js'
import { statusWithin } from './fitted-status.js'
import type { StatusLook } from './status.js'

export interface Picture {
  readonly title: string
  readonly seen: WatchedCluster
  readonly names: boolean
  /** Which nodes are shown, if not all. */
  readonly selection?: Pick<StatusLook, 'only' | 'tags' | 'versions'>
  readonly api?: StatusLook['api']
  /** Shown in place of the table while there is no status. */
  readonly waiting?: string
  readonly foot: readonly string[]
}

/**
 * The full footer is shown only if this many events fit too. Otherwise only its last line is shown.
 */
const LEAST_EVENTS = 1

export function pictureLines(
  picture: Picture,
  columns: number,
  rows: number,
  colours: Colours,
): string[] {
  const head = [colours.bold(picture.title), '']
  const trouble = troubleLines(picture, colours)
  const room = { columns, rows: rows - head.length - trouble.length - 1 }
  const table = tableFor(picture, room, colours)
  const foot = footFor(picture, rows - head.length - table.length - trouble.length)
  const left = rows - head.length - table.length - trouble.length - foot.length - 2
  const events = left < 1 ? [] : eventLines(picture, left, colours)
  return [...head, ...table, ...trouble, ...events, ...foot]
}

function tableFor(
  picture: Picture,
  room: { readonly columns: number; readonly rows: number },
  colours: Colours,
): string[] {
  const { status } = picture.seen
  if (status === undefined) return [picture.waiting ?? 'Connecting ...']
  const look = { ...picture.selection, names: picture.names, api: picture.api, colours }
  return statusWithin(status, look, room.columns, room.rows)
}

function troubleLines(picture: Picture, colours: Colours): string[] {
  const { trouble, status } = picture.seen
  return trouble === undefined || status === undefined
    ? []
    : ['', colours.yellow(`Out of date: ${trouble}`)]
}

/** Returns the full footer, or only its last line if there would be no space for events. */
function footFor(picture: Picture, room: number): readonly string[] {
  const whole = picture.foot.length + 1 + LEAST_EVENTS + 2 <= room
  return whole ? ['', ...picture.foot] : picture.foot.slice(-1)
}

function eventLines({ seen, api }: Picture, room: number, colours: Colours): string[] {
  if (seen.events.length === 0) return []
  const lines = seen.events
    .slice(-room)
    .map((event) => eventLine(renderEventAdvice(event, api), colours))
  return ['', colours.bold('Recent events'), ...lines]
}
