/** LevelDB as an engine. Writes are synced, and a scan reads one snapshot. */
import {
  batchesOf,
  SCAN_BYTES,
  type Change,
  type Engine,
  type Entry,
  type Span,
} from '../../rows/storage.js'
import { isFreeing } from '../../rows/freeing.js'
import { after } from '../system/clock.js'
import { deferred } from '../system/deferred.js'
import {
  bytesOf,
  storageError,
  writeBatch,
  type LevelDatabase,
  type LevelFile,
} from '../disk/level-file.js'
import { damagedRow } from './summed-storage.js'

/** Bytes that an iterator reads ahead: half a batch, so that what it gives rarely has to be cut. */
const AHEAD = SCAN_BYTES / 2
/** The most entries read ahead. Each takes memory beside its bytes, which counts where entries are small. */
export const ENTRIES = 4096

/** Rows read by one thread, one after the other: few enough that the disk gets several such reads at a time. */
const TOGETHER = 16

type Value = Uint8Array | undefined

/** A read that waits for the end of this turn of the event loop. */
interface Wanted {
  readonly key: Uint8Array
  readonly resolve: (value: Value | Promise<Value>) => void
}

export class LevelEngine implements Engine {
  private readonly file: LevelFile
  private wanted: Wanted[] = [] // bounded by those who wait for them
  /** The ends of the scans under way; bounded by those. */
  private readonly scans = new Set<Promise<undefined>>()
  /** The last compaction. The next one waits for it, for each holds up one of Node's few threads. */
  private compacted: Promise<void> = Promise.resolve()

  constructor(file: LevelFile) {
    this.file = file
  }

  /** Reads the rows of one turn together: the way to a thread and back takes longer than a row in memory. */
  get(key: Uint8Array): Promise<Value> {
    return new Promise((resolve) => {
      if (this.wanted.push({ key, resolve }) === 1) after(0, () => this.readWanted())
    })
  }

  getEach(keys: readonly Uint8Array[]): Promise<Value[]> {
    return this.file.read((level) => level.getMany([...keys]))
  }

  private readWanted(): void {
    const { wanted } = this
    this.wanted = []
    for (let from = 0; from < wanted.length; from += TOGETHER)
      void this.readTogether(wanted.slice(from, from + TOGETHER))
  }

  private async readTogether(some: readonly Wanted[]): Promise<void> {
    const keys = some.map(({ key }) => key)
    const values = await this.getEach(keys).catch(() => undefined)
    // One damaged row fails all of them. Read one by one they tell which it is.
    some.forEach(({ key, resolve }, i) => resolve(values ? values[i] : this.readAlone(key)))
  }

  private readAlone(key: Uint8Array): Promise<Value> {
    return this.file.read((level) =>
      level.get(key).catch((error: unknown) => {
        const known = storageError(this.file.directory, error)
        // LevelDB cannot read the block where the key would be.
        throw known.trouble === 'damaged' ? damagedRow(key, known) : known
      }),
    )
  }

  write(changes: readonly Change[]): Promise<void> {
    return this.file.write(
      bytesOf(changes),
      (level) => writeBatch(level, changes),
      isFreeing(changes),
    )
  }

  async *scan({ from, to }: Span): AsyncIterable<readonly Entry[]> {
    const iterator = await this.file.read((level) =>
      Promise.resolve(iteratorOver(level, { from, to })),
    )
    const end = deferred<undefined>()
    this.scans.add(end.promise)
    try {
      for (;;) {
        const read = await this.file.read(() => iterator.nextv(ENTRIES))
        if (read.length === 0) return
        yield* batchesOf(read.map(([key, value]) => ({ key, value })))
      }
    } finally {
      await iterator.close().finally(() => {
        this.scans.delete(end.promise)
        end.resolve(undefined)
      })
    }
  }

  /**
   * Compacts once the scans under way have ended: LevelDB would write all that they see anew, beside the files that they
   * read. The caller does not wait for scans, as a copy may take hours.
   */
  async compact(from: Uint8Array, to: Uint8Array): Promise<void> {
    this.compacted = Promise.all([this.compacted, ...this.scans])
      .then(() => this.file.read((level) => level.compactRange(from, to)))
      // The store was closed meanwhile, or cannot be opened: its writes tell of that.
      .catch(() => undefined)
    if (this.scans.size === 0) await this.compacted
  }

  drop(span: Span): Promise<void> {
    return this.file.write(0, (level) => level.clear(rangeOf(span)), true)
  }

  close(): Promise<void> {
    return this.file.close()
  }
}

/** An iterator that leaves the cache to the rows that clients ask for: a scan reads each row only once. */
export function iteratorOver(level: LevelDatabase, span: Span) {
  return level.iterator({ ...rangeOf(span), highWaterMarkBytes: AHEAD, fillCache: false })
}

/** A span as LevelDB takes it. */
function rangeOf({ from, to }: Span): { readonly gte: Uint8Array; readonly lt?: Uint8Array } {
  return to === null ? { gte: from } : { gte: from, lt: to }
}
