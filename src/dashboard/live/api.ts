/**
 * Sends the dashboard's requests to the agent that served it, with the signed-in user's API token.
 */
import * as v from 'valibot'
import { ClientError } from '../../client/client-error.js'
import { jsonIn, request, type Init, type RequestOptions } from '../../client/request.js'
import {
  questionFor,
  shapeOf,
  type AnswerShape,
  type RouteInput,
  type ApiQuestion,
} from '../../client/question.js'
import type { Route } from '../../client/routes.js'

/** The key of the token in the session storage, which the browser clears when the tab is closed. */
const TOKEN = 'murmur.token'
/** An agent normally responds within a few milliseconds. */
const PATIENCE = 5000

/**
 * Stores the token for all later requests.
 * @param token '' to sign out
 */
export function setToken(token: string): void {
  if (token === '') sessionStorage.removeItem(TOKEN)
  // Replace characters that are invalid in a header. Otherwise no request would be sent, and the
  // token would never be rejected.
  else sessionStorage.setItem(TOKEN, token.replaceAll(/[^ -~]/g, '?'))
}

export function hasToken(): boolean {
  return sessionStorage.getItem(TOKEN) !== null
}

/**
 * Calls a route and validates the response.
 * @throws {ClientError} if the agent rejects the request or does not respond
 */
export async function ask<R extends Route>(
  route: R,
  given: RouteInput<R>,
): Promise<v.InferOutput<AnswerShape<R>>> {
  return v.parse(shapeOf(route), await send(questionFor(route, given)))
}

/**
 * Sends a request and returns the unvalidated JSON.
 * @throws {ClientError} like `ask`
 */
export async function send({
  path,
  ...question
}: ApiQuestion & Pick<RequestOptions, 'headers'>): Promise<unknown> {
  const sent = Date.now()
  const response = await reach(path, question)
  compareClocks(sent, Date.parse(response.headers.get('date') ?? ''))
  return jsonIn(response)
}

/** How far the agent's clock is ahead of the browser's. */
let ahead = 0

/**
 * Returns the current time on the agent's clock, in epoch milliseconds. All times in responses use
 * that clock.
 */
export function agentTime(): number {
  return Date.now() + ahead
}

/**
 * Adjusts `ahead` only as far as a response requires, so that it does not jitter.
 *
 * @param date the response's Date header, which has whole seconds; NaN if it is missing
 */
function compareClocks(sent: number, date: number): void {
  if (!Number.isNaN(date)) ahead = Math.min(Math.max(ahead, date - Date.now()), date + 1000 - sent)
}

/**
 * Sends a request with the token. The response may be a stream.
 * @throws {ClientError} like `ask`
 */
export function reach(path: string, question: RequestOptions): Promise<Response> {
  const token = sessionStorage.getItem(TOKEN)
  const shown = token === null ? {} : { authorization: `Bearer ${token}` }
  const headers = { ...shown, ...question.headers }
  return request('The agent', relative, path, { patience: PATIENCE, ...question, headers })
}

/** Fetches a path relative to the page, because a proxy may serve the page under a path of its own. */
function relative(path: string, { body, ...init }: Init): Promise<Response> {
  return fetch(path.slice(1), { ...init, ...(typeof body === 'string' && { body }) })
}

/** Whether the agent responded with an error, as opposed to not responding. */
export function isRefusal(error: unknown): error is ClientError {
  return error instanceof ClientError && error.status > 0
}

export function sayFailure(error: unknown): string {
  return isRefusal(error) ? `${error.message} ${error.next}` : 'Cannot reach the agent.'
}
