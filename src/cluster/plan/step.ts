/** The vocabulary of the planner: acknowledgements, steps of a movement, verdicts on intents. */
import { advise, type Advice, type AdvisedStep } from '../../base/advice.js'
import type { HostId } from '../../gossip/identity.js'
import type { RingRecord } from '../record/record.js'
import type { MessageText } from '../../base/message.js'
import { describeReason } from '../record/reason-text.js'
import type { PlanReason } from '../record/reason.js'
import { describeWait, type WaitReason } from './waiting.js'

/** The acknowledgements of members that a plan goes by. */
export interface Acks {
  /** The epoch that a member has stored and acts on. */
  applied(hostId: HostId): number
  /** Whether a member has durable copies of all that it gains by a movement. */
  copied(move: string, hostId: HostId): boolean
  readonly givenUp: GivenUpNodes
}

/** Nodes that intents give up: they never answer again, and no movement waits for them. */
export interface GivenUpNodes {
  /** Given up even if rows are lost with them, by an operator's word. */
  readonly whatever: ReadonlySet<HostId>
  /**
   * Given up newcomers, which have no row that others lack. If one is the only new replica of a range,
   * the movement still waits for it: the node may live behind a partition, and would go on serving its
   * side with old rows.
   */
  readonly newcomers: ReadonlySet<HostId>
}

export const NOBODY: GivenUpNodes = { whatever: new Set(), newcomers: new Set() }

/** The record after one step, with the reason for the change. */
export interface PlanStep {
  readonly record: RingRecord
  readonly reason: PlanReason
}

/** A reason together with its text for people. Only the reason goes into a record. */
interface Explained<R> {
  readonly reason: R
  readonly why: string
}

/** Why an operation is impossible, and what the operator can do instead. */
export interface Refusal extends Advice {
  readonly kind: 'refused'
  readonly why: string
}

/** A refusal by the planner. */
export type Rejection = Refusal & Explained<PlanReason>

/** The planner's decision on one request under a record. */
export type RequestVerdict =
  /** The record with the change. The planner sets epoch and parent after the last request. */
  | (Explained<PlanReason> & { readonly kind: 'done'; readonly record: RingRecord })
  | Rejection
  /** No effect: the change is already made, or its subject no longer exists. */
  | (Explained<PlanReason> & Partial<Advice> & { readonly kind: 'void' })
  /** Not possible yet, so the request stays pending. `behind` is the movement that blocks it. */
  | (Explained<WaitReason> & { readonly kind: 'waits'; readonly behind?: string })

export function done(record: RingRecord, reason: PlanReason): RequestVerdict {
  return { kind: 'done', record, reason, why: describeReason(reason) }
}

/** A refusal outside the planner, whose text is never stored in a record. */
export function refused(why: string, ...steps: readonly (AdvisedStep | MessageText)[]): Refusal {
  return { kind: 'refused', why, ...advise(...steps) }
}

export function reject(
  reason: PlanReason,
  ...steps: readonly (AdvisedStep | MessageText)[]
): Rejection {
  return { ...refused(describeReason(reason), ...steps), reason }
}

export function noEffect(reason: PlanReason, ...steps: readonly AdvisedStep[]): RequestVerdict {
  const why = describeReason(reason)
  return { kind: 'void', reason, why, ...(steps.length > 0 && advise(...steps)) }
}

/** A `murmur` command as the next step. @param why its purpose, as the beginning of a sentence */
export function command(why: string, ...words: readonly string[]): AdvisedStep {
  return { do: 'run', argv: ['murmur', ...words], why }
}

/** The next step for a change that is already in progress. */
export const HOW_FAR = command('to see its progress', 'moves')

/** @param behind the movement that blocks the request */
export function waits(reason: WaitReason, behind?: string): RequestVerdict {
  const why = describeWait(reason)
  return { kind: 'waits', reason, why, ...(behind !== undefined && { behind }) }
}
