/** Names the requests that wait, and so may change the ring again after the change that is previewed. */
import {
  createChangeRequest,
  describeChange,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../../cluster/change-request.ts'
import type { RingRecord } from '../../cluster/record/record.ts'

/** The API returns this as JSON, so the field names and the code are frozen. */
export interface PendingWarning {
  readonly code: 'request-pending'
  readonly what: string
  readonly id: string
}

/** The agents request these among themselves, and they change no ownership. */
const UPKEEP: ReadonlySet<RingChange['kind']> = new Set([
  'replaceVoters',
  'understand',
  'raiseFloor',
  'endHolds',
])

/** @param planned the changes that the preview includes */
export function warnOfPendingRequests(
  planned: readonly RingChange[],
  pending: readonly ChangeRequest[],
  record: RingRecord,
): PendingWarning[] {
  const identify = (change: RingChange): string => createChangeRequest(NO_AUTHOR, 0, 0, change).id
  const included = new Set(planned.map(identify))
  return pending
    .filter(({ change }) => !UPKEEP.has(change.kind) && !included.has(identify(change)))
    .map(({ id, change }) => ({
      code: 'request-pending',
      what: `${describeChange(change, record)} is pending, and will run as soon as it can. This preview does not include it`,
      id,
    }))
}
