/**
 * The steps of a client's request. A read takes one step. A write takes two, as in the multi-writer
 * ABD register (Attiya, Bar-Noy and Dolev; Lynch and Shvartsman, 1997): it reads the latest
 * timestamp from a majority, then sends the value to all replicas with a later timestamp. It thus
 * supersedes everything acknowledged or read before, regardless of the writer or its clock. A write
 * keeps its timestamp across retries, because with a second one it could reappear after another
 * client's write.
 *
 * - Unlike in ABD, replicas report their latest timestamp over all rows, so concurrent writes to
 *   different keys share one query. If that timestamp is too far ahead to follow, the row itself
 *   is read.
 * - A fenced write is rejected by replicas that know a higher token or another lock. A replica that
 *   knows no lock for the row records only the token (a `bid`), and rejects others from then on.
 *   Once a majority has the token, the write is resent and accepted. Of two successive locks, only
 *   the first gets the row.
 * - The first read under each token also presents the token, and then rewrites the value that it
 *   found under that token. A former holder's write that reached only some replicas therefore
 *   cannot surface later.
 * - With several datacenters, some of these steps need more replicas: see `datacenter-fencing.ts`.
 */
import type { ConsistencyLevel } from '../../../../base/settings/consistency-level.ts'
import { createRowFailure, findReplicaPlan } from './coordinator.ts'
import type {
  RowOperationFailure,
  ReplicaOperation,
  RowOperationOutcome,
  RingReader,
} from './coordinator.ts'
import { spansDatacenters } from './datacenter-fencing.ts'
import {
  compareTimestamps,
  mergeVersions,
  levelWithFence,
  findRejectingFence,
} from '../store/row-fence.ts'
import type { HlcTime } from '../hybrid-clock.ts'
import type { ReplicaCommand } from './request.ts'
import {
  decodeRowVersion,
  encodeRowVersion,
  type Fence,
  type FenceToken,
  type RowTimestamp,
  type Version,
} from '../version.ts'
import type { Entry } from '../../../../base/storage.ts'

export type RowOutcome = Extract<RowOperationOutcome, { kind: 'row' }>

/**
 * Yields one operation at a time, receives each outcome, and returns the outcome for the client.
 * The client's deadline may end it at any step.
 */
export type RequestSteps = Generator<ReplicaOperation, RowOperationOutcome, RowOperationOutcome>

/** Supplies a request with timestamps from the coordinator's clock. */
export interface TimestampSource {
  /**
   * Encodes the client's write with a timestamp later than `after` and than anything that the clock
   * has observed.
   *
   * @param isFromThisRow whether `after` comes from a version of this row. If not, and it is too
   *   far ahead to follow, the result is undefined
   */
  timestampWrite(after: HlcTime, isFromThisRow: boolean): Entry | undefined
  /** Returns a timestamp for presenting a fencing token. */
  next(): RowTimestamp
}

export interface RowTarget {
  readonly level: ConsistencyLevel
  readonly key: Uint8Array
  /** The fencing token that the client presents, or null. */
  readonly fence: Fence | null
  /** Whether the row has replicas in several datacenters. The ring may change during a request. */
  readonly spansDatacenters?: () => boolean
}

/** A row whose replicas are those of the current ring record. */
export class RingRowTarget implements RowTarget {
  readonly level: ConsistencyLevel
  readonly key: Uint8Array
  readonly fence: Fence | null
  private readonly ring: RingReader

  constructor(ring: RingReader, level: ConsistencyLevel, key: Uint8Array, fence: Fence | null) {
    this.ring = ring
    this.level = level
    this.key = key
    this.fence = fence
  }

  spansDatacenters(): boolean {
    return spansDatacenters(findReplicaPlan(this.ring, this.key))
  }
}

export function* readRowSteps(
  target: RowTarget,
  timestamps: Pick<TimestampSource, 'next'>,
): RequestSteps {
  const { key, fence } = target
  for (;;) {
    const readResult = yield createOperation(target, { kind: 'read', key })
    if (fence === null || readResult.kind !== 'row') return readResult
    const rejection = findFenceFailure(readResult, fence)
    if (rejection !== undefined) return rejection
    if (isAlreadyFenced(readResult, decodeOutcomeVersion(readResult), fence)) return readResult
    const presentedToken = { ...fence, stamp: timestamps.next() }
    const isFirst = decodeOutcomeVersion(readResult)?.guard === undefined
    const presented = isFirst
      ? yield* presentFirstToken(target, presentedToken)
      : yield createOperation(target, { kind: 'bid', key, bid: presentedToken })
    if (presented.kind === 'row') {
      const laterRejection = findFenceFailure(presented, fence)
      if (laterRejection !== undefined || presented.value === null)
        return laterRejection ?? presented
      // Merge both results: the token presentation may have missed a tombstone that was purged
      // after the read found it.
      const newest = mergeVersions(presented.value, readResult.value ?? presented.value)
      const current = decodeRowVersion(newest)
      if (current === undefined) return presented
      if (isMissedByRead(current, decodeOutcomeVersion(readResult))) {
        // A stale disk may have resurrected this value. If so, replicas reject it as a repair, and
        // a read that includes that disk deletes it.
        const entry = { key, value: newest }
        const repairResult = yield createOperation(target, { kind: 'write', entry, repairs: true })
        if (repairResult.kind === 'written') continue
        const readAllResult = yield createReadAtAll(key)
        if (readAllResult.kind === 'row') continue
        return repairResult
      }
      const value = rewriteUnderToken(current, presentedToken)
      const rewriteResult = yield createOperation(target, { kind: 'write', entry: { key, value } })
      if (rewriteResult.kind === 'written') return { ...presented, value }
      if (!isRetryableRejection(rewriteResult, fence)) return rewriteResult
    } else if (!isRetryableRejection(presented, fence)) return presented
  }
}

/** A request that consists of a single operation. */
export function* singleStep(step: ReplicaOperation): RequestSteps {
  return yield step
}

export function createOperation(
  { level, fence }: RowTarget,
  command: ReplicaCommand,
): ReplicaOperation {
  return { level: fence === null ? level : levelWithFence(level), command }
}

export function createReadAtAll(key: Uint8Array): ReplicaOperation {
  return { level: 'ALL', command: { kind: 'read', key } }
}

/** Presents a token for a row that has no guarded version yet. */
export function* presentFirstToken(
  target: RowTarget,
  presentedToken: FenceToken,
  options: Pick<ReplicaOperation, 'isPreWrite'> = {},
): RequestSteps {
  const step = {
    ...createOperation(target, { kind: 'bid', key: target.key, bid: presentedToken }),
    ...options,
  }
  if (step.level !== 'QUORUM') return yield step
  return explainFailure(target, yield { ...step, level: 'EACH_QUORUM' }, 'first-token')
}

export function explainFailure(
  target: RowTarget,
  outcome: RowOperationOutcome,
  escalation: NonNullable<RowOperationFailure['escalation']>,
): RowOperationOutcome {
  const isExplained = outcome.kind === 'failed' && target.spansDatacenters?.() === true
  return isExplained ? { ...outcome, escalation } : outcome
}

export function decodeOutcomeVersion(outcome: RowOperationOutcome): Version | undefined {
  return outcome.kind === 'row' && outcome.value !== null
    ? decodeRowVersion(outcome.value)
    : undefined
}

/**
 * Returns a failure if the row's fence rejects the client. There is none if the client holds the
 * lock, or presents no token for a released row.
 */
export function findFenceFailure(
  readResult: RowOperationOutcome,
  fence: Fence | null,
): RowOperationOutcome | undefined {
  const value = readResult.kind === 'row' ? readResult.value : null
  const guard = value === null ? undefined : findRejectingFence(value, fence ?? undefined)
  if (guard === undefined || (fence === null && guard.free)) return undefined
  return { ...createRowFailure('guarded', 0), guard }
}

/**
 * Whether presenting the token revealed an unfenced value that the preceding read did not return.
 */
function isMissedByRead(current: Version, read: Version | undefined): boolean {
  if (current.guard !== undefined || current.value === null) return false
  return read === undefined || compareTimestamps(current.stamp, read.stamp) !== 0
}

/**
 * Whether a majority already holds the row under this exact token, so that a read need not present
 * it.
 */
function isAlreadyFenced(
  { repaired }: RowOutcome,
  current: Version | undefined,
  { lock, token }: Fence,
): boolean {
  const isUnderToken = current?.guard?.lock === lock && current.guard.token === token
  return isUnderToken && current.bid === undefined && repaired.length === 0
}

/**
 * Re-encodes the version that a lock holder found, so that it can be written back under the
 * holder's token.
 */
function rewriteUnderToken(
  { value, stamp, guard }: Version,
  presentedToken: FenceToken,
): Uint8Array {
  const { lock, token } = presentedToken
  if (guard?.own === true && guard.token === token) return encodeRowVersion({ value, stamp, guard })
  return encodeRowVersion({
    value,
    stamp: presentedToken.stamp,
    guard: { lock, token, own: false, free: false },
  })
}

/**
 * Whether to retry after a fence rejection: the row has been released, or another client with the
 * same token won a race.
 */
export function isRetryableRejection(outcome: RowOperationOutcome, fence: Fence | null): boolean {
  const guard = outcome.kind === 'failed' ? outcome.guard : undefined
  if (guard === undefined) return false
  return fence === null ? guard.free : guard.lock === fence.lock && guard.token === fence.token
}
