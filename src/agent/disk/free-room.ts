/** How much room is left on the disk under a directory, and whether it is enough. */
import { execFile } from 'node:child_process'
import { statfs } from 'node:fs/promises'

/** What the system says of a file system (statvfs(3)). */
export interface FileSystem {
  /** Fragments that an agent may still take. */
  readonly bavail: number
  /** The block that is best to write: virtiofs and FUSE name one much larger than a fragment. */
  readonly bsize: number
  /** Bytes of a fragment: from Node 24 on. */
  readonly frsize?: number
}

export interface Disks {
  readonly look: (directory: string) => Promise<FileSystem>
  /** Bytes of a fragment where Node does not tell them. @throws where there is no such command */
  readonly fragment: (directory: string) => Promise<number>
}

/** Bytes of the smallest page of memory: a block of this size or less is a fragment. */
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

/** Bytes that an agent may still take on the disk of a directory. */
export async function freeRoom(directory: string, disks = system): Promise<number> {
  const { bavail, bsize, frsize } = await disks.look(directory)
  if (frsize !== undefined || bsize <= PAGE) return bavail * (frsize ?? bsize)
  const fragment = await disks.fragment(directory).catch(() => bsize)
  return bavail * (fragment > 0 ? fragment : bsize)
}

/** Bytes written after which the free room is looked at again: to ask costs more than a small write. */
const LOOK = 4 * 1024 * 1024

/** Free bytes down to which rows are deleted, whatever the reserve: with fewer LevelDB may fail to compact, or to open again. */
const FOR_DELETING = 64 * 1024 * 1024

/** Room that must stay free on a disk, looked at now and then. */
export class DiskReserve {
  /** Whether the last look found too little. */
  isShort = false
  private readonly directory: string
  private readonly bytes: number
  private readonly free: (directory: string) => Promise<number>
  /** Bytes written since the last look; LOOK where the next write must look. */
  private unlooked = LOOK

  /** @param bytes 0: it is never looked at */
  constructor(directory: string, bytes: number, free = freeRoom) {
    this.directory = directory
    this.bytes = bytes
    this.free = free
  }

  /** Lets the next write look at the disk, however little was written. */
  doubt(): void {
    this.unlooked = LOOK
  }

  /**
   * @param bytes about how much is to be written
   * @param isFreeing whether the write makes room, for which it may use the reserve
   * @returns why there is no room for it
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
