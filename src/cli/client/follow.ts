/**
 * Follows the event stream of one agent. Each event is delivered once and in order, even across
 * reconnects.
 */
import { apiToken } from '../../agent/api/api-headers.ts'
import { AgentPool } from '../../client/agent-pool.ts'
import type { StreamedEvent } from '../../client/event-parser.ts'
import { followEventStream as followAgents, type FollowOptions } from '../../client/follow.ts'
import type { CommandContext } from '../command-context.ts'
import { toCommandFailure } from './api.ts'

export interface FollowAgentOptions extends Pick<
  FollowOptions,
  | 'path'
  | 'includeEmptyEvents'
  | 'noReconnect'
  | 'onDisconnect'
  | 'reconnectDelayMs'
  | 'idleTimeoutMs'
> {
  readonly url: string
  readonly stop: AbortSignal
  /** Resume after this event ID. */
  readonly lastEventId?: string | undefined
}

/** Printed when the agent reports a gap in the event stream. */
export const MISSED_EVENTS_WARNING =
  'murmur: Some events were missed: the agent no longer has them in its buffer.\n'
const RECONNECT_DELAY_MS = 1000

/** Yields events until Ctrl-C, and prints a warning when the connection is lost. */
export async function* followUntilStopped(
  context: CommandContext,
  followOptions: Pick<FollowAgentOptions, 'url' | 'path' | 'lastEventId' | 'includeEmptyEvents'>,
): AsyncGenerator<StreamedEvent> {
  const stop = new AbortController()
  const removeStopHandler = context.onStop(() => stop.abort())
  const warnOfDisconnect = ({ message }: Error): void =>
    context.err.write(`murmur: ${message} Retrying; press Ctrl-C to stop.\n`)
  try {
    yield* followAgent({ ...followOptions, stop: stop.signal, onDisconnect: warnOfDisconnect })
  } finally {
    removeStopHandler()
  }
}

/**
 * @throws {CommandFailure} if the first connection fails, or the agent no longer has the events
 *   after the last ID
 */
export async function* followAgent(options: FollowAgentOptions): AsyncGenerator<StreamedEvent> {
  const { url, stop, lastEventId, reconnectDelayMs = RECONNECT_DELAY_MS, ...what } = options
  const agents = new AgentPool({ urls: [url], token: () => apiToken() })
  const streamOptions = {
    hasClusterWideIds: true,
    firstAgentOnly: true,
    signal: stop,
    after: lastEventId,
    reconnectDelayMs,
  } as const
  try {
    yield* followAgents(agents, { ...what, ...streamOptions })
  } catch (error) {
    throw toCommandFailure(url, error)
  }
}
