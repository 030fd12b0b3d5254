/** Released names that have a successor in `index.ts`. They stay exported in every release. */
export type {
  /** @deprecated Use `ConfigurationResult`. */
  Loaded,
} from './agent/configuration/configuration.js'
export type {
  /** @deprecated Use `ShardLease`. */
  ShardLease as Tenure,
} from './features/sharding/agent/shared-group.js'
export type {
  /** @deprecated Use `ShareErrorCode`. */
  ShareErrorCode as ShareTrouble,
} from './features/sharding/agent/share-error.js'
export type {
  /** @deprecated Use `ChannelErrorCode`. */
  ChannelErrorCode as ChannelTrouble,
} from './features/channels/agent/channel-error.js'
export type {
  /** @deprecated Use `LogLevel`. */
  LogLevel as Level,
} from './agent/events/event-types.js'
export type {
  /** @deprecated Use `LockErrorCode`. */
  LockErrorCode as LockTrouble,
} from './features/locks/agent/lock-error.js'
export {
  /** @deprecated Use `networkTopologyStrategy`. */
  networkTopologyStrategy as network,
  /** @deprecated Use `simpleStrategy`. */
  simpleStrategy as simple,
} from './ring/replication.js'
export type {
  /** @deprecated Use `RpcErrorKind`. */
  RpcErrorKind as RpcTrouble,
} from './base/rpc.js'
export type {
  /** @deprecated Use `StorageErrorCode`. */
  StorageErrorCode as StorageTrouble,
} from './base/storage.js'
export type {
  /** @deprecated Use `ContractCase`. */
  ContractCase as Case,
  /** @deprecated Use `ContractFixtureFactory`. */
  ContractFixtureFactory as Make,
  /** @deprecated Use `ContractFixture`. */
  ContractFixture as Trial,
} from './features/kv/core/contract/case.js'
export {
  /** @deprecated Use `VersionedStore`. */
  PublicVersionedStore as Merging,
} from './features/kv/core/deprecated-members.js'
export {
  /** @deprecated Use `pickNewerVersion`. */
  pickNewerVersion as newer,
} from './features/kv/core/row.js'
export type {
  /** @deprecated Use `FenceToken`. */
  FenceToken as Bid,
} from './features/kv/core/version.js'
export type {
  /** @deprecated Use `DataPlaneStartResult`. */
  HostedStartResult as Begun,
} from './features/kv/core/requests/hosted-plane.js'
export type {
  /** @deprecated Use `WallClock`. */
  WallClock as Wall,
} from './features/kv/core/requests/data-plane.js'
export type {
  /** @deprecated Use `RowErrorCode`. */
  RowErrorCode as Trouble,
  /** @deprecated Use `RingReader`. */
  RingReader as Outlook,
} from './features/kv/core/requests/coordinator.js'
export type {
  /** @deprecated Use `RingAccess`. */
  RingAccess as Standing,
} from './features/kv/core/requests/replica.js'
export {
  /** @deprecated Use `getAckRequirements`. */
  getAckRequirements as needsOf,
} from './features/kv/core/requests/consistency.js'
export {
  /** @deprecated Use `CONSISTENCY_LEVELS`. */
  CONSISTENCY_LEVELS as LEVELS,
} from './base/consistency-level.js'
export type {
  /** @deprecated Use `AckRequirement`. */
  AckRequirement as Need,
  /** @deprecated Use `AckShortfall`. */
  AckShortfall as Shortfall,
} from './features/kv/core/requests/consistency.js'
export {
  /** @deprecated Use `getReplicaPlan`. */
  getReplicaPlan as placesOf,
} from './cluster/plan/replica-plan.js'
export type {
  /** @deprecated Use `ReplicaSet`. */
  ReplicaSet as Copies,
  /** @deprecated Use `ReplicaPlan`. */
  ReplicaPlan as Places,
} from './cluster/plan/replica-plan.js'
export type {
  /** @deprecated Use `ReplicaRowRequest`. */
  ReplicaRowRequest as Request,
} from './features/kv/core/requests/request.js'
export type {
  /** @deprecated Use `TransportKind`. */
  Channel,
} from './base/machine.js'
export {
  /** @deprecated Use `resolveSettings`. */
  resolveSettings as settle,
} from './base/settings.js'
export type {
  /** @deprecated Use `SettingDeclarations`. */
  SettingDeclarations as Declarations,
  /** @deprecated Use `SettingProblem`. */
  SettingProblem as Problem,
  /** @deprecated Use `SettingValues`. */
  SettingValues as Values,
} from './base/settings.js'
