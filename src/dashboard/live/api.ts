/** Requests of the page to the agent that served it, with the token of the user who signed in. */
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
/** Milliseconds after which an agent counts as silent; it answers in a few. */
const PATIENCE = 5000

/** Keeps the token for all later requests. @param token '' to forget it */
export function setToken(token: string): void {
  if (token === '') sessionStorage.removeItem(TOKEN)
  // With a character that no header can hold, no request would be sent, and none be refused.
  else sessionStorage.setItem(TOKEN, token.replaceAll(/[^ -~]/g, '?'))
}

export function hasToken(): boolean {
  return sessionStorage.getItem(TOKEN) !== null
}

/** The checked answer to a question. @throws {ClientError} where the agent refuses, or does not answer */
export async function ask<R extends Route>(
  route: R,
  given: RouteInput<R>,
): Promise<v.InferOutput<AnswerShape<R>>> {
  return v.parse(shapeOf(route), await send(questionFor(route, given)))
}

/** The answer as it came. @throws {ClientError} as `ask` */
export async function send({
  path,
  ...question
}: ApiQuestion & Pick<RequestOptions, 'headers'>): Promise<unknown> {
  const sent = Date.now()
  const response = await reach(path, question)
  compareClocks(sent, Date.parse(response.headers.get('date') ?? ''))
  return jsonIn(response)
}

/** Milliseconds by which the clock of the agent is ahead of that of this browser. */
let ahead = 0

/** Epoch milliseconds by the clock of the agent, which has made all times in its answers. */
export function agentTime(): number {
  return Date.now() + ahead
}

/**
 * Corrects `ahead` no more than an answer demands, so that it does not jump with each of them.
 *
 * @param date when the agent answered, cut down to a whole second; NaN where it does not say
 */
function compareClocks(sent: number, date: number): void {
  if (!Number.isNaN(date)) ahead = Math.min(Math.max(ahead, date - Date.now()), date + 1000 - sent)
}

/** One request with the token; its answer may be a stream. @throws {ClientError} as `ask` */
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

/** Whether the agent has answered, and refused. */
export function isRefusal(error: unknown): error is ClientError {
  return error instanceof ClientError && error.status > 0
}

/** An error in a sentence. */
export function sayFailure(error: unknown): string {
  return isRefusal(error) ? `${error.message} ${error.next}` : 'Cannot reach the agent.'
}
