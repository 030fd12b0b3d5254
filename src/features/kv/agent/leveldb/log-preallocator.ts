/**
 * Extends LevelDB's current log in advance, as etcd does with its write-ahead log. A sync then need
 * not also persist a new file size, which saves a third of its time.
 *
 * The extension is a hole, so it takes no disk space. LevelDB continues to write at its own offset,
 * and skips the zeros when it reads the log. `agent/disk/leveldb/log-check.ts` handles torn writes.
 */
import { access, readdir, stat, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { listLogs } from '../../../../agent/disk/leveldb/level-logs.ts'
import { PREALLOCATED_LOG_BYTES } from '../../../../agent/disk/leveldb/log-check.ts'

/** LevelDB does not announce a new log, so the preallocator looks for one after this many writes. */
export const PREALLOCATION_INTERVAL_WRITES = 256

/** A log is extended again when less than this is left. */
const MIN_UNUSED_BYTES = 1024 * 1024

const LOG_NAME = /^\d+\.log$/
/** The unit in which stat(2) counts allocated blocks. */
const STAT_BLOCK_BYTES = 512

export class LogPreallocator {
  private readonly directory: string
  private readonly isEnabled: () => boolean
  private writeCount = 0
  private logPath: string | undefined

  constructor(directory: string, isEnabled: () => boolean) {
    this.directory = directory
    this.isEnabled = isEnabled
  }

  /**
   * Counts a write, and extends the log if that is due. The caller must hold back all other writes
   * until this resolves: one of them could grow the log past the length that is set here.
   */
  async prepareWrite(): Promise<void> {
    if (++this.writeCount % PREALLOCATION_INTERVAL_WRITES !== 0) return
    // Only on Linux is it tested how LevelDB writes to an extended file.
    if (process.platform !== 'linux' || !this.isEnabled()) return
    // Writes work without preallocation, and report a faulty disk themselves.
    await this.extendCurrentLog().catch(() => undefined)
  }

  private async extendCurrentLog(): Promise<void> {
    const path = await this.findLog()
    if (path === undefined) return
    const { size, blocks } = await stat(path)
    const usedBytes = Math.min(size, blocks * STAT_BLOCK_BYTES)
    const steps = Math.ceil((usedBytes + MIN_UNUSED_BYTES) / PREALLOCATED_LOG_BYTES)
    if (size < steps * PREALLOCATED_LOG_BYTES) await truncate(path, steps * PREALLOCATED_LOG_BYTES)
  }

  /**
   * Returns the same log until LevelDB has deleted it, which it does soon after it has begun the
   * next one. Listing a large store would delay the write.
   */
  private async findLog(): Promise<string | undefined> {
    if (this.logPath !== undefined)
      await access(this.logPath).catch(() => (this.logPath = undefined))
    if (this.logPath !== undefined) return this.logPath
    const logs = (await readdir(this.directory)).filter((name) => LOG_NAME.test(name))
    const [newest] = logs.sort((a, b) => parseInt(b, 10) - parseInt(a, 10))
    if (newest !== undefined) this.logPath = join(this.directory, newest)
    return this.logPath
  }
}

/** Returns the bytes that the next open would have to verify. */
export async function measureLogBytes(directory: string): Promise<number> {
  let bytes = 0
  for (const log of listLogs(await readdir(directory)))
    bytes += await measureFileBytes(directory, log.name)
  return bytes
}

/** Returns the bytes that a file of the store occupies, without the unused part of a log. */
export async function measureFileBytes(directory: string, name: string): Promise<number> {
  const { size, blocks } = await stat(join(directory, name))
  const isPreallocated = LOG_NAME.test(name) && size % PREALLOCATED_LOG_BYTES === 0
  return isPreallocated ? Math.min(size, blocks * STAT_BLOCK_BYTES) : size
}
