/** Measures the free space on a directory's disk, and enforces a reserve. */
import { execFile } from 'node:child_process'
import { statfs } from 'node:fs/promises'

/** The relevant fields of statvfs(3). */
export interface FileSystem {
  /** Free fragments available to an unprivileged process. */
  readonly bavail: number
  /** The preferred I/O block size. On virtiofs and FUSE it is much larger than a fragment. */
  readonly bsize: number
  /** The fragment size in bytes. Available from Node 24. */
  readonly frsize?: number
}

export interface Disks {
  readonly look: (directory: string) => Promise<FileSystem>
  /**
   * Gets the fragment size from the `stat` command, for Node versions that do not report it.
   * @throws if the command fails
   */
  readonly fragment: (directory: string) => Promise<number>
}

/** The smallest memory page. A block size up to this is assumed to equal the fragment size. */
const PAGE = 4096

const system: Disks = {
  look: (directory) => statfs(directory),
  fragment: (directory) =>
    new Promise((resolve, reject) => {
      execFile('stat', ['-f', '-c', '%S', directory], (error, printed) => {
        if (error === null) resolve(Number(printed))
        else reject(new Error('stat did not report the fragment size', { cause: error }))
      })
    }),
}

/** Returns the bytes available to the agent on the disk that holds a directory. */
export async function freeRoom(directory: string, disks = system): Promise<number> {
  const { bavail, bsize, frsize } = await disks.look(directory)
  if (frsize !== undefined || bsize <= PAGE) return bavail * (frsize ?? bsize)
  const fragment = await disks.fragment(directory).catch(() => bsize)
  return bavail * (fragment > 0 ? fragment : bsize)
}

/**
 * Free space is checked again after this many bytes are written, because a check costs more than a
 * small write.
 */
const LOOK = 4 * 1024 * 1024

/**
 * Deletions may use the reserve as long as this much is free. With less, LevelDB may fail to
 * compact or to reopen.
 */
const FOR_DELETING = 64 * 1024 * 1024

/** Keeps a minimum of space free on a disk, checking periodically as data is written. */
export class DiskReserve {
  /** Whether the last check found less free space than the reserve. */
  isShort = false
  private readonly directory: string
  private readonly bytes: number
  private readonly free: (directory: string) => Promise<number>
  /** Setting this to `LOOK` forces a check on the next write. */
  private unlooked = LOOK

  /** @param bytes the size of the reserve; 0 disables all checks */
  constructor(directory: string, bytes: number, free = freeRoom) {
    this.directory = directory
    this.bytes = bytes
    this.free = free
  }

  /** Makes the next write check the disk, however little has been written. */
  doubt(): void {
    this.unlooked = LOOK
  }

  /**
   * Accounts for a write, and checks the free space if a check is due.
   * @param bytes the approximate size of the write
   * @param isFreeing whether the write frees space, in which case it may use the reserve
   * @returns a description of the shortage, or undefined if the write may proceed
   */
  async lacks(bytes: number, isFreeing = false): Promise<string | undefined> {
    this.unlooked += bytes
    if (this.unlooked < LOOK || this.bytes === 0) return undefined
    const free = await this.free(this.directory)
    this.isShort = free < this.bytes
    if (!this.isShort) this.unlooked = 0
    if (!this.isShort || (isFreeing && free >= FOR_DELETING)) return undefined
    return `${inMib(free)} free, ${inMib(this.bytes)} reserved`
  }
}

function inMib(bytes: number): string {
  return `${Math.floor(bytes / 1024 / 1024)} MiB`
}
