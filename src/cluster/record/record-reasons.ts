/**
 * Writes and reads `RingRecord.why`, whose encoding depends on the record's own feature level. The
 * record that raises the level to 5 is the first with codes.
 *
 * Codes are stored in the same text field as the sentences of earlier levels. An agent that is too
 * old for a record can therefore still decode it and report the level, instead of corruption.
 */
import { hasFeature } from './features.js'
import { decodeLegacyReason, encodeLegacyReason } from './legacy-reason-text.js'
import { describeReason } from './reason-text.js'
import { decodeReason, encodeReason, type PlanReason, type RecordedReason } from './reason.js'
import { MAX_RECORD_REASONS, type RingRecord } from './record.js'

/** Sets the reasons of a record. Those beyond the first `MAX_RECORD_REASONS` are left out. */
export function withReasons(record: RingRecord, reasons: readonly RecordedReason[]): RingRecord {
  const hasCodes = hasFeature(record.features, 'reasonCodes')
  const why = reasons
    .slice(0, MAX_RECORD_REASONS)
    .map((each) => (hasCodes ? encodeReason(each) : encodeLegacyReason(record, each)))
  return { ...record, why }
}

/** A reason of a record, ready for output. */
export interface DisplayReason {
  readonly outcome: RecordedReason['outcome']
  readonly text: string
  /** Undefined below feature level 5, where a record has only the text. */
  readonly reason?: PlanReason
}

export function readReasons({ features, why }: RingRecord): DisplayReason[] {
  return why.map((stored) => {
    const decoded = hasFeature(features, 'reasonCodes') ? decodeReason(stored) : undefined
    if (decoded === undefined) return decodeLegacyReason(stored)
    return { ...decoded, text: describeReason(decoded.reason) }
  })
}

/** One clause per reason. That of a request without effect starts with `refused: ` or `void: `. */
export function describeReasons(record: RingRecord): string[] {
  return readReasons(record).map(({ outcome, text }) =>
    outcome === 'done' ? text : `${outcome}: ${text}`,
  )
}

/** The `code` and `values` of a reason in an API response; null where there is only a text. */
export function toReasonFields(reason: { readonly code: string } | undefined): {
  code: string | null
  values: Record<string, unknown> | null
} {
  if (reason === undefined) return { code: null, values: null }
  const { code, ...values } = reason
  return { code, values }
}

/** The reasons of a record in an API response, in the order of `describeReasons`. */
export function toReasonsJson(record: RingRecord) {
  return readReasons(record).map(({ outcome, reason }) => ({ outcome, ...toReasonFields(reason) }))
}
