/**
 * Contract tests for your own storage engine, write-ahead log or RPC transport. Each contract is a
 * list of named cases that any test runner can run.
 *
 * @module murmuration-cluster/testing
 */
export { ContractError } from '../features/kv/core/contract/case.ts'
export type {
  ContractCase,
  ContractFixture,
  ContractFixtureFactory,
} from '../features/kv/core/contract/case.ts'
export {
  batchesForever,
  checkBatches,
  engineContract,
} from '../features/kv/core/contract/engine-contract.ts'
export { storageContract } from '../features/kv/core/contract/storage-contract.ts'
export { walContract } from '../features/kv/core/contract/wal-contract.ts'
export { rpcContract } from '../features/kv/core/contract/rpc-contract.ts'
export type { RpcPair } from '../features/kv/core/contract/rpc-contract.ts'
