/** This node's view of the pending change requests of all agents. Only `refresh` changes it. */
import type { Millis } from '../../../base/machine.ts'
import {
  getJoiningNode,
  getRemovedHosts,
  MAX_REQUESTS_PER_PROPOSAL,
  NO_AUTHOR,
  type ChangeRequest,
} from '../../change-request.ts'
import type { Peers } from '../state/peers.ts'
import { findRingMember, type RingRecord } from '../../record/record.ts'
import { createRequestCancellation } from './cancel-requests.ts'
import type { RequestHistory } from './request-history.ts'
import { containsRequest, isAutomatic, isFinished } from './request-predicates.ts'

export class PendingRequests {
  private readonly peers: Peers
  private readonly history: RequestHistory
  /** Bounded by `MAX_REQUESTS_PER_PROPOSAL`. */
  private requests: readonly ChangeRequest[] = []
  /** When this node first saw each of `requests`, by ID. */
  private firstSeenAt: ReadonlyMap<string, Millis> = new Map()
  /** The inputs of the last refresh (four values), used to skip redundant ones. */
  private lastInputs: readonly unknown[] = []

  constructor(peers: Peers, history: RequestHistory) {
    this.peers = peers
    this.history = history
  }

  /** The pending requests as of the last refresh, ordered by ID. */
  get all(): readonly ChangeRequest[] {
    return this.requests
  }

  /** Returns when this node first saw a request, or undefined if it is not pending. */
  getFirstSeenAt(id: string): Millis | undefined {
    return this.firstSeenAt.get(id)
  }

  /**
   * Recomputes the view. A request whose cancellation is known is left out, and remembered as
   * cancelled.
   *
   * @param local this agent's undecided requests
   */
  refresh(record: RingRecord, local: readonly ChangeRequest[], now: Millis): void {
    const inputs = [record, local, this.peers.presenceRevision, this.peers.requestsRevision]
    if (inputs.every((each, i) => each === this.lastInputs[i])) return
    this.lastInputs = inputs
    const known = collectRequests(local, this.peers, record)
    const pending: ChangeRequest[] = []
    const cancelled: ChangeRequest[] = []
    for (const request of known.values()) {
      if (isFinished(request, record)) continue
      if (known.has(createRequestCancellation(request).id)) cancelled.push(request)
      else pending.push(request)
    }
    this.history.rememberCancelled(cancelled)
    this.requests = pending
      .sort((a, b) => (a.id < b.id ? -1 : 1))
      .slice(0, MAX_REQUESTS_PER_PROPOSAL)
    this.firstSeenAt = new Map(this.requests.map(({ id }) => [id, this.firstSeenAt.get(id) ?? now]))
  }
}

/** Whether any peer gossips the request, even one whose requests are ignored. */
export function isGossipedByPeer(request: ChangeRequest, peers: Peers): boolean {
  return [...peers.listRequesters()].some(({ requests }) => containsRequest(requests, request))
}

/** Returns the local requests and the gossiped ones that may be proposed, by ID. */
function collectRequests(
  local: readonly ChangeRequest[],
  peers: Peers,
  record: RingRecord,
): ReadonlyMap<string, ChangeRequest> {
  const known = new Map(local.map((request) => [request.id, request]))
  for (const { hostId, requests } of peers.listRequesters()) {
    const isPresent = peers.isPresent(hostId)
    const isGone = !isPresent && (peers.isEphemeral(hostId) || peers.isGone(hostId))
    for (const request of requests) {
      // Ignore removals from an absent agent: only that agent would withdraw them if the target
      // returned.
      if (!isPresent && getRemovedHosts(request.change).length > 0) continue
      // The node would become a voter that never votes. If it does restart, it requests the join
      // again.
      if (isGone && getJoiningNode(request.change)?.hostId === hostId) continue
      // A former voter never withdraws the requests of its rules. The present voters make their own.
      const isOfVoters = request.author === NO_AUTHOR && isAutomatic(request)
      if (isOfVoters && findRingMember(record, hostId) === undefined) continue
      known.set(request.id, request)
    }
  }
  return known
}
