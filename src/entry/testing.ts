/**
 * Contract tests for your own storage engine, write-ahead log or RPC transport. Each contract is a
 * list of named cases that any test runner can run.
 *
 * @module murmuration-cluster/testing
 */
export { ContractError } from '../features/kv/core/contract/case.js'
export type {
  ContractCase,
  ContractFixture,
  ContractFixtureFactory,
} from '../features/kv/core/contract/case.js'
export {
  batchesForever,
  checkBatches,
  engineContract,
} from '../features/kv/core/contract/engine-contract.js'
export { storageContract } from '../features/kv/core/contract/storage-contract.js'
export { walContract } from '../features/kv/core/contract/wal-contract.js'
export { rpcContract } from '../features/kv/core/contract/rpc-contract.js'
export type { RpcPair } from '../features/kv/core/contract/rpc-contract.js'
