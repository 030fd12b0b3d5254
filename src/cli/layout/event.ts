/** Formats an event as one line: time, kind, node and details. */
import type { Colours } from '../command-context.js'
import { NO_COLOURS } from '../command-context.js'
import { formatEventDetails, type DisplayEvent } from './event-text.js'
import { padToWidth } from '../terminal/clip.js'
import { formatClockTime } from './time.js'

/** Column widths in characters, enough for most event kinds and node names. */
const KIND_WIDTH = 15
const NODE_WIDTH = 6

export function formatEventLine(event: DisplayEvent, colours: Colours = NO_COLOURS): string {
  const time = Date.parse(event.time)
  const when = Number.isNaN(time) ? event.time : formatClockTime(time)
  const kind = getEventColour(event.event, colours)(padToWidth(event.event, KIND_WIDTH))
  // An agent's events about itself omit the node name, except membership events.
  const isAboutAgent = event.node === event.agent && !event.event.startsWith('member.')
  const nodeColumn = padToWidth(isAboutAgent ? '' : (event.node ?? ''), NODE_WIDTH)
  const details = formatEventDetails(event) + explainHealthScore(event)
  return `${colours.dim(when)}  ${kind}  ${nodeColumn}  ${details}`.trimEnd()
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
