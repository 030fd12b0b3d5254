/** The reasons of records and decisions, as the API returns them. */
import { readReasons } from '../cluster/record/record-reasons.ts'
import type { RingRecord } from '../cluster/record/record.ts'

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
