/**
 * Keeps the dashboard's state up to date. Each streamed event triggers a refresh of the view, and
 * polling every few seconds catches changes that emit no event.
 */
import { EventParser } from '../../../../client/event-parser.ts'
import { streamText } from '../../../../client/response-stream.ts'
import { parseDisplayEvent, type DisplayEvent } from '../../../../cli/layout/event-text.ts'
import type { ClientError } from '../../../../client/client-error.ts'
import { buildHttpRequest } from '../../../../client/api/route-types.ts'
import { appendEvents } from '../past/history.ts'
import { DISPLAYED_EVENT_KINDS } from '../../../../cli/layout/event-phrases.ts'
import {
  StepTracker,
  type ChangeSteps,
  type OutcomeFetcher,
} from '../../../common/cli/change-steps.ts'
import { callApi, isErrorResponse, sendAuthorized } from './api.ts'
import { fetchView, type DashboardView } from './view.ts'

export interface LiveState {
  /** The latest view; undefined until the first response. */
  readonly view: DashboardView | undefined
  /** The events of the agent, oldest first; see `appendEvents`. */
  readonly events: readonly DisplayEvent[]
  /** The steps of the latest ring changes, as of `view`. */
  readonly changes: readonly ChangeSteps[]
  /**
   * Since when the agent has given no valid response, in epoch milliseconds. Undefined while it
   * responds.
   */
  readonly unreachableSince: number | undefined
  /** Set if the agent rejects the page's API token or requires one. */
  readonly authError: ClientError | undefined
}

/** The polling intervals while the cluster is changing and while it is stable. */
const BUSY_POLL_MS = 1000
const STABLE_POLL_MS = 4000
/**
 * While a node is suspected, the page waits only this many times as long as a refresh took, because
 * phi reaches the threshold in little more than a second. A slow agent is thus asked no more often.
 */
const SUSPECT_IDLE_FACTOR = 4
/**
 * The polling interval while the page is hidden (its tab still shows the state) or the agent
 * requires a token.
 */
const BACKGROUND_POLL_MS = 30_000
/** Limits the refreshes triggered by events, which can arrive a hundred at a time. */
const MIN_REFRESH_GAP_MS = 200
const RECONNECT_DELAY_MS = 1000
/**
 * A stream counts as broken after this long without data. The agent sends a keepalive every 15 s.
 */
const STREAM_IDLE_TIMEOUT_MS = 40_000

const fetchOutcome: OutcomeFetcher = (id) =>
  callApi('GET /v1/changes/:id', { id }).catch((error: unknown) => {
    if (isErrorResponse(error) && error.code === 'change.unknown') return undefined
    throw error
  })

export class LiveCluster {
  state: LiveState = {
    view: undefined,
    events: [],
    changes: [],
    unreachableSince: undefined,
    authError: undefined,
  }
  private readonly onChange: (state: LiveState) => void
  /** The timer of the next refresh; 0 if none is scheduled. */
  private timer = 0
  private isRefreshing = false
  /** On the monotonic clock, since the wall clock may be set back. */
  private lastRefreshAt = -MIN_REFRESH_GAP_MS
  /** The initial value makes the stream start with all events that the agent still has. */
  private lastEventId = '0-0'
  private stream = new AbortController()
  private isBackground = false
  private readonly tracker = new StepTracker()

  constructor(onChange: (state: LiveState) => void) {
    this.onChange = onChange
  }

  /**
   * Starts streaming and polling. Also called after `enterBackground` or when the token changes.
   */
  resume(): void {
    this.isBackground = false
    this.stream.abort()
    this.stream = new AbortController()
    void this.followEvents(this.stream.signal)
    this.scheduleRefresh(0)
  }

  /** Stops the event stream and polls only rarely. */
  enterBackground(): void {
    this.isBackground = true
    this.stream.abort()
    this.scheduleRefresh(BACKGROUND_POLL_MS)
  }

  /** Refreshes the view now, or as soon as `MIN_REFRESH_GAP_MS` allows. */
  refreshSoon(): void {
    this.scheduleRefresh(Math.max(0, this.lastRefreshAt + MIN_REFRESH_GAP_MS - performance.now()))
  }

  private scheduleRefresh(millis: number): void {
    clearTimeout(this.timer)
    this.timer = setTimeout(() => void this.refresh(), millis)
  }

  private async refresh(): Promise<void> {
    if (this.isRefreshing) {
      this.scheduleRefresh(MIN_REFRESH_GAP_MS)
      return
    }
    this.timer = 0
    this.isRefreshing = true
    this.lastRefreshAt = performance.now()
    const requestedAt = Date.now()
    try {
      const view = await fetchView()
      // The next refresh repeats a failed request for an outcome, which must not hold back the view.
      await this.tracker.update(view, fetchOutcome, view.time).catch(() => undefined)
      const changes = this.tracker.visible
      this.update({ view, changes, unreachableSince: undefined, authError: undefined })
    } catch (error) {
      const isUnauthorized = isErrorResponse(error) && [401, 403].includes(error.status)
      if (isUnauthorized) this.update({ authError: error, unreachableSince: undefined })
      else this.update({ unreachableSince: this.state.unreachableSince ?? requestedAt })
    }
    this.isRefreshing = false
    // Keep a refresh that was scheduled meanwhile: its trigger may be newer than this view.
    if (this.timer === 0) this.scheduleRefresh(this.getPollDelay())
  }

  private getPollDelay(): number {
    const { view, unreachableSince, authError } = this.state
    if (this.isBackground || authError !== undefined) return BACKGROUND_POLL_MS
    if (unreachableSince !== undefined || view === undefined) return BUSY_POLL_MS
    if (view.status.nodes.some(({ liveness }) => liveness === 'suspect')) {
      const idle = SUSPECT_IDLE_FACTOR * (performance.now() - this.lastRefreshAt)
      return Math.min(BUSY_POLL_MS, Math.max(MIN_REFRESH_GAP_MS, idle))
    }
    return view.status.settled ? STABLE_POLL_MS : BUSY_POLL_MS
  }

  private async followEvents(stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      await this.readEventStream(stop).catch(() => undefined)
      const wait = this.state.authError === undefined ? RECONNECT_DELAY_MS : BACKGROUND_POLL_MS
      await new Promise((resolve) => setTimeout(resolve, wait))
    }
  }

  private async readEventStream(signal: AbortSignal): Promise<void> {
    const headers = { 'last-event-id': this.lastEventId }
    const { path } = buildHttpRequest('GET /v1/events', { types: DISPLAYED_EVENT_KINDS.join() })
    const response = await sendAuthorized(path, { headers, signal })
    const parser = new EventParser()
    for await (const text of streamText(response, STREAM_IDLE_TIMEOUT_MS)) {
      const streamed = parser.feed(text)
      this.lastEventId = streamed.findLast(({ id }) => id !== '')?.id ?? this.lastEventId
      const events = streamed.flatMap(({ data }) => parseDisplayEvent(data) ?? [])
      if (events.length === 0) continue
      this.update({ events: appendEvents(this.state.events, events) })
      this.refreshSoon()
    }
    // The end of the stream may be the first sign that the agent has stopped.
    if (!signal.aborted) this.refreshSoon()
  }

  private update(changes: Partial<LiveState>): void {
    this.state = { ...this.state, ...changes }
    this.onChange(this.state)
  }
}
