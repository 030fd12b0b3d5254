/** The steps of a write, which `steps.ts` describes. */
import type { Millis } from '../../../../base/machine.ts'
import { createRowFailure } from './coordinator.ts'
import type { ReplicaOperation, RowOperationOutcome } from './coordinator.ts'
import { compareTimestamps } from '../store/row-fence.ts'
import { MAX_HLC_TIME, maxHlcTime, MIN_HLC_TIME } from '../hybrid-clock.ts'
import {
  hasGuardOrToken,
  decodeRowVersion,
  encodeRowVersion,
  type Fence,
  type RowGuard,
  type Version,
} from '../version.ts'
import type { Entry } from '../../../../base/storage.ts'
import {
  type RowOutcome,
  type RequestSteps,
  type TimestampSource,
  type RowTarget,
  createOperation,
  createReadAtAll,
  presentFirstToken,
  explainFailure,
  decodeOutcomeVersion,
  findFenceFailure,
  isRetryableRejection,
} from './steps.ts'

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
export function writeRowSteps(
  target: RowTarget,
  timestamps: TimestampSource,
  canQueryTimestamps: boolean,
  attemptedEntry?: Entry,
  isRetry = false,
): RequestSteps {
  return new RowWrite(target, timestamps, attemptedEntry, isRetry).run(canQueryTimestamps)
}

/** A part of a write. It returns the outcome for the client, or undefined if the write goes on. */
type WritePhase = Generator<ReplicaOperation, RowOperationOutcome | undefined, RowOperationOutcome>

class RowWrite {
  private readonly target: RowTarget
  private readonly timestamps: TimestampSource
  private readonly isRetry: boolean
  /** Undefined until the write has a timestamp. */
  private entry: Entry | undefined
  /**
   * An upper bound, as far as the replicas know, on any version that a corrupt replica may have
   * had.
   */
  private latest = MIN_HLC_TIME
  /** Whether the row must be read before the entry is sent. */
  private mustReadFirst = false
  /** Whether that read must also show whether the write is superseded. */
  private needsFullRead = false
  /** Whether the next send is a lock holder's first, with no read of the row before it. */
  private isHolderWrite: boolean
  /** Whether a read has spread a late version that some replica may have accepted. */
  private hasPropagated = false
  /** Whether a LOCAL_QUORUM write has found that the row is fenced, and so needs a global quorum. */
  private isEscalated = false

  constructor(
    target: RowTarget,
    timestamps: TimestampSource,
    attemptedEntry: Entry | undefined,
    isRetry: boolean,
  ) {
    this.target = target
    this.timestamps = timestamps
    this.entry = attemptedEntry
    this.isRetry = isRetry
    this.isHolderWrite = target.fence !== null
  }

  private get isUnfencedLocalQuorum(): boolean {
    return this.target.fence === null && this.target.level === 'LOCAL_QUORUM'
  }

  *run(canQueryTimestamps: boolean): RequestSteps {
    const { target, isRetry } = this
    const { key, fence } = target
    if (!canQueryTimestamps) {
      // Without a timestamp query, a retry reads the row first, to learn whether it is superseded.
      this.needsFullRead = isRetry && fence === null
      this.mustReadFirst = isRetry || fence !== null
    } else if (this.entry === undefined) {
      const timestampResult = yield createOperation(target, { kind: 'moment', key })
      if (timestampResult.kind !== 'moment') return timestampResult
      this.entry = this.timestamps.timestampWrite(timestampResult.latest, false)
      if (timestampResult.latest.millis < MAX_HLC_TIME.millis) this.latest = timestampResult.latest
    }
    this.isEscalated =
      this.isUnfencedLocalQuorum && this.entry !== undefined && hasGuardOrToken(this.entry.value)
    for (;;) {
      const { entry, mustReadFirst } = this
      const outcome = yield* entry === undefined || mustReadFirst
        ? this.prepare()
        : this.send(entry)
      if (outcome !== undefined) return outcome
    }
  }

  /** Reads the row, timestamps the write if necessary, and deals with the row's fence. */
  private *prepare(): WritePhase {
    const { target, timestamps } = this
    const { key, fence } = target
    // With `isPreWrite` there is no read repair, so the result may not end up on a majority.
    const read = createOperation(target, { kind: 'read', key })
    const step: ReplicaOperation = this.needsFullRead ? read : { ...read, isPreWrite: true }
    const readResult = this.isEscalated ? yield* runEscalated(target, step) : yield step
    if (readResult.kind !== 'row') {
      this.needsFullRead = false
      return unlessRetryable(readResult, fence)
    }
    const current = decodeOutcomeVersion(readResult)
    const rejection = findFenceFailure(readResult, fence)
    if (rejection !== undefined) return rejection
    if (this.isUnfencedLocalQuorum && !this.isEscalated && current?.guard !== undefined) {
      this.isEscalated = true
      return undefined
    }

    const corruptBound = readResult.isDamaged === true ? this.latest : MIN_HLC_TIME
    const after = maxHlcTime(current?.stamp ?? MIN_HLC_TIME, corruptBound)
    this.entry ??= timestamps.timestampWrite(after, true)
    if (this.entry === undefined) return TIMESTAMP_EXHAUSTED
    if (this.needsFullRead && current !== undefined && isSuperseded(this.entry, current))
      return yield* completeSupersededWrite(target, this.entry, readResult)

    if (fence !== null && current?.guard?.lock !== fence.lock) {
      const presentedToken = { ...fence, stamp: timestamps.next() }
      const presented = yield* presentFirstToken(target, presentedToken, { isPreWrite: true })
      if (presented.kind !== 'row') return unlessRetryable(presented, fence)
      const laterRejection = findFenceFailure(presented, fence)
      if (laterRejection !== undefined) return laterRejection
    } else if (fence === null && current?.guard !== undefined)
      this.entry = withGuard(this.entry, current.guard)
    this.mustReadFirst = false
    this.isHolderWrite = false
    return undefined
  }

  /** Sends the entry to the replicas. */
  private *send(entry: Entry): WritePhase {
    const { target } = this
    const { fence } = target
    const command = { kind: 'write', entry } as const
    const write = createOperation(
      target,
      this.isHolderWrite ? { ...command, follows: true } : command,
    )
    const writeResult = this.isEscalated ? yield* runEscalated(target, write) : yield write
    this.isHolderWrite = false
    if (writeResult.kind === 'open') {
      // A global quorum has the token now. If it is the row's first, every datacenter needs it.
      this.mustReadFirst = target.spansDatacenters?.() === true
      return undefined
    }
    if (writeResult.kind !== 'failed') return writeResult
    const { late, doubt: mayBeStored = false } = writeResult
    if (late !== undefined && !this.hasPropagated)
      return yield* this.handleLateWrite(entry, late, mayBeStored)
    if (!isRetryableRejection(writeResult, fence)) return writeResult
    // Some replica may have stored this write. Resent under a later holder's fence, it would
    // supersede what that holder has done since.
    if (mayBeStored && fence === null && hasGuardOrToken(entry.value))
      return { ...writeResult, trouble: 'refused' }
    this.isEscalated = this.isUnfencedLocalQuorum
    this.mustReadFirst = true
    this.needsFullRead = false
    return undefined
  }

  /** Handles a timestamp below the replicas' write barrier, normally by taking a later one. */
  private *handleLateWrite(entry: Entry, barrier: Millis, mayBeStored: boolean): WritePhase {
    const { target } = this
    const { key, fence } = target
    if (mayBeStored) {
      // A replica that was down while clocks were wrong lacks the others' write barrier, and may
      // have accepted the write. The timestamp must then stay. A read spreads the version to the
      // other replicas as a repair, after which they acknowledge the resent write.
      this.hasPropagated = true
      const readResult = yield createReadAtAll(key)
      if (readResult.kind !== 'row') yield createOperation(target, { kind: 'read', key })
      return undefined
    }
    if (this.isRetry && fence === null) {
      const readResult = yield createOperation(target, { kind: 'read', key })
      if (readResult.kind !== 'row') return unlessRetryable(readResult, fence)
      const current = decodeOutcomeVersion(readResult)
      // The first attempt may have succeeded, and the tombstone of a later deletion may have been
      // purged since.
      if (current === undefined) return RETRY_TOO_LATE
      if (isSuperseded(entry, current))
        return yield* completeSupersededWrite(target, entry, readResult)
    }
    this.entry = this.timestamps.timestampWrite({ ...MAX_HLC_TIME, millis: barrier }, true)
    return this.entry === undefined ? TIMESTAMP_EXHAUSTED : undefined
  }
}

/** Returns a failure as the outcome for the client, or undefined if the write should try again. */
function unlessRetryable(
  failure: RowOperationOutcome,
  fence: Fence | null,
): RowOperationOutcome | undefined {
  return isRetryableRejection(failure, fence) ? undefined : failure
}

/** Runs one step of a write with a global quorum in addition. */
function* runEscalated(target: RowTarget, step: ReplicaOperation): RequestSteps {
  return explainFailure(target, yield { ...step, alsoGlobal: true }, 'fenced-row')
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
