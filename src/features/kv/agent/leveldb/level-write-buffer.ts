/**
 * Sizes the write buffer of the row store. LevelDB compacts a table after a few hundred lookups have
 * passed through it, so scattered reads push each flushed buffer down through the whole store.
 * classic-level cannot turn that off, but a larger buffer is flushed less often.
 *
 * It also costs memory, time at a start, and free space for compaction. Small stores and tight disks
 * therefore use a small one. LevelDB takes the size only when it opens.
 */
import { getFreeBytes, measureDirectory } from '../../../../agent/disk/free-space.ts'
import type { LevelOptions } from '../../../../agent/disk/leveldb/level-file.ts'
import { measureLogBytes } from './log-preallocator.ts'

const MIB = 1024 * 1024

/** The disk reserve is sized for this buffer. */
export const SMALL_BUFFER_BYTES = 16 * MIB
export const LARGE_BUFFER_BYTES = 48 * MIB

const MIN_LARGE_STORE_BYTES = 256 * MIB
/** Ample for twelve large buffers, which LevelDB may collect and then compact together. */
const MIN_FREE_BYTES = 2048 * MIB

export class LargeWriteBuffer {
  private readonly hasSpace: () => Promise<boolean>
  private bytesSinceCheck = 0
  private isFlushing = false

  private constructor(hasSpace: () => Promise<boolean>) {
    this.hasSpace = hasSpace
  }

  /** Returns undefined if the store is to open with the small buffer, or with the caller's own. */
  static async choose(
    directory: string,
    { writeBuffer, free = getFreeBytes }: LevelOptions,
  ): Promise<LargeWriteBuffer | undefined> {
    if (writeBuffer !== undefined) return undefined
    const hasSpace = async () => (await free(directory).catch(() => 0)) >= MIN_FREE_BYTES
    const bytes = await measureDirectory(directory, MIN_LARGE_STORE_BYTES)
    const isSuitable = bytes >= MIN_LARGE_STORE_BYTES && (await hasSpace())
    return isSuitable ? new LargeWriteBuffer(hasSpace) : undefined
  }

  /** Whether a start would verify more than a small buffer's log, and the disk has room for a table. */
  async isWorthFlushing(directory: string): Promise<boolean> {
    return (await measureLogBytes(directory)) > SMALL_BUFFER_BYTES && this.hasSpace()
  }

  /**
   * Counts a write. While space is short, it flushes the buffer as often as a small one, so that
   * compactions still fit into the disk reserve. It does not wait for a flush, which follows the write.
   */
  async recordWrite(bytes: number, flush: () => Promise<void>): Promise<void> {
    this.bytesSinceCheck += bytes
    if (this.bytesSinceCheck < SMALL_BUFFER_BYTES || this.isFlushing) return
    this.bytesSinceCheck = 0
    if (await this.hasSpace()) return
    this.isFlushing = true
    // A failed flush fails the next write too.
    void flush()
      .catch(() => undefined)
      .finally(() => (this.isFlushing = false))
  }
}
