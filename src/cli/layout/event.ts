/** Formats an event as one line: time, kind, node and details. */
import type { Colours } from '../command-context.js'
import { plain } from '../command-context.js'
import { eventDetails, type ToldEvent } from './event-words.js'
import { padded } from '../terminal/clip.js'
import { clockTime } from './time.js'

/** Column widths in characters, enough for most event kinds and node names. */
const KIND_WIDTH = 15
const NODE_WIDTH = 6

export function eventLine(event: ToldEvent, colours: Colours = plain): string {
  const time = Date.parse(event.time)
  const when = Number.isNaN(time) ? event.time : clockTime(time)
  const kind = paintFor(event.event, colours)(padded(event.event, KIND_WIDTH))
  // An agent's events about itself omit the node name, except membership events.
  const ofItself = event.node === event.agent && !event.event.startsWith('member.')
  const who = padded(ofItself ? '' : (event.node ?? ''), NODE_WIDTH)
  return `${colours.dim(when)}  ${kind}  ${who}  ${eventDetails(event)}`.trimEnd()
}

function paintFor(kind: string, colours: Colours): (text: string) => string {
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
