/** Reads or writes one row, and turns the outcome into a response. */
import { errorResponse } from '../../../agent/api/error-response.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { assertDefined } from '../../../base/assert.ts'
import { encodeUtf8, hasLoneSurrogate, utf8Length } from '../../../base/utf8.ts'
import { getNodeName } from '../../../cluster/record/record.ts'
import type { KeyValue, PutResult } from '../core/requests/key-value.ts'
import { describeRejection, type ReplicaResponse } from '../core/requests/request.ts'
import { MAX_ROW_KEY_BYTES, MAX_ROW_VALUE_BYTES, decodeVersionTimestamp } from '../core/row.ts'
import { compareVersions } from '../core/version.ts'
import {
  ROW_TOO_LONG,
  BUSY,
  LONE_SURROGATE,
  toFailureResponse,
  rejectUnknownKeyspace,
} from './row-errors.ts'
import { decodeWrittenVersion, toVersionJson, formatTimestamp, formatHlcTime } from './row-json.ts'
import type { RowQuery } from './row-query.ts'

export async function putRow(
  kv: KeyValue,
  rowQuery: RowQuery,
  key: string,
  value: Uint8Array | null,
): Promise<HttpResponse> {
  const put = createPutRequest(rowQuery, key, value)
  return put instanceof HttpResponse
    ? put
    : toWriteResponse(kv, rowQuery, key, await kv.putMerged(put, rowQuery.timeoutMs))
}

/** Builds the write request for one row, or returns an error response if it cannot be stored. */
export function createPutRequest(
  rowQuery: RowQuery,
  key: string,
  value: Uint8Array | null,
): Parameters<KeyValue['put']>[0] | HttpResponse {
  if (hasLoneSurrogate(key)) return LONE_SURROGATE
  const bytes = encodeUtf8(key)
  if (bytes.length > MAX_ROW_KEY_BYTES || (value?.length ?? 0) > MAX_ROW_VALUE_BYTES)
    return ROW_TOO_LONG
  const { keyspace, level, seen, fence, again: retryTimestamp } = rowQuery
  const put = { keyspace, key: bytes, value, level, seen }
  if (fence === undefined && retryTimestamp === undefined) return put
  return { ...put, ...(fence && { fence }), ...(retryTimestamp && { again: retryTimestamp }) }
}

export function toWriteResponse(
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
  if (hasLoneSurrogate(key)) return LONE_SURROGATE
  const { keyspace, level, timeoutMs, fence } = rowQuery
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

/** Reports the version of a row on each of its replicas. */
export async function getReplicas(
  kv: KeyValue,
  { keyspace, timeoutMs }: RowQuery,
  key: string,
): Promise<HttpResponse> {
  if (utf8Length(key) > MAX_ROW_KEY_BYTES) return ROW_TOO_LONG
  const all = await kv.readFromEachReplica({ keyspace, key: encodeUtf8(key) }, timeoutMs)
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
