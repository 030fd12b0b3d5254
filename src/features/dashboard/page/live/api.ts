/**
 * Sends the dashboard's requests to the agent that served it, with the signed-in user's API token.
 */
import * as v from 'valibot'
import { ClientError } from '../../../../client/client-error.ts'
import {
  readJsonBody,
  sendHttpRequest,
  type TransportInit,
  type RequestOptions,
} from '../../../../client/request.ts'
import type { TransportResponse } from '../../../../client/response-stream.ts'
import {
  buildHttpRequest,
  getResponseSchema,
  type ResponseSchema,
  type RouteInput,
  type HttpRequestSpec,
} from '../../../../client/api/route-types.ts'
import type { Route } from '../../../../client/api/routes.ts'

/** The key of the token in the session storage, which the browser clears when the tab is closed. */
const TOKEN_STORAGE_KEY = 'murmur.token'
/** An agent normally responds within a few milliseconds. */
export const RESPONSE_TIMEOUT_MS = 5000

/**
 * Stores the token for all later requests.
 * @param token '' to sign out
 */
export function setToken(token: string): void {
  if (token === '') sessionStorage.removeItem(TOKEN_STORAGE_KEY)
  // Replace characters that are invalid in a header. Otherwise no request would be sent, and the
  // token would never be rejected.
  else sessionStorage.setItem(TOKEN_STORAGE_KEY, token.replaceAll(/[^ -~]/g, '?'))
}

export function hasToken(): boolean {
  return sessionStorage.getItem(TOKEN_STORAGE_KEY) !== null
}

/**
 * Calls a route and validates the response.
 * @throws {ClientError} if the agent rejects the request or does not respond
 */
export async function callApi<R extends Route>(
  route: R,
  input: RouteInput<R>,
  options: Pick<RequestOptions, 'signal' | 'timeoutMs'> = {},
): Promise<v.InferOutput<ResponseSchema<R>>> {
  return v.parse(
    getResponseSchema(route),
    await sendJsonRequest({ ...buildHttpRequest(route, input), ...options }),
  )
}

/**
 * Sends a request and returns the unvalidated JSON.
 * @throws {ClientError} like `callApi`
 */
export async function sendJsonRequest({
  path,
  ...options
}: HttpRequestSpec & Pick<RequestOptions, 'headers' | 'signal' | 'timeoutMs'>): Promise<unknown> {
  const sentAt = Date.now()
  const response = await sendAuthorized(path, options)
  updateClockOffset(sentAt, Date.parse(response.headers.get('date') ?? ''))
  return readJsonBody(response)
}

/** How far the agent's clock is ahead of the browser's. */
let clockOffsetMs = 0

/**
 * Returns the current time on the agent's clock, in epoch milliseconds. All times in responses use
 * that clock.
 */
export function getAgentTime(): number {
  return Date.now() + clockOffsetMs
}

/**
 * Adjusts `clockOffsetMs` only as far as a response requires, so that it does not jitter.
 *
 * @param date the response's Date header, which has whole seconds; NaN if it is missing
 */
function updateClockOffset(sentAt: number, date: number): void {
  if (!Number.isNaN(date))
    clockOffsetMs = Math.min(Math.max(clockOffsetMs, date - Date.now()), date + 1000 - sentAt)
}

/**
 * Sends a request with the token. The response may be a stream.
 * @throws {ClientError} like `callApi`
 */
export function sendAuthorized(path: string, options: RequestOptions): Promise<TransportResponse> {
  const token = sessionStorage.getItem(TOKEN_STORAGE_KEY)
  const authHeader = token === null ? {} : { authorization: `Bearer ${token}` }
  const headers = { ...authHeader, ...options.headers }
  return sendHttpRequest('The agent', fetchRelative, path, {
    timeoutMs: RESPONSE_TIMEOUT_MS,
    ...options,
    headers,
  })
}

/**
 * Fetches a path relative to the page, because a proxy may serve the page under a path of its own.
 */
function fetchRelative(path: string, { body, ...init }: TransportInit): Promise<Response> {
  return fetch(path.slice(1), { ...init, ...(typeof body === 'string' && { body }) })
}

/** Whether the agent responded with an error, as opposed to not responding. */
export function isErrorResponse(error: unknown): error is ClientError {
  return error instanceof ClientError && error.status > 0
}

export function formatRequestError(error: unknown): string {
  return isErrorResponse(error) ? `${error.message} ${error.next}` : 'Cannot reach the agent.'
}
