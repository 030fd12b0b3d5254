/**
 * Sends requests whose response is a single JSON value, and validates it against the route's
 * schema.
 */
import * as v from 'valibot'
import { isOwnLack, type Agents } from './agents.js'
import { ClientError } from './client-error.js'
import { checkNames } from './fitting.js'
import type { AnswerOf } from './known.js'
import { jsonIn } from './request.js'
import { questionFor, shapeOf, type RouteAnswer, type RouteInput } from './question.js'
import type { Shape } from './route.js'
import type { Route } from './routes.js'

/**
 * The time within which a response must begin, in addition to the request's own timeout for
 * replicas.
 */
const TIMEOUT_MS = 10_000
/** A timer with a longer delay fires immediately. */
const LONGEST_MS = 2 ** 31 - 1

const BATCH = 'POST /v1/kv/:keyspace'
type Batch = typeof BATCH

export class AgentRequests {
  private readonly agents: Agents
  /** The `timeout` option of the client, in milliseconds. */
  readonly timeout: number | undefined

  constructor(agents: Agents, timeout: number | undefined) {
    this.agents = agents
    this.timeout = timeout
  }

  /** Calls any available agent. Only a read is retried if an agent may already have executed it. */
  async any<R extends Route>(route: R, given: RouteInput<R>): Promise<RouteAnswer<R>> {
    const { path, ...question } = this.questionOf(route, given)
    const { response } = await this.agents.any(path, () => question, route.startsWith('GET '))
    return parsed(shapeOf(route, response.status), await jsonIn(response), path)
  }

  /**
   * Like `any`, for a batch of rows. An agent reports its own overload or missing ring per row
   * rather than for the whole batch, so failover depends on the row results.
   */
  async batch(given: RouteInput<Batch>): Promise<RouteAnswer<Batch>> {
    const { path, ...question } = this.questionOf(BATCH, given)
    const again = 'get' in given.body
    /** Bounded by the known agents. */
    const tried = new Set<string>()
    for (let first: string | undefined; ;) {
      const { url, response } = await this.agents.any(path, () => question, again, first)
      const answer = parsed(shapeOf(BATCH), await jsonIn(response), path)
      first = isUndone(answer) ? this.agents.next(tried.add(url)) : undefined
      if (first === undefined) return answer
      tried.add(first)
    }
  }

  /** Calls the first configured agent, without failover. */
  async own<R extends Route>(route: R, given: RouteInput<R>): Promise<RouteAnswer<R>> {
    const { path, ...question } = this.questionOf(route, given)
    const { response } = await this.agents.first(path, () => question)
    return parsed(shapeOf(route, response.status), await jsonIn(response), path)
  }

  /** Fetches the metrics of the first configured agent, which are text rather than JSON. */
  async metrics(): Promise<string> {
    const { path, ...question } = this.questionOf('GET /metrics', {})
    return (await this.agents.first(path, () => question)).response.text()
  }

  private questionOf<R extends Route>(route: R, given: RouteInput<R>) {
    checkNames(route, given)
    const replicas = ('timeout' in given && Number(given.timeout)) || 0
    const patience = Math.min(this.timeout ?? TIMEOUT_MS + replicas, LONGEST_MS)
    return { patience, whole: true, ...questionFor(route, given) } as const
  }
}

/**
 * Whether the agent executed none of the batch for reasons of its own, so that another agent may
 * serve it.
 */
function isUndone({ results }: RouteAnswer<Batch>): boolean {
  return (
    results.length > 0 &&
    results.every((each) => 'error' in each && isOwnLack({ code: each.error.code ?? '' }))
  )
}

/**
 * Validates a response body and returns it untransformed.
 * @throws {ClientError} `answer.strange` if it does not match the schema
 */
export function parsed<S extends Shape>(shape: S, body: unknown, path: string): AnswerOf<S>
export function parsed(shape: Shape, body: unknown, path: string): unknown {
  const read = v.safeParse(shape, body, { abortEarly: true })
  if (read.success) return body
  const where = v.getDotPath(read.issues[0]) ?? 'response body'
  const message = `Unexpected response to ${path}: ${where} does not match the API schema.`
  throw new ClientError({ code: 'answer.strange', message })
}
