/**
 * Writes and reads `RingRecord.why`. Codes are stored in the same text field as the sentences that
 * version 0.1.0 wrote, which stored records may still contain.
 */
import { decodeLegacyReason } from './legacy-reason-text.ts'
import { describeReason } from './reason-text.ts'
import { decodeReason, encodeReason, type PlanReason, type RecordedReason } from './reason.ts'
import { MAX_RECORD_REASONS, type RingRecord } from './record.ts'

/** Sets the reasons of a record. Those beyond the first `MAX_RECORD_REASONS` are left out. */
export function withReasons(record: RingRecord, reasons: readonly RecordedReason[]): RingRecord {
  const why = reasons.slice(0, MAX_RECORD_REASONS).map(encodeReason)
  return { ...record, why }
}

/** A reason of a record, ready for output. */
export interface DisplayReason {
  readonly outcome: RecordedReason['outcome']
  readonly text: string
  /** Undefined if the record stores a sentence, as those of levels 1 to 4 did. */
  readonly reason?: PlanReason
}

export function readReasons({ why }: RingRecord): DisplayReason[] {
  return why.map((stored) => {
    const decoded = decodeReason(stored)
    if (decoded === undefined) return decodeLegacyReason(stored)
    return { ...decoded, text: describeReason(decoded.reason) }
  })
}

/**
 * Returns the requests that this very record decides, with the reason for each that had no effect.
 * The two lists pair up by position: the planner appends such a decision and its reason together, and
 * every other reason has the outcome `done`. Beyond `MAX_RECORD_REASONS`, a decision has no reason.
 */
export function readDecisions(record: RingRecord) {
  const rejections = readReasons(record).filter(({ outcome }) => outcome !== 'done')
  return record.settled
    .filter(({ epoch }) => epoch === record.epoch)
    .map(({ id, outcome }) => ({
      id,
      outcome,
      rejection: outcome === 'done' ? undefined : rejections.shift(),
    }))
}

/** One clause per reason. That of a request without effect starts with `refused: ` or `void: `. */
export function describeReasons(record: RingRecord): string[] {
  return readReasons(record).map(({ outcome, text }) =>
    outcome === 'done' ? text : `${outcome}: ${text}`,
  )
}
