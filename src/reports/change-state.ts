/**
 * The resolver: says what became of one change, from what an agent retains anyway: its requests,
 * and the history of ring records. `murmur wait`, `--wait` and `--if-needed` all rely on it.
 *
 * A record's decision `done` only means that a movement has started. Success therefore needs the
 * records around its end, and is unknown once those are trimmed.
 */
import { toNounPhrase } from '../base/text/change-labels.ts'
import { isRolledBackByVoters } from '../cluster/changes/requests/cancel-requests.ts'
import type { RingChange } from '../cluster/change-request.ts'
import { findJoinMove } from '../cluster/changes/preview/preview.ts'
import { FULFILLED_REASONS, isCarriedOutBy } from '../cluster/changes/requests/repeated-change.ts'
import { formatMoveLabel } from '../cluster/plan/stages.ts'
import { isSameMovement, repeatsMove } from '../cluster/plan/supersession.ts'
import { findMoveParts, listMoveParts, type MovePart } from '../cluster/record/batch.ts'
import { describeReasons, readDecisions, readReasons } from '../cluster/record/record-reasons.ts'
import type { PlanReason } from '../cluster/record/reason.ts'
import { findBannedNode, listNodeNames, type RingRecord } from '../cluster/record/record.ts'
import { getDepartureState } from './departure-state.ts'
import type { RingView } from './ring-view.ts'

/** The API returns this as JSON, so the field names and the states are frozen. */
export interface ChangeState {
  /** Differs from the ID that was looked up if another request carries out the change. */
  readonly id: string
  readonly state: 'waiting' | 'running' | 'done' | 'cancelled' | 'refused'
  /** The epoch at which the change ended, if a record ended it. Otherwise the current one. */
  readonly epoch: number
  readonly why: readonly string[]
}

type RetainedState = Pick<RingView, 'history' | 'pendingRequests' | 'ended' | 'refused' | 'voided'>

/** Returns undefined if the ID, or the outcome of its change, is unknown. */
export function findChangeState(id: string, ring: RetainedState): ChangeState | undefined {
  const records = ring.history.map(({ record }) => record)
  const current = records.at(-1)
  if (current === undefined) return undefined
  const { epoch } = current
  if (findMoveParts(current, id).length > 0) return { id, state: 'running', epoch, why: [] }
  const lastMoving = records.findLast((record) => findMoveParts(record, id).length > 0)
  if (lastMoving !== undefined) return findMovementOutcome(id, lastMoving, ring)
  const deciding = records.find((record) =>
    record.settled.some((each) => each.id === id && each.epoch === record.epoch),
  )
  if (deciding !== undefined) return findDecisionOutcome(id, deciding, ring)
  if (ring.pendingRequests.some((request) => request.id === id))
    return { id, state: 'waiting', epoch, why: [] }
  // The agent that accepted a decommission remembers its failure beyond the history.
  const failed = ring.refused?.find((each) => each.id === id)
  if (failed !== undefined)
    return {
      id,
      state: failed.code === 'not-completed' ? 'cancelled' : 'refused',
      epoch,
      why: [failed.why],
    }
  if (current.settled.some((each) => each.id === id)) return undefined
  return findWithdrawal(id, epoch, ring)
}

/** @param last the last record that lists the movement */
function findMovementOutcome(
  id: string,
  last: RingRecord,
  ring: RetainedState,
): ChangeState | undefined {
  const next = ring.history.find(({ record }) => record.epoch === last.epoch + 1)?.record
  const [part] = findMoveParts(last, id)
  // A recovery ends movements in any stage.
  if (part === undefined || next?.generation !== last.generation) return undefined
  const { epoch } = next
  const isBatch = part.id !== id
  if (part.stage === 'read-new')
    return isBatch && (part.whole.batch?.withdrawn.length ?? 0) > 0
      ? { id, state: 'cancelled', epoch, why: ['a part of the movement was cancelled'] }
      : { id, state: 'done', epoch, why: describeReasons(next) }
  if (isRolledBackByVoters(next, part.id) && !hasBannedNode(part, next))
    return isBatch ? undefined : findResubmission(part, next, ring)
  const what = toNounPhrase(formatMoveLabel(last, isBatch ? part.whole : part))
  return { id, state: 'cancelled', epoch, why: [`the ${what} was rolled back`] }
}

function hasBannedNode({ nodes, by }: MovePart, { banned }: RingRecord): boolean {
  return banned.some(({ hostId }) => hostId === by || nodes.includes(hostId))
}

/** A movement that the voters roll back to allow a removal is requested again, under a new ID. */
function findResubmission(
  move: MovePart,
  rolledBack: RingRecord,
  ring: RetainedState,
): ChangeState | undefined {
  const successor =
    ring.history
      .flatMap(({ record }) => (record.epoch >= rolledBack.epoch ? listMoveParts(record) : []))
      .find((other) => isSameMovement(other, move)) ??
    ring.pendingRequests.find(
      ({ id, change }) =>
        id !== move.id &&
        (change.kind === 'join'
          ? move.nodes.includes(change.who.hostId)
          : repeatsMove(change, move, rolledBack)),
    ) ??
    // The removal may have left too few nodes for a decommission.
    ring.refused?.findLast(
      ({ id, what }) =>
        id !== move.id &&
        what === formatMoveLabel(rolledBack, move) &&
        rolledBack.settled.every((earlier) => earlier.id !== id),
    )
  return successor && findChangeState(successor.id, ring)
}

/** The outcome of a request that `record` decided without starting a movement. */
function findDecisionOutcome(
  id: string,
  record: RingRecord,
  ring: RetainedState,
): ChangeState | undefined {
  const { epoch } = record
  const { outcome, rejection } = readDecisions(record).find((each) => each.id === id) ?? {}
  if (outcome === 'done') return { id, state: 'done', epoch, why: describeReasons(record) }
  const why = [rejection?.text ?? 'the ring voters rejected it']
  if (outcome === 'refused') return { id, state: 'refused', epoch, why }
  const reason = rejection?.reason
  if (reason === undefined) return undefined
  if (FULFILLED_REASONS.has(reason.code)) return { id, state: 'done', epoch, why }
  const refused = { id, state: 'refused', epoch, why } as const
  const change = ring.voided?.find((request) => request.id === id)?.change
  return change === undefined
    ? findOutcomeByName(refused, reason, record, ring)
    : findVoidOutcome(refused, change, record, ring)
}

/**
 * The outcome of a request that had no effect, because another one came first.
 * @param refused the result if that other request does not fulfil it
 */
function findVoidOutcome(
  refused: ChangeState,
  change: RingChange,
  record: RingRecord,
  ring: RetainedState,
): ChangeState | undefined {
  // The removal or replacement of a joining node is requested as a cancellation, and a join.
  if (change.kind === 'cancel') {
    const target = findChangeState(change.move, ring)
    if (target?.state === 'cancelled') return { ...target, id: refused.id, state: 'done' }
    return target && (target.state === 'running' ? { ...target, id: refused.id } : refused)
  }
  const twin =
    change.kind === 'join'
      ? findJoinMove(record, change.who.hostId)
      : listMoveParts(record).find((part) => isCarriedOutBy(change, part, record))
  if (twin !== undefined) return findChangeState(twin.id, ring)
  if (change.kind === 'join') return { ...refused, state: 'done' }
  if (change.kind !== 'leave' && change.kind !== 'replace') return refused
  const ban = findBannedNode(record, change.hostId)
  if (ban === undefined) return refused
  const successor = change.kind === 'leave' ? change.to : change.by
  const { state, why } = getDepartureState(change.kind, ban, ring.history, successor)
  return { ...refused, state, why: [why] }
}

/**
 * Like `findVoidOutcome`, at an agent that has not seen the request, or has restarted. The reason
 * names its node only by name, and only a decommission can be confirmed from it. A reason that a
 * repeated join or replacement gets too leaves the outcome unknown.
 */
function findOutcomeByName(
  refused: ChangeState,
  reason: PlanReason,
  record: RingRecord,
  ring: RetainedState,
): ChangeState | undefined {
  if (reason.code === 'node.already-leaving') {
    const [twin, ...namesakes] = listMoveParts(record).filter(
      ({ kind, nodes }) => kind === 'leave' && listNodeNames(record, nodes).includes(reason.node),
    )
    return twin && namesakes.length === 0 ? findChangeState(twin.id, ring) : undefined
  }
  if (reason.code === 'node.already-member') return undefined
  if (reason.code !== 'node.not-member') return refused
  const bans = record.banned.filter(({ name }) => name === reason.node)
  if (bans.every(({ as }) => as === 'removed' || as === 'cancelled')) return refused
  return bans.every(({ as }) => as === 'left') ? { ...refused, state: 'done' } : undefined
}

/** The outcome of a request that ended before any record decided it. */
function findWithdrawal(id: string, epoch: number, ring: RetainedState): ChangeState | undefined {
  // The planner records the cancellation of a request as that of a movement which it cannot find.
  const cancelling = ring.history.find(({ record }) =>
    readReasons(record).some(({ reason }) => reason?.code === 'move.not-found' && reason.id === id),
  )
  if (cancelling !== undefined) {
    const why = ['it was cancelled before it started']
    return { id, state: 'cancelled', epoch: cancelling.record.epoch, why }
  }
  const ended = ring.ended.findLast((each) => each.id === id)
  if (ended === undefined || INCONCLUSIVE_ENDS.has(ended.code)) return undefined
  return { id, state: 'cancelled', epoch, why: [ended.why] }
}

/** After these, the change may have been applied. */
const INCONCLUSIVE_ENDS: ReadonlySet<RingView['ended'][number]['code']> = new Set([
  'outcome-unknown',
  'cancel-too-late',
  'rolled-back-resubmitted',
])

/** Returns the drops of keyspaces that any agent has accepted, and that are not decided here yet. */
export function listPendingDrops({ pendingRequests }: RingView) {
  return pendingRequests.flatMap(({ id, change }) =>
    change.kind === 'drop' ? [{ id, keyspace: change.name }] : [],
  )
}
