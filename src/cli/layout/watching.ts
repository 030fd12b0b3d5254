/**
 * Keeping a picture of the cluster true: it is asked for anew whenever an event arrives, and slowly
 * anyway, and the last events are kept beside it. Which agent is asked may change meanwhile, when
 * the one before is gone.
 */
import { errorText } from '../../base/thrown.js'
import { allShown } from '../../base/shown.js'
import type { ClusterStatus } from '../../cluster/reports/status.js'
import { ask, isUnanswered, shortUrl } from '../client/api.js'
import { follow } from '../client/follow.js'
import { pause } from '../../client/when-aborted.js'
import { readEvent, type ToldEvent } from './event-words.js'

/** The status is asked for so often even without events. */
const SLOW_POLL_MS = 2000
/** Before an agent is chosen again, once a stream of events has ended. */
const RETRY_MS = 500
/**
 * Wait after an event before the status is asked for: events come in bursts, and one answer covers
 * them all.
 */
const BURST_MS = 60
/** Events kept for the picture; the oldest is dropped. */
const EVENTS_KEPT = 50
/** Earlier events that are shown at the start. */
const RECENT = 30

export interface WatchedCluster {
  readonly status: ClusterStatus | undefined
  /** Whom the status came from. */
  readonly from: string
  /** Oldest first, at most EVENTS_KEPT. */
  readonly events: readonly ToldEvent[]
  /** Why nobody answers just now. */
  readonly trouble: string | undefined
}

export interface WatchOptions {
  /** The agent to ask at this moment; undefined when there is none. */
  readonly choose: () => string | undefined
  readonly stop: AbortSignal
  /** Show also what was announced just before. */
  readonly recent?: true
  readonly changed: (seen: WatchedCluster) => void
  /** Asks the same agent for more, each time the status has come. */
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
  /** Ends the present wait of the poll. */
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
      // An agent that only refuses the stream still answers the poll.
      if (!stop.aborted && isUnanswered(thrown))
        this.change({ trouble: describeFailure(url, thrown) })
    }
  }

  /**
   * Where to begin, so that the first agent's latest events are shown too; its ids are RUN-NUMBER.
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
      // Only now: an agent that gives no more than its status leaves the rest of the picture out of date.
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
