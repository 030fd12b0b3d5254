/**
 * `/v1/kv`: the built-in key-value store. PUT, GET and DELETE access one row, and POST a batch.
 * Each response includes the row's timestamp. A client that passes the latest timestamp it has seen
 * to its next write is guaranteed a later one.
 */
import { formatStep } from '../../../base/advice.js'
import { isUtf8 } from 'node:buffer'
import { setImmediate as turn } from 'node:timers/promises'
import * as v from 'valibot'
import { groupBy } from '../../../base/group-by.js'
import { assertDefined } from '../../../base/assert.js'
import { tryParseJson } from '../../../base/json.js'
import { CONSISTENCY_LEVELS, type ConsistencyLevel } from '../../../base/consistency-level.js'
import { command, msg, setting } from '../../../base/message.js'
import { shellQuote } from '../../../base/shell-quote.js'
import { encodeUtf8, utf8Length } from '../../../base/utf8.js'
import type { Route } from '../../../client/routes.js'
import {
  DEFAULT_ROW_TIMEOUT_MS,
  MAX_API_BATCH_ROWS,
  requestSchemas,
} from '../../../client/request-schemas.js'
import type { RowOperationFailure, RowOperationOutcome } from '../core/requests/coordinator.js'
import { isWritten, levelWithFence } from '../core/store/row-fence.js'
import { nextHlcTime, MIN_HLC_TIME, type HlcTime } from '../core/hybrid-clock.js'
import { isHostId } from '../../../gossip/identity.js'
import { describeRejection, type ReplicaResponse } from '../core/requests/request.js'
import { MAX_ROW_KEY_BYTES, MAX_ROW_VALUE_BYTES, decodeVersionTimestamp } from '../core/row.js'
import { compareVersions, decodeRowVersion } from '../core/version.js'
import type { Fence, RowTimestamp, Version } from '../core/version.js'
import { MAX_LOCK_NAME_BYTES } from '../../../cluster/locks/lock.js'
import { FEATURE_LEVELS } from '../../../cluster/record/features.js'
import { getNodeName, type RingRecord } from '../../../cluster/record/record.js'
import { startTimer } from '../../../agent/system/clock.js'
import { within } from '../../../agent/system/deferred.js'
import type { KeyValue, PutResult } from '../core/requests/key-value.js'
import { ByteSemaphore, type RowSemaphores } from '../../../base/byte-semaphore.js'
import { HttpResponse } from '../../../agent/api/http-response.js'
import type { RouteRequest, Handlers } from '../../../agent/api/route-handler.js'
import { MAX_BODY_BYTES, readBody, readText } from '../../../agent/api/body.js'
import {
  createErrorBody,
  errorResponse,
  noRingResponse,
  type ErrorBody,
} from '../../../agent/api/error-response.js'
import {
  adviseOnTooFewReplicas,
  describeShortfallScope,
  hasTooFewReplicas,
} from './missing-replicas.js'
import { serveIndependentWrites } from './independent-writes.js'
import { estimateWriteRequestBytes } from './write-memory.js'
import type { KvSources } from './kv-sources.js'
import type { RowRequestKind, Throughput } from '../../../agent/api/throughput.js'
import { rejectUnknownField } from '../../../agent/api/request-validation.js'

/** The parameters of a read or write request. */
export interface RowQuery {
  readonly keyspace: string
  readonly level: ConsistencyLevel
  readonly patience: number
  /** The latest timestamp that the client has seen. A write gets a later one. */
  readonly seen: HlcTime
  /** The lock and fencing token that the client holds. */
  readonly fence?: Fence
  /** For a retry, the timestamp of the earlier attempt. */
  readonly again?: RowTimestamp
}

const MAX_TIMEOUT_MS = 30_000

/** Maximum concurrent row reads per batch. */
export const READ_AHEAD_ROWS = 16
/**
 * Approximate limit on the total size of those reads, so that fewer large rows are read at once.
 */
export const READ_AHEAD_BYTES = 1024 * 1024
/** Memory reserved for a row before it is read and its size is known. Most rows are smaller. */
const ESTIMATED_ROW_BYTES: number = 64 * 1024
/** Chunk size of a streamed response. */
export const RESPONSE_CHUNK_CHARS: number = 64 * 1024

/** A space is sent if no chunk is ready within this time. Clients time out after twice as long. */
const KEEPALIVE_INTERVAL_MS = 5000

/** Limit on the total size of the rows being read or written for clients. */
export const MAX_IN_FLIGHT_ROW_BYTES = 32 * 1024 * 1024
/** Limit on the total size of batch results that clients have not consumed yet. */
export const MAX_UNSENT_BATCH_BYTES = 128 * 1024 * 1024

const ROW_TOO_LONG = errorResponse(
  413,
  'kv.too-long',
  `The row is too large: the limit is ${MAX_ROW_KEY_BYTES} bytes for ` +
    `a key and ${MAX_ROW_VALUE_BYTES} bytes for a value.`,
  'Use a shorter key, or split the value over several rows.',
)
const BATCH_TOO_LONG = errorResponse(
  413,
  'kv.too-long',
  `The batch exceeds the limit of ${MAX_BODY_BYTES} bytes.`,
  'Split it into smaller batches.',
)
const SURROGATE_COLLISION = errorResponse(
  400,
  'request.encoding',
  'The key contains a lone surrogate, and collides with ' +
    'another key of this batch when encoded as UTF-8.',
  'This row was not written. Use well-formed Unicode keys.',
)
const BUSY = errorResponse(
  503,
  'kv.busy',
  'This node has too many requests in flight.',
  'Retry with lower concurrency.',
)

const utf8 = new TextEncoder()

/** Placeholder for an unknown coordinator in a timestamp. */
const UNKNOWN_HOST_ID = '00000000-0000-0000-0000-000000000000'

type PutRequest = Parameters<KeyValue['put']>[0]
type SingleRowRoute = Extract<Route, `${string} /v1/kv/:keyspace/:key`>

export function createKvHandlers(sources: KvSources, throughput: Throughput) {
  // Separate budgets, so that clients that stop reading cannot block other requests.
  const semaphores = {
    inProgress: new ByteSemaphore(MAX_IN_FLIGHT_ROW_BYTES, startTimer),
    unconsumed: new ByteSemaphore(MAX_UNSENT_BATCH_BYTES, startTimer),
  }

  let hasWarned = false
  const onLoneSurrogate = (): void => {
    if (hasWarned) return
    hasWarned = true
    sources.log.say(
      'warn',
      'A client is writing keys that contain lone surrogates. Keys that differ only ' +
        'in those overwrite each other. Use well-formed Unicode keys.',
    )
  }

  /** Calls `handle`, unless the store is off or the query is invalid. */
  const withRowQuery = <T>(
    { params, query }: Pick<RouteRequest<'POST /v1/kv/:keyspace'>, 'params' | 'query'>,
    handle: (kv: KeyValue, rowQuery: RowQuery) => T,
  ): T | HttpResponse => {
    if (sources.kv === undefined) return rejectKvDisabled()
    const rowQuery = parseRowQuery(params.keyspace, query)
    return rowQuery instanceof HttpResponse ? rowQuery : handle(sources.kv, rowQuery)
  }

  const handleSingleRow = async (
    routeRequest: RouteRequest<SingleRowRoute>,
  ): Promise<HttpResponse> => {
    const startedAt = performance.now()
    const { params, request, response } = routeRequest
    const isRead = request.method === 'GET' || request.method === 'HEAD'
    const body = request.method === 'PUT' ? await readBody(request, response, ROW_TOO_LONG) : null
    const result = await withRowQuery(routeRequest, (kv, rowQuery) => {
      if (body instanceof HttpResponse) return body
      return semaphores.inProgress.runWithPermit(
        isRead ? ESTIMATED_ROW_BYTES : (body?.length ?? 0),
        () => (isRead ? getRow(kv, rowQuery, params.key) : putRow(kv, rowQuery, params.key, body)),
      )
    })
    throughput.recordRequest(isRead ? 'read' : 'write', startedAt)
    return result ?? BUSY
  }
  return {
    'GET /v1/kv/:keyspace/:key': handleSingleRow,
    'PUT /v1/kv/:keyspace/:key': handleSingleRow,
    'DELETE /v1/kv/:keyspace/:key': handleSingleRow,
    'POST /v1/kv/:keyspace': async (routeRequest) => {
      const startedAt = performance.now()
      const body = await readText(routeRequest.request, routeRequest.response, BATCH_TOO_LONG)
      return withRowQuery(routeRequest, async (kv, rowQuery) => {
        if (body instanceof HttpResponse) return body
        return serveBatch(
          kv,
          rowQuery,
          body,
          semaphores,
          (kind) => throughput.recordRequest(kind, startedAt),
          onLoneSurrogate,
        )
      })
    },
    'POST /v1/kv/:keyspace/writes': async (routeRequest) => {
      const startedAt = performance.now()
      const body = await readText(routeRequest.request, routeRequest.response, BATCH_TOO_LONG)
      const result = await withRowQuery(routeRequest, (kv, rowQuery) => {
        if (body instanceof HttpResponse) return body
        return serveIndependentWrites(body, semaphores.inProgress, async (key, value) => {
          const response = await putRow(kv, rowQuery, key, value)
          throughput.recordRequest('write', startedAt)
          return response
        })
      })
      return result ?? BUSY
    },
    // Reserve the maximum for one read, because each replica may return a large row.
    'GET /v1/kv/:keyspace/:key/replicas': async (routeRequest) =>
      (await withRowQuery(routeRequest, (kv, rowQuery) =>
        semaphores.inProgress.runWithPermit(READ_AHEAD_BYTES, () =>
          getReplicas(kv, rowQuery, routeRequest.params.key),
        ),
      )) ?? BUSY,
  } satisfies Partial<Handlers>
}

// Single rows.

/** Parses the query parameters, or returns a 400 response. */
export function parseRowQuery(
  keyspace: string,
  query: Readonly<Record<string, string>>,
): RowQuery | HttpResponse {
  const levelName = query['level']?.toUpperCase() ?? 'QUORUM'
  const level = CONSISTENCY_LEVELS.find((each) => each === levelName)
  if (level === undefined) {
    return rejectMalformed(
      `unknown consistency level ${query['level'] ?? ''}`,
      `Use one of: ${CONSISTENCY_LEVELS.join(', ')}.`,
    )
  }
  const timeoutMs = Number(query['timeout'] ?? DEFAULT_ROW_TIMEOUT_MS)
  if (!(timeoutMs >= 1 && timeoutMs <= MAX_TIMEOUT_MS)) {
    return rejectMalformed(
      '`timeout` is not a number in the allowed range',
      `Use a value from 1 to ${MAX_TIMEOUT_MS} milliseconds.`,
    )
  }
  const seen = query['seen'] === undefined ? MIN_HLC_TIME : parseHlcTime(query['seen'])
  if (seen === undefined)
    return rejectMalformed(
      '`seen` is not a valid timestamp',
      'Pass a timestamp from an earlier response unchanged.',
    )
  const retryTimestamp = query['stamp'] === undefined ? undefined : parseTimestamp(query['stamp'])
  if (query['stamp'] !== undefined && retryTimestamp === undefined)
    return rejectMalformed(
      '`stamp` is not a valid timestamp',
      'Pass a timestamp from an earlier response unchanged.',
    )
  // The common case avoids object spread, which would dominate the cost of this function.
  const plain = { keyspace, level, patience: timeoutMs, seen }
  const rowQuery = retryTimestamp === undefined ? plain : { ...plain, again: retryTimestamp }
  if (query['fence'] === undefined) return rowQuery
  const fence = parseFence(query['fence'])
  if (fence === undefined)
    return rejectMalformed(
      '`fence` is not a valid fencing token',
      'Use the form LOCK:TOKEN, such as nightly:7.',
    )
  return { ...rowQuery, level: levelWithFence(level), fence }
}

export async function putRow(
  kv: KeyValue,
  rowQuery: RowQuery,
  key: string,
  value: Uint8Array | null,
): Promise<HttpResponse> {
  const put = createPutRequest(rowQuery, key, value)
  return put instanceof HttpResponse
    ? put
    : toWriteResponse(kv, rowQuery, key, await kv.putMerged(put, rowQuery.patience))
}

/**
 * Writes or deletes a batch of rows. If a key appears twice, only its last value is written.
 * Otherwise a retried batch, whose rows share one timestamp, would let the greater value win.
 *
 * @returns one response per row, in order
 */
async function putRows(
  kv: KeyValue,
  rowQuery: RowQuery,
  rows: readonly (readonly [string, Uint8Array | null])[],
): Promise<readonly HttpResponse[]> {
  const colliding = findSurrogateCollisions(rows.map(([key]) => key))
  const puts = rows.map(
    ([key, value]) =>
      [
        key,
        colliding.has(key) ? SURROGATE_COLLISION : createPutRequest(rowQuery, key, value),
      ] as const,
  )
  const lastPutByKey = new Map<string, PutRequest>()
  for (const [key, put] of puts) if (!(put instanceof HttpResponse)) lastPutByKey.set(key, put)
  const all = await kv.putAll([...lastPutByKey.values()], rowQuery.patience)
  const writeResult = new Map([...lastPutByKey.keys()].map((key, i) => [key, all[i]]))
  return puts.map(([key, put]) =>
    put instanceof HttpResponse
      ? put
      : toWriteResponse(
          kv,
          rowQuery,
          key,
          assertDefined(writeResult.get(key), 'the result of a write'),
        ),
  )
}

/** JSON can represent lone surrogates, but UTF-8 encoding turns each into U+FFFD. */
const hasLoneSurrogate = (key: string): boolean => /\p{Cs}/u.test(key)

/** Returns the keys with lone surrogates whose UTF-8 encoding collides with another of `keys`. */
function findSurrogateCollisions(keys: readonly string[]): ReadonlySet<string> {
  if (!keys.some(hasLoneSurrogate)) return new Set()
  const byEncodedKey = groupBy([...new Set(keys)], (key) => key.replace(/\p{Cs}/gu, '\ufffd'))
  return new Set(
    [...byEncodedKey.values()].flatMap((all) =>
      all.length > 1 ? all.filter(hasLoneSurrogate) : [],
    ),
  )
}

/** Builds the write request for one row, or returns an error response if the row is too large. */
function createPutRequest(
  rowQuery: RowQuery,
  key: string,
  value: Uint8Array | null,
): PutRequest | HttpResponse {
  const bytes = encodeUtf8(key)
  if (bytes.length > MAX_ROW_KEY_BYTES || (value?.length ?? 0) > MAX_ROW_VALUE_BYTES)
    return ROW_TOO_LONG
  const { keyspace, level, seen, fence, again: retryTimestamp } = rowQuery
  const put = { keyspace, key: bytes, value, level, seen }
  if (fence === undefined && retryTimestamp === undefined) return put
  return { ...put, ...(fence && { fence }), ...(retryTimestamp && { again: retryTimestamp }) }
}

function toWriteResponse(
  kv: KeyValue,
  rowQuery: RowQuery,
  key: string,
  writeResult: PutResult,
): HttpResponse {
  if (writeResult.kind === 'busy') return BUSY
  if (writeResult.kind === 'too far ahead') {
    const message =
      `The timestamp in ${rowQuery.again ? '`stamp` or `seen`' : '`seen`'} ` +
      "is more than an hour ahead of this node's clock."
    return errorResponse(
      409,
      'kv.clock',
      message,
      'Synchronize the clocks of the nodes. If they are already ' +
        'correct, retry the write without that timestamp.',
    )
  }
  const { outcome, stamp: attemptTimestamp } = writeResult
  if (outcome.kind !== 'written')
    return toFailureResponse(outcome, rowQuery, key, kv, attemptTimestamp)
  const missed = outcome.missed.map((hostId) => getNodeName(kv.record, hostId))
  const stamp = assertDefined(decodeVersionTimestamp(outcome.version), 'the timestamp of a write')
  const { keyspace, level } = rowQuery
  // Give the client the present time to continue from. A timestamp far in the future should affect
  // only this row.
  const seen = formatHlcTime(kv.getSessionTimestamp(stamp))
  return new HttpResponse(200, {
    keyspace,
    key,
    level,
    stamp: formatTimestamp(stamp),
    seen,
    missed,
  })
}

export async function getRow(kv: KeyValue, rowQuery: RowQuery, key: string): Promise<HttpResponse> {
  const { keyspace, level, patience: timeoutMs, fence } = rowQuery
  const get = { keyspace, key: encodeUtf8(key), level }
  if (get.key.length > MAX_ROW_KEY_BYTES) return ROW_TOO_LONG
  const read = await kv.getMerged(fence === undefined ? get : { ...get, fence }, timeoutMs)
  if (read.kind === 'busy') return BUSY
  const { outcome } = read
  if (outcome.kind !== 'row') return toFailureResponse(outcome, rowQuery, key, kv)
  const row = decodeWrittenVersion(outcome.value)
  const seen = row === undefined ? null : formatHlcTime(kv.getSessionTimestamp(row.stamp))
  return new HttpResponse(
    200,
    Object.assign({ keyspace, key, level }, toVersionJson(row), { seen }),
  )
}

/** Decodes a stored version. Returns undefined for an entry that holds only a fencing token. */
function decodeWrittenVersion(stored: Uint8Array | null): Version | undefined {
  const version = stored === null ? undefined : decodeRowVersion(stored)
  return version && isWritten(version) ? version : undefined
}

function toVersionJson(version: Version | undefined): object {
  const { value, encoding } = encodeValueForJson(version?.value ?? null)
  const stamp = version === undefined ? null : formatTimestamp(version.stamp)
  const json = { found: value !== null, value, encoding, stamp }
  return version?.guard?.free === false ? { ...json, fence: formatFence(version.guard) } : json
}

// Batches.

/**
 * Reads, writes or deletes a batch of rows. The response has one result per row, in order.
 *
 * @param onDone called when all rows have been written or read
 * @param onLoneSurrogate called if a written key contains a lone surrogate
 */
export async function serveBatch(
  kv: KeyValue,
  rowQuery: RowQuery,
  text: string,
  semaphores: RowSemaphores,
  onDone: (kind: RowRequestKind) => void = () => undefined,
  onLoneSurrogate: () => void = () => undefined,
): Promise<HttpResponse> {
  const body = tryParseJson(text)
  const unknownFieldError = rejectUnknownField(body, ['put', 'get', 'delete', 'encoding'])
  if (unknownFieldError !== undefined) return unknownFieldError
  const count = countBatchRows(body)
  if (count > MAX_API_BATCH_ROWS)
    return rejectMalformed(
      `the batch has ${count} rows, and the limit is ${MAX_API_BATCH_ROWS}`,
      'Split it into smaller batches.',
    )
  const read = v.safeParse(requestSchemas.batch, body)
  if (!read.success)
    return rejectMalformed('the body is not a valid batch', 'See docs/api.md for the format.')
  // Read with backpressure: a small request can select more data than fits in memory.
  if ('get' in read.output)
    return new HttpResponse(
      200,
      withKeepaliveSpaces(streamBatchReads(kv, rowQuery, read.output.get, semaphores, onDone)),
    )
  const rows = listBatchWrites(read.output)
  if (rows.some(([key]) => hasLoneSurrogate(key))) onLoneSurrogate()
  const bytes = estimateWriteRequestBytes(text, rows.length)
  const responses = await semaphores.inProgress.runWithPermit(bytes, () =>
    putRows(kv, rowQuery, rows),
  )
  onDone('write')
  if (responses === undefined) return BUSY
  const results = responses.map(({ body }) => body)
  return new HttpResponse(200, { results, seen: formatHlcTime(kv.clockTime) })
}

/** Returns the batch's writes as key-value pairs. A deletion has the value null. */
function listBatchWrites(
  batch: Exclude<v.InferOutput<typeof requestSchemas.batch>, { get: unknown }>,
): readonly (readonly [string, Uint8Array | null])[] {
  if ('delete' in batch) return batch.delete.map((key) => [key, null])
  const { put, encoding } = batch
  return put.map(([key, value]) => [key, Buffer.from(value, encoding)])
}

/** Counts the rows of a batch that is not yet validated, as the length of its longest list. */
function countBatchRows(batch: unknown): number {
  const fields = typeof batch === 'object' && batch !== null ? Object.values(batch) : []
  return Math.max(0, ...fields.map((field: unknown) => (Array.isArray(field) ? field.length : 0)))
}

/**
 * Passes JSON chunks through, and inserts a space as a keepalive whenever the next chunk is slow.
 */
export async function* withKeepaliveSpaces(
  chunks: AsyncGenerator<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  try {
    for (let next = chunks.next(); ;) {
      const chunk = await within(next, KEEPALIVE_INTERVAL_MS)
      if (chunk?.done === true) return
      yield chunk?.value ?? utf8.encode(' ')
      if (chunk !== undefined) next = chunks.next()
    }
  } finally {
    await chunks.return(undefined)
  }
}

/** Reads the keys and yields the JSON response in chunks. */
async function* streamBatchReads(
  kv: KeyValue,
  rowQuery: RowQuery,
  keys: readonly string[],
  { inProgress, unconsumed }: RowSemaphores,
  onDone: (kind: RowRequestKind) => void,
): AsyncGenerator<Uint8Array> {
  let index = 0
  /** Estimated size of the next row, from the previous ones. Rows in a batch tend to be similar. */
  let rowLength = READ_AHEAD_BYTES
  const formatResult = (result: unknown): string =>
    `${index++ === 0 ? '' : ','}${JSON.stringify(result)}`

  /** Reads enough rows to fill a chunk, exceeding it by at most the read-ahead window. */
  const readChunk = async (): Promise<string> => {
    const pending: Promise<HttpResponse>[] = []
    let text = ''
    while (index < keys.length && (text.length < RESPONSE_CHUNK_CHARS || pending.length > 0)) {
      // The window starts at one row and then adapts to the row size.
      const fitting = Math.min(
        READ_AHEAD_ROWS,
        Math.max(1, Math.floor(READ_AHEAD_BYTES / rowLength)),
      )
      const more = text.length + pending.length * rowLength < RESPONSE_CHUNK_CHARS ? fitting : 0
      for (const key of keys.slice(index + pending.length, index + more))
        pending.push(getRow(kv, rowQuery, key))
      const row = formatResult((await pending.shift())?.body)
      rowLength = Math.max(row.length, rowLength / 2)
      text += row
    }
    return text
  }

  let text = '{"results":['
  while (index < keys.length) {
    const isReserved = await unconsumed.acquire(READ_AHEAD_BYTES)
    try {
      const more = isReserved
        ? await inProgress.runWithPermit(READ_AHEAD_BYTES, readChunk)
        : undefined
      // If memory is exhausted, the remaining rows are reported as busy. The generator resumes when
      // the client has consumed the chunk or disconnected.
      yield utf8.encode(
        text +
          (more ??
            keys
              .slice(index)
              .map(() => formatResult(BUSY.body))
              .join('')),
      )
    } finally {
      if (isReserved) unconsumed.release(READ_AHEAD_BYTES)
    }
    text = ''
    // Cached rows resolve without an event loop tick, so yield here to avoid starving other work.
    await turn()
  }
  onDone('read')
  yield utf8.encode(`${text}],"seen":"${formatHlcTime(kv.clockTime)}"}`)
}

// Replica inspection.

/** Reports the version of a row on each of its replicas. */
export async function getReplicas(
  kv: KeyValue,
  { keyspace, patience: timeoutMs }: RowQuery,
  key: string,
): Promise<HttpResponse> {
  if (utf8Length(key) > MAX_ROW_KEY_BYTES) return ROW_TOO_LONG
  const all = await kv.readFromEachReplica({ keyspace, key: utf8.encode(key) }, timeoutMs)
  if (all === undefined) return rejectUnknownKeyspace(keyspace, kv.record)
  const versions = all.flatMap(({ response }) => (response?.kind === 'row' ? [response.value] : []))
  const [newest = null] = versions.sort((a, b) => compareVersions(b, a))
  const replicas = all.map(({ hostId, response }) => {
    const version = response?.kind === 'row' ? response.value : undefined
    const why = version === undefined ? describeMissingReply(response) : null
    const isNewest = version !== undefined && compareVersions(version, newest) === 0
    const head = { hostId, name: getNodeName(kv.record, hostId), why, newest: isNewest }
    return { ...head, ...toVersionJson(decodeWrittenVersion(version ?? null)) }
  })
  return new HttpResponse(200, { keyspace, key, replicas })
}

function describeMissingReply(result: ReplicaResponse | undefined): string {
  if (result?.kind === 'refused') return describeRejection(result.why)
  return result === undefined ? 'no response' : 'its ranges changed during the request'
}

// Fenced rows: `?fence=NAME:TOKEN`.

/** Parses NAME:TOKEN. The name may itself contain colons. Returns undefined for invalid input. */
function parseFence(text: string): Fence | undefined {
  const [, lock = '', digits] = /^([^\p{Cc}]+):(\d{1,16})$/u.exec(text) ?? []
  const token = Number(digits)
  const isToken = Number.isSafeInteger(token) && token > 0
  return isToken && utf8Length(lock) <= MAX_LOCK_NAME_BYTES ? { lock, token } : undefined
}

function formatFence({ lock, token }: Fence): string {
  return `${lock}:${token}`
}

/**
 * Returns the error body if the request failed because the row is fenced or the feature level does
 * not support fencing. Returns undefined for other failures.
 */
function toFencingError(
  { trouble, guard }: RowOperationFailure,
  key: string,
  fence: Fence | undefined,
): ErrorBody | undefined {
  if (trouble === 'level') {
    const message =
      'Fencing tokens on rows need feature level ' +
      `${FEATURE_LEVELS.rowFencing}, and the cluster is at a lower ` +
      'level.'
    const next = msg`Nothing was changed. Upgrade every agent, then run ${command('config upgrade')}.`
    return createErrorBody('kv.level', message, next)
  }
  if (trouble !== 'guarded' || guard === undefined) return undefined
  const { lock, token } = guard
  const message =
    `The row ${JSON.stringify(key)} is fenced by the lock ` +
    `${JSON.stringify(lock)} with fencing token ${token}.`
  return createErrorBody('kv.guarded', message, adviseOnFencedRow(lock, fence))
}

function adviseOnFencedRow(lock: string, fence: Fence | undefined): string {
  if (fence === undefined)
    return `Acquire that lock and pass its fencing token: --fencing-token ${shellQuote(`${lock}:TOKEN`)}.`
  if (fence.lock !== lock)
    return 'Pass a fencing token of that lock. A row can be fenced by only one lock.'
  return (
    'Your fencing token is stale: the lock has since been granted to ' +
    'another holder. Stop the work that the lock protects.'
  )
}

// Error responses and formatting.

export function rejectKvDisabled(): HttpResponse {
  const message = 'The key-value store is not enabled on this agent.'
  return errorResponse(409, 'kv.off', message, msg`Start all agents with ${setting('kv')}.`)
}

function rejectMalformed(what: string, next: string): HttpResponse {
  return errorResponse(400, 'kv.malformed', `Invalid request: ${what}.`, next)
}

/** Why a request needed more replicas than its consistency level. */
const ESCALATION_REASONS = {
  'first-token':
    'The first fencing token of a row must reach a quorum in every datacenter, so that no LOCAL_QUORUM write can miss it.',
  'fenced-row':
    'A lock has guarded this row, so a LOCAL_QUORUM write also needs a quorum of all replicas.',
} as const

function toFailureResponse(
  outcome: RowOperationOutcome,
  { keyspace, level, fence }: RowQuery,
  key: string,
  kv: Pick<KeyValue, 'record' | 'dc' | 'lacksStore'>,
  /** The timestamp of a failed write that some replicas may have applied. */
  attemptTimestamp?: RowTimestamp,
): HttpResponse {
  if (outcome.kind !== 'failed') return BUSY
  const fencingError = toFencingError(outcome, key, fence)
  if (fencingError !== undefined) return new HttpResponse(409, fencingError)
  const { record, dc } = kv
  const { trouble, short, said } = outcome
  if (trouble === 'no keyspace') return rejectUnknownKeyspace(keyspace, record)
  if (trouble === 'forgotten') {
    const message =
      `${JSON.stringify(key)} at ${level}: this retry is too old to ` +
      'determine whether the original write was applied.'
    const next = 'Read the row. If it still needs this value, write it again without `stamp`.'
    return errorResponse(409, 'kv.forgotten', message, next)
  }
  const names = (ids: readonly string[]): string =>
    ids
      .map((hostId) => getNodeName(record, hostId))
      .sort()
      .join(', ')
  // An unavailable request was never sent, so do not blame replica sets whose members are all up.
  const shortfalls = short.filter(
    (each) => trouble !== 'unavailable' || hasTooFewReplicas(each) || each.refused.length > 0,
  )
  const placement = { keyspace, level, dc, record }
  const shortfallMessages = shortfalls.map((each) => {
    const { needed, got, missing, refused } = each
    const scope = describeShortfallScope(each, placement)
    if (hasTooFewReplicas(each))
      return got + missing.length === 0
        ? `the row has no replicas${scope}`
        : `${needed} replicas are required, but the row has only ${got + missing.length}`
    return trouble === 'unavailable'
      ? `${needed} replicas are required${scope}, but these are down: ${names(refused)}`
      : `${needed} replicas are required${scope}, but ${got} responded (no response from ${names(missing)})`
  })
  const why = [
    ...shortfallMessages,
    ...said.map((each) => describeReplicaRejection(kv, each)),
  ].join('; ')
  const escalation = outcome.escalation ? ` ${ESCALATION_REASONS[outcome.escalation]}` : ''
  const message = `${JSON.stringify(key)} at ${level}: ${trouble}${why === '' ? '' : `: ${why}`}.${escalation}`
  const downNodes = short.flatMap(({ refused }) =>
    refused.map((hostId) => getNodeName(record, hostId)),
  )
  const advice = short.some(hasTooFewReplicas)
    ? adviseOnTooFewReplicas(placement)
    : msg`${formatStep({ do: 'start', nodes: [...new Set(downNodes)] })} Run ${command('doctor')} for
      further steps.`
  const next =
    trouble === 'unavailable'
      ? msg`Nothing was changed. ${advice}`
      : msg`${attemptTimestamp ? 'The write may have been applied. ' : ''}Retry, or run
        ${command('doctor')}.`
  const { error } = createErrorBody(`kv.${trouble}`, message, next)
  const stamp = attemptTimestamp && { stamp: formatTimestamp(attemptTimestamp) }
  return new HttpResponse(trouble === 'timeout' ? 504 : 503, { error: { ...error, ...stamp } })
}

function rejectUnknownKeyspace(keyspace: string, record: RingRecord | undefined): HttpResponse {
  if (record === undefined)
    return noRingResponse(
      'it has no keyspaces',
      msg`Run ${command('doctor')} to see what it is
      waiting for.`,
    )
  const message = `Unknown keyspace ${keyspace}.`
  const next = msg`Create it with ${command('keyspace create NAME --replication dc1=3')}.`
  return errorResponse(404, 'kv.no-keyspace', message, next)
}

/** Turns `HOSTID: reason` into `NAME: reason`. */
function describeReplicaRejection(
  kv: Pick<KeyValue, 'record' | 'lacksStore'>,
  message: string,
): string {
  const colon = message.indexOf(':')
  const hostId = message.slice(0, colon)
  const name = getNodeName(kv.record, hostId)
  return kv.lacksStore(hostId)
    ? `${name} runs without the key-value store`
    : `${name}${message.slice(colon)}`
}

function formatTimestamp(stamp: RowTimestamp): string {
  return `${formatHlcTime(stamp)}@${stamp.hostId}`
}

/**
 * Parses the output of `formatTimestamp`. If the host ID is missing, returns the first timestamp
 * after the given time.
 */
function parseTimestamp(text: string): RowTimestamp | undefined {
  const [time = '', hostId] = text.split('@')
  const hlcTime = parseHlcTime(time)
  if (hlcTime === undefined || (hostId !== undefined && !isHostId(hostId))) return undefined
  return hostId === undefined
    ? { ...nextHlcTime(hlcTime), hostId: UNKNOWN_HOST_ID }
    : { ...hlcTime, hostId }
}

function formatHlcTime({ millis, counter }: HlcTime): string {
  return `${millis}.${counter}`
}

function parseHlcTime(text: string): HlcTime | undefined {
  const match = /^(\d{1,15})\.(\d{1,5})$/.exec(text)
  const hlcTime = { millis: Number(match?.[1]), counter: Number(match?.[2]) }
  return match === null || hlcTime.millis >= 2 ** 48 || hlcTime.counter > 65_535
    ? undefined
    : hlcTime
}

/** Encodes a value as text if it is valid UTF-8, otherwise as base64. */
export function encodeValueForJson(value: Uint8Array | null): {
  value: string | null
  encoding: 'utf8' | 'base64'
} {
  const encoding = value === null || isUtf8(value) ? 'utf8' : 'base64'
  return {
    value: value && Buffer.from(value.buffer, value.byteOffset, value.length).toString(encoding),
    encoding,
  }
}
