/** What the planner returns: the next record, if any, and the changes it decides or blocks. */
import type { Advice } from '../../base/text/advice.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { ChangeRequest } from '../change-request.ts'
import type { PlanReason } from '../record/reason.ts'
import type { RingRecord } from '../record/record.ts'
import type { RequestDecision } from './step.ts'
import type { WaitReason } from './wait-reasons.ts'

/**
 * A movement or request that cannot proceed now, with the reason. If there is no advice, no action
 * is needed.
 */
export interface BlockedChange extends Partial<Advice> {
  /** The ID of the movement or request. */
  readonly id: string
  readonly why: string
  /** The code and values of `why`, if the planner blocks the change. */
  readonly reason?: WaitReason | PlanReason
  /** The members that the change waits for. */
  readonly missing: readonly HostId[]
  /** The ID of the movement that must end first, if any. */
  readonly behind?: string
}

export type PlannerResult =
  | {
      readonly kind: 'next'
      readonly record: RingRecord
      readonly blocked: readonly BlockedChange[]
      readonly decided: readonly DecidedRequest[]
    }
  | { readonly kind: 'nothing'; readonly blocked: readonly BlockedChange[] }

/** A request that the plan decides, with the decision. */
export interface DecidedRequest {
  readonly request: ChangeRequest
  readonly decision: Exclude<RequestDecision, { kind: 'waits' }>
}
