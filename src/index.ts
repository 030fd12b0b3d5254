/**
 * The library's entry point: run an agent inside your application, or drive a node's state machine
 * from your own host. Only the names exported here are public.
 */
export { agentSettings } from './agent/configuration/settings.js'
export { configurationOf, loadConfiguration } from './agent/configuration/configuration.js'
export type {
  Configuration,
  Loaded as ConfigurationResult,
  Sources,
} from './agent/configuration/configuration.js'
export type { AgentSettings } from './agent/configuration/agent-settings.js'
export { runAgent } from './compose/agent.js'
export type { Agent } from './compose/agent.js'
export type { OpenEngine } from './base/storage.js'
export type { AgentOptions, NodeReader } from './agent/agent-interface.js'
export type { ProgramNode } from './agent/key-owners.js'
export type { StopHow as StopMode } from './agent/api/sources.js'
export type { Listener as AgentEventListener } from './agent/events/journal.js'
export type { ServedService } from './features/services/agent/served-service.js'
export type { ServiceDefinition } from './client/request-schemas.js'
export type { ServiceInstance } from './cluster/reports/service-metadata.js'
export type {
  AskOptions,
  ShardLease,
  Share,
  ShareOptions,
} from './features/sharding/agent/shared-group.js'
export { ShareError } from './features/sharding/agent/share-error.js'
export type { ShareErrorCode } from './features/sharding/agent/share-error.js'
export type {
  ChannelOptions,
  ChannelReply,
  ProgramChannel,
  SendOptions,
} from './features/channels/agent/channels.js'
export { ChannelError } from './features/channels/agent/channel-error.js'
export type { ChannelErrorCode } from './features/channels/agent/channel-error.js'
export type { Announcement, Detail, LogLevel } from './agent/events/event-types.js'
export type { AgentEvent, EventDetails, EventName } from './agent/events/events.js'
export type { LockOptions } from './features/locks/agent/locks.js'
export type { Lock } from './features/locks/agent/locks.js'
export type { Leadership, LeadOptions, LeaderRun } from './features/locks/agent/lead.js'
export { LockError } from './features/locks/agent/lock-error.js'
export type { LockHolder, LockErrorCode } from './features/locks/agent/lock-error.js'
export { openLog } from './agent/events/agent-log.js'
export type { LogOptions } from './agent/events/agent-log.js'
export type { LogFile } from './agent/events/log-file.js'
export type { Log, LogEntry, PinoLogger, WinstonLogger } from './agent/events/log.js'
export { OperatorError } from './agent/failure.js'
export { apiHeaders } from './agent/api/user-token.js'

export { Node } from './cluster/node.js'
export type { NodeCommand, NodeEvent, NodeOptions } from './cluster/node.js'
export type { Endpoint, Endpoints } from './cluster/reports/endpoints.js'
export type { Keyspace } from './cluster/keyspace.js'
export type { CustomSettings as OwnSettings } from './cluster/cluster-settings.js'
export type { RingClash, RingNode, RingStatus } from './cluster/reports/ring-status.js'
export type { ClusterStatus, NodeState, NodeStatus } from './cluster/reports/status.js'
export type { Waiting } from './cluster/reports/waiting.js'
export { gossipSettings, createGossipSettings as settingsFor } from './gossip/settings.js'
export type { GossipSettings, Profile } from './gossip/settings.js'
export type { Accuser, GossipEvent } from './gossip/event.js'
export type { GossipCommand } from './gossip/command.js'
export type { HostId, Identity } from './gossip/identity.js'
export type {
  Evidence,
  MetadataEntryView as FactView,
  GossipView,
  Liveness,
} from './gossip/view.js'
export type { MemberView, SeedView } from './gossip/view.js'

export { Ring } from './ring/ring.js'
export { Placement } from './ring/placement.js'
export { formatToken, parseToken, tokenOf } from './ring/token.js'
export type { Token } from './ring/token.js'
export type { Member } from './ring/member.js'
export {
  networkTopologyStrategy,
  parseReplication as readReplication,
  simpleStrategy,
} from './ring/replication.js'
export type { Replication } from './ring/replication.js'
export { allocateTokens as allocate, allocateTokensForAll as allocateAll } from './ring/allocate.js'
export { rebalance } from './ring/rebalance.js'
export { computeTransfers as transfer } from './ring/transfer.js'
export { pendingRanges, writeReplicas } from './ring/pending.js'
export { getOwnership as ownershipOf } from './ring/ownership.js'
export { planChange } from './ring/plan.js'

export {
  STREAM_WINDOW_BYTES as CREDIT_BYTES,
  MAX_RPC_PAYLOAD_BYTES as PIECE_BYTES,
  RpcError,
} from './base/rpc.js'
export type { CallOptions, StreamChunk as Piece, Rpc, RpcErrorKind, Service } from './base/rpc.js'
export {
  MAX_STORAGE_KEY_BYTES as KEY_BYTES,
  MAX_SCAN_BATCH_BYTES as SCAN_BYTES,
  StorageError,
  MAX_STORAGE_VALUE_BYTES as VALUE_BYTES,
} from './base/storage.js'
export type { Change, Digest, Engine, Entry, Span, Storage } from './base/storage.js'
export type { StorageErrorCode } from './base/storage.js'
export { MAX_WAL_RECORD_BYTES as RECORD_BYTES } from './features/kv/core/wal.js'
export type { Logged, Position, Wal } from './features/kv/core/wal.js'
export { Digester } from './features/kv/core/digester.js'
export type { Hash } from './features/kv/core/digester.js'
export { ContractError } from './features/kv/core/contract/case.js'
export type {
  ContractCase,
  ContractFixtureFactory,
  ContractFixture,
} from './features/kv/core/contract/case.js'
export {
  batchesForever,
  checkBatches,
  engineContract,
} from './features/kv/core/contract/engine-contract.js'
export { storageContract } from './features/kv/core/contract/storage-contract.js'
export { walContract } from './features/kv/core/contract/wal-contract.js'
export { rpcContract } from './features/kv/core/contract/rpc-contract.js'
export type { RpcPair } from './features/kv/core/contract/rpc-contract.js'
export { LevelStorage } from './features/kv/agent/level-storage.js'
export type { LevelStorageOptions } from './features/kv/agent/level-storage.js'
export { LevelWal } from './features/kv/agent/level-wal.js'
export type { LevelOptions } from './agent/disk/level-file.js'
export { TcpRpc } from './agent/rpc/tcp-rpc.js'
export type { RpcOptions } from './agent/rpc/tcp-rpc.js'
export type { RpcHandshake as Introduction } from './agent/rpc/rpc-handshake.js'
export type { Traffic } from './agent/rpc/rpc-socket.js'
export { MemoryStorage } from './features/kv/core/memory-storage.js'
export { PublicVersionedStore as VersionedStore } from './features/kv/core/deprecated-members.js'
export {
  pickNewerVersion,
  decodeRowEntry as readRow,
  encodeRowEntry as rowEntry,
  encodeRowKey as rowKey,
  decodeRowLocation as rowPlace,
  getRangeSpans as spansOf,
  decodeRowToken as tokenIn,
} from './features/kv/core/row.js'
export {
  MAX_ROW_KEY_BYTES as ROW_KEY_BYTES,
  MAX_ROW_VALUE_BYTES as ROW_VALUE_BYTES,
} from './features/kv/core/row.js'
export type { Row } from './features/kv/core/row.js'
export type {
  FenceToken,
  Fence,
  RowGuard as Guard,
  RowTimestamp as Stamp,
  Version,
} from './features/kv/core/version.js'
export { PublicDataPlane as DataPlane } from './features/kv/core/deprecated-members.js'
export type {
  HostedStartResult as DataPlaneStartResult,
  HostedOutcome as Outcome,
  HostedEffect as PlaneEffect,
} from './features/kv/core/requests/hosted-plane.js'
export type {
  PutRequest as Put,
  Serial,
  WallClock,
} from './features/kv/core/requests/data-plane.js'
export type {
  RowOperationFailure as Failure,
  RingReader,
  RowErrorCode,
} from './features/kv/core/requests/coordinator.js'
export { getAckRequirements } from './features/kv/core/requests/consistency.js'
export { CONSISTENCY_LEVELS } from './base/consistency-level.js'
export type { AckRequirement, AckShortfall } from './features/kv/core/requests/consistency.js'
export type { ConsistencyLevel } from './base/consistency-level.js'
export { PublicHybridClock as HybridClock } from './features/kv/core/deprecated-members.js'
export type { HlcTime as Moment } from './features/kv/core/hybrid-clock.js'
export { PublicClusterView as NodeSight } from './features/kv/core/deprecated-members.js'
export { getReplicaPlan } from './cluster/plan/replica-plan.js'
export type {
  ReplicaSet,
  ReplicaPlan,
  RowLocation as RowPlace,
} from './cluster/plan/replica-plan.js'
export type { RingAccess } from './features/kv/core/requests/replica.js'
export type {
  ReplicaResponse as Answer,
  ReplicaCommand as Ask,
  ReplicaReply as Reply,
  ReplicaRowRequest,
} from './features/kv/core/requests/request.js'
export {
  decodeReplicaReply as readReply,
  decodeReplicaRequest as readRequest,
  encodeReplicaReply as replyBytes,
  encodeReplicaRequest as requestBytes,
} from './features/kv/core/requests/request-codec.js'

export { NEVER } from './base/machine.js'
export type {
  Address,
  Channel as TransportKind,
  Effect,
  StreamCloseReason as Ending,
  Machine,
  Millis,
  Ticket,
} from './base/machine.js'
export type {
  SimulatedEffect,
  SimulatedMachine,
  SimulatedMember,
  SimulatedMemberEvent as SimulatedNews,
  SimulatedNode,
  SimulatedProtocol,
} from './base/simulated-protocol.js'
export { Random } from './base/random.js'
export { resolveSettings, withDefaults } from './base/settings.js'
export type {
  SettingDeclarations,
  SettingProblem,
  Setting,
  SettingValues,
} from './base/settings.js'

export * from './deprecated.js'
