/** Asks an agent for the cluster's history. */
import { callAgentWithBody } from '../client/api.ts'
import { resolveTargetUrl } from '../client/target.ts'
import type { CommandContext } from '../command-context.ts'
import { CommandFailure } from '../failure.ts'
import { resolveTimeRange } from '../time-range.ts'

/** The agent asks others for up to half a minute, and may have to finish earlier requests first. */
const TIMEOUT_MS = 120_000

interface HistoryRequest {
  readonly api?: string | undefined
  readonly node?: string | undefined
  /** As the user typed them. */
  readonly since?: string | undefined
  readonly until?: string | undefined
}

/** @throws {CommandFailure} if a time is invalid, or the agent cannot be asked */
export async function fetchHistory(request: HistoryRequest, context: CommandContext) {
  const { api, node } = request
  const { forAgent, exact } = resolveTimeRange(request, context.wallTime())
  const url = resolveTargetUrl(api, context)
  const ask = (range: typeof exact) =>
    callAgentWithBody(url, 'GET /v1/history', { node, ...range }, { timeoutMs: TIMEOUT_MS })
  return ask(forAgent).catch((error: unknown) => {
    // An agent of 0.14.0 takes no age.
    if (error instanceof CommandFailure && error.code === 'history.range') return ask(exact)
    throw error
  })
}
