/**
 * The data plane as exported by the library. Its host needs to implement only writes, reads and
 * token presentations. Timestamp queries are answered here with "unknown", which makes coordinators
 * read the row itself.
 */
import type { Millis } from '../../../../base/machine.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import { compareHlcTimes, MAX_HLC_TIME, MIN_HLC_TIME } from '../hybrid-clock.ts'
import { decodeVersionTimestamp } from '../row.ts'
import { getTokenToRecord } from '../store/row-fence.ts'
import type { RowTimestamp } from '../version.ts'
import type { Entry } from '../../../../base/storage.ts'
import type { RowOperationOutcome } from './coordinator.ts'
import type { PutRequest, TooFarAhead } from './client-request.ts'
import { DataPlaneBase } from './data-plane.ts'
import {
  toClientOutcome,
  type DoneEffect,
  type PlaneEffect,
  type StartedRequest,
} from './plane-effects.ts'

/** The result of a read or write. */
export type HostedOutcome = Exclude<RowOperationOutcome, { readonly kind: 'moment' | 'open' }>

type Write = Extract<PlaneEffect<never>, { readonly kind: 'write' }>

/** An action that the data plane's host must perform. */
export type HostedEffect<Caller> =
  | Exclude<PlaneEffect<Caller>, { readonly kind: 'write' | 'done' | 'moment' | 'batch' }>
  /**
   * Merge the entry into the store like `VersionedStore.put`, with origin `copy` if `repairs` is
   * set and `client` otherwise. Then call `handleWriteResult`.
   */
  | (Write & { readonly repairs?: true })
  | (DoneEffect & { readonly outcome: HostedOutcome })

/** The result of starting a write. */
export type HostedStartResult<Caller> =
  /**
   * `stamp` is the write's timestamp. If replicas already have a later one, the write is
   * timestamped again, and the outcome contains the final version.
   */
  | (StartedRequest<HostedEffect<Caller>> & {
      readonly kind: 'begun'
      readonly stamp: RowTimestamp
    })
  | TooFarAhead

/** An encoded write with its timestamp. */
export interface StampedEntry {
  readonly entry: Entry
  readonly stamp: RowTimestamp
}

/** Coordinates reads and writes of rows, and serves other coordinators as a replica. */
export class HostedPlane<Caller> extends DataPlaneBase<Caller, HostedEffect<Caller>> {
  /**
   * The entry whose timestamp was returned to the caller when each write started; at most one per
   * in-flight write.
   */
  private readonly initialEntries = new WeakMap<PutRequest, Entry>()

  /**
   * Starts a write.
   * @param previous the already timestamped write, if replicas may have stored it: the entry
   *   itself, or the result of `prepareWrite`
   */
  override put(
    request: PutRequest,
    deadline: Millis,
    now: Millis,
    previous?: Entry | StampedEntry,
  ): HostedStartResult<Caller> {
    const put = { ...request }
    if (!this.observeTimestamp(request.seen, now)) return { kind: 'too far ahead' }
    const attemptedEntry = previous && 'entry' in previous ? previous.entry : previous
    const entry = attemptedEntry ?? super.timestampWrite(put, this.getStorageKey(put), now)
    const stamp = request.again ?? (entry && decodeVersionTimestamp(entry.value))
    if (entry === undefined || stamp === undefined) return { kind: 'too far ahead' }
    this.initialEntries.set(put, entry)
    const started = super.put(put, deadline, now, attemptedEntry)
    return 'kind' in started ? started : { ...started, kind: 'begun', stamp }
  }

  /**
   * Timestamps and encodes a write without starting it. Returns undefined if the client's timestamp
   * is too far ahead.
   */
  prepareWrite(request: PutRequest, now: Millis): StampedEntry | undefined {
    if (!this.observeTimestamp(request.seen, now)) return undefined
    const entry = super.timestampWrite(request, this.getStorageKey(request), now)
    const stamp = entry && decodeVersionTimestamp(entry.value)
    return entry && stamp && { entry, stamp }
  }

  /** Keeps the timestamp that `put` returned to its caller, if that is later than `after`. */
  override timestampWrite(
    request: PutRequest,
    key: Uint8Array,
    now: Millis,
    after = MIN_HLC_TIME,
  ): Entry | undefined {
    const entry = this.initialEntries.get(request)
    const stamp = entry && decodeVersionTimestamp(entry.value)
    const isLater = stamp !== undefined && compareHlcTimes(stamp, after) > 0
    return isLater ? entry : super.timestampWrite(request, key, now, after)
  }

  /** Starts reading a row that is corrupt in the local store from the other replicas. */
  restoreRow(key: Uint8Array, deadline: Millis, now: Millis): StartedRequest<HostedEffect<Caller>> {
    return this.startInternal(
      { level: 'QUORUM', command: { kind: 'read', key }, restoresLocalRow: true },
      deadline,
      now,
    )
  }

  /**
   * Starts delivering the newest version on any live replica to a replica that missed a write of
   * the row.
   */
  deliverHintedRow(
    hostId: HostId,
    key: Uint8Array,
    deadline: Millis,
    now: Millis,
  ): StartedRequest<HostedEffect<Caller>> {
    return this.startInternal(
      { level: 'QUORUM', command: { kind: 'read', key }, hintedReplica: hostId },
      deadline,
      now,
    )
  }

  /** Passes on the effects that the host supports, and handles the others here. */
  protected translateEffects(
    effects: readonly PlaneEffect<Caller>[],
  ): readonly HostedEffect<Caller>[] {
    return effects.flatMap((effect): readonly HostedEffect<Caller>[] => {
      if (effect.kind === 'moment')
        return this.handleLatestTimestamp(effect.ticket, MAX_HLC_TIME, this.now)
      if (effect.kind === 'write') return [toHostEffect(effect)]
      // No batch arises here: this plane starts none, and its host decodes none.
      if (effect.kind === 'batch') return []
      if (effect.kind !== 'done') return [effect]
      const outcome = toClientOutcome(effect)
      const isInternal = outcome.kind === 'moment' || outcome.kind === 'open'
      return isInternal ? [] : [{ ...effect, outcome }]
    })
  }
}

/**
 * For a lock holder's first write, the host only records the token, whether or not the lock already
 * guards the row. The coordinator then resends the write.
 */
function toHostEffect<Caller>(effect: Write): HostedEffect<Caller> {
  const { ticket, entry, origin } = effect
  const presentedToken = origin === 'holder' ? getTokenToRecord(entry.value) : undefined
  if (presentedToken !== undefined)
    return { kind: 'bid', ticket, key: entry.key, bid: presentedToken }
  return origin === 'copy' ? { ...effect, repairs: true } : effect
}
