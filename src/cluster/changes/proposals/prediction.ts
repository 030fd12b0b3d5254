/**
 * Predicts the movements that a cluster runs for requests that wait together. It has no rules of its
 * own: it runs the planner, lets the new movements complete, and repeats that for what still waits.
 */
import {
  getJoiningNode,
  createChangeRequest,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.ts'
import { EMPTY_PLANNER_INPUTS, getPlan } from '../../plan/plan.ts'
import type { DecidedRequest } from '../../plan/planner-result.ts'
import type { HostPredicate, PlannerRejection } from '../../plan/step.ts'
import { nextCount } from '../../record/fields.ts'
import { encodeRecord, type EncodedRecord } from '../../record/record-codec.ts'
import type { PredictedStep } from '../preview/dry-run.ts'
import { endMoves } from '../preview/removal-prediction.ts'
import { findHeldRequests } from './gathering.ts'

/** The requests arrived together, and their batch has closed. */
const AFTER_GATHERING = { getFirstSeenAt: () => 0, isEphemeral: () => false, now: Infinity }

/**
 * @param requests in the order of their arrival
 * @returns the steps in their order, or the first request that the planner does not accept;
 *   undefined if one would keep waiting
 */
export function predictSteps(
  current: EncodedRecord,
  requests: readonly ChangeRequest[],
): PredictedStep[] | DecidedRequest | undefined {
  const before = current.record
  const held = new Set(findHeldRequests(requests, before, AFTER_GATHERING).map(({ id }) => id))
  const proposed = requests.filter(({ id }) => !held.has(id))
  const next = getPlan(current, { ...EMPTY_PLANNER_INPUTS, requests: proposed })
  if (next.kind === 'nothing' || next.decided.length === 0) return undefined
  const rejected = next.decided.find(({ decision }) => decision.kind !== 'done')
  if (rejected !== undefined) return rejected
  const step = { before, after: next.record }
  const started = new Set(next.decided.map(({ request }) => request.id))
  const waiting = requests.filter(({ id }) => !started.has(id))
  if (waiting.length === 0) return [step]
  const idle = encodeRecord(endMoves(next.record, []))
  const later = idle && predictSteps(idle, waiting)
  return Array.isArray(later) ? [step, ...later] : later
}

/**
 * Predicts new requests together with the joins and decommissions that wait already.
 * @returns the steps, or why the planner would refuse a new request; none if it cannot tell
 */
export function predictAfterPending(
  current: EncodedRecord,
  changes: readonly RingChange[],
  pending: readonly ChangeRequest[],
  isAbsent: HostPredicate,
): PredictedStep[] | PlannerRejection {
  const earlier = listEarlierRequests(pending, isAbsent)
  const stamp = nextCount(Math.max(0, ...earlier.map((request) => request.stamp)))
  const added = changes.map((change) =>
    createChangeRequest(NO_AUTHOR, current.record.epoch, stamp, change),
  )
  const result = predictSteps(current, [...earlier, ...added]) ?? []
  if (Array.isArray(result)) return result
  // A cached plan holds the request objects of an earlier call.
  const isNew = added.some(({ id }) => id === result.request.id)
  return result.decision.kind === 'refused' && isNew ? result.decision : []
}

/** Returns the pending requests that `predictAfterPending` includes. */
export function listEarlierRequests(
  pending: readonly ChangeRequest[],
  isAbsent: HostPredicate,
): ChangeRequest[] {
  return pending.filter(({ change }) => {
    const joiner = getJoiningNode(change)
    if (joiner !== undefined && isAbsent(joiner.hostId)) return false
    return change.kind === 'join' || change.kind === 'leave'
  })
}
