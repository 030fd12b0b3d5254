/**
 * The change requests that this agent is responsible for, on disk and in gossip.
 *
 * A request is persisted before it is gossiped, so the agent cannot forget something that others
 * may decide. It stays on disk during its movement, so that it can be resubmitted after a rollback.
 *
 * The states are 'asked' (being persisted), 'stored' (on disk), 'told' (gossiped), 'moves' (its
 * range movement is running) and 'turned' (the voters are rolling that back). The API reports these
 * names, so they are frozen.
 */
import { REQUESTS_METADATA_KEY } from '../../../base/metadata-keys.ts'
import type { Millis } from '../../../base/machine.ts'
import { MAX_METADATA_VALUE_BYTES } from '../../../gossip/wire/member-update.ts'
import {
  encodeChangeRequests,
  MAX_REQUESTS_PER_NODE,
  type ChangeRequest,
  type RingChange,
} from '../../change-request.ts'
import { ringKeys } from '../wire/durable-ring.ts'
import { MAX_RING_MESSAGE_BYTES } from '../../record/fields.ts'
import { DurableMetadata, type RingOutbox } from '../state/ring-outbox.ts'
import type { RequestHistory } from './request-history.ts'
import { containsRequest, isOverwrittenBy } from './request-predicates.ts'
import type { RequestState } from './request-texts.ts'

export interface TrackedRequest {
  readonly request: ChangeRequest
  readonly state: RequestState
  /** When the request entered this state. */
  readonly since: Millis
}

export class LocalRequests {
  private readonly outbox: RingOutbox
  private readonly history: RequestHistory
  /** Bounded by `MAX_REQUESTS_PER_NODE` plus this agent's automatic requests. */
  private entries: readonly TrackedRequest[] = []
  /** Derived from `entries`. Stored, because callers detect a change by the array's identity. */
  private undecidedRequests: readonly ChangeRequest[] = []
  /**
   * Requests restored from disk, held until a record shows what became of them. Bounded by
   * `MAX_REQUESTS_PER_NODE`.
   */
  private restored: readonly ChangeRequest[]
  /** Persists all requests, and gossips as many undecided ones as fit into one metadata entry. */
  private readonly metadata: DurableMetadata<readonly ChangeRequest[]>

  constructor(outbox: RingOutbox, history: RequestHistory, restored: readonly ChangeRequest[]) {
    this.outbox = outbox
    this.history = history
    this.restored = restored
    const keys = { disk: ringKeys.requests, gossip: REQUESTS_METADATA_KEY }
    this.metadata = new DurableMetadata(outbox, keys, [], null)
  }

  /** The undecided requests, and those whose movements are in progress. */
  get tracked(): readonly TrackedRequest[] {
    return this.entries
  }

  /** The tracked requests that no record has decided yet. */
  get undecided(): readonly ChangeRequest[] {
    return this.undecidedRequests
  }

  get hasRestored(): boolean {
    return this.restored.length > 0
  }

  isPublished(request: ChangeRequest): boolean {
    return containsRequest(this.metadata.published, request)
  }

  /**
   * Whether this agent can accept another request. All its requests must fit into one metadata
   * entry of `MAX_METADATA_VALUE_BYTES` bytes.
   */
  hasCapacityFor(change: RingChange): boolean {
    const { undecided } = this
    const bytes = encodeChangeRequests(undecided.slice(0, MAX_REQUESTS_PER_NODE)).length
    if (undecided.length < MAX_REQUESTS_PER_NODE && bytes <= MAX_METADATA_VALUE_BYTES / 2)
      return true
    if (change.kind === 'cancel') return undecided.some(({ id }) => id === change.move)
    // A request may still overwrite an older one. Its value may be longer, and all requests are
    // stored under one key.
    return (
      bytes <= MAX_RING_MESSAGE_BYTES / 2 &&
      undecided.some((other) => isOverwrittenBy(other.change, change))
    )
  }

  /**
   * Adds a request, superseding this agent's earlier requests for the same setting, weight or
   * keyspace replication.
   */
  add(request: ChangeRequest, now: Millis): void {
    if (containsRequest(this.undecided, request)) return
    const outdated = this.undecided.filter((other) => isOverwrittenBy(other.change, request.change))
    const kept = this.entries.filter((entry) => !outdated.includes(entry.request))
    this.replaceTracked([...kept, { request, state: 'asked', since: now }])
    // A ballot for a superseded request may be in flight. A setting or a weight gets the later
    // value anyway, but a replication change must be rolled back.
    this.history.rememberCancelled(outdated.filter(({ change }) => change.kind === 'alter'))
    for (const other of outdated) this.history.reportEnded(other, 'superseded', now)
  }

  /** Adds a request that this agent derived from an earlier one, and emits an event for it. */
  addAndAnnounce(request: ChangeRequest, now: Millis): void {
    this.add(request, now)
    this.outbox.emit({ kind: 'ring.intended', id: request.id, wish: request.change.kind })
  }

  /**
   * Withdraws an undecided request. The withdrawal is gossiped before it is persisted, so that a
   * failing disk cannot keep the request alive.
   *
   * @returns whether this agent had such a request
   */
  withdraw(id: string): boolean {
    const kept = this.entries.filter((entry) => entry.request.id !== id || hasStartedMoving(entry))
    if (kept.length === this.entries.length) return false
    this.replaceTracked(kept)
    const gossiped = this.metadata.published.filter((request) => request.id !== id)
    if (gossiped.length < this.metadata.published.length)
      this.metadata.publish(gossiped, encodeRequestsOrNull(gossiped))
    return true
  }

  /**
   * Starts tracking the requests restored from disk, except those that `shouldDrop` selects.
   *
   * @returns the dropped requests
   */
  resumeRestored(
    shouldDrop: (request: ChangeRequest) => boolean,
    now: Millis,
  ): readonly ChangeRequest[] {
    const dropped = this.restored.filter(shouldDrop)
    const resumed = this.restored
      .filter((request) => !dropped.includes(request))
      .map((request): TrackedRequest => ({ request, state: 'asked', since: now }))
    this.restored = []
    this.replaceTracked([...resumed, ...this.entries])
    return dropped
  }

  /** Replaces the tracked requests, and persists them. */
  replaceTracked(entries: readonly TrackedRequest[]): void {
    this.entries = entries
    this.undecidedRequests = entries
      .filter((entry) => !hasStartedMoving(entry))
      .map(({ request }) => request)
    const moving = entries.filter(hasStartedMoving).map(({ request }) => request)
    // No version can decode more than `MAX_REQUESTS_PER_NODE` requests.
    const stored = [...this.undecided, ...moving, ...this.restored].slice(0, MAX_REQUESTS_PER_NODE)
    const gossiped = limitToGossipSize(this.undecided)
    this.metadata.persist(gossiped, encodeRequestsOrNull(gossiped), encodeRequestsOrNull(stored))
  }

  /** Gossips the requests, now that they are on disk. */
  handlePersisted(now: Millis): void {
    this.metadata.handlePersisted()
    this.entries = this.entries.map((entry) => {
      const state = this.metadata.published.includes(entry.request) ? 'told' : 'stored'
      return hasStartedMoving(entry) ? entry : withState(entry, state, now)
    })
  }
}

export function hasStartedMoving({ state }: TrackedRequest): boolean {
  return state === 'moves' || state === 'turned'
}

/** Returns the same entry if its state does not change. */
export function withState(entry: TrackedRequest, state: RequestState, now: Millis): TrackedRequest {
  return entry.state === state ? entry : { request: entry.request, state, since: now }
}

/**
 * Truncates the list to what peers can decode and what fits into one metadata entry. Automatic
 * requests are added even to a full list, and then wait their turn.
 */
function limitToGossipSize(requests: readonly ChangeRequest[]): readonly ChangeRequest[] {
  let gossiped = requests.slice(0, MAX_REQUESTS_PER_NODE)
  while (encodeChangeRequests(gossiped).length > MAX_METADATA_VALUE_BYTES)
    gossiped = gossiped.slice(0, -1)
  return gossiped
}

function encodeRequestsOrNull(requests: readonly ChangeRequest[]): Uint8Array | null {
  return requests.length === 0 ? null : encodeChangeRequests(requests)
}
