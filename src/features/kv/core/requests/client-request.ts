/** The reads and writes that clients request from a coordinator. */
import type { ConsistencyLevel } from '../../../../base/settings/consistency-level.ts'
import type { Entry } from '../../../../base/storage.ts'
import type { HlcTime } from '../hybrid-clock.ts'
import { encodeRowVersion, type Fence, type RowTimestamp } from '../version.ts'

/** A client's request to write or delete a row. */
export interface PutRequest {
  /** The name of the keyspace. */
  readonly keyspace: string
  readonly key: Uint8Array
  /** null deletes the row. */
  readonly value: Uint8Array | null
  readonly level: ConsistencyLevel
  /** The latest timestamp that the client has seen. The write gets a later one. */
  readonly seen: HlcTime
  /**
   * The lock that guards the row from now on, with the client's fencing token.
   */
  readonly fence?: Fence
  /**
   * The timestamp of an earlier attempt with an unknown outcome. The retry reuses it, so that it
   * cannot undo later writes.
   */
  readonly again?: RowTimestamp
}

/** A client's request to read a row. */
export type GetRequest = Pick<PutRequest, 'keyspace' | 'key' | 'level' | 'fence'>

/** One request of a batch. */
export interface BatchRow<Request> {
  readonly request: Request
  /** The storage key. */
  readonly key: Uint8Array
  /** The already timestamped write, if replicas may have stored it. */
  readonly attemptedEntry?: Entry | undefined
}

/**
 * The client's timestamp is more than `MAX_CLOCK_AHEAD_MS` in the future, so the clock must not
 * follow it.
 */
export interface TooFarAhead {
  readonly kind: 'too far ahead'
}

/** Encodes a write as the version that replicas store. */
export function encodePut(
  { value, fence }: PutRequest,
  key: Uint8Array,
  stamp: RowTimestamp,
): Entry {
  const guard = fence && { ...fence, own: true, free: value === null }
  return { key, value: encodeRowVersion({ stamp, value, ...(guard && { guard }) }) }
}
