/**
 * Tracks requests for ring changes. The agent that receives a request owns it until it ends. The
 * states are:
 *
 * - `asked`: being persisted.
 * - `stored`: on disk, but not gossiped yet.
 * - `told`: gossiped. A record then decides it as done, void or refused, or starts a movement.
 * - `moves`: its range movement is in progress, and will complete or be aborted.
 * - `turned`: the voters are rolling its movement back to allow a removal. The agent will resubmit
 *   it.
 *
 * In the first three states a request can also end without a decision; see `RequestEndCode`.
 *
 * The planner rejects a request that a later one has superseded (`plan/supersession.ts`).
 *
 * `ChangeRequests` is the entry point, and combines these parts:
 *
 * - `local-requests.ts` persists and gossips this agent's requests.
 * - `pending-requests.ts` merges them with those of the other agents.
 * - `request-history.ts` remembers and reports those that ended without a decision.
 * - `request-commands.ts` handles an operator's commands, and `request-outcomes.ts` a new record.
 * - `removal-requests.ts` has the rules that apply only to removals and replacements.
 * - `cancel-requests.ts` defines the five requests that are encoded as `cancel`.
 */
import type { RingDeps } from '../state/ring-deps.ts'
import type { Millis, MonotonicMillis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import {
  hasSuccessor,
  createChangeRequest,
  getRemovedHosts,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.ts'
import type { Peers } from '../state/peers.ts'
import type { BlockedChange } from '../../plan/planner-result.ts'
import type { PlannerRejection } from '../../plan/step.ts'
import { listMoveParts } from '../../record/batch.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import { type Move, type RingRecord } from '../../record/record.ts'
import { createRequestCancellation } from './cancel-requests.ts'
import { hasStartedMoving, LocalRequests } from './local-requests.ts'
import { isGossipedByPeer, PendingRequests } from './pending-requests.ts'
import { mergeDeadlockedRemovals, RemovalTargets } from './removal-requests.ts'
import {
  findIdenticalDecommission,
  handleCancelCommand,
  submitChange,
  type SubmitResult,
} from './request-commands.ts'
import type { RequestContext } from './request-context.ts'
import { RequestHistory } from './request-history.ts'
import { applyOutcomes, reportCancelled } from './request-outcomes.ts'
import {
  isSameChange,
  containsRequest,
  isAutomatic,
  isDecided,
  isFinished,
} from './request-predicates.ts'
import type { RequestState } from './request-texts.ts'

export interface RequestStatus {
  readonly id: string
  readonly state: RequestState
  /**
   * When the request entered this state. Undefined if that was before this agent started, or in a
   * record that it missed.
   */
  readonly since: MonotonicMillis | undefined
}

export class ChangeRequests implements RequestContext {
  readonly self: HostId
  readonly peers: Peers
  readonly local: LocalRequests
  readonly pending: PendingRequests
  readonly history: RequestHistory
  readonly removalTargets = new RemovalTargets(this)
  /** When each movement entered its current stage, by `getStageKey`. Bounded by the movements. */
  private stageStartTimes: ReadonlyMap<string, Millis> = new Map()

  constructor(self: HostId, { outbox, peers }: RingDeps, restored: readonly ChangeRequest[]) {
    this.self = self
    this.peers = peers
    this.history = new RequestHistory(outbox, peers)
    this.local = new LocalRequests(outbox, this.history, restored)
    this.pending = new PendingRequests(peers, this.history)
  }

  // ---- Commands ----

  /**
   * Submits an operator's change or `cancel` command.
   *
   * @param time the wall-clock time, which orders requests
   * @returns the requests created, which are none when cancelling a pending request; or the reason
   *   for a rejection
   */
  submit(change: RingChange, current: EncodedRecord, time: number, now: Millis): SubmitResult {
    const identical = findIdenticalDecommission(this, change)
    if (identical !== undefined) return { requests: [identical] }
    if (!this.local.hasCapacityFor(change))
      return { why: 'this agent has too many pending change requests' }
    if (change.kind === 'cancel' && this.cancel(change.move, current.record, now, time))
      return { requests: [] }
    return submitChange(this, change, current, time, now)
  }

  /** See `handleCancelCommand`. */
  cancel(id: string, record: RingRecord, now: Millis, time = 0): boolean {
    return handleCancelCommand(this, id, record, time, now)
  }

  /**
   * Ends a pending decommission that the planner would keep waiting. To the other agents, which may
   * hold the request too, this is a cancellation.
   */
  refuse(request: ChangeRequest, { why, reason }: PlannerRejection, now: Millis): void {
    const { id, change } = request
    if (change.kind !== 'leave') return
    this.history.rememberCancelled([request])
    this.local.withdraw(id)
    this.local.add(createRequestCancellation(request), now)
    this.history.reportRefused(id, change, 'refused', now, {
      outcome: 'refused',
      text: why,
      reason,
    })
  }

  /** Brings `pending` up to date with the record and with gossip, and returns it. */
  refreshPending(record: RingRecord, now: Millis): readonly ChangeRequest[] {
    this.pending.refresh(record, this.local.undecided, now)
    return this.pending.all
  }

  /** Returns the pending request for this change by this author, or creates a new one. */
  findOrCreate(
    change: RingChange,
    { record, now }: { readonly record: RingRecord; readonly now: Millis },
    author = NO_AUTHOR,
    timestamp = 0,
  ): ChangeRequest {
    const all = [...this.local.undecided, ...this.refreshPending(record, now)]
    const isMatch = (each: ChangeRequest): boolean =>
      each.author === author && isSameChange(each.change, change)
    return all.find(isMatch) ?? createChangeRequest(author, record.epoch, timestamp, change)
  }

  /** Updates the requests for a record, which may have decided them or ended their movements. */
  applyRecord(record: RingRecord, now: Millis): void {
    const { history } = this
    const previous = history.latestRecord
    history.latestRecord = record
    applyOutcomes(this, record, previous, now)
    const startTimes = new Map<string, Millis>()
    for (const move of listMoveParts(record)) {
      const isNewStage = move.since === record.epoch && record !== previous
      const startedAt = isNewStage ? now : this.stageStartTimes.get(getStageKey(move))
      if (startedAt !== undefined) startTimes.set(getStageKey(move), startedAt)
    }
    this.stageStartTimes = startTimes
  }

  /**
   * Ends requests that were cancelled or superseded, whose target node is up again, or that do not
   * survive a restart of this agent.
   *
   * @param blocked the changes that are waiting
   */
  tick(record: RingRecord, blocked: readonly BlockedChange[], now: Millis): void {
    const { local, history } = this
    history.latestRecord = record
    if (local.hasRestored) this.resumeRestored(record, now)
    for (const request of local.undecided) {
      // The voters' automatic requests are withdrawn by their rules.
      if (request.author === NO_AUTHOR) continue
      if (history.wasCancelled(request)) {
        local.withdraw(request.id)
        reportCancelled(this, request, record, now)
      } else this.removalTargets.withdrawIfTargetIsUp(request, now)
    }
    this.adoptAsSuccessor(record, now)
    this.removalTargets.noteAbsentTargets(local.undecided)
    mergeDeadlockedRemovals(this, record, blocked, now)
  }

  /**
   * Stores and gossips the decommissions that name this node as the successor. If all hosts are
   * exchanged, the agent that accepted them may leave before they start.
   */
  private adoptAsSuccessor(record: RingRecord, now: Millis): void {
    const { self, peers, local, history } = this
    if (!peers.hasStandbySetting(self)) return
    for (const request of this.refreshPending(record, now)) {
      const isNamed = hasSuccessor(request.change) && request.change.to.hostId === self
      if (isNamed && !history.wasCancelled(request)) local.add(request, now)
    }
  }

  /** Resumes the requests restored from disk, except those that a restart invalidates. */
  private resumeRestored(record: RingRecord, now: Millis): void {
    const { local, history } = this
    const isInvalidated = (request: ChangeRequest): boolean =>
      !isDecided(request, record) &&
      (isAutomatic(request) || getRemovedHosts(request.change).length > 0)
    for (const dropped of local.resumeRestored(isInvalidated, now))
      if (!isAutomatic(dropped)) history.reportEnded(dropped, 'agent-restarted', now)
    // The agent may have stopped after persisting this record but before updating its requests.
    this.applyRecord(record, now)
  }

  // ---- Queries, which change nothing ----

  /** Whether a request is finished, cancelled or stale, which a proposer may not know yet. */
  isRevoked(request: ChangeRequest, record: RingRecord): boolean {
    const { peers, local } = this
    const cancellation = createRequestCancellation(request)
    return (
      isFinished(request, record) ||
      containsRequest(local.undecided, cancellation) ||
      isGossipedByPeer(cancellation, peers)
    )
  }

  /** Returns the state of every pending request and of every movement in the record. */
  listStatuses(record: RingRecord): readonly RequestStatus[] {
    const { local, pending } = this
    const moving = listMoveParts(record).map((move): RequestStatus => {
      const since = this.stageStartTimes.get(getStageKey(move))
      return { id: move.id, state: 'moves', since }
    })
    const own = local.tracked
      .filter((entry) => !hasStartedMoving(entry))
      .map(({ request: { id }, state, since }) => ({ id, state, since }))
    const others = pending.all
      .filter((request) => !containsRequest(own, request))
      .map(({ id }): RequestStatus => ({ id, state: 'told', since: pending.getFirstSeenAt(id) }))
    return [...moving, ...own, ...others]
  }
}

/** Identifies a stage of a movement by the epoch at which it began. */
function getStageKey({ id, since }: Move): string {
  return `${id} ${since}`
}
