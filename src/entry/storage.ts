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
} from '../base/storage.js'
export type { Change, Digest, Engine, Entry, Span, Storage } from '../base/storage.js'
export type { OpenEngine, StorageErrorCode } from '../base/storage.js'
export { MAX_WAL_RECORD_BYTES } from '../features/kv/core/wal.js'
export type { Logged, Position, Wal } from '../features/kv/core/wal.js'
export { Digester } from '../features/kv/core/digester.js'
export type { Hash } from '../features/kv/core/digester.js'

export { MemoryStorage } from '../features/kv/core/memory-storage.js'
export { LevelStorage } from '../features/kv/agent/level-storage.js'
export type { LevelStorageOptions } from '../features/kv/agent/level-storage.js'
export { LevelWal } from '../features/kv/agent/level-wal.js'
export type { LevelOptions } from '../agent/disk/level-file.js'
