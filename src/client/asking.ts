/** Questions whose answers are one JSON value, as the route declares it. */
import * as v from 'valibot'
import { isOwnLack, type Agents } from './agents.js'
import { ClientError } from './client-error.js'
import { checkNames } from './fitting.js'
import type { AnswerOf } from './known.js'
import { jsonIn } from './request.js'
import { questionFor, shapeOf, type RouteAnswer, type RouteInput } from './question.js'
import type { Shape } from './route.js'
import type { Route } from './routes.js'

/** Until an agent must have begun to answer, beyond the time that the request gives it for its replicas. */
const TIMEOUT_MS = 10_000
/** A timer that is set for longer fires at once. */
const LONGEST_MS = 2 ** 31 - 1

const BATCH = 'POST /v1/kv/:keyspace'
type Batch = typeof BATCH

export class AgentRequests {
  private readonly agents: Agents
  /** As the program gave it. */
  readonly timeout: number | undefined

  constructor(agents: Agents, timeout: number | undefined) {
    this.agents = agents
    this.timeout = timeout
  }

  /** Whoever answers. Only a read is repeated where an agent has perhaps done it. */
  async any<R extends Route>(route: R, given: RouteInput<R>): Promise<RouteAnswer<R>> {
    const { path, ...question } = this.questionOf(route, given)
    const { response } = await this.agents.any(path, () => question, route.startsWith('GET '))
    return parsed(shapeOf(route, response.status), await jsonIn(response), path)
  }

  /** As `any`. An agent does not refuse a batch for what it lacks itself, but each of its rows. */
  async batch(given: RouteInput<Batch>): Promise<RouteAnswer<Batch>> {
    const { path, ...question } = this.questionOf(BATCH, given)
    const again = 'get' in given.body
    /** Bounded by the agents that are known. */
    const tried = new Set<string>()
    for (let first: string | undefined; ;) {
      const { url, response } = await this.agents.any(path, () => question, again, first)
      const answer = parsed(shapeOf(BATCH), await jsonIn(response), path)
      first = isUndone(answer) ? this.agents.next(tried.add(url)) : undefined
      if (first === undefined) return answer
      tried.add(first)
    }
  }

  /** The first agent that was named, and no other. */
  async own<R extends Route>(route: R, given: RouteInput<R>): Promise<RouteAnswer<R>> {
    const { path, ...question } = this.questionOf(route, given)
    const { response } = await this.agents.first(path, () => question)
    return parsed(shapeOf(route, response.status), await jsonIn(response), path)
  }

  /** What that agent measures, which is no JSON. */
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

/** Whether the agent has done nothing of a batch, and another one may. */
function isUndone({ results }: RouteAnswer<Batch>): boolean {
  return (
    results.length > 0 &&
    results.every((each) => 'error' in each && isOwnLack({ code: each.error.code ?? '' }))
  )
}

/** @throws {ClientError} answer.strange */
export function parsed<S extends Shape>(shape: S, body: unknown, path: string): AnswerOf<S>
export function parsed(shape: Shape, body: unknown, path: string): unknown {
  const read = v.safeParse(shape, body, { abortEarly: true })
  if (read.success) return body
  const where = v.getDotPath(read.issues[0]) ?? 'response body'
  const message = `Unexpected response to ${path}: ${where} does not match the API schema.`
  throw new ClientError({ code: 'answer.strange', message })
}
