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
 * The planner rejects a request that a later one has superseded (`plan/supersession.ts`). Below
 * feature level 5 its agent withdraws it, and voters cancel it (`observed-decisions.ts`).
 *
 * `ChangeRequests` is the entry point, and delegates:
 *
 * - `local-requests.ts` persists and gossips this agent's requests.
 * - `pending-requests.ts` merges them with those of the other agents.
 * - `request-history.ts` remembers and reports those that ended without a decision.
 * - `request-commands.ts` handles an operator's commands, and `request-outcomes.ts` a new record.
 * - `removal-requests.ts` has the rules that apply only to removals and replacements.
 * - `cancel-requests.ts` defines the four requests that are encoded as `cancel`.
 */
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import {
  getRemovedHosts,
  NO_AUTHOR,
  type ChangeRequest,
  type RingChange,
} from '../change-request.js'
import type { Peers } from '../peers.js'
import type { BlockedChange } from '../plan/plan.js'
import { listMoveParts } from '../record/batch.js'
import type { EncodedRecord } from '../record/record-codec.js'
import { isVoter, type Move, type RingRecord } from '../record/record.js'
import type { RingOutbox } from '../ring-outbox.js'
import { createRequestCancellation } from './cancel-requests.js'
import { hasStartedMoving, LocalRequests } from './local-requests.js'
import { ObservedDecisions } from './observed-decisions.js'
import { isGossipedByPeer, PendingRequests } from './pending-requests.js'
import { mergeDeadlockedRemovals, RemovalTargets } from './removal-requests.js'
import { handleCancelCommand, submitChange, type SubmitResult } from './request-commands.js'
import type { RequestContext } from './request-context.js'
import { RequestHistory, type EndedRequest } from './request-history.js'
import { applyOutcomes, reportCancelled } from './request-outcomes.js'
import { containsRequest, isAutomatic, isDecided, isFinished } from './request-predicates.js'
import type { RequestState } from './request-texts.js'

export interface RequestStatus {
  readonly id: string
  readonly state: RequestState
  /**
   * When the request entered this state. Undefined if that was before this agent started, or in a
   * record that it missed.
   */
  readonly since: Millis | undefined
}

interface RequestsDeps {
  readonly outbox: RingOutbox
  readonly peers: Peers
}

export class ChangeRequests {
  private readonly context: RequestContext
  private readonly removalTargets: RemovalTargets
  /** When each movement entered its current stage, by `getStageKey`. Bounded by the movements. */
  private stageStartTimes: ReadonlyMap<string, Millis> = new Map()

  constructor(self: HostId, { outbox, peers }: RequestsDeps, restored: readonly ChangeRequest[]) {
    const history = new RequestHistory(outbox, peers)
    const local = new LocalRequests(outbox, history, restored)
    const pending = new PendingRequests(peers, history)
    this.context = { self, peers, local, pending, history, observed: new ObservedDecisions() }
    this.removalTargets = new RemovalTargets(this.context)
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
    if (!this.hasCapacityFor(change))
      return { why: 'this agent has too many pending change requests' }
    if (change.kind === 'cancel' && this.cancel(change.move, current.record, now, time))
      return { requests: [] }
    return submitChange(this.context, change, current, time, now)
  }

  /** See `handleCancelCommand`. */
  cancel(id: string, record: RingRecord, now: Millis, time = 0): boolean {
    return handleCancelCommand(this.context, id, record, time, now)
  }

  /** See `LocalRequests.add`. */
  add(request: ChangeRequest, now: Millis): void {
    this.context.local.add(request, now)
  }

  /** See `LocalRequests.withdraw`. */
  withdraw(id: string): boolean {
    return this.context.local.withdraw(id)
  }

  /** Gossips the requests, now that they are on disk. */
  handlePersisted(now: Millis): void {
    this.context.local.handlePersisted(now)
  }

  /** Brings `clusterPending` up to date with the record and with gossip, and returns it. */
  refreshPending(record: RingRecord, now: Millis): readonly ChangeRequest[] {
    const { local, pending } = this.context
    pending.refresh(record, local.undecided, now)
    return pending.all
  }

  /** Updates the requests for a record, which may have decided them or ended their movements. */
  applyRecord(record: RingRecord, now: Millis): void {
    const { history } = this.context
    const previous = history.latestRecord
    history.latestRecord = record
    applyOutcomes(this.context, record, previous, now)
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
    const { local, history } = this.context
    history.latestRecord = record
    if (local.hasRestored) this.resumeRestored(record, now)
    this.cancelSuperseded(record, now)
    for (const request of local.undecided) {
      // The voters' automatic requests are withdrawn by their rules.
      if (request.author === NO_AUTHOR) continue
      if (history.wasCancelled(request)) {
        local.withdraw(request.id)
        reportCancelled(this.context, request, record, now)
      } else this.removalTargets.withdrawIfTargetIsUp(request, now)
    }
    this.removalTargets.noteAbsentTargets(local.undecided)
    mergeDeadlockedRemovals(this.context, record, blocked, now)
  }

  /** Resumes the requests restored from disk, except those that a restart invalidates. */
  private resumeRestored(record: RingRecord, now: Millis): void {
    const { local, history } = this.context
    const isInvalidated = (request: ChangeRequest): boolean =>
      !isDecided(request, record) &&
      (isAutomatic(request) || getRemovedHosts(request.wish).length > 0)
    for (const dropped of local.resumeRestored(isInvalidated, now))
      if (!isAutomatic(dropped)) history.reportEnded(dropped, 'agent-restarted', now)
    // The agent may have stopped after persisting this record but before updating its requests.
    this.applyRecord(record, now)
  }

  /**
   * Cancels the stale requests that the planner of a ring below level 5 would apply. A voter
   * submits cancellations for those of other agents, which agents of released versions honour too.
   */
  private cancelSuperseded(record: RingRecord, now: Millis): void {
    const { self, local, history, observed } = this.context
    for (const request of this.refreshPending(record, now)) {
      if (!observed.needsWithdrawal(request, record)) continue
      history.rememberCancelled([request])
      if (request.author !== self && isVoter(record, self))
        local.add(createRequestCancellation(request), now)
    }
  }

  // ---- Queries, which change nothing ----

  /** The requests of this agent that no record has decided. */
  get localPending(): readonly ChangeRequest[] {
    return this.context.local.undecided
  }

  /**
   * The pending requests of all agents as of the last `refreshPending`, ordered by ID and limited
   * to `MAX_REQUESTS_PER_PROPOSAL`.
   */
  get clusterPending(): readonly ChangeRequest[] {
    return this.context.pending.all
  }

  /** The latest cancelled requests of any agent. Automatic rules do not repeat them. */
  get cancelled(): readonly ChangeRequest[] {
    return this.context.history.cancelled
  }

  /** This agent's latest requests that ended without a decision. */
  get ended(): readonly EndedRequest[] {
    return this.context.history.ended
  }

  /** See `LocalRequests.hasCapacityFor`. */
  hasCapacityFor(change: RingChange): boolean {
    return this.context.local.hasCapacityFor(change)
  }

  /** Whether a node turned out to be up when this agent wanted to remove or replace it. */
  wasFoundUp(hostId: HostId): boolean {
    return this.removalTargets.wasFoundUp(hostId)
  }

  /** Returns when this node first saw a request, or Infinity if the request is not pending. */
  getFirstSeenAt(id: string): Millis {
    return this.context.pending.getFirstSeenAt(id) ?? Infinity
  }

  /** Whether a request is finished, cancelled or stale, which a proposer may not know yet. */
  isRevoked(request: ChangeRequest, record: RingRecord): boolean {
    const { peers, local, observed } = this.context
    const cancellation = createRequestCancellation(request)
    return (
      isFinished(request, record) ||
      containsRequest(local.undecided, cancellation) ||
      observed.needsWithdrawal(request, record) ||
      isGossipedByPeer(cancellation, peers)
    )
  }

  /** Returns the state of every pending request and of every movement in the record. */
  listStatuses(record: RingRecord): readonly RequestStatus[] {
    const { local, pending } = this.context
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
