/** The reference's write-ahead log interface, which chapter 13 implements. */
export { StorageError } from '../../../src/base/storage.ts'
export type { Logged, Position, Wal } from '../../../src/features/kv/core/wal.ts'
