/** The effects that the data plane returns to its host. */
import type { Entry } from '../../../../base/storage.ts'
import type { HostId } from '../../../../gossip/identity.ts'
import type { RowOperationOutcome } from './coordinator.ts'
import type { StoreBatch, StoreQuery, StoreWrite } from './replica.ts'
import type {
  BatchReply,
  FetchRecordEffect,
  ReplicaCallOptions,
  ReplicaRequest,
} from './request.ts'

/**
 * The ID of an operation or of a call to a replica. Both come from one sequence that starts at 1.
 */
export type Serial = number

/** An action that the data plane's host must perform. */
export type PlaneEffect<Caller> =
  /**
   * Send a request to a replica, then report the result with `handleReply` or `handleCallFailure`.
   */
  | (ReplicaCallOptions & {
      readonly kind: 'call'
      readonly call: Serial
      readonly operation: Serial
      readonly to: HostId
      readonly request: ReplicaRequest
    })
  | { readonly kind: 'reply'; readonly to: Caller; readonly reply: BatchReply }
  /** `operation` is set if the write belongs to an operation that this node coordinates. */
  | (StoreWrite & { readonly operation?: Serial })
  | (StoreBatch & { readonly operation?: Serial })
  | StoreQuery
  | FetchRecordEffect
  | DoneEffect
  /**
   * The replica `by` missed an acknowledged write: it is down, rejected the write, or the call was
   * lost. A call that is still queued does not count as a miss.
   */
  | { readonly kind: 'missed'; readonly by: HostId; readonly key: Uint8Array }

/** Reports the outcome of one row of an operation. */
export interface DoneEffect {
  readonly kind: 'done'
  readonly operation: Serial
  /** The position of the row in its batch. */
  readonly index: number
  readonly outcome: RowOperationOutcome
  /** The client's write, if any replica has or may have stored it. */
  readonly tried?: Entry
}

/**
 * A started operation and its initial effects. Each of its rows ends with a `done` effect that has
 * the same ID.
 */
export interface StartedRequest<Effect> {
  readonly operation: Serial
  readonly effects: readonly Effect[]
}

/**
 * Returns the outcome to report to the client. "unavailable" guarantees that nothing was written,
 * so it becomes "refused" if replicas may have stored an earlier attempt.
 */
export function toClientOutcome({ outcome, tried }: DoneEffect): RowOperationOutcome {
  const isUnavailable = outcome.kind === 'failed' && outcome.trouble === 'unavailable'
  if (!isUnavailable || tried === undefined) return outcome
  // The last step sent no request, so replica sets with enough live nodes are not to blame.
  const short = outcome.short.filter((set) => set.missing.length - set.refused.length < set.needed)
  return { ...outcome, trouble: 'refused', short }
}
