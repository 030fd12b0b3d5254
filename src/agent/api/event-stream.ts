/**
 * `GET /v1/events`: the agent's events as server-sent events with IDs. A client that reconnects
 * with Last-Event-ID receives the events that it missed, preceded by a `gap` event if some are no
 * longer retained.
 */
import type { ServerResponse } from 'node:http'
import { flattenEvent, matchesEventTypes, type EmittedEvent } from '../events/event-types.ts'
import type { Journal } from '../events/journal.ts'
import { PrivateStream, type MayRead } from './private-stream.ts'
import { withholdFromEvent } from './private-texts.ts'
import { StreamSet } from './stream-set.ts'
import type { Scope } from '../system/scope.ts'

export interface EventFilter {
  readonly lastEventId: string | undefined
  /** Event names to send, or empty for all. A trailing `*` matches a prefix, as in `member.*`. */
  readonly types: readonly string[]
}

export class EventStream extends StreamSet {
  private readonly journal: Journal

  constructor(scope: Scope, journal: Journal, maxSubscribers: number) {
    super(scope, undefined, maxSubscribers)
    this.journal = journal
  }

  /** Streams events to `response` until either side closes it. */
  serve(response: ServerResponse, filter: EventFilter, mayRead?: MayRead): void {
    const write = (text: string): void => this.write(response, text)
    const stream = new PrivateStream({
      mayRead,
      withhold: withholdFromEvent,
      format: formatServerSentEvent,
      write,
    })
    const unsubscribe = this.journal.subscribe((entry) => {
      if (matchesEventTypes(filter.types, entry.event)) write(stream.pass([entry]))
    })
    this.openStream(response, this.formatMissedEvents(filter, stream), unsubscribe)
  }

  /**
   * The output starts with the current event ID, so that a client can resume even if it has
   * received no event.
   */
  private formatMissedEvents(filter: EventFilter, stream: PrivateStream<EmittedEvent>): string {
    const { missed, gap, at } = this.journal.getEventsSince(filter.lastEventId)
    const data = { event: 'gap', after: filter.lastEventId ?? null, from: at }
    return [
      `id: ${at}\n: events of murmuration\n\n`,
      ...(gap ? [`event: gap\ndata: ${JSON.stringify(data)}\n\n`] : []),
      stream.pass(missed.filter((entry) => matchesEventTypes(filter.types, entry.event))),
    ].join('')
  }
}

function formatServerSentEvent(entry: EmittedEvent): string {
  return `id: ${entry.id}\nevent: ${entry.event}\ndata: ${JSON.stringify(flattenEvent(entry))}\n\n`
}
