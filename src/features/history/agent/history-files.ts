/**
 * The files of the history: for each topic, the current segment and the one before it. A full segment
 * is renamed, which needs no space. Nothing is synchronized to disk.
 */
import { constants } from 'node:fs'
import { mkdir, open, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { getFreeBytes } from '../../../agent/disk/free-space.ts'
import { PRIVATE_DIRECTORY_MODE, PRIVATE_FILE_MODE } from '../../../agent/disk/private-files.ts'
import { errorCodes } from '../../../base/error-details.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { TOPICS, type Topic } from '../core/entry.ts'

export const SEGMENT_BYTES = 1024 * 1024
const OWNER_FILE = 'owner'

/** Opening a named pipe would otherwise occupy one of Node's four I/O threads for good. */
const READ = constants.O_RDONLY | constants.O_NONBLOCK
const WRITE = constants.O_WRONLY | constants.O_CREAT | constants.O_NONBLOCK

export interface HistoryFilesOptions {
  readonly directory: string
  readonly hostId: HostId
  /** When this run of the agent started. */
  readonly startedAt: number
  /** The free space that the agent needs for other writes. */
  readonly reserveBytes: number
  readonly segmentBytes?: number
}

/** The caller runs one method at a time. Each throws if the disk fails. */
export class HistoryFiles {
  private readonly options: HistoryFilesOptions
  /** When this node began to keep the files. Undefined until they are known to be its own. */
  private begins: number | undefined

  constructor(options: HistoryFilesOptions) {
    this.options = options
  }

  /** @returns whether a new segment was started */
  async append(topic: Topic, text: string): Promise<boolean> {
    const { directory, reserveBytes, segmentBytes = SEGMENT_BYTES } = this.options
    const freeBytes = await getFreeBytes(join(directory, '..'))
    // Stops early enough that the history is never what takes the agent below its reserve.
    if (freeBytes < reserveBytes + 2 * TOPICS.length * segmentBytes)
      throw new Error('the disk is nearly full')
    await this.claim()
    const path = join(directory, topic)
    const size = await appendTo(path, text).catch((error: unknown) => {
      // The directory may have been deleted.
      this.begins = undefined
      throw error
    })
    if (size < segmentBytes) return false
    await rename(path, `${path}.old`)
    return true
  }

  /** Returns a topic's segments, and since when this node has kept any. */
  async read(topic: Topic): Promise<{ old: string; current: string; begins: number }> {
    const { directory, startedAt } = this.options
    this.begins ??= await this.readOwner()
    if (this.begins === undefined) return { old: '', current: '', begins: startedAt }
    const path = join(directory, topic)
    return {
      old: await readText(`${path}.old`),
      current: await readText(path),
      begins: this.begins,
    }
  }

  /** Deletes the files of another host ID, as after a fresh start in the same data directory. */
  private async claim(): Promise<void> {
    const { directory, hostId, startedAt } = this.options
    this.begins ??= await this.readOwner()
    if (this.begins !== undefined) return
    await rm(directory, { recursive: true, force: true })
    await mkdir(directory, { mode: PRIVATE_DIRECTORY_MODE })
    const owner = `${hostId} ${startedAt}\n`
    await writeFile(join(directory, OWNER_FILE), owner, { mode: PRIVATE_FILE_MODE })
    this.begins = startedAt
  }

  private async readOwner(): Promise<number | undefined> {
    const owner = await readText(join(this.options.directory, OWNER_FILE))
    const [, hostId, begins] = /^(\S+) (\d{1,15})\n$/.exec(owner) ?? []
    return hostId === this.options.hostId ? Number(begins) : undefined
  }
}

/** @returns the file's new size */
async function appendTo(path: string, text: string): Promise<number> {
  const file = await open(path, WRITE | constants.O_APPEND, PRIVATE_FILE_MODE)
  try {
    await file.appendFile(text)
    return (await file.stat()).size
  } finally {
    await file.close()
  }
}

function readText(path: string): Promise<string> {
  return readFile(path, { encoding: 'utf8', flag: READ }).catch((error: unknown) => {
    if (errorCodes(error).some((code) => code === 'ENOENT' || code === 'ENOTDIR')) return ''
    throw error
  })
}
