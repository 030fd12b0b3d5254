/** Following the events of one agent: each is given once and in order, also over a broken connection. */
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
  /** Begin after this id. */
  readonly last?: string | undefined
}

/** Said in place of an event where the agent tells that some are missing. */
export const MISSED =
  'murmur: Some events were missed: the agent no longer has them in its buffer.\n'
/** Between two attempts to connect. */
const PAUSE_MS = 1000

/** Follows until Ctrl-C, and says so when the connection is lost. */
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

/** @throws {CommandFailure} when the first attempt fails, or what follows the last id is gone */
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
