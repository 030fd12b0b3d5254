/**
 * Follows the event stream of one agent. Each event is delivered once and in order, even across
 * reconnects.
 */
import { apiToken } from '../../agent/api/own-token.js'
import { Agents } from '../../client/agents.js'
import type { StreamedEvent } from '../../client/event-parser.js'
import { follow as followAgents, type FollowOptions } from '../../client/follow.js'
import type { CommandContext } from '../command-context.js'
import { failureOf } from './api.js'

export interface FollowedAgent extends Pick<
  FollowOptions,
  'path' | 'all' | 'once' | 'lost' | 'pause' | 'silence'
> {
  readonly url: string
  readonly stop: AbortSignal
  /** Resume after this event ID. */
  readonly last?: string | undefined
}

/** Printed when the agent reports a gap in the event stream. */
export const MISSED =
  'murmur: Some events were missed: the agent no longer has them in its buffer.\n'
const PAUSE_MS = 1000

/** Yields events until Ctrl-C, and prints a warning when the connection is lost. */
export async function* followUntilStopped(
  context: CommandContext,
  what: Pick<FollowedAgent, 'url' | 'path' | 'last' | 'all'>,
): AsyncGenerator<StreamedEvent> {
  const stop = new AbortController()
  const forget = context.onStop(() => stop.abort())
  const lost = ({ message }: Error): void =>
    context.err.write(`murmur: ${message} Retrying; press Ctrl-C to stop.\n`)
  try {
    yield* follow({ ...what, stop: stop.signal, lost })
  } finally {
    forget()
  }
}

/**
 * @throws {CommandFailure} if the first connection fails, or the agent no longer has the events
 *   after the last ID
 */
export async function* follow(following: FollowedAgent): AsyncGenerator<StreamedEvent> {
  const { url, stop, last, pause = PAUSE_MS, ...what } = following
  const agents = new Agents({ urls: [url], token: () => apiToken() })
  const own = { shared: true, own: true, signal: stop, after: last, pause } as const
  try {
    yield* followAgents(agents, { ...what, ...own })
  } catch (thrown) {
    throw failureOf(url, thrown)
  }
}
