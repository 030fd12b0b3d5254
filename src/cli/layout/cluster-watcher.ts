/**
 * Keeps a view of the cluster up to date. The status is fetched after each event and at a slow
 * interval, and the latest events are retained. If the agent goes away, the watcher may switch to
 * another.
 */
import { errorMessage } from '../../base/text/error-details.ts'
import { escapeDeep } from '../../base/text/escape-text.ts'
import type { ClusterStatus } from '../../reports/status.ts'
import { callAgent, isAgentUnavailable, shortUrl } from '../client/api.ts'
import { followAgent, type FollowAgentOptions } from '../client/follow.ts'
import { abortableSleep } from '../../client/when-aborted.ts'
import { NodeNames, parseDisplayEvent, type DisplayEvent } from './event-text.ts'

const POLL_INTERVAL_MS = 2000
/** The delay before choosing an agent again after an event stream has ended. */
const RECONNECT_DELAY_MS = 500
/**
 * The delay between an event and fetching the status. Events come in bursts, and one response
 * covers a whole burst.
 */
const EVENT_DEBOUNCE_MS = 60
const MAX_EVENTS = 50
/** The number of past events shown at startup. */
const INITIAL_EVENTS = 30

export interface WatchedCluster {
  readonly status: ClusterStatus | undefined
  /** The address of the agent that reported the status. */
  readonly agentAddress: string
  /** Oldest first, at most `MAX_EVENTS`. */
  readonly events: readonly DisplayEvent[]
  /** Why the view is out of date. Undefined while an agent responds. */
  readonly error: string | undefined
}

/** The view until an agent has responded. */
export const UNKNOWN_CLUSTER: WatchedCluster = {
  status: undefined,
  agentAddress: '',
  events: [],
  error: undefined,
}

export interface WatchOptions {
  /** Returns the URL of the agent to query now, or undefined if none is running. */
  readonly chooseAgent: () => string | undefined
  readonly stop: AbortSignal
  /** Whether to also show the events from just before the watch began. */
  readonly includeRecent?: true
  /** Whether the status is also fetched after debug events, such as a member's new metadata. */
  readonly refreshOnDebug?: true
  readonly onChange: (cluster: WatchedCluster) => void
  /** Fetches further data from the same agent after each status response. */
  readonly fetchDetails?: (url: string, status: ClusterStatus) => Promise<void>
  readonly onEvent?: (event: DisplayEvent) => void
}

export async function watchCluster(options: WatchOptions): Promise<void> {
  const watcher = new ClusterWatcher(options)
  await Promise.all([watcher.listen(), watcher.poll()])
}

/** A short reason for the status line. The full error would add advice that does not fit there. */
function describeFailure(url: string, error: unknown): string {
  return isAgentUnavailable(error) ? `no valid response from ${shortUrl(url)}` : errorMessage(error)
}

class ClusterWatcher {
  private readonly options: WatchOptions
  private state = UNKNOWN_CLUSTER
  private readonly names = new NodeNames()
  /** Aborted to cut the current polling delay short. */
  private pollWakeup = new AbortController()
  /** The agent whose events are being followed. */
  private stream: { readonly url: string; readonly abandon: AbortController } | undefined

  constructor(options: WatchOptions) {
    this.options = options
    options.stop.addEventListener('abort', () => this.pollWakeup.abort(), { once: true })
  }

  async listen(): Promise<void> {
    const { chooseAgent, stop } = this.options
    while (!stop.aborted) {
      const url = chooseAgent()
      if (url === undefined) this.update({ error: 'no agent is running' })
      else await this.listenTo(url)
      await abortableSleep(RECONNECT_DELAY_MS, stop)
    }
  }

  private async listenTo(url: string): Promise<void> {
    const { onEvent } = this.options
    this.stream = { url, abandon: new AbortController() }
    const stop = AbortSignal.any([this.options.stop, this.stream.abandon.signal])
    try {
      const lastEventId = await this.findStartEventId(url)
      for await (const streamed of this.followEvents(url, { lastEventId, stop })) {
        const parsed = parseDisplayEvent(streamed.data)
        if (this.options.refreshOnDebug) this.pollWakeup.abort()
        if (parsed === undefined || parsed.level === 'debug') continue
        const event = this.names.resolve(parsed)
        onEvent?.(event)
        this.update({ events: [...this.state.events, event].slice(-MAX_EVENTS) })
        this.pollWakeup.abort()
      }
    } catch (error) {
      // An agent that merely rejects the stream can still be polled.
      if (!stop.aborted && isAgentUnavailable(error))
        this.update({ error: describeFailure(url, error) })
    }
  }

  private followEvents(url: string, options: Partial<FollowAgentOptions>) {
    const { stop } = this.options
    return followAgent({ url, path: '/v1/events', stop, noReconnect: true, ...options })
  }

  /**
   * Returns the event ID to resume from, so that the first agent's recent events are shown. IDs
   * have the form RUN-NUMBER.
   */
  private async findStartEventId(url: string): Promise<string | undefined> {
    if (this.options.includeRecent !== true || this.state.events.length > 0) return undefined
    for await (const { id } of this.followEvents(url, { includeEmptyEvents: true })) {
      const [run = '', number = ''] = id.split('-')
      return `${run}-${Math.max(0, Number(number) - INITIAL_EVENTS)}`
    }
    return undefined
  }

  async poll(): Promise<void> {
    const { stop } = this.options
    while (!stop.aborted) {
      this.pollWakeup = new AbortController()
      await this.refresh()
      await abortableSleep(POLL_INTERVAL_MS, this.pollWakeup.signal)
      await abortableSleep(EVENT_DEBOUNCE_MS, stop)
    }
  }

  private async refresh(): Promise<void> {
    const url = this.options.chooseAgent()
    if (url === undefined) {
      this.update({ error: 'no agent is running' })
      return
    }
    // The event stream of a paused agent stays open, so it does not end by itself.
    if (this.stream?.url !== url) this.stream?.abandon.abort()
    try {
      const status = escapeDeep(
        await callAgent(url, 'GET /v1/status', {}, { signal: this.options.stop }),
      )
      for (const { hostId, name } of status.nodes) this.names.add(hostId, name)
      this.update({ status, agentAddress: shortUrl(url) })
      await this.options.fetchDetails?.(url, status)
      // Clear the error only now: if the agent returns the status but no details, the rest of the
      // view is stale.
      if (this.state.error !== undefined) this.update({ error: undefined })
    } catch (error) {
      this.update({ error: describeFailure(url, error) })
    }
  }

  private update(changes: Partial<WatchedCluster>): void {
    this.state = { ...this.state, ...changes }
    if (!this.options.stop.aborted) this.options.onChange(this.state)
  }
}
