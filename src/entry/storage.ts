/**
 * The interfaces of storage engines and write-ahead logs, with implementations on LevelDB and in
 * memory. `murmuration-cluster/testing` checks your own implementation against them.
 *
 * @module murmuration-cluster/storage
 */
export {
  MAX_SCAN_BATCH_BYTES,
  MAX_STORAGE_KEY_BYTES,
  MAX_STORAGE_VALUE_BYTES,
  StorageError,
} from '../base/storage.ts'
export type { Change, Digest, Engine, Entry, Span, Storage } from '../base/storage.ts'
export type { OpenEngine, StorageErrorCode } from '../base/storage.ts'
export { MAX_WAL_RECORD_BYTES } from '../features/kv/core/wal.ts'
export type { Logged, Position, Wal } from '../features/kv/core/wal.ts'
export { Digester } from '../features/kv/core/digester.ts'
export type { Hash } from '../features/kv/core/digester.ts'

export { MemoryStorage } from '../features/kv/core/memory-storage.ts'
export { LevelStorage } from '../features/kv/agent/leveldb/level-storage.ts'
export type { LevelStorageOptions } from '../features/kv/agent/leveldb/level-storage.ts'
export { LevelWal } from '../features/kv/agent/leveldb/level-wal.ts'
export type { LevelOptions } from '../agent/disk/leveldb/level-file.ts'
