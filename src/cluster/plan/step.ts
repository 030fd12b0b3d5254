/**
 * Types and helpers shared by the planner: acknowledgements, plan steps, and decisions on change
 * requests.
 */
import { createAdvice, type Advice, type AdvisedStep } from '../../base/text/advice.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { RingRecord } from '../record/record.ts'
import type { MessageText } from '../../base/text/message.ts'
import { describeReason } from '../record/reason-text.ts'
import type { PlanReason } from '../record/reason.ts'
import { describeWait, type WaitReason } from './wait-reasons.ts'

export type HostPredicate = (hostId: HostId) => boolean

/** The members' acknowledgements that a plan is based on. */
export interface AckLookup {
  /** The latest epoch that a member has persisted and applied. */
  getAppliedEpoch(hostId: HostId): number
  /** Whether a member has durably stored all data that it gains from a movement. */
  hasStreamed(move: string, hostId: HostId): boolean
  readonly abandoned: AbandonedNodes
}

/**
 * Nodes that pending requests remove or replace. They will never respond, so movements stop waiting
 * for them.
 */
export interface AbandonedNodes {
  /** Nodes whose removal the operator has confirmed even if rows are lost. */
  readonly withDataLoss: ReadonlySet<HostId>
  /**
   * Joining nodes, which have no row that other nodes lack. If one is the only new replica of a
   * range, the movement still waits for it, because it may be alive behind a partition and would
   * keep serving outdated rows there.
   */
  readonly joining: ReadonlySet<HostId>
}

export const NO_ABANDONED_NODES: AbandonedNodes = { withDataLoss: new Set(), joining: new Set() }

/** The record after one step, with the reason for the change. */
export interface PlanStep {
  readonly record: RingRecord
  readonly reason: PlanReason
}

/** A reason with its human-readable text. Only the reason is stored in a record. */
interface Explained<R> {
  readonly reason: R
  readonly why: string
}

/** Why an operation is impossible, and what the operator can do instead. */
export interface OperationRejection extends Advice {
  readonly kind: 'refused'
  readonly why: string
}

/** A rejection by the planner, with a structured reason. */
export type PlannerRejection = OperationRejection & Explained<PlanReason>

/** The planner's decision on one request under a record. */
export type RequestDecision =
  /** The record with the change. The planner sets epoch and parent after the last request. */
  | (Explained<PlanReason> & { readonly kind: 'done'; readonly record: RingRecord })
  | PlannerRejection
  /** No effect: the change is already made, or its subject no longer exists. */
  | (Explained<PlanReason> & Partial<Advice> & { readonly kind: 'void' })
  /** Not possible yet, so the request stays pending. `behind` is the movement that blocks it. */
  | (Explained<WaitReason> & { readonly kind: 'waits'; readonly behind?: string })

export function acceptChange(record: RingRecord, reason: PlanReason): RequestDecision {
  return { kind: 'done', record, reason, why: describeReason(reason) }
}

/** Creates a rejection outside the planner, whose text is never stored in a record. */
export function rejectOperation(
  why: string,
  ...steps: readonly (AdvisedStep | MessageText)[]
): OperationRejection {
  return { kind: 'refused', why, ...createAdvice(...steps) }
}

export function rejectWithReason(
  reason: PlanReason,
  ...steps: readonly (AdvisedStep | MessageText)[]
): PlannerRejection {
  return { ...rejectOperation(describeReason(reason), ...steps), reason }
}

export function noEffect(reason: PlanReason, ...steps: readonly AdvisedStep[]): RequestDecision {
  const why = describeReason(reason)
  return { kind: 'void', reason, why, ...(steps.length > 0 && createAdvice(...steps)) }
}

/** A `murmur` command as the next step. @param why its purpose, as the beginning of a sentence */
export function createCommandStep(why: string, ...args: readonly string[]): AdvisedStep {
  return { do: 'run', argv: ['murmur', ...args], why }
}

/** The next step for a change that is already in progress. */
export const SHOW_PROGRESS_STEP = createCommandStep('to see its progress', 'moves')

/** @param behind the movement that blocks the request */
export function deferChange(reason: WaitReason, behind?: string): RequestDecision {
  const why = describeWait(reason)
  return { kind: 'waits', reason, why, ...(behind !== undefined && { behind }) }
}
