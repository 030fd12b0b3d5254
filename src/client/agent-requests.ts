/**
 * Sends requests whose response is a single JSON value, and validates it against the route's
 * schema.
 */
import * as v from 'valibot'
import { assertDefined } from '../base/assert.ts'
import { MAX_TIMER_MS } from '../base/timers.ts'
import { isAgentLocalError, type AgentPool } from './agent-pool.ts'
import { ClientError } from './client-error.ts'
import { validatePathParams } from './request-validation.ts'
import type { WireType } from './api/response-types.ts'
import { readJsonBody, readTextBody } from './request.ts'
import type { TransportResponse } from './response-stream.ts'
import {
  buildHttpRequest,
  getResponseSchema,
  type RouteResponse,
  type RouteInput,
} from './api/route-types.ts'
import type { Schema } from './api/route-declaration.ts'
import type { Route } from './api/routes.ts'

/**
 * The time within which a response must begin, in addition to the request's own timeout for
 * replicas.
 */
const DEFAULT_TIMEOUT_MS = 10_000

const BATCH_ROUTE = 'POST /v1/kv/:keyspace'
type BatchRoute = typeof BATCH_ROUTE

interface AgentCallOptions {
  readonly signal?: AbortSignal | undefined
  /** Returns the JSON body for each attempt, in place of the one in the input. */
  readonly getBody?: () => object
  /** How long the agent may hold its response back. */
  readonly extraTimeoutMs?: number
  /** The agent to try first. */
  readonly preferredUrl?: string | undefined
  /** Called with each agent that the request is meant for. Any response is from the last of them. */
  readonly onAttempt?: (url: string) => void
}

export class AgentRequests {
  private readonly agents: AgentPool
  /** The `timeout` option of the client, in milliseconds. */
  readonly timeout: number | undefined

  constructor(agents: AgentPool, timeout: number | undefined) {
    this.agents = agents
    this.timeout = timeout
  }

  /** Calls any available agent. Only a read is retried if an agent may already have executed it. */
  async callAny<R extends Route>(
    route: R,
    input: RouteInput<R>,
    { signal, getBody, extraTimeoutMs = 0, preferredUrl, onAttempt }: AgentCallOptions = {},
  ): Promise<RouteResponse<R>> {
    const { path, ...options } = this.buildRequest(route, input, extraTimeoutMs)
    const isIdempotent = route.startsWith('GET ')
    const { response } = await this.agents.requestAny(
      path,
      (url) => {
        onAttempt?.(url)
        return { ...options, signal, ...(getBody && { body: JSON.stringify(getBody()) }) }
      },
      isIdempotent,
      preferredUrl,
    )
    return assertResponse(
      getResponseSchema(route, response.status),
      await readJsonBody(response),
      path,
    )
  }

  /**
   * Like `callAny`, for a batch of rows. An agent reports its own overload or missing ring per row
   * rather than for the whole batch, so failover depends on the row results.
   */
  async callBatch(
    input: RouteInput<BatchRoute>,
    signal?: AbortSignal,
  ): Promise<RouteResponse<BatchRoute>> {
    const { path, ...options } = this.buildRequest(BATCH_ROUTE, input)
    let result: RouteResponse<BatchRoute> | undefined
    let unexecuted: ClientError | undefined
    const inspect = async (response: TransportResponse): Promise<void> => {
      result = assertResponse(getResponseSchema(BATCH_ROUTE), await readJsonBody(response), path)
      if (!isBatchUnexecuted(result)) return
      unexecuted = new ClientError({ code: 'kv.busy', message: 'The batch was not executed.' })
      throw unexecuted
    }
    await this.agents
      .requestAny(path, () => ({ ...options, signal }), 'get' in input.body, undefined, inspect)
      .catch((error: unknown) => {
        // If no agent executes the batch, the errors of its rows are its result.
        if (error !== unexecuted) throw error
      })
    return assertDefined(result, 'the result of a batch')
  }

  /** Calls the first configured agent, without failover. */
  async callFirst<R extends Route>(
    route: R,
    input: RouteInput<R>,
    { signal }: Pick<AgentCallOptions, 'signal'> = {},
  ): Promise<RouteResponse<R>> {
    const { path, ...options } = this.buildRequest(route, input)
    const { response } = await this.agents.requestFirst(path, () => ({ ...options, signal }))
    return assertResponse(
      getResponseSchema(route, response.status),
      await readJsonBody(response),
      path,
    )
  }

  /** Fetches the metrics of the first configured agent, which are text rather than JSON. */
  async fetchMetrics(): Promise<string> {
    const { path, ...options } = this.buildRequest('GET /metrics', {})
    return readTextBody((await this.agents.requestFirst(path, () => options)).response)
  }

  private buildRequest<R extends Route>(route: R, input: RouteInput<R>, extraTimeoutMs = 0) {
    validatePathParams(route, input)
    const replicaTimeoutMs = ('timeout' in input && Number(input.timeout)) || 0
    const timeoutMs = Math.min(
      (this.timeout ?? DEFAULT_TIMEOUT_MS + replicaTimeoutMs) + extraTimeoutMs,
      MAX_TIMER_MS,
    )
    return { timeoutMs, readWholeBody: true, ...buildHttpRequest(route, input) } as const
  }
}

/**
 * Whether the agent executed none of the batch for reasons of its own, so that another agent may
 * serve it.
 */
function isBatchUnexecuted({ results }: RouteResponse<BatchRoute>): boolean {
  return (
    results.length > 0 &&
    results.every((each) => 'error' in each && isAgentLocalError({ code: each.error.code ?? '' }))
  )
}

/**
 * Validates a response body and returns it untransformed.
 * @throws {ClientError} `answer.strange` if it does not match the schema
 */
export function assertResponse<S extends Schema>(
  schema: S,
  body: unknown,
  path: string,
): WireType<S>
export function assertResponse(schema: Schema, body: unknown, path: string): unknown {
  const parsed = v.safeParse(schema, body, { abortEarly: true })
  if (parsed.success) return body
  const where = v.getDotPath(parsed.issues[0]) ?? 'response body'
  const message = `Unexpected response to ${path}: ${where} does not match the API schema.`
  throw new ClientError({ code: 'answer.strange', message })
}
