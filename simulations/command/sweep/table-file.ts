/**
 * A table that grows while a sweep runs. Each sweep creates a new file under the table's name, and
 * writes only through its own handle. If another sweep takes the name, their rows never mix.
 */
import { randomUUID } from 'node:crypto'
import { lstat, open, realpath, rename, stat, type FileHandle } from 'node:fs/promises'
import { constants } from 'node:os'
import { errorCodes } from '../../../src/base/text/error-details.ts'

export class TableFile {
  private readonly path: string
  private readonly handle: FileHandle

  private constructor(path: string, handle: FileHandle) {
    this.path = path
    this.handle = handle
  }

  /** Replaces the file at `path`, or the target of its link, by one that holds only `header`. */
  static async create(path: string, header: string): Promise<TableFile> {
    const target = await realpath(path).catch(() => path)
    const existing = await lstat(target).catch(() => undefined)
    // A device such as /dev/null, or a link without a target, must not be replaced.
    const isInPlace = existing?.isFile() === false
    const tempPath = `${target}.${randomUUID()}`
    const handle = await (isInPlace ? open(target, 'a') : open(tempPath, 'ax', existing?.mode))
    try {
      if (!isInPlace) await rename(tempPath, target)
      await handle.appendFile(header)
    } catch (error) {
      await handle.close()
      throw error
    }
    return new TableFile(path, handle)
  }

  async append(text: string): Promise<void> {
    await this.handle.appendFile(text).catch(ignoreIfGone)
  }

  /** Whether the table's name still refers to this file. */
  async isCurrent(): Promise<boolean> {
    const own = await this.handle.stat({ bigint: true }).catch(ignoreIfGone)
    const named = await stat(this.path, { bigint: true }).catch(ignoreIfGone)
    return own !== undefined && own.ino === named?.ino
  }

  async close(): Promise<void> {
    await this.handle.close().catch(ignoreIfGone)
  }
}

/**
 * On NFS, a file that another host has replaced is gone even for those who have it open. Node.js
 * reports that error only by its number.
 */
function ignoreIfGone(error: unknown): undefined {
  const isStale =
    error instanceof Error && 'errno' in error && error.errno === -constants.errno.ESTALE
  if (isStale || errorCodes(error).includes('ENOENT')) return undefined
  throw error
}
