/**
 * The store under the rows: an ordered map from bytes to bytes. Keys sort by their bytes as
 * unsigned numbers, and a prefix sorts before what it begins. The embedded engine is LevelDB;
 * simulations use a sorted array in its place. `engineContract` tests any other implementation.
 */

/** Largest key that every store takes, in bytes. */
export const KEY_BYTES = 64 * 1024
/** Largest value that every store takes, in bytes. */
export const VALUE_BYTES = 1024 * 1024

/** Keys and values of one batch of a scan, in bytes, unless a single entry has more. */
export const SCAN_BYTES = 256 * 1024

/** Empty batches in a row after which the scan of an engine that is being tried counts as endless. */
export const EMPTY_BATCHES = 1000

/** A key with its value, both of bytes. */
export interface Entry {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

/** A key that is written or deleted. */
export interface Change {
  readonly key: Uint8Array
  /** null deletes; deleting what is not there is no error. */
  readonly value: Uint8Array | null
}

/** Keys from `from` on and before `to`; null where they go on to the end. */
export interface Span {
  readonly from: Uint8Array
  readonly to: Uint8Array | null
}

/** Everything in a store: rows, and also bounds, hints and the like. */
export const ALL_KEYS: Span = { from: new Uint8Array(), to: null }

/** The least key that is greater than this one. */
export function successor(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}

/** The rest of a span after a key. */
export function behind({ to }: Span, key: Uint8Array): Span {
  return { from: successor(key), to }
}

/** A digest of entries, equal for equal entries in any two stores; see `Digester`. */
export interface Digest {
  readonly entries: number
  /** Total length of keys and values. */
  readonly bytes: number
  /** SHA-256 as hexadecimal digits. */
  readonly hash: string
}

// ANCHOR: engine
/**
 * All that an adapter for a database has to implement. Checksums, digests, deadlines, health and
 * the check for free space are added to every engine. Calls of `write` and `drop` never overlap;
 * the others come at any time.
 */
export interface Engine {
  /** undefined or null where there is no such key. */
  get(key: Uint8Array): Promise<Uint8Array | null | undefined>
  /**
   * Applies all changes or none, and resolves once they are on the disk. Of several changes to one
   * key the last counts. After a rejection the changes may or may not be there, but none appears
   * later.
   */
  write(changes: readonly Change[]): Promise<void>
  /**
   * The entries of a span in order, each key once, in batches of any size that fits in memory. No
   * snapshot is needed, for rows are merged by their versions: entries written or dropped during
   * the scan may appear or not, all others must. The caller may leave the loop early.
   */
  scan(span: Span): AsyncIterable<readonly Entry[]>
  /** Deletes every entry of a span. Need not be atomic: after a crash some may be left. */
  drop(span: Span): Promise<void>
  /** Resolves after all calls under way have ended. */
  close(): Promise<void>
}
// ANCHOR_END: engine

/**
 * An engine as the data plane uses it. No batch of a scan is empty, and none has more than
 * SCAN_BYTES unless it is a single entry. After `close` every call rejects as closed.
 */
export interface Storage extends Engine {
  /** undefined where there is no such key. */
  get(key: Uint8Array): Promise<Uint8Array | undefined>
  /**
   * The same at once, for keys that it has in memory. null: there is no such key; undefined: only `get`
   * can tell.
   */
  recent?(key: Uint8Array): Uint8Array | null | undefined
  /** The same of many keys by one question, which a single damaged value fails. Absent, or no list: it cannot. */
  getEach?(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[] | undefined>
  /** The digest of the entries of a span, in order. */
  digest(span: Span): Promise<Digest>
  /** Gives the room of deleted entries between two keys back to the disk; later, where a scan still sees them. Absent: it needs no such call. */
  compact?(from: Uint8Array, to: Uint8Array): Promise<void>
  /** It never refuses a write for one of its rows: a write that fails need not be tried in parts. */
  readonly takesAnyRow?: true
}

/**
 * full: the disk has no room; nothing was changed, and the same call may succeed later. damaged:
 * stored data has failed its check. locked: another process has the store open. closed: it was
 * closed before. failed: anything else.
 */
export type StorageTrouble = 'full' | 'damaged' | 'locked' | 'closed' | 'failed'

/** The error with which every promise of a store or a log rejects. */
export class StorageError extends Error {
  override readonly name = 'StorageError'
  readonly trouble: StorageTrouble
  /** The next step for the operator, as a sentence. */
  readonly next: string

  constructor(trouble: StorageTrouble, message: string, next: string, cause?: unknown) {
    super(message, { cause })
    this.trouble = trouble
    this.next = next
  }
}

/** A single entry is not as it was written. A scan can go on behind its key. */
export class DamagedRow extends StorageError {
  readonly key: Uint8Array

  constructor(key: Uint8Array, message: string, cause?: unknown) {
    super('damaged', message, 'Overwrite the row, or check the disk of this node.', cause)
    this.key = key
  }
}

/** Whether a write may have failed for one row alone, such as one whose key is too long for the engine. */
export function mayBeOneRow(storage: Pick<Storage, 'takesAnyRow'>, error: unknown): boolean {
  if (storage.takesAnyRow === true) return false
  return !(error instanceof StorageError) || error.trouble === 'failed'
}

/**
 * Deletes `!n`, which is never there. A write that was refused may still appear with the next one that succeeds, as in a
 * log whose sync has failed. Once this one has succeeded, what the store holds is certain.
 */
export const NO_CHANGE: Change = { key: Uint8Array.of(0x21, 0x6e), value: null }

/** The bytes of keys and values. */
export function sizeOf(changes: readonly Change[]): number {
  return changes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
}

/** Cuts entries into batches of SCAN_BYTES at most, or of one larger entry; none is empty. */
export function* batchesOf(entries: readonly Entry[]): Generator<Entry[]> {
  let batch: Entry[] = []
  let size = 0
  for (const entry of entries) {
    const more = entry.key.length + entry.value.length
    if (batch.length > 0 && size + more > SCAN_BYTES) {
      yield batch
      batch = []
      size = 0
    }
    batch.push(entry)
    size += more
  }
  if (batch.length > 0) yield batch
}
