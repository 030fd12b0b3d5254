/**
 * Keeps a view of the cluster up to date. The status is fetched after each event and at a slow
 * interval, and the latest events are retained. If the agent goes away, the watcher may switch to
 * another.
 */
import { errorText } from '../../base/thrown.js'
import { allShown } from '../../base/shown.js'
import type { ClusterStatus } from '../../cluster/reports/status.js'
import { ask, isUnanswered, shortUrl } from '../client/api.js'
import { follow } from '../client/follow.js'
import { pause } from '../../client/when-aborted.js'
import { readEvent, type ToldEvent } from './event-words.js'

const SLOW_POLL_MS = 2000
/** The delay before choosing an agent again after an event stream has ended. */
const RETRY_MS = 500
/**
 * The delay between an event and fetching the status. Events come in bursts, and one response
 * covers a whole burst.
 */
const BURST_MS = 60
const EVENTS_KEPT = 50
/** The number of past events shown at startup. */
const RECENT = 30

export interface WatchedCluster {
  readonly status: ClusterStatus | undefined
  /** The address of the agent that reported the status. */
  readonly from: string
  /** Oldest first, at most `EVENTS_KEPT`. */
  readonly events: readonly ToldEvent[]
  /** Why the view is out of date. Undefined while an agent responds. */
  readonly trouble: string | undefined
}

export interface WatchOptions {
  /** Returns the URL of the agent to query now, or undefined if none is running. */
  readonly choose: () => string | undefined
  readonly stop: AbortSignal
  /** Whether to also show the events from just before the watch began. */
  readonly recent?: true
  readonly changed: (seen: WatchedCluster) => void
  /** Fetches further data from the same agent after each status response. */
  readonly beside?: (url: string, status: ClusterStatus) => Promise<void>
  readonly heard?: (event: ToldEvent) => void
}

export async function watchCluster(watching: WatchOptions): Promise<void> {
  const watcher = new Watcher(watching)
  await Promise.all([watcher.listen(), watcher.poll()])
}

/** A short reason for the status line. The full error would add advice that does not fit there. */
function describeFailure(url: string, thrown: unknown): string {
  return isUnanswered(thrown) ? `no valid response from ${shortUrl(url)}` : errorText(thrown)
}

class Watcher {
  private readonly watching: WatchOptions
  private seen: WatchedCluster = { status: undefined, from: '', events: [], trouble: undefined }
  /** Aborted to cut the current polling delay short. */
  private bell = new AbortController()

  constructor(watching: WatchOptions) {
    this.watching = watching
    watching.stop.addEventListener('abort', () => this.bell.abort(), { once: true })
  }

  async listen(): Promise<void> {
    const { choose, stop } = this.watching
    while (!stop.aborted) {
      const url = choose()
      if (url === undefined) this.change({ trouble: 'no agent is running' })
      else await this.listenTo(url)
      await pause(RETRY_MS, stop)
    }
  }

  private async listenTo(url: string): Promise<void> {
    const { stop, heard } = this.watching
    try {
      const last = await this.beginning(url)
      for await (const arrival of follow({ url, path: '/v1/events', stop, last, once: true })) {
        const event = readEvent(arrival.data)
        if (event === undefined || event.level === 'debug') continue
        heard?.(event)
        this.change({ events: [...this.seen.events, event].slice(-EVENTS_KEPT) })
        this.bell.abort()
      }
    } catch (thrown) {
      // An agent that merely rejects the stream can still be polled.
      if (!stop.aborted && isUnanswered(thrown))
        this.change({ trouble: describeFailure(url, thrown) })
    }
  }

  /**
   * Returns the event ID to resume from, so that the first agent's recent events are shown. IDs
   * have the form RUN-NUMBER.
   */
  private async beginning(url: string): Promise<string | undefined> {
    if (this.watching.recent !== true || this.seen.events.length > 0) return undefined
    for await (const { id } of follow({
      url,
      path: '/v1/events',
      stop: this.watching.stop,
      once: true,
      all: true,
    })) {
      const [run = '', number = ''] = id.split('-')
      return `${run}-${Math.max(0, Number(number) - RECENT)}`
    }
    return undefined
  }

  async poll(): Promise<void> {
    const { stop } = this.watching
    while (!stop.aborted) {
      this.bell = new AbortController()
      await this.refresh()
      await pause(SLOW_POLL_MS, this.bell.signal)
      await pause(BURST_MS, stop)
    }
  }

  private async refresh(): Promise<void> {
    const url = this.watching.choose()
    if (url === undefined) {
      this.change({ trouble: 'no agent is running' })
      return
    }
    try {
      const status = allShown(await ask(url, 'GET /v1/status', {}, { signal: this.watching.stop }))
      this.change({ status, from: shortUrl(url) })
      await this.watching.beside?.(url, status)
      // Clear the error only now: if the agent returns the status but no details, the rest of the
      // view is stale.
      if (this.seen.trouble !== undefined) this.change({ trouble: undefined })
    } catch (thrown) {
      this.change({ trouble: describeFailure(url, thrown) })
    }
  }

  private change(part: Partial<WatchedCluster>): void {
    this.seen = { ...this.seen, ...part }
    if (!this.watching.stop.aborted) this.watching.changed(this.seen)
  }
}
