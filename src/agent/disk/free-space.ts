/** Measures the free space on a directory's disk, and enforces a reserve. */
import { opendir, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'

/** Returns the bytes available to the agent on the disk that holds a directory. */
export async function getFreeBytes(directory: string): Promise<number> {
  // `bavail` counts fragments. On virtiofs and FUSE, `bsize` is much larger than one.
  const { bavail, frsize } = await statfs(directory)
  return bavail * frsize
}

/**
 * Free space is checked again after this many bytes are written, because a check costs more than a
 * small write.
 */
const CHECK_INTERVAL_BYTES = 4 * 1024 * 1024

/**
 * The most space that LevelDB needs to compact or to reopen: one compaction of the row store writes
 * up to 25 tables of 4 MiB before it deletes any, and a write buffer of 16 MiB may be flushed
 * meanwhile. A smaller database needs at most its own size.
 */
const MAX_COMPACTION_BYTES = 128 * 1024 * 1024

/**
 * Returns the free bytes below which writes are rejected. That is at least twice what a compaction
 * needs, because deletions may use half of the reserve, and free nothing until they are compacted.
 */
async function getWriteReserve(directory: string, configuredBytes: number): Promise<number> {
  if (configuredBytes >= 2 * MAX_COMPACTION_BYTES) return configuredBytes
  const compactionBytes = await measureDirectory(directory, MAX_COMPACTION_BYTES)
  return Math.max(configuredBytes, 2 * compactionBytes)
}

/**
 * Returns the size of a directory's files, or `maxBytes` if that is less. It stops there, so that a
 * large store costs no more. Whatever disappears or cannot be read counts as empty.
 */
export async function measureDirectory(directory: string, maxBytes: number): Promise<number> {
  let bytes = 0
  try {
    for await (const entry of await opendir(directory)) {
      const path = join(directory, entry.name)
      const file = await stat(path).catch(() => undefined)
      if (file?.isFile() === true) bytes += file.size
      else if (entry.isDirectory()) bytes += await measureDirectory(path, maxBytes - bytes)
      if (bytes >= maxBytes) return maxBytes
    }
  } catch {
    // Writes report a faulty disk.
  }
  return bytes
}

/** Keeps a minimum of space free on a disk, checking periodically as data is written. */
export class DiskReserve {
  /** Whether the last check found less free space than the reserve. */
  isLow = false
  private readonly directory: string
  private readonly reservedBytes: number
  private readonly getFree: (directory: string) => Promise<number>
  private readonly widen: (bytes: number) => number
  /** Setting this to `CHECK_INTERVAL_BYTES` forces a check on the next write. */
  private bytesSinceCheck = CHECK_INTERVAL_BYTES

  /**
   * @param bytes the least size of the reserve; 0 disables all checks
   * @param widen turns the reserve for writes into a larger one, for work that must stop earlier
   */
  constructor(
    directory: string,
    bytes: number,
    free = getFreeBytes,
    widen = (reserve: number) => reserve,
  ) {
    this.widen = widen
    this.directory = directory
    this.reservedBytes = bytes
    this.getFree = free
  }

  /** Makes the next write check the disk, however little has been written. */
  forceNextCheck(): void {
    this.bytesSinceCheck = CHECK_INTERVAL_BYTES
  }

  /**
   * Accounts for a write, and checks the free space if a check is due.
   * @param bytes the approximate size of the write
   * @param isFreeing whether the write frees space, in which case it may use the reserve
   * @returns a description of the shortage, or undefined if the write may proceed
   */
  async checkSpace(bytes: number, isFreeing = false): Promise<string | undefined> {
    this.bytesSinceCheck += bytes
    if (this.bytesSinceCheck < CHECK_INTERVAL_BYTES || this.reservedBytes === 0) return undefined
    const free = await this.getFree(this.directory)
    // Measuring a large directory would delay the write, and matters only if space is short.
    const upperBound = this.widen(Math.max(this.reservedBytes, 2 * MAX_COMPACTION_BYTES))
    const reserve =
      free >= upperBound
        ? upperBound
        : this.widen(await getWriteReserve(this.directory, this.reservedBytes))
    this.isLow = free < reserve
    if (!this.isLow) this.bytesSinceCheck = 0
    if (!this.isLow || (isFreeing && free >= Math.min(reserve / 2, MAX_COMPACTION_BYTES)))
      return undefined
    return `${formatMib(free)} free, ${formatMib(reserve)} reserved`
  }
}

function formatMib(bytes: number): string {
  return `${Math.floor(bytes / 1024 / 1024)} MiB`
}
