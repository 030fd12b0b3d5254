/**
 * Detects a state database that has lost its latest batches. LevelDB cannot: a log whose end was
 * zeroed or cut off looks like one that a crash interrupted, and the checksum of the remaining
 * entries is correct. So every batch carries a number, and a separate file gets that number after
 * the batch is synced and before it is acknowledged. A file that is ahead of the database proves
 * that acknowledged writes are gone.
 *
 * The file is synced only on close, because a second sync would double the latency of every vote.
 * After a power loss it may therefore be behind, but it is never ahead without a loss.
 */
import { constants, open, readFile, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { PRIVATE_FILE_MODE } from './private-files.js'

/** In the directory of the database, so that it is copied and deleted together with it. */
export const COMMIT_COUNTER_FILE = 'COMMITTED'

const NUMBER_BYTES = 6
const ORIGIN_BYTES = 8
const BODY_BYTES = NUMBER_BYTES + ORIGIN_BYTES
const FILE_BYTES = BODY_BYTES + 4

export interface CommitCount {
  /** The number of the last acknowledged batch. */
  readonly batchNumber: number
  /**
   * The checksum of the database before its first numbered batch. Older versions write no numbers,
   * so this tells a rollback to that point from a downgrade.
   */
  readonly origin: Uint8Array
}

/** Returns undefined if the file is missing or corrupt, which proves nothing. */
export async function readCommitCount(directory: string): Promise<CommitCount | undefined> {
  const bytes = await readFile(join(directory, COMMIT_COUNTER_FILE)).catch(() => undefined)
  if (bytes?.length !== FILE_BYTES) return undefined
  if (crc32(bytes.subarray(0, BODY_BYTES)) !== bytes.readUInt32BE(BODY_BYTES)) return undefined
  const origin = bytes.subarray(NUMBER_BYTES, BODY_BYTES)
  return { batchNumber: bytes.readUIntBE(0, NUMBER_BYTES), origin }
}

export class CommitCounter {
  private readonly path: string
  private readonly origin: Uint8Array
  private file: FileHandle | undefined

  constructor(directory: string, origin: Uint8Array) {
    this.path = join(directory, COMMIT_COUNTER_FILE)
    this.origin = origin
  }

  /** Never rejects: the batch is durable already, and a counter that is behind does no harm. */
  async record(batchNumber: number): Promise<void> {
    const bytes = Buffer.alloc(FILE_BYTES)
    bytes.writeUIntBE(batchNumber, 0, NUMBER_BYTES)
    bytes.set(this.origin, NUMBER_BYTES)
    bytes.writeUInt32BE(crc32(bytes.subarray(0, BODY_BYTES)), BODY_BYTES)
    try {
      this.file ??= await open(this.path, constants.O_WRONLY | constants.O_CREAT, PRIVATE_FILE_MODE)
      await this.file.write(bytes, 0, FILE_BYTES, 0)
    } catch {
      // The next batch tries again.
    }
  }

  async close(): Promise<void> {
    const { file } = this
    this.file = undefined
    await file?.sync().catch(() => undefined)
    await file?.close().catch(() => undefined)
  }
}
