/** Formats an event as one line: time, kind, node and details. */
import type { Colours } from '../command-context.ts'
import { NO_COLOURS } from '../command-context.ts'
import { describeEvent, describeEventDetails, DISPLAYED_EVENT_KINDS } from './event-phrases.ts'
import { formatEventDetails, type DisplayEvent } from './event-text.ts'
import { padToWidth } from '../terminal/clip.ts'
import { formatClockTime } from './time.ts'

/** Column widths in characters, enough for most event kinds and node names. */
const KIND_WIDTH = 15
const NODE_WIDTH = 6

/** These follow `member.down`, and would push it off a short list. */
const ECHOES_OF_DOWN = ['cut.detected', 'seed.silent']

export function formatEventLine(event: DisplayEvent, colours: Colours = NO_COLOURS): string {
  const kind = getEventColour(event.event, colours)(padToWidth(event.event, KIND_WIDTH))
  // An agent's events about itself omit the node name, except membership events.
  const isAboutAgent = event.node === event.agent && !event.event.startsWith('member.')
  const nodeColumn = padToWidth(isAboutAgent ? '' : (event.node ?? ''), NODE_WIDTH)
  const details = formatEventDetails(event) + explainHealthScore(event)
  return `${colours.dim(formatEventTime(event))}  ${kind}  ${nodeColumn}  ${details}`.trimEnd()
}

/**
 * Formats an event in the dashboard's words. Of the kinds that the dashboard omits, warnings and
 * errors keep their usual line, and the others have none.
 */
export function formatEventSentence(event: DisplayEvent, colours: Colours): string | undefined {
  if (ECHOES_OF_DOWN.includes(event.event)) return undefined
  if (!DISPLAYED_EVENT_KINDS.includes(event.event))
    return event.level === 'info' ? undefined : formatEventLine(event, colours)
  const phrase = getEventColour(
    event.event,
    colours,
  )(describeEvent(event, event.agent ?? undefined))
  const details = event.event === 'member.suspect' ? '' : describeEventDetails(event)
  return `${colours.dim(formatEventTime(event))}  ${phrase}${details && `, ${details}`}`
}

function formatEventTime(event: DisplayEvent): string {
  const time = Date.parse(event.time)
  return Number.isNaN(time) ? event.time : formatClockTime(time)
}

/** A bare score reads as a fault of the cluster, but it only makes this agent wait longer. */
function explainHealthScore({ event, score }: DisplayEvent): string {
  if (event !== 'health.changed') return ''
  return score === 0 ? ' (normal timeouts)' : ' (gives its peers more time)'
}

function getEventColour(kind: string, colours: Colours): (text: string) => string {
  switch (kind) {
    case 'member.up':
    case 'member.refuted':
      return colours.green
    case 'member.suspect':
      return colours.yellow
    case 'member.down':
    case 'cut.detected':
      return colours.red
    default:
      return colours.bold
  }
}
