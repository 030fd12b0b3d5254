/**
 * Records how far a database has acknowledged writes. A log whose end was zeroed or cut off looks
 * like one that a crash interrupted. So a separate file gets LevelDB's sequence number after each
 * batch is synced and before it is acknowledged. A file that is ahead of the logs proves that
 * acknowledged writes are gone. Older versions ignore the file and leave it behind, which is harmless.
 *
 * The file is synced only on open and close, because a second sync would double the latency of every
 * write. After a power loss it may therefore be behind, but it is never ahead without a loss.
 */
import { close, constants, fsync, open, write } from 'node:fs'
import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { crc32 } from 'node:zlib'
import { readFileIfExists } from '../atomic-file.ts'
import { listLogs } from './level-logs.ts'
import { PRIVATE_FILE_MODE } from '../private-files.ts'

/** In the directory of the database, so that it is copied and deleted together with it. */
export const COMMIT_COUNTER_FILE = 'SEQUENCE'

const openFile = promisify(open)
const writeFile = promisify(write)
const syncFile = promisify(fsync)
const closeFile = promisify(close)

const NUMBER_BYTES = 6
const BODY_BYTES = 2 * NUMBER_BYTES
const FILE_BYTES = BODY_BYTES + 4

export interface CommitCount {
  /** The sequence number of the last acknowledged change. */
  readonly sequence: number
  /**
   * The number of the newest log if it was not empty when the database was closed, and otherwise 0.
   * The manifest's sequence number can include the first changes of a log, so it cannot show that a
   * short log was emptied.
   */
  readonly lastLog: number
}

/** Writes never reject: the batch is durable already, and a counter that is behind does no harm. */
export class CommitCounter {
  private readonly directory: string
  /** Undefined until the database has been opened. */
  private sequence: number | undefined
  /** Not a `FileHandle`, which must not be left to the garbage collector, as a store may be. */
  private fd: number | undefined

  constructor(directory: string) {
    this.directory = directory
  }

  /** Returns undefined if the file is missing or corrupt, which proves nothing. */
  async read(): Promise<CommitCount | undefined> {
    if (this.sequence !== undefined) return { sequence: this.sequence, lastLog: 0 }
    const bytes = await readFileIfExists(join(this.directory, COMMIT_COUNTER_FILE))
    if (bytes?.length !== FILE_BYTES) return undefined
    if (crc32(bytes.subarray(0, BODY_BYTES)) !== bytes.readUInt32BE(BODY_BYTES)) return undefined
    const lastLog = bytes.readUIntBE(NUMBER_BYTES, NUMBER_BYTES)
    return { sequence: bytes.readUIntBE(0, NUMBER_BYTES), lastLog }
  }

  /** Starts to count from the last sequence number of a database that has just been opened. */
  async reset(sequence: number): Promise<void> {
    this.sequence = sequence
    await this.write()
    if (this.fd !== undefined) await syncFile(this.fd).catch(() => undefined)
  }

  /** Counts the changes of a durable batch. */
  advance(changeCount: number): Promise<void> {
    this.sequence = (this.sequence ?? 0) + changeCount
    return this.write()
  }

  /** @param isLogIntact false if the newest log may hold nothing but a part of a failed write */
  async close(isLogIntact: boolean): Promise<void> {
    await this.write(isLogIntact ? await this.findLastLog().catch(() => 0) : 0)
    const { fd } = this
    this.fd = undefined
    if (fd === undefined) return
    await syncFile(fd).catch(() => undefined)
    await closeFile(fd).catch(() => undefined)
  }

  private async findLastLog(): Promise<number> {
    const log = listLogs(await readdir(this.directory)).at(-1)
    return log !== undefined && (await stat(join(this.directory, log.name))).size > 0
      ? log.number
      : 0
  }

  private async write(lastLog = 0): Promise<void> {
    const bytes = Buffer.alloc(FILE_BYTES)
    bytes.writeUIntBE(this.sequence ?? 0, 0, NUMBER_BYTES)
    bytes.writeUIntBE(lastLog, NUMBER_BYTES, NUMBER_BYTES)
    bytes.writeUInt32BE(crc32(bytes.subarray(0, BODY_BYTES)), BODY_BYTES)
    try {
      this.fd ??= await openFile(
        join(this.directory, COMMIT_COUNTER_FILE),
        constants.O_WRONLY | constants.O_CREAT,
        PRIVATE_FILE_MODE,
      )
      await writeFile(this.fd, bytes, 0, FILE_BYTES, 0)
    } catch {
      // The next batch tries again.
    }
  }
}
