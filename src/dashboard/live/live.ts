/**
 * Keeps the dashboard's state up to date. Each streamed event triggers a refresh of the view, and
 * polling every few seconds catches changes that emit no event.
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
  /** The latest view; undefined until the first response. */
  readonly view: View | undefined
  /** The events of the agent, oldest first; see `knownWith`. */
  readonly events: readonly ToldEvent[]
  /**
   * Since when the agent has given no valid response, in epoch milliseconds. Undefined while it
   * responds.
   */
  readonly silentSince: number | undefined
  /** Set if the agent rejects the page's API token or requires one. */
  readonly refusal: ClientError | undefined
}

/** The polling intervals while the cluster is changing and while it is stable. */
const BUSY = 1000
const CALM = 4000
/**
 * The polling interval while the page is hidden (its tab still shows the state) or the agent
 * requires a token.
 */
const HIDDEN = 30_000
/** Limits the refreshes triggered by events, which can arrive a hundred at a time. */
const APART = 200
const AGAIN = 1000
/**
 * A stream counts as broken after this long without data. The agent sends a keepalive every 15 s.
 */
const SILENCE = 40_000

export class Live {
  known: LiveState = { view: undefined, events: [], silentSince: undefined, refusal: undefined }
  private readonly changed: (known: LiveState) => void
  /** The timer of the next refresh; 0 if none is scheduled. */
  private timer = 0
  private looking = false
  /** On the monotonic clock, since the wall clock may be set back. */
  private lookedAt = -APART
  /** The initial value makes the stream start with all events that the agent still has. */
  private last = '0-0'
  private stream = new AbortController()
  private isResting = false

  constructor(changed: (known: LiveState) => void) {
    this.changed = changed
  }

  /** Starts streaming and polling. Also called after `rest` or when the token changes. */
  resume(): void {
    this.isResting = false
    this.stream.abort()
    this.stream = new AbortController()
    void this.listen(this.stream.signal)
    this.lookIn(0)
  }

  /** Stops the event stream and polls only rarely. */
  rest(): void {
    this.isResting = true
    this.stream.abort()
    this.lookIn(HIDDEN)
  }

  /** Refreshes the view now, or as soon as `APART` allows. */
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
    // Keep a refresh that was scheduled meanwhile: its trigger may be newer than this view.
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
