/** Asks an agent for the cluster's history. */
import { callAgentWithBody } from '../client/api.ts'
import { resolveTargetUrl } from '../client/target.ts'
import type { CommandContext } from '../command-context.ts'
import { resolveTimeRange } from '../time-range.ts'

/** The agent asks others for up to half a minute, and may have to finish earlier requests first. */
const TIMEOUT_MS = 120_000

interface HistoryRequest {
  readonly api?: string | undefined
  readonly node?: string | undefined
  /** As the user typed them. */
  readonly since?: string | undefined
  readonly until?: string | undefined
  readonly only?: 'pauses'
}

/** @throws {CommandFailure} if a time is invalid, or the agent cannot be asked */
export function fetchHistory(request: HistoryRequest, context: CommandContext) {
  const { api, node, only } = request
  const input = { node, only, ...resolveTimeRange(request, context.wallTime()) }
  const url = resolveTargetUrl(api, context)
  return callAgentWithBody(url, 'GET /v1/history', input, { timeoutMs: TIMEOUT_MS })
}
