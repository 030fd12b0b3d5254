/**
 * Merges the progress reports that a relay or the collector receives, and decides when to pass the
 * result on. See `state/member-groups.ts` for these roles.
 */
import { BoundedMap } from '../../../base/collections/bounded-map.ts'
import { NEVER, type Millis } from '../../../base/machine.ts'
import { mergeProgressRuns, toProgressRuns, type ProgressRuns } from '../wire/progress-summary.ts'
import type { RecordDigest } from '../../record/digest.ts'
import { MAX_RECORD_MEMBERS } from '../../record/record.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'

/** Reports may arrive before their record does, and late ones after the next record. */
const MAX_TRACKED_RECORDS = 4

/** How long reports are batched. The delay doubles with each batch for the same record. */
interface BatchDelay {
  readonly initial: Millis
  readonly max: Millis
}

interface RecordProgress {
  readonly flagsByIndex: Uint8Array
  /** When the result is next passed on; NEVER if no report has arrived since the last time. */
  dueAt: Millis
  delay: Millis
}

export class ProgressAggregator {
  private readonly delay: BatchDelay
  private readonly byDigest = new BoundedMap<RecordDigest, RecordProgress>(MAX_TRACKED_RECORDS)

  constructor(delay: BatchDelay) {
    this.delay = delay
  }

  getDueAt(digest: RecordDigest): Millis {
    return this.byDigest.get(digest)?.dueAt ?? NEVER
  }

  /** A repeated report is passed on too, because it means that the last result has not arrived. */
  add(digest: RecordDigest, runs: ProgressRuns, now: Millis): void {
    const progress = this.byDigest.get(digest) ?? {
      flagsByIndex: new Uint8Array(MAX_RECORD_MEMBERS),
      dueAt: NEVER,
      delay: this.delay.initial,
    }
    this.byDigest.set(digest, progress)
    mergeProgressRuns(progress.flagsByIndex, runs)
    progress.dueAt = Math.min(progress.dueAt, now + progress.delay)
  }

  /** Returns everything that was reported for a record, if it is due to be passed on. */
  takeIfDue({ record, digest }: EncodedRecord, now: Millis): ProgressRuns | undefined {
    const progress = this.byDigest.get(digest)
    if (progress === undefined || now < progress.dueAt) return undefined
    progress.dueAt = NEVER
    progress.delay = Math.min(2 * progress.delay, this.delay.max)
    return toProgressRuns(progress.flagsByIndex.subarray(0, record.members.length))
  }
}
