/**
 * Turns your own storage into a replicated store beside an agent with `--external-data`. You supply
 * scan, merge and delete, and a transport. The library does tokens, routes, epochs, quorums,
 * streaming, catching up and cleanup.
 *
 * @module murmuration-cluster/store
 */
export { ReplicatedStore } from '../store/replicated-store.ts'
export type { ReplicatedStoreOptions } from '../store/replicated-store.ts'
export { NoQuorumError } from '../store/coordinator.ts'
export type { RowStorage, StoreRow, StoreTransport, TokenInterval } from '../store/row-storage.ts'
export type {
  OwnRange,
  OwnRanges,
  StoreCallOptions,
  StoreKeyspace,
  KeyReplica,
} from '../store/store-keyspace.ts'
export { computeKeyToken as tokenOf } from '../store/token-intervals.ts'
