/**
 * `/v1/kv`: the built-in key-value store. PUT, GET and DELETE access one row, and POST a batch.
 * Each response includes the row's timestamp. A client that passes the latest timestamp it has seen
 * to its next write is guaranteed a later one.
 */
import * as v from 'valibot'
import { decodeText, withBody } from '../../../agent/api/body.ts'
import { MAX_IN_FLIGHT_ROW_BYTES } from '../core/row.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import type { RouteRequest, Handlers } from '../../../agent/api/route-handler.ts'
import type { Throughput } from '../../../agent/api/responses/throughput.ts'
import { startTimer } from '../../../agent/system/clock.ts'
import { ByteSemaphore } from '../../../base/collections/byte-semaphore.ts'
import type { Route } from '../../../client/api/routes.ts'
import type { KeyValue } from '../core/requests/key-value.ts'
import { READ_AHEAD_BYTES } from './batch-reads.ts'
import { serveIndependentWrites } from './independent-writes.ts'
import type { KvSources } from './kv-sources.ts'
import { serveBatch } from './row-batches.ts'
import { ROW_TOO_LONG, BATCH_TOO_LONG, BUSY, rejectKvDisabled } from './row-errors.ts'
import { parseRowQuery, type RowQuery } from './row-query.ts'
import { RowSlicer } from './row-slicer.ts'
import { putRow, getRow, getReplicas } from './single-rows.ts'
import { getWriteCost, MAX_BATCH_COST, type RowLimits } from './write-admission.ts'
import { refuseOnApplicationHost } from '../../../operations/guards/application-host.ts'
import { errorResponse } from '../../../agent/api/error-response.ts'

/** Memory reserved for a row before it is read and its size is known. Most rows are smaller. */
const ESTIMATED_ROW_BYTES: number = 64 * 1024
/** Limit on the total size of batch results that clients have not consumed yet. */
export const MAX_UNSENT_BATCH_BYTES = 128 * 1024 * 1024

/** Parsing this much of a batch takes about as long as starting one row. */
const PARSED_BYTES_PER_ROW = 512

const ErrorSchema = v.object({ code: v.string() })

type SingleRowRoute = Extract<Route, `${string} /v1/kv/:keyspace/:key`>
type BatchRequest = Pick<
  RouteRequest<'POST /v1/kv/:keyspace'>,
  'request' | 'response' | 'params' | 'query'
>

export function createKvHandlers(sources: KvSources, throughput: Throughput) {
  const api = new RowApi(sources, throughput)
  return {
    'GET /v1/kv/:keyspace/:key': (request) => api.handleSingleRow(request),
    'PUT /v1/kv/:keyspace/:key': (request) => api.handleSingleRow(request),
    'DELETE /v1/kv/:keyspace/:key': (request) => api.handleSingleRow(request),
    'POST /v1/kv/:keyspace': (request) => api.handleBatch(request),
    'POST /v1/kv/:keyspace/writes': (request) => api.handleIndependentWrites(request),
    'GET /v1/kv/:keyspace/:key/replicas': (request) => api.handleReplicas(request),
  } satisfies Partial<Handlers>
}

/** Admits row requests within the memory limits, and records their latency and outcome. */
class RowApi {
  private readonly sources: KvSources
  private readonly throughput: Throughput
  /** Separate budgets, so that clients that stop reading cannot block other requests. */
  private readonly limits: RowLimits = {
    inProgress: new ByteSemaphore(MAX_IN_FLIGHT_ROW_BYTES, startTimer, {
      now: () => performance.now(),
    }),
    unconsumed: new ByteSemaphore(MAX_UNSENT_BATCH_BYTES, startTimer),
    slicer: new RowSlicer(startTimer),
  }

  constructor(sources: KvSources, throughput: Throughput) {
    this.sources = sources
    this.throughput = throughput
  }

  async handleSingleRow(routeRequest: RouteRequest<SingleRowRoute>): Promise<HttpResponse> {
    const startedAt = performance.now()
    const { params, request, response } = routeRequest
    const isRead = request.method === 'GET' || request.method === 'HEAD'
    const serve = (body: Uint8Array | HttpResponse | null) =>
      this.withRowQuery(routeRequest, (kv, rowQuery) => {
        if (body instanceof HttpResponse) return body
        return this.limits.inProgress.runWithPermit(
          isRead ? ESTIMATED_ROW_BYTES : getWriteCost(body?.length ?? 0, 1),
          () =>
            isRead ? getRow(kv, rowQuery, params.key) : putRow(kv, rowQuery, params.key, body),
        )
      })
    const result = await (request.method === 'PUT'
      ? withBody(request, response, ROW_TOO_LONG, serve)
      : serve(null))
    this.throughput.recordRequest(isRead ? 'read' : 'write', startedAt)
    return this.countResponse(result ?? BUSY)
  }

  handleBatch(routeRequest: BatchRequest): Promise<HttpResponse> {
    const startedAt = performance.now()
    return this.admitBatch(routeRequest, (kv, rowQuery, body) =>
      serveBatch(
        kv,
        rowQuery,
        body,
        this.limits,
        (kind) => this.throughput.recordRequest(kind, startedAt),
        this.countResult,
      ),
    )
  }

  handleIndependentWrites(routeRequest: BatchRequest): Promise<HttpResponse> {
    const startedAt = performance.now()
    return this.admitBatch(routeRequest, (kv, rowQuery, body) =>
      serveIndependentWrites(body, this.limits, async (key, value) => {
        const response = await putRow(kv, rowQuery, key, value)
        this.throughput.recordRequest('write', startedAt)
        return response
      }),
    )
  }

  async handleReplicas(
    routeRequest: RouteRequest<'GET /v1/kv/:keyspace/:key/replicas'>,
  ): Promise<HttpResponse> {
    const result = await this.withRowQuery(routeRequest, (kv, rowQuery) =>
      // Reserve the maximum for one read, because each replica may return a large row.
      this.limits.inProgress.runWithPermit(READ_AHEAD_BYTES, () =>
        getReplicas(kv, rowQuery, routeRequest.params.key),
      ),
    )
    return result ?? BUSY
  }

  /** Counts the results in a response. A streamed one counts its own as it produces them. */
  private countResponse(response: HttpResponse): HttpResponse {
    const { body } = response
    if (typeof body !== 'object' || body === null || Symbol.asyncIterator in body) return response
    if ('results' in body && Array.isArray(body.results)) body.results.forEach(this.countResult)
    else this.countResult(body)
    return response
  }

  private readonly countResult = (result: unknown): void =>
    this.throughput.recordOutcome(findErrorCode(result))

  /** Calls `handle`, unless the store is off or the query is invalid. */
  private withRowQuery<T>(
    { params, query }: Pick<BatchRequest, 'params' | 'query'>,
    handle: (kv: KeyValue, rowQuery: RowQuery) => T,
  ): T | HttpResponse {
    const { kv } = this.sources
    if (kv === undefined) {
      const state = { view: this.sources.view(), current: this.sources.record() }
      const refusal = refuseOnApplicationHost(state, 'requests for rows')
      return refusal ? errorResponse(409, 'kv.off', refusal.why, refusal.steps) : rejectKvDisabled()
    }
    const rowQuery = parseRowQuery(params.keyspace, query)
    return rowQuery instanceof HttpResponse ? rowQuery : handle(kv, rowQuery)
  }

  /**
   * Reads a batch, and serves it in a turn that has time to parse it. While the queue is too long, a
   * batch is rejected unread, because parsing alone would take the CPU time of the admitted requests.
   */
  private async admitBatch(
    routeRequest: BatchRequest,
    serve: (kv: KeyValue, rowQuery: RowQuery, body: string) => Promise<HttpResponse | undefined>,
  ): Promise<HttpResponse> {
    const { request, response } = routeRequest
    const { inProgress, slicer } = this.limits
    const result = await this.withRowQuery(routeRequest, (kv, rowQuery) => {
      if (!inProgress.canQueue(MAX_BATCH_COST)) return BUSY
      return withBody(request, response, BATCH_TOO_LONG, async (bytes) => {
        if (bytes instanceof HttpResponse) return bytes
        await slicer.waitForTurn(bytes.length / PARSED_BYTES_PER_ROW)
        const body = decodeText(bytes)
        return body instanceof HttpResponse ? body : serve(kv, rowQuery, body)
      })
    })
    return this.countResponse(result ?? BUSY)
  }
}

function findErrorCode(result: unknown): string | undefined {
  const isError = typeof result === 'object' && result !== null && 'error' in result
  return isError ? v.parse(ErrorSchema, result.error).code : undefined
}
