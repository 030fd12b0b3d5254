/**
 * Released exports of the package root that have a successor, in `index.ts` or in another entry
 * point. They stay exported in every release, but the API reference leaves them out.
 */

export type {
  /** @deprecated Use `ConfigurationResult`. */
  PublicConfigurationResult as Loaded,
} from './agent/configuration/public-configuration.js'
export type {
  /** @deprecated Use `ConfigurationSources`. */
  ConfigurationSources as Sources,
} from './agent/configuration/configuration.js'
export type {
  /** @deprecated Use `EmittedEvent`. */
  EmittedEvent as Announcement,
  /** @deprecated Use `LogLevel`. */
  LogLevel as Level,
} from './agent/events/event-types.js'
export type {
  /** @deprecated Use `CustomSettings`. */
  CustomSettings as OwnSettings,
} from './cluster/cluster-settings.js'
export type {
  /** @deprecated Use `ChannelErrorCode`. */
  ChannelErrorCode as ChannelTrouble,
} from './features/channels/agent/channel-error.js'
export type {
  /** @deprecated Use `LockErrorCode`. */
  LockErrorCode as LockTrouble,
} from './features/locks/agent/lock-error.js'
export type {
  /** @deprecated Use `ShareErrorCode`. */
  ShareErrorCode as ShareTrouble,
} from './features/sharding/agent/share-error.js'
export type {
  /** @deprecated Use `ShardLease`. */
  ShardLease as Tenure,
} from './features/sharding/agent/local-shard.js'

export {
  /** @deprecated Use `allocateTokens` from `murmuration-cluster/ring`. */
  allocateTokens as allocate,
  /** @deprecated Use `allocateTokensForAll` from `murmuration-cluster/ring`. */
  allocateTokensForAll as allocateAll,
  /** @deprecated Use `formatToken` from `murmuration-cluster/ring`. */
  formatToken,
  /** @deprecated Use `networkTopologyStrategy` from `murmuration-cluster/ring`. */
  networkTopologyStrategy as network,
  /** @deprecated Use `networkTopologyStrategy` from `murmuration-cluster/ring`. */
  networkTopologyStrategy,
  /** @deprecated Use `getOwnership` from `murmuration-cluster/ring`. */
  getOwnership as ownershipOf,
  /** @deprecated Use `parseToken` from `murmuration-cluster/ring`. */
  parseToken,
  /** @deprecated Use `pendingRanges` from `murmuration-cluster/ring`. */
  pendingRanges,
  /** @deprecated Use `Placement` from `murmuration-cluster/ring`. */
  Placement,
  /** @deprecated Use `planChange` from `murmuration-cluster/ring`. */
  planChange,
  /** @deprecated Use `parseReplication` from `murmuration-cluster/ring`. */
  parseReplication as readReplication,
  /** @deprecated Use `rebalance` from `murmuration-cluster/ring`. */
  rebalance,
  /** @deprecated Use `Ring` from `murmuration-cluster/ring`. */
  Ring,
  /** @deprecated Use `simpleStrategy` from `murmuration-cluster/ring`. */
  simpleStrategy as simple,
  /** @deprecated Use `simpleStrategy` from `murmuration-cluster/ring`. */
  simpleStrategy,
  /** @deprecated Use `tokenOf` from `murmuration-cluster/ring`. */
  tokenOf,
  /** @deprecated Use `computeTransfers` from `murmuration-cluster/ring`. */
  computeTransfers as transfer,
  /** @deprecated Use `writeReplicas` from `murmuration-cluster/ring`. */
  writeReplicas,
} from './entry/ring.js'
export type {
  /** @deprecated Use `Member` from `murmuration-cluster/ring`. */
  Member,
  /** @deprecated Use `Replication` from `murmuration-cluster/ring`. */
  Replication,
  /** @deprecated Use `Token` from `murmuration-cluster/ring`. */
  Token,
} from './entry/ring.js'

export {
  /** @deprecated Use `Digester` from `murmuration-cluster/storage`. */
  Digester,
  /** @deprecated Use `MAX_STORAGE_KEY_BYTES` from `murmuration-cluster/storage`. */
  MAX_STORAGE_KEY_BYTES as KEY_BYTES,
  /** @deprecated Use `LevelStorage` from `murmuration-cluster/storage`. */
  LevelStorage,
  /** @deprecated Use `LevelWal` from `murmuration-cluster/storage`. */
  LevelWal,
  /** @deprecated Use `MemoryStorage` from `murmuration-cluster/storage`. */
  MemoryStorage,
  /** @deprecated Use `MAX_WAL_RECORD_BYTES` from `murmuration-cluster/storage`. */
  MAX_WAL_RECORD_BYTES as RECORD_BYTES,
  /** @deprecated Use `MAX_SCAN_BATCH_BYTES` from `murmuration-cluster/storage`. */
  MAX_SCAN_BATCH_BYTES as SCAN_BYTES,
  /** @deprecated Use `StorageError` from `murmuration-cluster/storage`. */
  StorageError,
  /** @deprecated Use `MAX_STORAGE_VALUE_BYTES` from `murmuration-cluster/storage`. */
  MAX_STORAGE_VALUE_BYTES as VALUE_BYTES,
} from './entry/storage.js'
export type {
  /** @deprecated Use `Change` from `murmuration-cluster/storage`. */
  Change,
  /** @deprecated Use `Digest` from `murmuration-cluster/storage`. */
  Digest,
  /** @deprecated Use `Engine` from `murmuration-cluster/storage`. */
  Engine,
  /** @deprecated Use `Entry` from `murmuration-cluster/storage`. */
  Entry,
  /** @deprecated Use `Hash` from `murmuration-cluster/storage`. */
  Hash,
  /** @deprecated Use `LevelOptions` from `murmuration-cluster/storage`. */
  LevelOptions,
  /** @deprecated Use `LevelStorageOptions` from `murmuration-cluster/storage`. */
  LevelStorageOptions,
  /** @deprecated Use `Logged` from `murmuration-cluster/storage`. */
  Logged,
  /** @deprecated Use `OpenEngine` from `murmuration-cluster/storage`. */
  OpenEngine,
  /** @deprecated Use `Position` from `murmuration-cluster/storage`. */
  Position,
  /** @deprecated Use `Span` from `murmuration-cluster/storage`. */
  Span,
  /** @deprecated Use `Storage` from `murmuration-cluster/storage`. */
  Storage,
  /** @deprecated Use `StorageErrorCode` from `murmuration-cluster/storage`. */
  StorageErrorCode,
  /** @deprecated Use `StorageErrorCode` from `murmuration-cluster/storage`. */
  StorageErrorCode as StorageTrouble,
  /** @deprecated Use `Wal` from `murmuration-cluster/storage`. */
  Wal,
} from './entry/storage.js'

export {
  /** @deprecated Use `batchesForever` from `murmuration-cluster/testing`. */
  batchesForever,
  /** @deprecated Use `checkBatches` from `murmuration-cluster/testing`. */
  checkBatches,
  /** @deprecated Use `ContractError` from `murmuration-cluster/testing`. */
  ContractError,
  /** @deprecated Use `engineContract` from `murmuration-cluster/testing`. */
  engineContract,
  /** @deprecated Use `rpcContract` from `murmuration-cluster/testing`. */
  rpcContract,
  /** @deprecated Use `storageContract` from `murmuration-cluster/testing`. */
  storageContract,
  /** @deprecated Use `walContract` from `murmuration-cluster/testing`. */
  walContract,
} from './entry/testing.js'
export type {
  /** @deprecated Use `ContractCase` from `murmuration-cluster/testing`. */
  ContractCase as Case,
  /** @deprecated Use `ContractCase` from `murmuration-cluster/testing`. */
  ContractCase,
  /** @deprecated Use `ContractFixture` from `murmuration-cluster/testing`. */
  ContractFixture,
  /** @deprecated Use `ContractFixtureFactory` from `murmuration-cluster/testing`. */
  ContractFixtureFactory,
  /** @deprecated Use `ContractFixtureFactory` from `murmuration-cluster/testing`. */
  ContractFixtureFactory as Make,
  /** @deprecated Use `RpcPair` from `murmuration-cluster/testing`. */
  RpcPair,
  /** @deprecated Use `ContractFixture` from `murmuration-cluster/testing`. */
  ContractFixture as Trial,
} from './entry/testing.js'

export {
  /** @deprecated Use `CONSISTENCY_LEVELS` from `murmuration-cluster/data-plane`. */
  CONSISTENCY_LEVELS,
  /** @deprecated Use `STREAM_WINDOW_BYTES` from `murmuration-cluster/data-plane`. */
  STREAM_WINDOW_BYTES as CREDIT_BYTES,
  /** @deprecated Use `DataPlane` from `murmuration-cluster/data-plane`. */
  DataPlane,
  /** @deprecated Use `getAckRequirements` from `murmuration-cluster/data-plane`. */
  getAckRequirements,
  /** @deprecated Use `getReplicaPlan` from `murmuration-cluster/data-plane`. */
  getReplicaPlan,
  /** @deprecated Use `HybridClock` from `murmuration-cluster/data-plane`. */
  HybridClock,
  /** @deprecated Use `CONSISTENCY_LEVELS` from `murmuration-cluster/data-plane`. */
  CONSISTENCY_LEVELS as LEVELS,
  /** @deprecated Use `VersionedStore` from `murmuration-cluster/data-plane`. */
  VersionedStore as Merging,
  /** @deprecated Use `getAckRequirements` from `murmuration-cluster/data-plane`. */
  getAckRequirements as needsOf,
  /** @deprecated Use `pickNewerVersion` from `murmuration-cluster/data-plane`. */
  pickNewerVersion as newer,
  /** @deprecated Use `ClusterView` from `murmuration-cluster/data-plane`. */
  ClusterView as NodeSight,
  /** @deprecated Use `pickNewerVersion` from `murmuration-cluster/data-plane`. */
  pickNewerVersion,
  /** @deprecated Use `MAX_RPC_PAYLOAD_BYTES` from `murmuration-cluster/data-plane`. */
  MAX_RPC_PAYLOAD_BYTES as PIECE_BYTES,
  /** @deprecated Use `getReplicaPlan` from `murmuration-cluster/data-plane`. */
  getReplicaPlan as placesOf,
  /** @deprecated Use `decodeReplicaReply` from `murmuration-cluster/data-plane`. */
  decodeReplicaReply as readReply,
  /** @deprecated Use `decodeReplicaRequest` from `murmuration-cluster/data-plane`. */
  decodeReplicaRequest as readRequest,
  /** @deprecated Use `decodeRowEntry` from `murmuration-cluster/data-plane`. */
  decodeRowEntry as readRow,
  /** @deprecated Use `encodeReplicaReply` from `murmuration-cluster/data-plane`. */
  encodeReplicaReply as replyBytes,
  /** @deprecated Use `encodeReplicaRequest` from `murmuration-cluster/data-plane`. */
  encodeReplicaRequest as requestBytes,
  /** @deprecated Use `MAX_ROW_KEY_BYTES` from `murmuration-cluster/data-plane`. */
  MAX_ROW_KEY_BYTES as ROW_KEY_BYTES,
  /** @deprecated Use `MAX_ROW_VALUE_BYTES` from `murmuration-cluster/data-plane`. */
  MAX_ROW_VALUE_BYTES as ROW_VALUE_BYTES,
  /** @deprecated Use `encodeRowEntry` from `murmuration-cluster/data-plane`. */
  encodeRowEntry as rowEntry,
  /** @deprecated Use `encodeRowKey` from `murmuration-cluster/data-plane`. */
  encodeRowKey as rowKey,
  /** @deprecated Use `decodeRowLocation` from `murmuration-cluster/data-plane`. */
  decodeRowLocation as rowPlace,
  /** @deprecated Use `RpcError` from `murmuration-cluster/data-plane`. */
  RpcError,
  /** @deprecated Use `getRangeSpans` from `murmuration-cluster/data-plane`. */
  getRangeSpans as spansOf,
  /** @deprecated Use `TcpRpc` from `murmuration-cluster/data-plane`. */
  TcpRpc,
  /** @deprecated Use `decodeRowToken` from `murmuration-cluster/data-plane`. */
  decodeRowToken as tokenIn,
  /** @deprecated Use `VersionedStore` from `murmuration-cluster/data-plane`. */
  VersionedStore,
} from './entry/data-plane.js'
export type {
  /** @deprecated Use `AckRequirement` from `murmuration-cluster/data-plane`. */
  AckRequirement,
  /** @deprecated Use `AckShortfall` from `murmuration-cluster/data-plane`. */
  AckShortfall,
  /** @deprecated Use `ReplicaResponse` from `murmuration-cluster/data-plane`. */
  ReplicaResponse as Answer,
  /** @deprecated Use `ReplicaCommand` from `murmuration-cluster/data-plane`. */
  ReplicaCommand as Ask,
  /** @deprecated Use `DataPlaneStartResult` from `murmuration-cluster/data-plane`. */
  DataPlaneStartResult as Begun,
  /** @deprecated Use `FenceToken` from `murmuration-cluster/data-plane`. */
  FenceToken as Bid,
  /** @deprecated Use `CallOptions` from `murmuration-cluster/data-plane`. */
  CallOptions,
  /** @deprecated Use `ConsistencyLevel` from `murmuration-cluster/data-plane`. */
  ConsistencyLevel,
  /** @deprecated Use `ReplicaSet` from `murmuration-cluster/data-plane`. */
  ReplicaSet as Copies,
  /** @deprecated Use `DataPlaneStartResult` from `murmuration-cluster/data-plane`. */
  DataPlaneStartResult,
  /** @deprecated Use `RowOperationFailure` from `murmuration-cluster/data-plane`. */
  RowOperationFailure as Failure,
  /** @deprecated Use `Fence` from `murmuration-cluster/data-plane`. */
  Fence,
  /** @deprecated Use `FenceToken` from `murmuration-cluster/data-plane`. */
  FenceToken,
  /** @deprecated Use `RowGuard` from `murmuration-cluster/data-plane`. */
  RowGuard as Guard,
  /** @deprecated Use `RpcHandshake` from `murmuration-cluster/data-plane`. */
  RpcHandshake as Introduction,
  /** @deprecated Use `HlcTime` from `murmuration-cluster/data-plane`. */
  HlcTime as Moment,
  /** @deprecated Use `AckRequirement` from `murmuration-cluster/data-plane`. */
  AckRequirement as Need,
  /** @deprecated Use `DataPlaneOutcome` from `murmuration-cluster/data-plane`. */
  DataPlaneOutcome as Outcome,
  /** @deprecated Use `RingReader` from `murmuration-cluster/data-plane`. */
  RingReader as Outlook,
  /** @deprecated Use `StreamChunk` from `murmuration-cluster/data-plane`. */
  StreamChunk as Piece,
  /** @deprecated Use `ReplicaPlan` from `murmuration-cluster/data-plane`. */
  ReplicaPlan as Places,
  /** @deprecated Use `DataPlaneEffect` from `murmuration-cluster/data-plane`. */
  DataPlaneEffect as PlaneEffect,
  /** @deprecated Use `PutRequest` from `murmuration-cluster/data-plane`. */
  PutRequest as Put,
  /** @deprecated Use `ReplicaPlan` from `murmuration-cluster/data-plane`. */
  ReplicaPlan,
  /** @deprecated Use `ReplicaRowRequest` from `murmuration-cluster/data-plane`. */
  ReplicaRowRequest,
  /** @deprecated Use `ReplicaSet` from `murmuration-cluster/data-plane`. */
  ReplicaSet,
  /** @deprecated Use `ReplicaReply` from `murmuration-cluster/data-plane`. */
  ReplicaReply as Reply,
  /** @deprecated Use `ReplicaRowRequest` from `murmuration-cluster/data-plane`. */
  ReplicaRowRequest as Request,
  /** @deprecated Use `RingAccess` from `murmuration-cluster/data-plane`. */
  RingAccess,
  /** @deprecated Use `RingReader` from `murmuration-cluster/data-plane`. */
  RingReader,
  /** @deprecated Use `Row` from `murmuration-cluster/data-plane`. */
  Row,
  /** @deprecated Use `RowErrorCode` from `murmuration-cluster/data-plane`. */
  RowErrorCode,
  /** @deprecated Use `RowLocation` from `murmuration-cluster/data-plane`. */
  RowLocation as RowPlace,
  /** @deprecated Use `Rpc` from `murmuration-cluster/data-plane`. */
  Rpc,
  /** @deprecated Use `RpcErrorKind` from `murmuration-cluster/data-plane`. */
  RpcErrorKind,
  /** @deprecated Use `RpcOptions` from `murmuration-cluster/data-plane`. */
  RpcOptions,
  /** @deprecated Use `RpcErrorKind` from `murmuration-cluster/data-plane`. */
  RpcErrorKind as RpcTrouble,
  /** @deprecated Use `Serial` from `murmuration-cluster/data-plane`. */
  Serial,
  /** @deprecated Use `Service` from `murmuration-cluster/data-plane`. */
  Service,
  /** @deprecated Use `AckShortfall` from `murmuration-cluster/data-plane`. */
  AckShortfall as Shortfall,
  /** @deprecated Use `RowTimestamp` from `murmuration-cluster/data-plane`. */
  RowTimestamp as Stamp,
  /** @deprecated Use `RingAccess` from `murmuration-cluster/data-plane`. */
  RingAccess as Standing,
  /** @deprecated Use `Traffic` from `murmuration-cluster/data-plane`. */
  Traffic,
  /** @deprecated Use `RowErrorCode` from `murmuration-cluster/data-plane`. */
  RowErrorCode as Trouble,
  /** @deprecated Use `Version` from `murmuration-cluster/data-plane`. */
  Version,
  /** @deprecated Use `WallClock` from `murmuration-cluster/data-plane`. */
  WallClock as Wall,
  /** @deprecated Use `WallClock` from `murmuration-cluster/data-plane`. */
  WallClock,
} from './entry/data-plane.js'

export {
  /** @deprecated Use `gossipSettings` from `murmuration-cluster/core`. */
  gossipSettings,
  /** @deprecated Use `NEVER` from `murmuration-cluster/core`. */
  NEVER,
  /** @deprecated Use `Node` from `murmuration-cluster/core`. */
  Node,
  /** @deprecated Use `Random` from `murmuration-cluster/core`. */
  Random,
  /** @deprecated Use `resolveSettings` from `murmuration-cluster/core`. */
  resolveSettings,
  /** @deprecated Use `createGossipSettings` from `murmuration-cluster/core`. */
  createGossipSettings as settingsFor,
  /** @deprecated Use `resolveSettings` from `murmuration-cluster/core`. */
  resolveSettings as settle,
  /** @deprecated Use `withDefaults` from `murmuration-cluster/core`. */
  withDefaults,
} from './entry/core.js'
export type {
  /** @deprecated Use `Accuser` from `murmuration-cluster/core`. */
  Accuser,
  /** @deprecated Use `Address` from `murmuration-cluster/core`. */
  Address,
  /** @deprecated Use `TransportKind` from `murmuration-cluster/core`. */
  TransportKind as Channel,
  /** @deprecated Use `ClusterStatus` from `murmuration-cluster/core`. */
  ClusterStatus,
  /** @deprecated Use `SettingDeclarations` from `murmuration-cluster/core`. */
  SettingDeclarations as Declarations,
  /** @deprecated Use `Effect` from `murmuration-cluster/core`. */
  Effect,
  /** @deprecated Use `StreamCloseReason` from `murmuration-cluster/core`. */
  StreamCloseReason as Ending,
  /** @deprecated Use `Endpoint` from `murmuration-cluster/core`. */
  Endpoint,
  /** @deprecated Use `Endpoints` from `murmuration-cluster/core`. */
  Endpoints,
  /** @deprecated Use `Evidence` from `murmuration-cluster/core`. */
  Evidence,
  /** @deprecated Use `MetadataEntryView` from `murmuration-cluster/core`. */
  MetadataEntryView as FactView,
  /** @deprecated Use `GossipCommand` from `murmuration-cluster/core`. */
  GossipCommand,
  /** @deprecated Use `GossipEvent` from `murmuration-cluster/core`. */
  GossipEvent,
  /** @deprecated Use `GossipSettings` from `murmuration-cluster/core`. */
  GossipSettings,
  /** @deprecated Use `GossipView` from `murmuration-cluster/core`. */
  GossipView,
  /** @deprecated Use `HostId` from `murmuration-cluster/core`. */
  HostId,
  /** @deprecated Use `Identity` from `murmuration-cluster/core`. */
  Identity,
  /** @deprecated Use `Keyspace` from `murmuration-cluster/core`. */
  Keyspace,
  /** @deprecated Use `Liveness` from `murmuration-cluster/core`. */
  Liveness,
  /** @deprecated Use `Machine` from `murmuration-cluster/core`. */
  Machine,
  /** @deprecated Use `MemberView` from `murmuration-cluster/core`. */
  MemberView,
  /** @deprecated Use `Millis` from `murmuration-cluster/core`. */
  Millis,
  /** @deprecated Use `NodeCommand` from `murmuration-cluster/core`. */
  NodeCommand,
  /** @deprecated Use `NodeEvent` from `murmuration-cluster/core`. */
  NodeEvent,
  /** @deprecated Use `NodeOptions` from `murmuration-cluster/core`. */
  NodeOptions,
  /** @deprecated Use `NodeState` from `murmuration-cluster/core`. */
  NodeState,
  /** @deprecated Use `NodeStatus` from `murmuration-cluster/core`. */
  NodeStatus,
  /** @deprecated Use `SettingProblem` from `murmuration-cluster/core`. */
  SettingProblem as Problem,
  /** @deprecated Use `Profile` from `murmuration-cluster/core`. */
  Profile,
  /** @deprecated Use `RingClash` from `murmuration-cluster/core`. */
  RingClash,
  /** @deprecated Use `RingNode` from `murmuration-cluster/core`. */
  RingNode,
  /** @deprecated Use `RingStatus` from `murmuration-cluster/core`. */
  RingStatus,
  /** @deprecated Use `SeedView` from `murmuration-cluster/core`. */
  SeedView,
  /** @deprecated Use `Setting` from `murmuration-cluster/core`. */
  Setting,
  /** @deprecated Use `SettingDeclarations` from `murmuration-cluster/core`. */
  SettingDeclarations,
  /** @deprecated Use `SettingProblem` from `murmuration-cluster/core`. */
  SettingProblem,
  /** @deprecated Use `SettingValues` from `murmuration-cluster/core`. */
  SettingValues,
  /** @deprecated Use `Ticket` from `murmuration-cluster/core`. */
  Ticket,
  /** @deprecated Use `TransportKind` from `murmuration-cluster/core`. */
  TransportKind,
  /** @deprecated Use `SettingValues` from `murmuration-cluster/core`. */
  SettingValues as Values,
  /** @deprecated Use `Waiting` from `murmuration-cluster/core`. */
  Waiting,
} from './entry/core.js'

export type {
  /** @deprecated Use `SimulatedEffect` from `murmuration-cluster/simulate`. */
  SimulatedEffect,
  /** @deprecated Use `SimulatedMachine` from `murmuration-cluster/simulate`. */
  SimulatedMachine,
  /** @deprecated Use `SimulatedMember` from `murmuration-cluster/simulate`. */
  SimulatedMember,
  /** @deprecated Use `SimulatedMemberEvent` from `murmuration-cluster/simulate`. */
  SimulatedMemberEvent as SimulatedNews,
  /** @deprecated Use `SimulatedNode` from `murmuration-cluster/simulate`. */
  SimulatedNode,
  /** @deprecated Use `SimulatedProtocol` from `murmuration-cluster/simulate`. */
  SimulatedProtocol,
} from './entry/simulate.js'
