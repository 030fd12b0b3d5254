/**
 * Serializes and restores a node's complete state. The restored node produces the same effects for
 * the same inputs. A recording of a node's inputs, kept for replay, starts with such a snapshot.
 */
import { BoundedMap } from '../../../base/bounded-map.js'
import { LinkedQueue } from '../../../base/linked-queue.js'
import { MemberLifetime } from '../../../base/member-lifetime.js'
import { Random } from '../../../base/random.js'
import { readSnapshot } from './snapshot-reader.js'
import { writeSnapshot, type SnapshotClasses } from './snapshot-writer.js'
import { Counters } from '../../../gossip/counters.js'
import { CrashDetector } from '../../../gossip/detector/crash-detector.js'
import { FailureDetector } from '../../../gossip/detector/failure-detector.js'
import { Admission } from '../../../gossip/membership/admission.js'
import { PauseDetector } from '../../../gossip/detector/pause-detector.js'
import { SilenceHistory } from '../../../gossip/detector/silence-history.js'
import { Suspicions } from '../../../gossip/detector/suspicions.js'
import { MessageFilter } from '../../../gossip/dispatch/message-filter.js'
import { MessageHandler } from '../../../gossip/dispatch/message-handler.js'
import { ReplyHandler } from '../../../gossip/dispatch/reply-handler.js'
import { RumorHandler } from '../../../gossip/dispatch/rumor-handler.js'
import { NodeMetadata } from '../../../gossip/dissemination/node-metadata.js'
import { MessageSender, RumorWriter } from '../../../gossip/dissemination/message-sender.js'
import { TokenBucket, GossipRounds, RumorQueue } from '../../../gossip/dissemination/rumors.js'
import { AntiEntropy } from '../../../gossip/dissemination/anti-entropy.js'
import { PeriodicSync } from '../../../gossip/dissemination/periodic-sync.js'
import { Gossip } from '../../../gossip/gossip.js'
import { Discovery } from '../../../gossip/membership/discovery.js'
import { FullTables } from '../../../gossip/membership/full-tables.js'
import { InitialSync } from '../../../gossip/membership/initial-sync.js'
import { LocalMember } from '../../../gossip/membership/local-member.js'
import { Reconnector } from '../../../gossip/membership/reconnect.js'
import { MemberTransitions } from '../../../gossip/membership/member-transitions.js'
import { SeedList } from '../../../gossip/membership/seeds.js'
import { UnknownSenderFilter } from '../../../gossip/membership/unknown-senders.js'
import { Outbox } from '../../../gossip/outbox.js'
import { BrokenLinks } from '../../../gossip/probes/broken-links.js'
import { PendingPings } from '../../../gossip/probes/pending-pings.js'
import { MonitoredPeers } from '../../../gossip/probes/monitored-peers.js'
import { LocalHealth, IsolationGuard } from '../../../gossip/probes/local-health.js'
import { LivenessConnections } from '../../../gossip/probes/liveness-connections.js'
import { PhiAccrual, IntervalWindow } from '../../../gossip/probes/phi.js'
import { Prober } from '../../../gossip/probes/prober.js'
import { ProbeOrder } from '../../../gossip/probes/probe-order.js'
import { RttEstimator } from '../../../gossip/probes/round-trip.js'
import { ViewDebouncer } from '../../../gossip/probes/view-debouncer.js'
import { ClusterClock } from '../../../gossip/table/cluster-clock.js'
import { IntegerColumn } from '../../../gossip/table/integer-column.js'
import { EvidenceLog } from '../../../gossip/table/evidence.js'
import { MemberStore } from '../../../gossip/table/member-store.js'
import { MemberTable } from '../../../gossip/table/members.js'
import { MissingMembers } from '../../../gossip/table/missing-members.js'
import { CopyOnWritePages } from '../../../gossip/table/pages.js'
import { PastInstances } from '../../../gossip/table/past-instances.js'
import { RejectedMembers } from '../../../gossip/table/rejected-members.js'
import { MemberPage, MemberColumns } from '../../../gossip/table/member-columns.js'
import { UnverifiedMembers } from '../../../gossip/table/unverified-members.js'
import { Slots, TagIndex } from '../../../gossip/table/tag-index.js'
import { TombstoneCollector } from '../../../gossip/table/tombstones.js'
import { WallTime } from '../../../gossip/table/wall-time.js'
import { ClusterIdentity } from '../../../gossip/wire/cluster-identity.js'
import { RetryTimer } from '../../../base/timers.js'
import { RingConsensus } from '../../../cluster/changes/ring-consensus.js'
import { ChunkedMessages } from '../../../cluster/changes/paxos/chunked-messages.js'
import { ProgressAggregator } from '../../../cluster/changes/streaming/progress-aggregator.js'
import { ProgressReporter } from '../../../cluster/changes/streaming/progress-reporter.js'
import { StreamingThrottle } from '../../../cluster/changes/streaming/streaming-throttle.js'
import { ProgressSummaries } from '../../../cluster/changes/wire/progress-summary.js'
import { JoinRule } from '../../../cluster/changes/rules/join-rule.js'
import { KeyspaceFollowUp } from '../../../cluster/changes/recovery/keyspace-follow-up.js'
import { OnlineRecovery } from '../../../cluster/changes/recovery/online-recovery.js'
import { PresumedDownStore } from '../../../cluster/changes/state/presumed-down.js'
import { RingEvidence } from '../../../cluster/changes/paxos/ring-evidence.js'
import { DowntimeTracker } from '../../../cluster/changes/state/downtime.js'
import { RingBootstrap } from '../../../cluster/changes/paxos/bootstrap.js'
import { Learner } from '../../../cluster/changes/paxos/learner.js'
import { RecordLog } from '../../../cluster/changes/state/log.js'
import { Proposals } from '../../../cluster/changes/proposals/proposals.js'
import { RingProposer } from '../../../cluster/changes/paxos/ring-proposer.js'
import { RingAcceptor, VoterHighWaterMarks } from '../../../cluster/changes/paxos/ring-acceptor.js'
import { LocalRequests } from '../../../cluster/changes/requests/local-requests.js'
import { PendingRequests } from '../../../cluster/changes/requests/pending-requests.js'
import { RemovalTargets } from '../../../cluster/changes/requests/removal-requests.js'
import { RequestHistory } from '../../../cluster/changes/requests/request-history.js'
import { ChangeRequests } from '../../../cluster/changes/requests/requests.js'
import { AutomaticRules } from '../../../cluster/changes/rules/rules.js'
import { LockProposer } from '../../../cluster/locks/proposer.js'
import { LeaseWatcher } from '../../../cluster/locks/lease-watcher.js'
import { Lease } from '../../../cluster/locks/lease.js'
import { ConfigurationProbe } from '../../../cluster/locks/configuration-probe.js'
import { FragmentTransport } from '../../../cluster/locks/fragments.js'
import { LockOutbox } from '../../../cluster/locks/lock-outbox.js'
import { Locks } from '../../../cluster/locks/lock-subsystem.js'
import { LockQueries } from '../../../cluster/locks/lock-queries.js'
import { ValueRegisters } from '../../../cluster/locks/value-registers.js'
import { WaitQueues, FreeLockOffers } from '../../../cluster/locks/wait-queues.js'
import { DeferredReads, ValueReads } from '../../../cluster/locks/value-reads.js'
import { LockRegisters } from '../../../cluster/locks/lock-registers.js'
import { SessionTable } from '../../../cluster/locks/session-table.js'
import { WriterQueues } from '../../../cluster/locks/writer-queues.js'
import { LockAcceptor } from '../../../cluster/locks/acceptor.js'
import { AcceptorStorage } from '../../../cluster/locks/acceptor-storage.js'
import { StateTransfer } from '../../../cluster/locks/state-transfer.js'
import { StaleDiskGuard } from '../../../cluster/locks/stale-disk.js'
import { CallerQueues } from '../../../cluster/locks/caller-queues.js'
import { ProposalValidator } from '../../../cluster/changes/proposals/proposal-validator.js'
import { RequestSelector } from '../../../cluster/changes/proposals/request-selector.js'
import { PaxosInstance } from '../../../cluster/changes/proposals/paxos-instance.js'
import { RecordDistributor } from '../../../cluster/changes/paxos/record-broadcast.js'
import { Departure } from '../../../cluster/changes/paxos/departure.js'
import { EphemeralMemberStore } from '../../../cluster/changes/state/ephemeral-members.js'
import { WriteTickets } from '../../../cluster/write-tickets.js'
import { RingSender } from '../../../cluster/changes/ring-sender.js'
import { RangeCleanup } from '../../../cluster/changes/streaming/range-cleanup.js'
import { ForeignRings } from '../../../cluster/changes/paxos/foreign-rings.js'
import { HistoryFetcher } from '../../../cluster/changes/paxos/history-fetcher.js'
import { CandidateRecords } from '../../../cluster/changes/paxos/candidate-records.js'
import { RangeStreaming } from '../../../cluster/changes/streaming/range-streaming.js'
import { Node } from '../../../cluster/node.js'
import { Peers } from '../../../cluster/changes/state/peers.js'
import { RingOutbox, DurableMetadata } from '../../../cluster/changes/state/ring-outbox.js'

/**
 * All classes that occur in a node's state. `writeSnapshot` reports any class that is missing here.
 */
export const nodeClasses: SnapshotClasses = {
  AcceptorStorage,
  AntiEntropy,
  PeriodicSync,
  AutomaticRules,
  BoundedMap,
  BrokenLinks,
  CallerQueues,
  CandidateRecords,
  ChangeRequests,
  ChunkedMessages,
  ClusterClock,
  ClusterIdentity,
  ConfigurationProbe,
  CopyOnWritePages,
  Counters,
  CrashDetector,
  DeferredReads,
  Departure,
  Discovery,
  DowntimeTracker,
  DurableMetadata,
  EphemeralMemberStore,
  EvidenceLog,
  FailureDetector,
  Admission,
  ForeignRings,
  FragmentTransport,
  FreeLockOffers,
  FullTables,
  Gossip,
  GossipRounds,
  HistoryFetcher,
  InitialSync,
  IntegerColumn,
  IntervalWindow,
  IsolationGuard,
  JoinRule,
  KeyspaceFollowUp,
  Learner,
  Lease,
  LeaseWatcher,
  LinkedQueue,
  LivenessConnections,
  LocalHealth,
  LocalMember,
  LocalRequests,
  LockAcceptor,
  LockOutbox,
  LockProposer,
  LockQueries,
  LockRegisters,
  Locks,
  MemberColumns,
  MemberLifetime,
  MemberPage,
  MemberStore,
  MemberTable,
  MemberTransitions,
  MessageFilter,
  MessageHandler,
  MessageSender,
  MissingMembers,
  MonitoredPeers,
  Node,
  NodeMetadata,
  OnlineRecovery,
  Outbox,
  PastInstances,
  PauseDetector,
  PaxosInstance,
  Peers,
  PendingPings,
  PendingRequests,
  PhiAccrual,
  PresumedDownStore,
  ProbeOrder,
  Prober,
  ProgressAggregator,
  ProgressReporter,
  ProposalValidator,
  RangeCleanup,
  RecordDistributor,
  RequestSelector,
  RingSender,
  StaleDiskGuard,
  StateTransfer,
  StreamingThrottle,
  ProgressSummaries,
  Proposals,
  Random,
  RangeStreaming,
  Reconnector,
  RecordLog,
  RejectedMembers,
  RemovalTargets,
  ReplyHandler,
  RequestHistory,
  RetryTimer,
  RingAcceptor,
  RingBootstrap,
  RingConsensus,
  RingEvidence,
  RingOutbox,
  RingProposer,
  RttEstimator,
  RumorHandler,
  RumorQueue,
  RumorWriter,
  SeedList,
  SessionTable,
  Slots,
  SilenceHistory,
  UnknownSenderFilter,
  Suspicions,
  TagIndex,
  TokenBucket,
  TombstoneCollector,
  UnverifiedMembers,
  ValueReads,
  ValueRegisters,
  ViewDebouncer,
  VoterHighWaterMarks,
  WaitQueues,
  WallTime,
  WriteTickets,
  WriterQueues,
}

export function serializeNode(node: Node): Uint8Array {
  return writeSnapshot(node, nodeClasses)
}

/** Returns undefined if the bytes are not a node snapshot from this release. */
export function deserializeNode(bytes: Uint8Array): Node | undefined {
  const decoded = readSnapshot(bytes, nodeClasses)
  return decoded.kind === 'decoded' && decoded.root instanceof Node ? decoded.root : undefined
}
