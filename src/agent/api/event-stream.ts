/**
 * `GET /v1/events`: the agent's events as server-sent events with IDs. A client that reconnects
 * with Last-Event-ID receives the events that it missed, preceded by a `gap` event if some are no
 * longer retained.
 */
import type { ServerResponse } from 'node:http'
import { flat, type Announcement } from '../events/saying.js'
import type { Journal } from '../events/journal.js'
import { Listeners } from './listeners.js'

export interface EventFilter {
  readonly lastEventId: string | undefined
  /** Event names to send, or empty for all. A trailing `*` matches a prefix, as in `member.*`. */
  readonly types: readonly string[]
}

export class EventStream extends Listeners {
  private readonly journal: Journal

  constructor(journal: Journal, most: number) {
    super(undefined, most)
    this.journal = journal
  }

  /** Streams events to `response` until either side closes it. */
  serve(response: ServerResponse, wish: EventFilter): void {
    const unsubscribe = this.journal.subscribe((said) => {
      if (wants(wish, said.event)) this.write(response, eventText(said))
    })
    this.begin(response, this.missed(wish), unsubscribe)
  }

  /**
   * The output starts with the current event ID, so that a client can resume even if it has
   * received no event.
   */
  private missed(wish: EventFilter): string {
    const { missed, gap, at } = this.journal.since(wish.lastEventId)
    const data = { event: 'gap', after: wish.lastEventId ?? null, from: at }
    const told = missed.filter((said) => wants(wish, said.event)).map(eventText)
    return [
      `id: ${at}\n: events of murmuration\n\n`,
      ...(gap ? [`event: gap\ndata: ${JSON.stringify(data)}\n\n`] : []),
      ...told,
    ].join('')
  }
}

function eventText(said: Announcement): string {
  return `id: ${said.id}\nevent: ${said.event}\ndata: ${JSON.stringify(flat(said))}\n\n`
}

function wants({ types }: EventFilter, event: string): boolean {
  if (types.length === 0) return true
  return types.some((type) => {
    return type.endsWith('*') ? event.startsWith(type.slice(0, -1)) : type === event
  })
}
