/** Released names that have a successor in `index.ts`. They stay exported in every release. */
export type {
  /** @deprecated Use `DataPlaneTaskOptions`. */
  DataPlaneTaskOptions as Copies,
  /** @deprecated Use `DataPlaneTask`. */
  DataPlaneTask as Copying,
  /** @deprecated Use `StreamOptions`. */
  StreamOptions as Listening,
} from './client.js'
export type {
  /** @deprecated Use `ClientLockOptions`. */
  ClientLockOptions as LockWish,
} from './held-lock.js'
