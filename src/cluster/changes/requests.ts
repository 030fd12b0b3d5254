/**
 * Tracks requests for ring changes. The agent that receives a request owns it until it ends. The
 * states are:
 *
 * - `asked`: being persisted.
 * - `handlePersisted`: on disk, but not gossiped yet.
 * - `told`: gossiped. A record then decides it as done, void or refused, or starts a movement.
 * - `moves`: its range movement is in progress, and will complete or be cancelled.
 * - `turned`: the voters are rolling its movement back to allow a removal. The agent will resubmit
 *   it.
 *
 * In the first three states a request can also end without a decision; see `RequestEndCode`.
 *
 * A request is persisted before it is gossiped, so the agent cannot forget something that others
 * may decide. It stays on disk during its movement, so that it can be resubmitted after a rollback.
 * The ring voters also store it for that time, and resubmit it if its agent is down, since that
 * agent may be the node being removed.
 *
 * The planner rejects a request that a later one has superseded (`plan/supersession.ts`). Below
 * feature level 5 its agent withdraws it, and voters cancel it (`observed-decisions.ts`).
 *
 * A request to remove or replace a node ends if that node comes back up or stays up; otherwise it
 * would remove the node at its next ordinary restart. It also ends when its agent stops, because
 * the agent could miss the node's return.
 */
import type { AdvisedStep } from '../../base/advice.js'
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { MAX_METADATA_VALUE_BYTES } from '../../gossip/wire/member-update.js'
import { parseClusterSettings } from '../cluster-settings.js'
import { ringKeys } from '../durable-ring.js'
import {
  ANY_EPOCH,
  describeChange,
  getRemovedHosts,
  MAX_HOSTS_PER_REQUEST,
  createChangeRequest,
  MAX_REQUESTS_PER_PROPOSAL,
  encodeChangeRequests,
  getJoiningNode,
  NO_AUTHOR,
  MAX_REQUESTS_PER_NODE,
  type ChangeRequest,
  type RingChange,
} from '../change-request.js'
import type { Peers } from '../peers.js'
import type { BlockedChange } from '../plan/plan.js'
import { hasFeature } from '../record/features.js'
import { MAX_RING_MESSAGE_BYTES } from '../record/fields.js'
import { withCurrentNames, copyWithCurrentNames } from '../record/current-names.js'
import type { EncodedRecord } from '../record/record-codec.js'
import {
  isVoter,
  findRingMember,
  getNodeName,
  type Move,
  type RingRecord,
} from '../record/record.js'
import { REQUESTS_METADATA_KEY } from '../ring-metadata.js'
import { type RingOutbox, DurableMetadata } from '../ring-outbox.js'
import { expandChange, previewChange } from './preview.js'
import { ObservedDecisions } from './observed-decisions.js'
import { REQUEST_END_TEXTS, type RequestEndCode, type RequestState } from './request-texts.js'
import { repeatsMove } from '../plan/supersession.js'

/**
 * The kinds of request that an agent resubmits after the voters rolled them back. Joins and
 * replacements are repeated by the join rule instead.
 */
const RESUBMITTABLE_KINDS: ReadonlySet<string> = new Set<RingChange['kind']>([
  'leave',
  'remove',
  'rebalance',
  'alter',
])
/**
 * How long the target of a removal or replacement may still appear up. A replacement node may
 * submit its request before the failure is detected.
 */
const DETECTION_GRACE_MS: Millis = 30_000
const MAX_CANCELLED_HISTORY = 64
/** How many of the latest requests that ended without a decision are kept for status reports. */
const MAX_ENDED_HISTORY = 16

export interface RequestStatus {
  readonly id: string
  readonly state: RequestState
  /**
   * When the request entered this state. Undefined if that was before this agent started, or in a
   * record that it missed.
   */
  readonly since: Millis | undefined
}

/** A request of this agent that ended without a decision. */
export interface EndedRequest {
  readonly id: string
  readonly code: RequestEndCode
  readonly why: string
  readonly at: Millis
}

/** The requests created for an operator's change, or the reason why it was rejected. */
export type SubmitResult =
  | { readonly intents: readonly ChangeRequest[] }
  | { readonly why: string; readonly steps?: readonly AdvisedStep[] }

interface TrackedRequest {
  readonly intent: ChangeRequest
  readonly state: RequestState
  readonly since: Millis
}

interface RequestsDeps {
  readonly outbox: RingOutbox
  readonly peers: Peers
}

export class ChangeRequests {
  private readonly self: HostId
  private readonly deps: RequestsDeps
  /**
   * Requests restored from disk, held until a record shows what became of them. Bounded by
   * `MAX_REQUESTS_PER_NODE`.
   */
  private restored: readonly ChangeRequest[]
  /** The requests that this agent tracks. Bounded by `MAX_REQUESTS_PER_NODE` plus its automatic requests. */
  private tracked: readonly TrackedRequest[] = []
  /** The tracked requests that no record has decided yet. */
  private localUndecided: readonly ChangeRequest[] = []
  /**
   * Persists the tracked requests, and gossips as many undecided ones as fit into one metadata
   * entry.
   */
  private readonly storedRequests: DurableMetadata<readonly ChangeRequest[]>
  /**
   * The cached result of `pending`: the pending requests of all agents. Bounded by `MAX_REQUESTS_PER_PROPOSAL`.
   */
  private clusterPending: readonly ChangeRequest[] = []
  /** The inputs from which that result was computed. */
  private pendingCacheKey: readonly unknown[] = []
  /** When this node first saw each pending request, by ID. */
  private firstSeenAt = new Map<string, Millis>()
  /**
   * The latest requests of any agent that were cancelled since this agent started. Automatic rules
   * do not repeat them. Bounded by `MAX_CANCELLED_HISTORY`.
   */
  cancelled: readonly ChangeRequest[] = []
  /**
   * IDs of local removals and replacements whose targets were all suspect or down at the last tick.
   * These end as soon as a target is up; others end only after `DETECTION_GRACE_MS`.
   */
  private idsWithAbsentTargets: ReadonlySet<string> = new Set()
  /**
   * Nodes that turned out to be up while this agent was requesting their removal or replacement.
   * Bounded by the members.
   */
  private readonly targetsFoundUp = new Set<HostId>()
  /** This agent's latest requests that ended without a decision. Bounded by `MAX_ENDED_HISTORY`. */
  ended: readonly EndedRequest[] = []
  /** When each movement entered its current stage, keyed by movement ID and stage epoch. */
  private stageStartTimes: ReadonlyMap<string, Millis> = new Map()
  /** The latest record seen. */
  private record: RingRecord | undefined
  /** Requests that were cancelled at this agent, until a record confirms it; at most MAX_REQUESTS_PER_NODE. */
  private unconfirmedCancels: readonly ChangeRequest[] = []
  private readonly observed = new ObservedDecisions()

  constructor(self: HostId, deps: RequestsDeps, restored: readonly ChangeRequest[]) {
    this.self = self
    this.deps = deps
    this.restored = restored
    const keys = { disk: ringKeys.intents, gossip: REQUESTS_METADATA_KEY }
    this.storedRequests = new DurableMetadata(deps.outbox, keys, [], null)
  }

  // ---- Submitting, persisting and gossiping ----

  /**
   * Submits an operator's change. A change that the current record rules out is rejected without
   * being gossiped.
   *
   * @param time the wall-clock time, which orders requests
   * @returns the requests created, which are none when cancelling a pending request; or the reason
   *   for a rejection
   */
  submit(change: RingChange, current: EncodedRecord, time: number, now: Millis): SubmitResult {
    const { record } = current
    if (!this.hasCapacityFor(change))
      return { why: 'this agent has too many pending change requests' }
    if (change.kind === 'cancel' && this.cancel(change.move, record, now, time))
      return { intents: [] }
    const prediction = previewChange(withCurrentNames(current, this.deps.peers), change, this.self)
    const conflicting = [...this.localUndecided, ...this.clusterPending].filter((other) =>
      hasSameSubject(other.wish, change),
    )
    // A change that is a no-op now may be needed once a conflicting request is applied. A running
    // movement, however, can only be cancelled.
    const isPredictionFinal = conflicting.length === 0 || isKeyspaceBeingAltered(record, change)
    if (prediction.kind === 'refused' || (prediction.kind === 'void' && isPredictionFinal))
      return prediction
    // Reuse an identical request. A new one would supersede it, and a client may be waiting for it.
    const equal = this.localUndecided.find(
      (own) => isOverwrittenBy(own.wish, change) && isSameChange(own.wish, change),
    )
    if (equal !== undefined && conflicting.every(({ id }) => id === equal.id))
      return { intents: [equal] }
    // This change would be decided as a no-op while the conflicting request waits, and the
    // conflicting one would then be applied. Cancel it instead.
    if (prediction.kind === 'void')
      for (const other of this.clusterPending)
        if (this.isRevokedBy(other, change, current)) this.cancel(other.id, record, now)
    // Order the request after all known conflicting ones, even if this agent's clock is behind.
    const timestamp = Math.max(time, ...conflicting.map((rival) => rival.stamp + 1))
    const intents = expandChange(change, record).map((it) =>
      createChangeRequest(this.self, record.epoch, timestamp, it),
    )
    for (const intent of intents) this.add(intent, now)
    return { intents }
  }

  /**
   * Whether the change `later`, which restates a keyspace's current state, revokes a pending
   * request that could be decided after it.
   */
  private isRevokedBy(
    { author, wish: change }: ChangeRequest,
    later: RingChange,
    current: EncodedRecord,
  ): boolean {
    if (!hasSameSubject(change, later)) return false
    // This agent's own requests are superseded in `add`.
    if (later.kind === 'alter') return change.kind === 'alter' && author !== this.self
    const dropsUncreated = later.kind === 'drop' && change.kind === 'create'
    return dropsUncreated && previewChange(current, change, this.self).kind === 'waits'
  }

  /**
   * Whether this agent can accept another request. All its requests must fit into one metadata
   * entry of `MAX_METADATA_VALUE_BYTES` bytes.
   */
  hasCapacityFor(change: RingChange): boolean {
    const { localUndecided } = this
    const bytes = encodeChangeRequests(localUndecided.slice(0, MAX_REQUESTS_PER_NODE)).length
    if (localUndecided.length < MAX_REQUESTS_PER_NODE && bytes <= MAX_METADATA_VALUE_BYTES / 2)
      return true
    if (change.kind === 'cancel') return localUndecided.some(({ id }) => id === change.move)
    // A request may still overwrite an older one. Its value may be longer, and all requests are
    // stored under one key.
    return (
      bytes <= MAX_RING_MESSAGE_BYTES / 2 &&
      localUndecided.some((other) => isOverwrittenBy(other.wish, change))
    )
  }

  /**
   * Adds a request, superseding this agent's earlier requests for the same setting or keyspace
   * replication.
   */
  add(intent: ChangeRequest, now: Millis): void {
    if (this.localUndecided.some(({ id }) => id === intent.id)) return
    const outdated = this.localUndecided.filter((other) => isOverwrittenBy(other.wish, intent.wish))
    const left = this.tracked.filter((request) => !outdated.includes(request.intent))
    this.persistTracked([...left, { intent, state: 'asked', since: now }])
    // A ballot for a superseded request may be in flight. A setting gets the later value anyway,
    // but a movement must be rolled back.
    this.rememberCancelled(outdated.filter(({ wish: change }) => change.kind === 'alter'))
    for (const other of outdated) this.reportEnded(other, 'superseded', now)
  }

  /** Gossips the requests, now that they are on disk. */
  handlePersisted(now: Millis): void {
    this.storedRequests.handlePersisted()
    this.tracked = this.tracked.map((request) => {
      const state = this.storedRequests.published.includes(request.intent) ? 'told' : 'stored'
      return hasStartedMoving(request) ? request : withState(request, state, now)
    })
  }

  private persistTracked(own: readonly TrackedRequest[]): void {
    this.tracked = own
    this.localUndecided = own
      .filter((request) => !hasStartedMoving(request))
      .map(({ intent }) => intent)
    const moving = own.filter(hasStartedMoving).map(({ intent }) => intent)
    // No version can decode more than `MAX_REQUESTS_PER_NODE` requests.
    const all = [...this.localUndecided, ...moving, ...this.restored].slice(
      0,
      MAX_REQUESTS_PER_NODE,
    )
    const gossiped = limitToGossipSize(this.localUndecided)
    this.storedRequests.persist(gossiped, encodeRequestsOrNull(gossiped), encodeRequestsOrNull(all))
  }

  // ---- Requests ended by a record ----

  /**
   * Updates the requests for a new record, which may have decided them or ended their movements.
   */
  applyRecord(record: RingRecord, now: Millis): void {
    const { record: previous } = this
    this.record = record
    const { localUndecided } = this
    const pending = [...this.clusterPending, ...localUndecided]
    if (previous !== undefined) this.observed.observe(previous, record, pending)
    this.rememberCancelled(pending.filter((intent) => isCancelled(intent, record)))
    const ended: TrackedRequest[] = []
    const left = [...this.tracked, ...this.findRequestsToMirror(record, now)].flatMap(
      (request): readonly TrackedRequest[] => {
        const { intent, state } = request
        // The record may drop the voters' cancellation from its history before the rollback has
        // finished.
        const isRolledBack = state === 'turned' || isRolledBackByVoters(record, intent.id)
        if (isRolledBack && pending.some((other) => isOperatorCancel(other, intent.id)))
          this.rememberCancelled([intent])
        if (record.moves.some(({ id }) => id === intent.id) && intent.author !== NO_AUTHOR)
          return [withState(request, isRolledBack ? 'turned' : 'moves', now)]
        if (!hasStartedMoving(request) && !isFinished(intent, record)) return [request]
        ended.push(isRolledBack ? { ...request, state: 'turned' } : request)
        return []
      },
    )
    if (ended.length > 0 || left.some((request, i) => request !== this.tracked[i]))
      this.persistTracked(left)
    for (const request of ended) this.handleEndedRequest(request, record, previous, now)
    for (const intent of this.unconfirmedCancels)
      if (isCancelled(intent, record)) this.reportEnded(intent, 'cancelled', now)
    this.unconfirmedCancels = this.unconfirmedCancels.filter(
      (intent) => !isFinished(createRequestCancellation(intent), record),
    )
    for (const intent of this.cancelled)
      if (
        intent.author === this.self ||
        containsRequest(localUndecided, createRequestCancellation(intent))
      )
        this.revertIfApplied(intent, record, previous, pending, now)
    this.stageStartTimes = new Map(
      record.moves.flatMap((move): readonly (readonly [string, Millis])[] => {
        const isNew = move.since === record.epoch && record !== previous
        const at = isNew ? now : this.stageStartTimes.get(getStageKey(move))
        return at === undefined ? [] : [[getStageKey(move), at]]
      }),
    )
  }

  /**
   * Returns other agents' requests whose movements have just started. A voter stores these too, to
   * resubmit them if their agent is down.
   */
  private findRequestsToMirror(record: RingRecord, now: Millis): TrackedRequest[] {
    if (record.moves.length === 0 || !isVoter(record, this.self)) return []
    return this.clusterPending
      .filter(
        (intent) =>
          containsRequest(record.moves, intent) && RESUBMITTABLE_KINDS.has(intent.wish.kind),
      )
      .filter(
        (intent) =>
          !isAutomatic(intent) && this.tracked.every((own) => own.intent.id !== intent.id),
      )
      .map((intent) => ({ intent, state: 'moves', since: now }))
  }

  /**
   * Handles a cancelled request that a ballot in flight may have applied anyway. Its movement is
   * rolled back, or its setting is restored unless another value has been requested since. All
   * agents derive the same request for this.
   *
   * @param pending the requests of all agents that were pending under the previous record
   */
  private revertIfApplied(
    intent: ChangeRequest,
    record: RingRecord,
    previous: RingRecord | undefined,
    pending: readonly ChangeRequest[],
    now: Millis,
  ): void {
    const { id, author, stamp: timestamp, wish: change } = intent
    const move = record.moves.find((each) => each.id === id)
    if (isCancelled(intent, record) || move?.stage === 'back') return
    if (move !== undefined) return this.add(createRequestCancellation(intent), now)
    if (previous === undefined || isDecided(intent, previous) || !wasApplied(id, record)) return
    const conflicting = pending.filter(
      (other) => other.id !== id && isOverwrittenBy(change, other.wish),
    )
    const mayBeOverwritten =
      previous.epoch + 1 < record.epoch || conflicting.some((it) => wasApplied(it.id, record))
    if (change.kind !== 'configure' || mayBeOverwritten)
      this.reportEnded(intent, 'cancel-too-late', now)
    else if (conflicting.length === 0)
      this.addAndAnnounce(
        createChangeRequest(author, record.epoch, timestamp, {
          ...change,
          value: getSettingValue(change, previous),
        }),
        now,
      )
  }

  /**
   * Reports or resubmits a tracked request that has ended.
   * @param previous the previous record that this agent applied
   */
  private handleEndedRequest(
    { intent, state }: TrackedRequest,
    record: RingRecord,
    previous: RingRecord | undefined,
    now: Millis,
  ): void {
    if (intent.author === NO_AUTHOR) return
    if (state === 'turned') return this.handleRollback(intent, record, previous, now)
    if (state === 'moves') return
    if (isCancelled(intent, record)) return this.reportCancelled(intent, record, now)
    if (isDecided(intent, record) || !shouldReportExpiry(intent, record)) return
    // The record lists every decision after its `horizon`. It therefore shows the outcome of a
    // request that was still pending at or after that epoch, but not if this agent missed more
    // records than that.
    const isKnown =
      previous !== undefined && previous.epoch >= record.horizon && !isFinished(intent, previous)
    this.reportEnded(intent, isKnown ? 'expired' : 'outcome-unknown', now)
  }

  /** Resubmits a request whose movement the voters have rolled back, if it is still wanted. */
  private handleRollback(
    intent: ChangeRequest,
    record: RingRecord,
    previous: RingRecord | undefined,
    now: Millis,
  ): void {
    const { id, author, stamp: timestamp, wish: change } = intent
    const { peers } = this.deps
    // A voter that missed records may have missed why the request is no longer wanted.
    const canStandIn = !peers.isPresent(author) && previous?.epoch === record.epoch - 1
    if (author !== this.self && !canStandIn) return
    if (containsRequest(this.cancelled, intent)) return this.reportEnded(intent, 'cancelled', now)
    if (!RESUBMITTABLE_KINDS.has(change.kind)) return this.reportEnded(intent, 'rolled-back', now)
    // A node may come back while it is being removed. Resubmitted, its removal would wait for the next restart.
    const up = getRemovedHosts(change).find((hostId) => peers.isUp(hostId))
    if (up !== undefined)
      return this.reportEnded(
        intent,
        'rolled-back-node-up',
        now,
        getNodeName(this.recordWithCurrentNames, up),
      )
    const isRevised = this.localUndecided.some((later) => isOverwrittenBy(change, later.wish))
    if (isRevised || this.observed.isSuperseded(intent, record))
      return this.reportEnded(intent, 'rolled-back-superseded', now)
    // With the epoch of the rollback as its base, every agent forms the same request.
    const rollback = record.settled.find((each) => each.id === createVoterRollback(id).id)
    const resubmitted = createChangeRequest(
      author,
      rollback?.epoch ?? record.epoch,
      timestamp,
      change,
    )
    if (!isDecided(resubmitted, record) && !isCancelled(resubmitted, record))
      this.addAndAnnounce(resubmitted, now)
    this.reportEnded(intent, 'rolled-back-resubmitted', now)
  }

  private addAndAnnounce(intent: ChangeRequest, now: Millis): void {
    this.add(intent, now)
    this.deps.outbox.emit({ kind: 'ring.intended', id: intent.id, wish: intent.wish.kind })
  }

  // ---- Requests ended without a record ----

  /**
   * Ends requests that were cancelled or superseded, whose target node is up again, or that do not
   * survive a restart of this agent.
   * @param blocked the changes that are waiting
   */
  tick(record: RingRecord, blocked: readonly BlockedChange[], now: Millis): void {
    this.record = record
    this.resumeRestored(record, now)
    this.endSuperseded(record, now)
    const idsWithAbsentTargets = new Set<string>()
    for (const intent of this.localUndecided) {
      const { id, author, wish: change } = intent
      // The voters' automatic requests are withdrawn by their rules.
      if (author === NO_AUTHOR) continue
      const hostIds = getRemovedHosts(change)
      const up = hostIds.find((hostId) => this.deps.peers.isUp(hostId))
      if (this.cancelled.some((other) => other.id === id)) {
        this.withdraw(id)
        this.reportCancelled(intent, record, now)
      } else if (up === undefined) {
        if (hostIds.length > 0) idsWithAbsentTargets.add(id)
      } else if (
        this.idsWithAbsentTargets.has(id) ||
        now - this.getFirstSeenAt(id) >= DETECTION_GRACE_MS
      ) {
        this.targetsFoundUp.add(up)
        this.withdraw(id)
        this.reportEnded(intent, 'node-up', now, getNodeName(this.recordWithCurrentNames, up))
      }
    }
    this.idsWithAbsentTargets = idsWithAbsentTargets
    this.mergeDeadlockedRemovals(record, blocked, now)
  }

  /**
   * Ends the stale requests that the planner of a ring below level 5 would apply. A voter cancels
   * those of other agents, which agents of released versions honour too.
   */
  private endSuperseded(record: RingRecord, now: Millis): void {
    for (const intent of this.refreshPending(record, now)) {
      if (!this.observed.needsWithdrawal(intent, record)) continue
      this.rememberCancelled([intent])
      if (intent.author !== this.self && isVoter(record, this.self))
        this.add(createRequestCancellation(intent), now)
    }
  }

  private reportCancelled(intent: ChangeRequest, record: RingRecord, now: Millis): void {
    this.reportEnded(
      intent,
      this.observed.isSuperseded(intent, record) ? 'superseded' : 'cancelled',
      now,
    )
  }

  /** Whether a node turned out to be up when this agent wanted to replace it. */
  wasFoundUp(hostId: HostId): boolean {
    return this.targetsFoundUp.has(hostId)
  }

  /** Resumes the requests restored from disk, except those that a restart invalidates. */
  private resumeRestored(record: RingRecord, now: Millis): void {
    if (this.restored.length === 0) return
    const isEnded = (intent: ChangeRequest): boolean =>
      !isDecided(intent, record) && (isAutomatic(intent) || getRemovedHosts(intent.wish).length > 0)
    const ended = this.restored.filter(isEnded)
    const left = this.restored.filter((intent) => !ended.includes(intent))
    this.restored = []
    const state = 'asked'
    this.persistTracked([
      ...left.map((intent) => ({ intent, state, since: now }) as const),
      ...this.tracked,
    ])
    for (const intent of ended)
      if (!isAutomatic(intent)) this.reportEnded(intent, 'agent-restarted', now)
    // The agent may have stopped after persisting this record but before updating its requests.
    this.applyRecord(record, now)
  }

  /**
   * Withdraws a request of this agent. The withdrawal is gossiped before it is persisted, so that a
   * failing disk cannot keep the request alive.
   *
   * @returns whether this agent had such a request
   */
  withdraw(id: string): boolean {
    const left = this.tracked.filter(
      (request) => request.intent.id !== id || hasStartedMoving(request),
    )
    if (left.length === this.tracked.length) return false
    this.persistTracked(left)
    const gossiped = this.storedRequests.published.filter((intent) => intent.id !== id)
    if (gossiped.length < this.storedRequests.published.length)
      this.storedRequests.publish(gossiped, encodeRequestsOrNull(gossiped))
    return true
  }

  /**
   * Cancels a request on an operator's command. It ends immediately if no other agent knows it, and
   * otherwise with the next record.
   *
   * @param time the wall-clock time, as for `request`
   * @returns whether such a request is pending
   */
  cancel(id: string, record: RingRecord, now: Millis, time = 0): boolean {
    const intent = this.clusterPending.find((each) => each.id === id)
    const move = record.moves.find((each) => each.id === id)
    const removed = move?.kind === 'remove' ? move.nodes : []
    if (parseClusterSettings(record.config).autoReplace)
      for (const hostId of intent === undefined ? removed : getRemovedHosts(intent.wish))
        this.exemptFromAutoReplace(hostId, record, now)
    if (intent === undefined) {
      // A duplicate request queued behind the movement would start it again.
      for (const other of this.clusterPending)
        if (move !== undefined && !isAutomatic(other) && repeatsMove(other.wish, move, record))
          this.cancel(other.id, record, now)
      // This cancellation stops the requesting agent from resubmitting the movement that the voters
      // are rolling back.
      const isRolledBack = move?.stage === 'back' && isRolledBackByVoters(record, id)
      if (isRolledBack)
        this.add(
          createChangeRequest(this.self, record.epoch, time, { kind: 'cancel', move: id }),
          now,
        )
      return isRolledBack
    }
    this.rememberCancelled([intent])
    // Other agents that know the request may apply it while this agent is partitioned without
    // noticing.
    const isKnownElsewhere = intent.author !== this.self || this.isGossiped(intent)
    const isWithdrawn = intent.author === this.self && this.withdraw(id)
    if (isWithdrawn && !isKnownElsewhere) this.reportEnded(intent, 'cancelled', now)
    else this.add(createRequestCancellation(intent), now)
    if (isWithdrawn && isKnownElsewhere)
      this.unconfirmedCancels = [...this.unconfirmedCancels, intent]
    return true
  }

  private isGossiped(intent: ChangeRequest): boolean {
    const requesters = [...this.deps.peers.listRequesters()]
    return (
      containsRequest(this.storedRequests.published, intent) ||
      requesters.some(({ requests }) => containsRequest(requests, intent))
    )
  }

  private rememberCancelled(cancelled: readonly ChangeRequest[]): void {
    const added = cancelled.filter(({ id }) => this.cancelled.every((intent) => intent.id !== id))
    if (added.length > 0)
      this.cancelled = [...this.cancelled, ...added].slice(-MAX_CANCELLED_HISTORY)
  }

  /**
   * Exempts a node from autoReplace, which would otherwise request its removal again immediately.
   */
  private exemptFromAutoReplace(hostId: HostId, record: RingRecord, now: Millis): void {
    const generation = this.deps.peers.identity(hostId)?.generation ?? 0
    const intent = createAutoReplaceExemption(record, hostId, generation)
    if (this.hasCapacityFor(intent.wish)) this.add(intent, now)
  }

  /**
   * Resolves removals that each wait for the other's dead nodes. Each requesting agent replaces its
   * request by a removal of all those nodes.
   */
  private mergeDeadlockedRemovals(
    record: RingRecord,
    blocked: readonly BlockedChange[],
    now: Millis,
  ): void {
    for (const { id, author, base, stamp: timestamp, wish: change } of this.localUndecided) {
      if (change.kind !== 'remove' || author === NO_AUTHOR) continue
      const missing = blocked.find((entry) => entry.id === id)?.missing ?? []
      const others = this.clusterPending.flatMap(({ wish: other }) =>
        other.kind === 'remove' && other.hostIds.some((hostId) => missing.includes(hostId))
          ? [other]
          : [],
      )
      const all = [change, ...others]
      const hostIds = [...new Set(all.flatMap((each) => each.hostIds))]
        .filter((hostId) => findRingMember(record, hostId) !== undefined)
        .sort()
      if (
        hostIds.length > MAX_HOSTS_PER_REQUEST ||
        hostIds.every((it) => change.hostIds.includes(it))
      )
        continue
      const loseData = all.every((each) => each.loseData)
      this.withdraw(id)
      this.addAndAnnounce(
        createChangeRequest(author, base, timestamp, { kind: 'remove', hostIds, loseData }),
        now,
      )
    }
  }

  private get recordWithCurrentNames(): RingRecord | undefined {
    return this.record && copyWithCurrentNames(this.record, this.deps.peers)
  }

  private reportEnded(
    { id, wish: change }: ChangeRequest,
    code: RequestEndCode,
    at: Millis,
    node = '',
  ): void {
    const why = REQUEST_END_TEXTS[code](describeChange(change, this.recordWithCurrentNames), node)
    this.ended = [...this.ended, { id, code, why, at }].slice(-MAX_ENDED_HISTORY)
    this.deps.outbox.emit({ kind: 'ring.withdrawn', wish: change.kind, code, reason: why })
  }

  // ---- Pending requests ----

  /** The requests of this agent that no record has decided. */
  get localPending(): readonly ChangeRequest[] {
    return this.localUndecided
  }

  /**
   * Returns the requests of all agents that are pending under the record, ordered by ID and limited
   * to `MAX_REQUESTS_PER_PROPOSAL`. Updates the cached list.
   */
  refreshPending(record: RingRecord, now: Millis): readonly ChangeRequest[] {
    const { peers } = this.deps
    const cacheKey = [record, this.localUndecided, peers.presenceRevision, peers.requestsRevision]
    if (cacheKey.every((each, i) => each === this.pendingCacheKey[i])) return this.clusterPending
    this.pendingCacheKey = cacheKey
    const found = new Map(this.localUndecided.map((intent) => [intent.id, intent]))
    for (const { hostId, requests } of peers.listRequesters()) {
      const isPresent = peers.isPresent(hostId)
      const isGone = !isPresent && (peers.isEphemeral(hostId) || peers.isGone(hostId))
      for (const intent of requests) {
        // Ignore removals from an absent agent: only that agent would withdraw them if the target
        // returned.
        if (!isPresent && getRemovedHosts(intent.wish).length > 0) continue
        // The node would become a voter that never votes. If it does restart, it requests the join
        // again.
        if (isGone && getJoiningNode(intent.wish)?.hostId === hostId) continue
        found.set(intent.id, intent)
      }
    }
    const open = [...found.values()].filter((intent) => !isFinished(intent, record))
    const kept = open.filter((intent) => !found.has(createRequestCancellation(intent).id))
    if (kept.length < open.length)
      this.rememberCancelled(open.filter((intent) => !kept.includes(intent)))
    kept.sort((a, b) => (a.id < b.id ? -1 : 1))
    kept.splice(MAX_REQUESTS_PER_PROPOSAL)
    this.firstSeenAt = new Map(kept.map(({ id }) => [id, this.firstSeenAt.get(id) ?? now]))
    this.clusterPending = kept
    return kept
  }

  /** The result of the last call of `pending`. */
  get cachedPending(): readonly ChangeRequest[] {
    return this.clusterPending
  }

  /** Returns the state of every pending request and of every movement in the record. */
  listStatuses({ moves }: RingRecord): readonly RequestStatus[] {
    const own = this.tracked.filter((request) => !hasStartedMoving(request))
    const others = this.clusterPending.filter(({ id }) =>
      own.every(({ intent }) => intent.id !== id),
    )
    return [
      ...moves.map((move) => {
        return {
          id: move.id,
          state: 'moves',
          since: this.stageStartTimes.get(getStageKey(move)),
        } as const
      }),
      ...own.map(({ intent: { id }, state, since }) => ({ id, state, since })),
      ...others.map(({ id }) => ({ id, state: 'told', since: this.firstSeenAt.get(id) }) as const),
    ]
  }

  /**
   * Returns when this node first saw a pending request, or Infinity if the request is not pending.
   */
  getFirstSeenAt(id: string): Millis {
    return this.firstSeenAt.get(id) ?? Infinity
  }

  /** Whether a request is cancelled or stale, which a proposer may not know yet. */
  isRevoked(intent: ChangeRequest, record: RingRecord): boolean {
    const { id } = createRequestCancellation(intent)
    const isItsCancellation = (other: ChangeRequest): boolean => other.id === id
    if (isFinished(intent, record) || this.localUndecided.some(isItsCancellation)) return true
    if (this.observed.needsWithdrawal(intent, record)) return true
    return [...this.deps.peers.listRequesters()].some(({ requests }) =>
      requests.some(isItsCancellation),
    )
  }
}

function hasStartedMoving({ state }: TrackedRequest): boolean {
  return state === 'moves' || state === 'turned'
}

function withState(request: TrackedRequest, state: RequestState, now: Millis): TrackedRequest {
  return request.state === state ? request : { intent: request.intent, state, since: now }
}

/**
 * Truncates the list to what peers can decode and what fits into one metadata entry. Automatic
 * requests are added even to a full list, and then wait their turn.
 */
function limitToGossipSize(intents: readonly ChangeRequest[]): readonly ChangeRequest[] {
  let gossiped = intents.slice(0, MAX_REQUESTS_PER_NODE)
  while (encodeChangeRequests(gossiped).length > MAX_METADATA_VALUE_BYTES)
    gossiped = gossiped.slice(0, -1)
  return gossiped
}

function encodeRequestsOrNull(intents: readonly ChangeRequest[]): Uint8Array | null {
  return intents.length === 0 ? null : encodeChangeRequests(intents)
}

// ---- Reading a request's status from a record ----

/** Identifies a stage of a movement by the epoch at which it began. */
function getStageKey({ id, since }: Move): string {
  return `${id} ${since}`
}

/**
 * Whether a request is decided, cancelled, older than the record's `horizon`, or a cancellation
 * with nothing left to cancel.
 */
function isFinished(intent: ChangeRequest, record: RingRecord): boolean {
  const { base, wish: change } = intent
  if (base < record.horizon || isDecided(intent, record) || isCancelled(intent, record)) return true
  // The target of the cancellation was decided and has no movement in progress.
  const { moves, settled } = record
  return (
    change.kind === 'cancel' &&
    settled.some(({ id }) => id === change.move) &&
    moves.every(({ id }) => id !== change.move)
  )
}

/**
 * Whether the record lists the request as decided. Decisions older than its `horizon` are no longer
 * listed.
 */
function isDecided(intent: ChangeRequest, { moves, settled }: RingRecord): boolean {
  return containsRequest(settled, intent) || containsRequest(moves, intent)
}

function containsRequest(all: readonly { readonly id: string }[], { id }: ChangeRequest): boolean {
  return all.some((each) => each.id === id)
}

export function isCancelled(intent: ChangeRequest, { settled }: RingRecord): boolean {
  return settled.length > 0 && containsRequest(settled, createRequestCancellation(intent))
}

/** Whether a request is an operator's cancellation of the given movement. */
function isOperatorCancel({ author, wish: change }: ChangeRequest, move: string): boolean {
  return author !== NO_AUTHOR && change.kind === 'cancel' && change.move === move
}

/** Whether the voters cancelled a movement automatically. */
function isRolledBackByVoters(record: RingRecord, move: string): boolean {
  return wasApplied(createVoterRollback(move).id, record)
}

function wasApplied(id: string, { settled }: RingRecord): boolean {
  return settled.some((each) => each.id === id && each.outcome === 'done')
}

/** Returns a setting's value in the record; '' means the default. */
function getSettingValue({ name }: { readonly name: string }, { config }: RingRecord): string {
  return config.find((entry) => entry.name === name)?.value ?? ''
}

export function isSameChange(a: RingChange, b: RingChange): boolean {
  return (
    a.kind === b.kind &&
    createChangeRequest(NO_AUTHOR, 0, 0, a).id === createChangeRequest(NO_AUTHOR, 0, 0, b).id
  )
}

/** Whether two changes concern the same setting or the same keyspace. */
function hasSameSubject(a: RingChange, b: RingChange): boolean {
  const isAlike = (a.kind === 'configure') === (b.kind === 'configure')
  return isAlike && 'name' in a && 'name' in b && a.name === b.name
}

/** Whether a change alters the replication of a keyspace that a movement is already altering. */
function isKeyspaceBeingAltered({ moves }: RingRecord, change: RingChange): boolean {
  return change.kind === 'alter' && moves.some(({ alters }) => alters?.name === change.name)
}

/**
 * Whether the change `later` assigns the same setting, or the same keyspace's replication, as the
 * earlier change.
 */
function isOverwrittenBy(change: RingChange, later: RingChange): boolean {
  const isValue = change.kind === 'configure' || change.kind === 'alter'
  return isValue && change.kind === later.kind && hasSameSubject(change, later)
}

/**
 * Whether a request was created by an automatic rule (`rules.ts`), which repeats it if it is still
 * needed.
 */
function isAutomatic({ id, author, stamp: timestamp, wish: change }: ChangeRequest): boolean {
  switch (change.kind) {
    case 'join':
      return change.who.hostId === author
    case 'replace':
      return change.by.hostId === author
    case 'cancel':
      return id === createVoterRollback(change.move).id
    case 'understand':
      return true
    case 'remove':
      // A voter removes dead ephemeral members under its own host ID. Unlike an operator's request,
      // that one has no timestamp.
      return author === NO_AUTHOR || timestamp === 0
    default:
      return author === NO_AUTHOR
  }
}

/**
 * Whether the operator should be notified that a request has expired. Not for automatic requests,
 * or for cancellations whose movement has ended or never started.
 */
function shouldReportExpiry(intent: ChangeRequest, record: RingRecord): boolean {
  const { wish: change } = intent
  if (change.kind === 'cancel') return record.moves.some((move) => move.id === change.move)
  return !isAutomatic(intent)
}

// ---- Special uses of `cancel`, encoded so that released versions understand them. The ordinary
// use is an operator cancelling a movement. ----

/**
 * Creates the cancellation of an undecided request. It carries the original author, so every agent
 * derives the same one. Planners of every version decide it as a cancellation without a movement,
 * and that entry in the record shows all nodes that the request has ended. If the movement has
 * started meanwhile, it is rolled back.
 */
export function createRequestCancellation({ id, author, base }: ChangeRequest): ChangeRequest {
  return createChangeRequest(author, base, 0, { kind: 'cancel', move: id })
}

/**
 * Creates the request by which the voters roll back a movement that could never complete. Every
 * voter derives the same one.
 */
export function createVoterRollback(move: string): ChangeRequest {
  return createChangeRequest(NO_AUTHOR, ANY_EPOCH, 0, { kind: 'cancel', move })
}

/**
 * Creates a request that exempts a down node from autoReplace, until the node restarts or the
 * record drops the entry 256 decisions later. It is encoded as the cancellation of a nonexistent
 * movement, so planners of every version can decide it.
 */
export function createAutoReplaceExemption(
  record: RingRecord,
  hostId: HostId,
  generation: number,
): ChangeRequest {
  // Below this feature level, voters of older versions look up the exemption by the record's
  // `horizon` only.
  return buildExemptionRequest(
    hasFeature(record.features, 'lastingReplaceExemption') ? ANY_EPOCH : record.horizon,
    hostId,
    generation,
  )
}

/** Whether an operator has exempted this generation of a down node from autoReplace. */
export function isExemptFromAutoReplace(
  record: RingRecord,
  hostId: HostId,
  generation: number,
): boolean {
  const { settled, features, horizon } = record
  if (settled.length === 0) return false
  // Exemptions from below level 3 use the `horizon` at their creation, which is 0 for the first 256
  // requests.
  const bases = hasFeature(features, 'lastingReplaceExemption')
    ? [ANY_EPOCH, horizon, 0]
    : [horizon]
  const ids = bases.map((base) => buildExemptionRequest(base, hostId, generation).id)
  return settled.some(({ id }) => ids.includes(id))
}

function buildExemptionRequest(base: number, hostId: HostId, generation: number): ChangeRequest {
  // The text is part of the request's ID, so it must not be reworded.
  const change = { kind: 'cancel', move: `of ${hostId} by autoReplace` } as const
  return createChangeRequest(NO_AUTHOR, base, generation, change)
}
