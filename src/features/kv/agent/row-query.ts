/** Parses the query parameters of a row request. */
import { errorResponse } from '../../../agent/api/error-response.ts'
import type { HttpResponse } from '../../../agent/api/http-response.ts'
import {
  CONSISTENCY_LEVELS,
  type ConsistencyLevel,
} from '../../../base/settings/consistency-level.ts'
import { utf8Length } from '../../../base/utf8.ts'
import { DEFAULT_ROW_TIMEOUT_MS } from '../../../base/settings/row-timeout.ts'
import { MAX_LOCK_NAME_BYTES } from '../../../locks/lock.ts'
import { isHostId } from '../../../gossip/identity.ts'
import { nextHlcTime, MIN_HLC_TIME, type HlcTime } from '../core/hybrid-clock.ts'
import { levelWithFence } from '../core/store/row-fence.ts'
import type { Fence, RowTimestamp } from '../core/version.ts'

/** The parameters of a read or write request. */
export interface RowQuery {
  readonly keyspace: string
  readonly level: ConsistencyLevel
  readonly timeoutMs: number
  /** The latest timestamp that the client has seen. A write gets a later one. */
  readonly seen: HlcTime
  /** The lock and fencing token that the client holds. */
  readonly fence?: Fence
  /** For a retry, the timestamp of the earlier attempt. */
  readonly again?: RowTimestamp
}

const MAX_TIMEOUT_MS = 30_000

/** Placeholder for an unknown coordinator in a timestamp. */
const UNKNOWN_HOST_ID = '00000000-0000-0000-0000-000000000000'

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
  const plain = { keyspace, level, timeoutMs, seen }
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

/** Parses NAME:TOKEN. The name may itself contain colons. Returns undefined for invalid input. */
function parseFence(text: string): Fence | undefined {
  const [, lock = '', digits] = /^([^\p{Cc}]+):(\d{1,16})$/u.exec(text) ?? []
  const token = Number(digits)
  const isToken = Number.isSafeInteger(token) && token > 0
  return isToken && utf8Length(lock) <= MAX_LOCK_NAME_BYTES ? { lock, token } : undefined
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

function parseHlcTime(text: string): HlcTime | undefined {
  const match = /^(\d{1,15})\.(\d{1,5})$/.exec(text)
  const hlcTime = { millis: Number(match?.[1]), counter: Number(match?.[2]) }
  return match === null || hlcTime.millis >= 2 ** 48 || hlcTime.counter > 65_535
    ? undefined
    : hlcTime
}

export function rejectMalformed(what: string, next: string): HttpResponse {
  return errorResponse(400, 'kv.malformed', `Invalid request: ${what}.`, next)
}
