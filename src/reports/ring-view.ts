/**
 * One node's view of the ring record and of pending changes, as plain values for the API, the CLI
 * and tests.
 *
 * `Node.ringView()` returns this view, so its field names are public.
 */
import type { WallMillis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { WallTime } from '../gossip/table/wall-time.ts'
import type { RingConsensus } from '../cluster/changes/ring-consensus.ts'
import type { ForeignRing } from '../cluster/changes/paxos/foreign-rings.ts'
import type { EndedRequest, RefusedRequest } from '../cluster/changes/requests/request-history.ts'
import type { RequestStatus } from '../cluster/changes/requests/requests.ts'
import type { ChangeRequest } from '../cluster/change-request.ts'
import type { Peers } from '../cluster/changes/state/peers.ts'
import type { BlockedChange } from '../cluster/plan/planner-result.ts'
import type { OperationRejection } from '../cluster/plan/step.ts'
import type { EncodedRecord } from '../cluster/record/record-codec.ts'
import type { RecordDigest } from '../cluster/record/digest.ts'
import type { RecordMember, RingRecord } from '../cluster/record/record.ts'
import type {
  UnconfirmedRecord,
  CleanupPermission,
  UnsupportedLevel,
  PendingStream,
} from '../cluster/ring-event.ts'
import type { BootstrapProgress } from './findings/ring-findings.ts'
import type { BootstrapObservation } from '../cluster/bootstrap-verdict.ts'

export interface RingView {
  /** The current ring record, with the nodes' current names. Null until there is one. */
  readonly current: EncodedRecord | null
  /** Whether this node has no record yet, but knows that a ring exists. */
  readonly awaitsRecord?: boolean
  readonly clusterId: RecordDigest
  /** The records that this node retains, newest last. */
  readonly history: readonly EncodedRecord[]
  /** Whether this node is still fetching earlier records from other members. */
  readonly isFetchingHistory: boolean
  /** The changes that are blocked, with their reasons. */
  readonly blockedChanges: readonly BlockedChange[]
  /** Whether a change waits for a majority of the voters to be present. */
  readonly frozen: boolean
  /**
   * Present during an online recovery: the members that it removes, and the survivors it awaits.
   */
  readonly recovery?: { readonly lost: readonly HostId[]; readonly waitingFor: readonly HostId[] }
  /** Whether this node is able to vote: its disk works and is not stale. */
  readonly votes: boolean
  /** This node's pending change requests. */
  readonly localRequests: readonly ChangeRequest[]
  /** The pending change requests of all nodes, as far as they are known here. */
  readonly pendingRequests: readonly ChangeRequest[]
  /** The status of each pending change request and range movement. */
  readonly requestStatuses: readonly RequestStatus[]
  /** This agent's most recent requests that ended without a decision. */
  readonly ended: readonly EndedRequest[]
  /** This agent's most recent decommissions that were refused or rolled back. */
  readonly refused?: readonly RefusedRequest[]
  /**
   * The latest requests that were decided without effect.
   * @internal
   */
  readonly voided?: readonly ChangeRequest[]
  readonly peers: readonly PeerView[]
  /**
   * The highest epoch seen from each member that is absent. Unlike `peers`, it outlasts a restart.
   * @internal
   */
  readonly absentEpochs?: ReadonlyMap<HostId, number>
  /**
   * Whether this node has no ring, although it was started for one: with `expect`, or with a store.
   * @internal
   */
  readonly lacksRing?: boolean
  /** When the countdown of autoReplace began, for each member whose countdown runs. */
  readonly autoReplaceFrom?: ReadonlyMap<HostId, WallMillis>
  /** Other rings that this node has encountered. */
  readonly foreignRings: readonly ForeignRing[]
  /** Records that this node has received but that too few of their voters confirm. */
  readonly unconfirmedRecords: readonly UnconfirmedRecord[]
  /** A record whose feature level this version does not support, or null if none was seen. */
  readonly unsupportedRecord: UnsupportedLevel | null
  /**
   * The digest of the bootstrap record that this node has voted for and that is not yet agreed, or
   * `NO_DIGEST`.
   */
  readonly votedDigest: RecordDigest
  /** The initial members of that bootstrap record. Empty if there is none. */
  readonly initialMembers: readonly Pick<RecordMember, 'hostId' | 'name'>[]
  /**
   * How many of the nodes required by `expect` are present. Null if there is a ring or `expect` is
   * not set.
   */
  readonly bootstrap: BootstrapProgress | null
  /** What the host of a node without a ring has observed, and the fact for which the node waits. */
  readonly bootstrapFacts?: readonly BootstrapObservation[]
  readonly bootstrapWait?: BootstrapObservation | undefined
  /** Why the present nodes cannot bootstrap a ring, or null if nothing prevents it. */
  readonly obstacle: OperationRejection | null
  /** Streaming tasks that this node has been assigned and has not acknowledged. */
  readonly copies: readonly PendingStream[]
  /**
   * The persisted epoch by which this node's external store serves, or null if the store reports
   * none.
   */
  readonly served: number | null
  /** The data that this node may delete under the current record. Null until that is certain. */
  readonly drop: CleanupPermission | null
  /**
   * What a deletion is waiting for. Null once it is allowed, and for a node that stores no data.
   */
  readonly cleanupWaitsFor: string | null
}

/** What gossip reports about the ring state of one peer. */
export interface PeerView {
  readonly hostId: HostId
  readonly present: boolean
  readonly clusterId: RecordDigest
  readonly epoch: number
  readonly digest: RecordDigest
  /** False if the peer does not vote because its disk is failing or stale. */
  readonly votes: boolean
  /** The epoch by which the peer's external store serves, or null if the store reports none. */
  readonly served: number | null
}

function findCountdownStarts(
  record: RingRecord | undefined,
  { downtime }: Peers,
  wallTime: WallTime,
): Map<HostId, WallMillis> {
  const starts = new Map<HostId, WallMillis>()
  for (const { hostId } of record?.members ?? []) {
    const start = downtime.findEffectiveCountdownStart(hostId)
    if (start !== undefined) starts.set(hostId, wallTime.at(start))
  }
  return starts
}

function findAbsentEpochs(
  { log, highWaterMarks }: RingConsensus,
  peers: Peers,
): Map<HostId, number> {
  const absent = (log.current?.record.members ?? []).filter(
    ({ hostId }) => !peers.isPresent(hostId),
  )
  return new Map(absent.map(({ hostId }) => [hostId, highWaterMarks.getEpoch(hostId)]))
}

export function createRingView(
  consensus: RingConsensus,
  peers: Peers,
  wallTime: WallTime,
  needsRing: boolean,
): RingView {
  const { log, learner, bootstrap, acceptor, proposals, requests, recovery } = consensus
  const current = log.current ? peers.toDisplayedRecord(log.current) : null
  let blockedChanges: readonly BlockedChange[] | undefined
  const views: PeerView[] = []
  for (const { hostId, ring, storeEpoch = null } of peers.all()) {
    if (ring === undefined) continue
    const { clusterId, epoch, digest, canVote } = ring
    const present = peers.isPresent(hostId)
    views.push({ hostId, present, clusterId, epoch, digest, votes: canVote, served: storeEpoch })
  }
  views.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  return {
    current,
    lacksRing: current === null && needsRing,
    awaitsRecord: consensus.isAwaitingRecord,
    clusterId: log.clusterId,
    history: log.history,
    isFetchingHistory: learner.history.isFetching,
    frozen: proposals.hasLostQuorum,
    votes: acceptor.canVote,
    localRequests: requests.local.undecided,
    pendingRequests: requests.pending.all,
    requestStatuses: current === null ? [] : requests.listStatuses(current.record),
    ended: requests.history.ended,
    refused: requests.history.refused,
    voided: requests.history.voided,
    peers: views,
    absentEpochs: findAbsentEpochs(consensus, peers),
    autoReplaceFrom: findCountdownStarts(current?.record, peers, wallTime),
    foreignRings: learner.foreignRings.all,
    unconfirmedRecords: learner.candidates.unconfirmed,
    unsupportedRecord: learner.unsupportedRecord,
    copies: consensus.streaming.pending,
    served: consensus.streaming.servedEpoch,
    drop: consensus.cleanup.getDroppable(current?.record) ?? null,
    cleanupWaitsFor: consensus.cleanup.waitsFor,
    bootstrap: current === null ? bootstrap.progress : null,
    bootstrapFacts: current === null ? bootstrap.hostObservations : [],
    bootstrapWait: current === null ? bootstrap.hostReason : undefined,
    obstacle: current === null ? (bootstrap.obstacle ?? null) : null,
    votedDigest: current === null ? (bootstrap.votedRecord?.digest ?? '') : '',
    initialMembers: current === null ? (bootstrap.votedRecord?.record.members ?? []) : [],
    // These come last, because V8 defines the fields after them one by one, which is much slower.
    get blockedChanges() {
      return (blockedChanges ??= proposals.listBlocked())
    },
    ...(recovery.isFenced && {
      recovery: { lost: recovery.lost, waitingFor: recovery.waitingFor },
    }),
  }
}
