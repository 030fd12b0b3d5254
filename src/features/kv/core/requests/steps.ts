/**
 * The steps of a client's request. A read takes one step. A write takes two, as in the multi-writer
 * ABD register (Attiya, Bar-Noy and Dolev; Lynch and Shvartsman, 1997): it reads the latest
 * timestamp from a majority, then sends the value to all replicas with a later timestamp. It thus
 * supersedes everything acknowledged or read before, regardless of the writer or its clock. A write
 * keeps its timestamp across retries, because with a second one it could reappear after another
 * client's write.
 *
 * - Unlike in ABD, replicas report their latest timestamp over all rows, so concurrent writes to
 *   different keys share one query. If that timestamp is too far ahead to follow, or a replica runs
 *   an older version, the row itself is read.
 * - A fenced write is rejected by replicas that know a higher token or another lock. A replica that
 *   knows no lock for the row records only the token (a `bid`), and rejects others from then on.
 *   Once a majority has the token, the write is resent and accepted. Of two successive locks, only
 *   the first gets the row.
 * - The first read under each token also presents the token, and then rewrites the value that it
 *   found under that token. A former holder's write that reached only some replicas therefore
 *   cannot surface later.
 * - With several datacenters, some of these steps need more replicas: see `datacenter-fencing.ts`.
 */
import type { ConsistencyLevel } from '../../../../base/consistency-level.js'
import { createRowFailure, findReplicaPlan } from './coordinator.js'
import type {
  RowOperationFailure,
  ReplicaOperation,
  RowOperationOutcome,
  RingReader,
} from './coordinator.js'
import { spansDatacenters } from './datacenter-fencing.js'
import {
  compareTimestamps,
  mergeVersions,
  levelWithFence,
  findRejectingFence,
} from '../store/row-fence.js'
import { MAX_HLC_TIME, maxHlcTime, MIN_HLC_TIME, type HlcTime } from '../hybrid-clock.js'
import type { ReplicaCommand } from './request.js'
import {
  hasGuardOrToken,
  decodeRowVersion,
  encodeRowVersion,
  type Fence,
  type FenceToken,
  type RowGuard,
  type RowTimestamp,
  type Version,
} from '../version.js'
import type { Entry } from '../../../../base/storage.js'

type RowOutcome = Extract<RowOperationOutcome, { kind: 'row' }>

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

export function createTarget(
  ring: RingReader,
  level: ConsistencyLevel,
  key: Uint8Array,
  fence: Fence | null,
): RowTarget {
  const spans = (): boolean => spansDatacenters(findReplicaPlan(ring, key))
  return { level, key, fence, spansDatacenters: spans }
}

/** The write cannot supersede the stored version, which has the highest possible timestamp. */
const TIMESTAMP_EXHAUSTED = createRowFailure(
  'refused',
  0,
  'the row already has the highest possible timestamp',
)

/**
 * The outcome of the first attempt can no longer be determined. The client must read the row before
 * writing again.
 */
const RETRY_TOO_LATE = createRowFailure('forgotten', 0)

/**
 * The steps of a write.
 * @param canQueryTimestamps whether all replicas can report their latest timestamp
 * @param attemptedEntry the already timestamped write, if replicas may have stored it
 * @param isRetry whether the client is retrying a write whose outcome it does not know
 */
export function* writeRowSteps(
  target: RowTarget,
  timestamps: TimestampSource,
  canQueryTimestamps: boolean,
  attemptedEntry?: Entry,
  isRetry = false,
): RequestSteps {
  const { key, fence } = target
  let entry = attemptedEntry
  /**
   * An upper bound, as far as the replicas know, on any version that a corrupt replica may have
   * had.
   */
  let latest = MIN_HLC_TIME
  if (entry === undefined && canQueryTimestamps) {
    const timestampResult = yield createOperation(target, { kind: 'moment', key })
    if (timestampResult.kind !== 'moment') return timestampResult
    entry = timestamps.timestampWrite(timestampResult.latest, false)
    if (timestampResult.latest.millis < MAX_HLC_TIME.millis) latest = timestampResult.latest
  }
  // Without a timestamp query, a retry reads the row first, to learn whether it is superseded.
  let needsFullRead = !canQueryTimestamps && isRetry && fence === null
  let isReady = canQueryTimestamps || (fence === null && !isRetry)
  let isHolderWrite = fence !== null
  let hasPropagated = false
  const isLocal = fence === null && target.level === 'LOCAL_QUORUM'
  /**
   * Whether a LOCAL_QUORUM write has found that the row is fenced, and so needs a global quorum.
   */
  let isEscalated = isLocal && entry !== undefined && hasGuardOrToken(entry.value)
  for (;;) {
    if (entry === undefined || !isReady) {
      // With `isPreWrite` there is no read repair, so the result may not end up on a majority.
      const read = createOperation(target, { kind: 'read', key })
      const readResult = yield* runStep(
        target,
        needsFullRead ? read : { ...read, isPreWrite: true },
        isEscalated,
      )
      if (readResult.kind !== 'row') {
        if (!isRetryableRejection(readResult, fence)) return readResult
        needsFullRead = false
        continue
      }
      const current = decodeOutcomeVersion(readResult)
      const rejection = findFenceFailure(readResult, fence)
      if (rejection !== undefined) return rejection
      if (isLocal && !isEscalated && current?.guard !== undefined) {
        isEscalated = true
        continue
      }
      const corruptBound = readResult.isDamaged === true ? latest : MIN_HLC_TIME
      entry ??= timestamps.timestampWrite(
        maxHlcTime(current?.stamp ?? MIN_HLC_TIME, corruptBound),
        true,
      )
      if (entry === undefined) return TIMESTAMP_EXHAUSTED
      if (needsFullRead && current !== undefined && isSuperseded(entry, current))
        return yield* completeSupersededWrite(target, entry, readResult)
      if (fence !== null && current?.guard?.lock !== fence.lock) {
        const presentedToken = { ...fence, stamp: timestamps.next() }
        const presented = yield* presentFirstToken(target, presentedToken, { isPreWrite: true })
        if (presented.kind !== 'row' && isRetryableRejection(presented, fence)) continue
        const laterRejection =
          presented.kind === 'row' ? findFenceFailure(presented, fence) : presented
        if (laterRejection !== undefined) return laterRejection
      } else if (fence === null && current?.guard !== undefined)
        entry = withGuard(entry, current.guard)
      isReady = true
      isHolderWrite = false
    }
    const command = { kind: 'write', entry } as const
    const write = createOperation(
      target,
      isHolderWrite ? { ...command, follows: isHolderWrite } : command,
    )
    const writeResult = yield* runStep(target, write, isEscalated)
    isHolderWrite = false
    if (writeResult.kind === 'open') {
      // A global quorum has the token now. If it is the row's first, every datacenter needs it.
      isReady = target.spansDatacenters?.() !== true
      continue
    }
    if (writeResult.kind !== 'failed') return writeResult
    const { late, doubt = false } = writeResult
    if (late !== undefined && !hasPropagated && doubt) {
      // A replica that was down while clocks were wrong lacks the others' write barrier, and may
      // have accepted the write. The timestamp must then stay. A read spreads the version to the
      // other replicas as a repair, after which they acknowledge the resent write.
      hasPropagated = true
      const readResult = yield createReadAtAll(key)
      if (readResult.kind !== 'row') yield createOperation(target, { kind: 'read', key })
      continue
    }
    if (late !== undefined && !hasPropagated) {
      // The timestamp is below the replicas' write barrier, so the write needs a later one.
      if (isRetry && fence === null) {
        const readResult = yield createOperation(target, { kind: 'read', key })
        if (readResult.kind !== 'row') {
          if (!isRetryableRejection(readResult, fence)) return readResult
          continue
        }
        const current = decodeOutcomeVersion(readResult)
        // The first attempt may have succeeded, and the tombstone of a later deletion may have been
        // purged since.
        if (current === undefined) return RETRY_TOO_LATE
        if (isSuperseded(entry, current))
          return yield* completeSupersededWrite(target, entry, readResult)
      }
      entry = timestamps.timestampWrite({ ...MAX_HLC_TIME, millis: late }, true)
      if (entry === undefined) return TIMESTAMP_EXHAUSTED
      continue
    }
    if (!isRetryableRejection(writeResult, fence)) return writeResult
    // Some replica may have stored this write. Resent under a later holder's fence, it would
    // supersede what that holder has done since.
    if (doubt && fence === null && hasGuardOrToken(entry.value))
      return { ...writeResult, trouble: 'refused' }
    isEscalated = isLocal
    isReady = false
    needsFullRead = false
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

function createOperation({ level, fence }: RowTarget, command: ReplicaCommand): ReplicaOperation {
  return { level: fence === null ? level : levelWithFence(level), command }
}

function createReadAtAll(key: Uint8Array): ReplicaOperation {
  return { level: 'ALL', command: { kind: 'read', key } }
}

// ---- Fenced rows ----

/** Presents a token for a row that has no guarded version yet. */
function* presentFirstToken(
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

/** Runs one step of a write, with a global quorum in addition if `isEscalated`. */
function* runStep(target: RowTarget, step: ReplicaOperation, isEscalated: boolean): RequestSteps {
  if (!isEscalated) return yield step
  return explainFailure(target, yield { ...step, alsoGlobal: true }, 'fenced-row')
}

function explainFailure(
  target: RowTarget,
  outcome: RowOperationOutcome,
  escalation: NonNullable<RowOperationFailure['escalation']>,
): RowOperationOutcome {
  const isExplained = outcome.kind === 'failed' && target.spansDatacenters?.() === true
  return isExplained ? { ...outcome, escalation } : outcome
}

function decodeOutcomeVersion(outcome: RowOperationOutcome): Version | undefined {
  return outcome.kind === 'row' && outcome.value !== null
    ? decodeRowVersion(outcome.value)
    : undefined
}

/**
 * Returns a failure if the row's fence rejects the client. There is none if the client holds the
 * lock, or presents no token for a released row.
 */
function findFenceFailure(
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
 * Whether the stored version is this write or a later one. Either way the write counts as applied.
 */
function isSuperseded({ value }: Entry, current: Version): boolean {
  const stamp = decodeRowVersion(value)?.stamp
  return stamp !== undefined && compareTimestamps(stamp, current.stamp) <= 0
}

/**
 * Completes a write that a read found to be applied or superseded. Sends the row to all replicas,
 * so that those not read either receive it or are recorded as having missed it.
 */
function* completeSupersededWrite(
  target: RowTarget,
  { key, value: version }: Entry,
  readResult: RowOutcome,
): RequestSteps {
  const { value, attempts, epoch } = readResult
  const entry = { key, value: value ?? version }
  const writeResult = yield createOperation(target, { kind: 'write', entry, repairs: true })
  const missed = writeResult.kind === 'written' ? writeResult.missed : []
  return { kind: 'written', missed, attempts, epoch, version }
}

/**
 * Re-encodes a write with the fence of a released row, which any client may write because its lock
 * holder deleted it.
 */
function withGuard({ key, value }: Entry, guard: RowGuard): Entry {
  const version = decodeRowVersion(value)
  return { key, value: version === undefined ? value : encodeRowVersion({ ...version, guard }) }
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
function isRetryableRejection(outcome: RowOperationOutcome, fence: Fence | null): boolean {
  const guard = outcome.kind === 'failed' ? outcome.guard : undefined
  if (guard === undefined) return false
  return fence === null ? guard.free : guard.lock === fence.lock && guard.token === fence.token
}
