/**
 * Follows a stream of server-sent events, reconnecting to the same agent or failing over to
 * another.
 */
import { isAgentLocalError, type AgentPool, type RequestFactory } from './agent-pool.js'
import { ClientError } from './client-error.js'
import { EventParser, type StreamedEvent } from './event-parser.js'
import { streamText } from './response-stream.js'
import { abortableSleep } from './when-aborted.js'

export interface FollowOptions {
  readonly path: string
  /** Resume after this event ID. */
  readonly after?: string | undefined
  readonly signal?: AbortSignal | undefined
  /**
   * Whether event IDs are valid on all agents. Otherwise only the agent that issued an ID can
   * resume from it.
   */
  readonly shared: boolean
  /** Use only the first configured agent, because the stream is about that agent. */
  readonly own?: true
  /** Also yield events without data, whose IDs serve as resume points. */
  readonly all?: boolean | undefined
  /**
   * Fail on a lost connection instead of reconnecting, so that the caller can choose another agent.
   */
  readonly once?: true
  /** Called whenever the connection is lost, before reconnecting. */
  readonly onDisconnect?: ((why: ClientError) => void) | undefined
  /** Milliseconds between connection attempts. */
  readonly pause?: number | undefined
  /** Milliseconds without data after which the agent is considered gone. */
  readonly silence?: number | undefined
}

/** An agent is considered gone after this long without data. It sends a keepalive every 15 s. */
const IDLE_TIMEOUT_MS = 40_000
const RESPONSE_TIMEOUT_MS = 5000
const RECONNECT_DELAY_MS = 200

// ANCHOR: follow
/**
 * Yields each event once and in order. After failing over to an agent that does not know the
 * previous IDs, it first yields a `gap` event.
 *
 * @throws {ClientError} if the first connection fails, or on a permanent error
 */
export async function* followEventStream(
  agents: AgentPool,
  options: FollowOptions,
): AsyncGenerator<StreamedEvent> {
  const { path, signal, shared, own, all, onDisconnect } = options
  let last = options.after
  let currentUrl: string | undefined
  while (signal?.aborted !== true) {
    let body: Response['body'] | undefined
    try {
      const [from, before] = [last, currentUrl]
      const buildRequest: RequestFactory = (url) => {
        const headers: Record<string, string> = { accept: 'text/event-stream' }
        if (from !== undefined && (shared || before === undefined || before === url))
          headers['last-event-id'] = from
        return { headers, signal, patience: RESPONSE_TIMEOUT_MS }
      }
      const { url, response } = await (own === true
        ? agents.requestFirst(path, buildRequest)
        : agents.requestAny(path, buildRequest, true, currentUrl))
      body = response.body
      if (!shared && currentUrl !== undefined && currentUrl !== url) yield createGapEvent(last)
      currentUrl = url
      const parser = new EventParser()
      for await (const text of streamText(response, options.silence ?? IDLE_TIMEOUT_MS)) {
        // Keep discovering, because a stream may outlive all agents that were known when it began.
        if (own !== true) void agents.discoverPeers(url)
        for (const event of parser.feed(text)) {
          // One chunk may hold hundreds of events, and the consumer may be slow on each.
          if (isAborted(signal)) return
          if (event.id !== '') last = event.id
          if (event.data !== '' || all === true) yield event
        }
      }
      const message = `${url} closed the event stream.`
      throw new ClientError({ code: 'agent.silent', message })
    } catch (error) {
      if (isAborted(signal)) return
      const canRetry = error instanceof ClientError && isTransient(error)
      if (!canRetry || currentUrl === undefined || options.once === true) throw error
      onDisconnect?.(error)
    } finally {
      // A consumer that stops at a `gap` event leaves the body unread.
      if (body?.locked === false) body.cancel().catch(() => undefined)
    }
    await abortableSleep(options.pause ?? RECONNECT_DELAY_MS, signal)
  }
}
// ANCHOR_END: follow

/**
 * Whether a retry may succeed: the agent is unreachable, shutting down, overloaded or not in a ring
 * yet.
 */
function isTransient(error: ClientError): boolean {
  const { status } = error
  return status === 0 || status === 408 || status >= 500 || isAgentLocalError(error)
}

/**
 * A function rather than an inline test, because the signal may have aborted since it was last
 * checked.
 */
function isAborted(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true
}

function createGapEvent(last: string | undefined): StreamedEvent {
  const data = JSON.stringify({ event: 'gap', after: last ?? null, from: null })
  return { id: '', kind: 'gap', data }
}
