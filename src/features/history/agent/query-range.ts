/** The range of `GET /v1/history`. Its ends are exact instants, or ages on the agent's clock. */
import { errorResponse } from '../../../agent/api/error-response.ts'
import type { HttpResponse } from '../../../agent/api/http-response.ts'
import { DEFAULT_SPAN_MS, parseAge, parseWrittenTime } from '../../../client/time-text.ts'

const ADVICE = 'Give an age such as 90m, or ISO 8601 with a zone, such as 2026-03-01T03:10:00Z.'

export function resolveRange(
  query: { readonly since?: string | undefined; readonly until?: string | undefined },
  now: number,
): { since: number; until: number } | HttpResponse {
  const until = query.until === undefined ? now : parseInstant(query.until, now)
  const since = query.since === undefined ? until - DEFAULT_SPAN_MS : parseInstant(query.since, now)
  if (since <= until) return { since: Math.max(0, since), until }
  const problem = Number.isNaN(since + until)
    ? `\`${Number.isNaN(until) ? 'until' : 'since'}\` is not a time.`
    : "By the agent's clock, the start of the range is after its end."
  return errorResponse(400, 'history.range', problem, ADVICE)
}

/** @returns NaN if the text is invalid */
function parseInstant(text: string, now: number): number {
  const age = parseAge(text)
  if (age !== undefined) return Math.max(0, now - age)
  const { start = NaN, offset = NaN, hasDate = false } = parseWrittenTime(text) ?? {}
  return hasDate ? Math.max(0, start - offset) : NaN
}
