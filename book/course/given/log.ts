/** What the data ask of a log, as the shipped one promises it: chapter 13 keeps the same contract. */
export { StorageError } from '../../../src/base/storage.js'
export type { Logged, Position, Wal } from '../../../src/features/kv/core/wal.js'
