/**
 * Keeps what the page knows of the cluster fresh. Events come by a stream, and each makes the page ask for
 * a new view. What no event announces is found by asking every few seconds.
 */
import { EventParser } from '../../client/event-parser.js'
import { textOf } from '../../client/open-text.js'
import { readEvent, type ToldEvent } from '../../cli/layout/event-words.js'
import type { ClientError } from '../../client/client-error.js'
import { questionFor } from '../../client/question.js'
import { knownWith } from '../past/moments.js'
import { KINDS } from '../past/phrases.js'
import { isRefusal, reach } from './api.js'
import { fetchView, type View } from './view.js'

export interface LiveState {
  /** The last view; undefined before the first answer. */
  readonly view: View | undefined
  /** The events of the agent, oldest first; see `knownWith`. */
  readonly events: readonly ToldEvent[]
  /** Since when the agent does not answer, or not correctly, in epoch milliseconds; undefined while it does. */
  readonly silentSince: number | undefined
  /** Set where the agent refuses the token of this page, or wants one. */
  readonly refusal: ClientError | undefined
}

/** Milliseconds between two views: while the cluster changes, and while it has settled. */
const BUSY = 1000
const CALM = 4000
/** The same while nobody looks at the page, whose tab still shows the state, and while the agent wants a token. */
const HIDDEN = 30_000
/** Milliseconds between two views that events call for, of which a hundred may come at once. */
const APART = 200
/** Milliseconds before a stream that broke is opened again. */
const AGAIN = 1000
/** Milliseconds without a word after which a stream counts as broken. The agent sends one every 15 s. */
const SILENCE = 40_000

export class Live {
  known: LiveState = { view: undefined, events: [], silentSince: undefined, refusal: undefined }
  private readonly changed: (known: LiveState) => void
  /** Of the next view; 0 while none is planned. */
  private timer = 0
  private looking = false
  /** By the monotonic clock: the other one may be set back. */
  private lookedAt = -APART
  /** The id of the last event. With this first value a stream begins with all events that the agent has. */
  private last = '0-0'
  private stream = new AbortController()
  private isResting = false

  constructor(changed: (known: LiveState) => void) {
    this.changed = changed
  }

  /** Starts asking, also after `rest` or a new token. */
  resume(): void {
    this.isResting = false
    this.stream.abort()
    this.stream = new AbortController()
    void this.listen(this.stream.signal)
    this.lookIn(0)
  }

  /** Goes on with a view now and then, and without events. */
  rest(): void {
    this.isResting = true
    this.stream.abort()
    this.lookIn(HIDDEN)
  }

  /** Asks for a new view now, or as soon as APART allows. */
  lookSoon(): void {
    this.lookIn(Math.max(0, this.lookedAt + APART - performance.now()))
  }

  private lookIn(millis: number): void {
    clearTimeout(this.timer)
    this.timer = setTimeout(() => void this.look(), millis)
  }

  private async look(): Promise<void> {
    if (this.looking) {
      this.lookIn(APART)
      return
    }
    this.timer = 0
    this.looking = true
    this.lookedAt = performance.now()
    const askedAt = Date.now()
    try {
      const view = await fetchView()
      this.tell({ view, silentSince: undefined, refusal: undefined })
    } catch (error) {
      const isLocked = isRefusal(error) && [401, 403].includes(error.status)
      if (isLocked) this.tell({ refusal: error, silentSince: undefined })
      else this.tell({ silentSince: this.known.silentSince ?? askedAt })
    }
    this.looking = false
    const { view, silentSince, refusal } = this.known
    const busy = silentSince !== undefined || view?.status.settled !== true
    const pause = this.isResting || refusal !== undefined ? HIDDEN : busy ? BUSY : CALM
    // What has called for a view meanwhile may be newer than this one.
    if (this.timer === 0) this.lookIn(pause)
  }

  private async listen(stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      await this.hear(stop).catch(() => undefined)
      const wait = this.known.refusal === undefined ? AGAIN : HIDDEN
      await new Promise((resolve) => setTimeout(resolve, wait))
    }
  }

  private async hear(signal: AbortSignal): Promise<void> {
    const headers = { 'last-event-id': this.last }
    const { path } = questionFor('GET /v1/events', { types: KINDS.join() })
    const response = await reach(path, { headers, signal })
    const parser = new EventParser()
    for await (const text of textOf(response, SILENCE)) {
      const arrivals = parser.feed(text)
      this.last = arrivals.findLast(({ id }) => id !== '')?.id ?? this.last
      const events = arrivals.flatMap(({ data }) => readEvent(data) ?? [])
      if (events.length === 0) continue
      this.tell({ events: knownWith(this.known.events, events) })
      this.lookSoon()
    }
    // The end of the stream may be the first sign that the agent has stopped.
    if (!signal.aborted) this.lookSoon()
  }

  private tell(news: Partial<LiveState>): void {
    this.known = { ...this.known, ...news }
    this.changed(this.known)
  }
}
