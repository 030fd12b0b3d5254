/** Following a stream of server-sent events, from agent to agent or of one alone. */
import { isOwnLack, type Agents, type QuestionTo } from './agents.js'
import { ClientError } from './client-error.js'
import { EventParser, type StreamedEvent } from './event-parser.js'
import { textOf } from './open-text.js'
import { pause } from './when-aborted.js'

export interface FollowOptions {
  readonly path: string
  /** Begin after this id. */
  readonly after?: string | undefined
  readonly signal?: AbortSignal | undefined
  /**
   * Whether an id means the same to all agents; otherwise only the agent that gave it can go on
   * after it.
   */
  readonly shared: boolean
  /** The stream is about the first agent that was named: no other is asked. */
  readonly own?: true
  /** Give also events without data: their id says from where a stream can resume. */
  readonly all?: boolean | undefined
  /** A lost connection ends the stream: whoever follows chooses another agent. */
  readonly once?: true
  /** Told each time the connection is lost, before it is tried again. */
  readonly lost?: ((why: ClientError) => void) | undefined
  /** Milliseconds between attempts. */
  readonly pause?: number | undefined
  /** Milliseconds without a word after which an agent is taken to be gone. */
  readonly silence?: number | undefined
}

/** An agent is taken to be gone after so long without a word: it says something every 15 s. */
const SILENCE_MS = 40_000
/** Until an agent must have begun to answer. */
const PATIENCE_MS = 5000
/** Between two attempts to connect. */
const PAUSE_MS = 200

/**
 * Each event once and in order. Where another agent goes on that does not know the ids of the one
 * before, an arrival `gap` comes first.
 *
 * @throws {ClientError} when nobody answers at first, and for a refusal that stays
 */
export async function* follow(
  agents: Agents,
  following: FollowOptions,
): AsyncGenerator<StreamedEvent> {
  const { path, signal, shared, own, all, lost } = following
  let last = following.after
  let at: string | undefined
  while (signal?.aborted !== true) {
    let body: Response['body'] | undefined
    try {
      const [from, before] = [last, at]
      const question: QuestionTo = (url) => {
        const headers: Record<string, string> = { accept: 'text/event-stream' }
        if (from !== undefined && (shared || before === undefined || before === url))
          headers['last-event-id'] = from
        return { headers, signal, patience: PATIENCE_MS }
      }
      const { url, response } = await (own === true
        ? agents.first(path, question)
        : agents.any(path, question, true, at))
      body = response.body
      if (!shared && at !== undefined && at !== url) yield gapAfter(last)
      at = url
      const parser = new EventParser()
      for await (const text of textOf(response, following.silence ?? SILENCE_MS)) {
        // A stream may outlast all agents that were known when it began.
        if (own !== true) void agents.learn(url)
        for (const arrival of parser.feed(text)) {
          // One piece may have hundreds of events, and whoever follows may take long over each.
          if (isOver(signal)) return
          if (arrival.id !== '') last = arrival.id
          if (arrival.data !== '' || all === true) yield arrival
        }
      }
      const message = `${url} closed the event stream.`
      throw new ClientError({ code: 'agent.silent', message })
    } catch (error) {
      if (isOver(signal)) return
      const passes = error instanceof ClientError && isPassing(error)
      if (!passes || at === undefined || following.once === true) throw error
      lost?.(error)
    } finally {
      // Whoever stops at a gap has not begun to read it.
      if (body?.locked === false) body.cancel().catch(() => undefined)
    }
    await pause(following.pause ?? PAUSE_MS, signal)
  }
}

/** Whether an error may pass by itself: nobody answers, or the agent stops, has no room or is in no ring yet. */
function isPassing(error: ClientError): boolean {
  const { status } = error
  return status === 0 || status === 408 || status >= 500 || isOwnLack(error)
}

/** Read again: it may have been aborted meanwhile. */
function isOver(signal: AbortSignal | undefined): boolean {
  return signal?.aborted === true
}

function gapAfter(last: string | undefined): StreamedEvent {
  const data = JSON.stringify({ event: 'gap', after: last ?? null, from: null })
  return { id: '', kind: 'gap', data }
}
