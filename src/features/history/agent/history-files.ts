/**
 * The files of the history: for each topic, the current segment and the one before it. A full segment
 * is renamed, which needs no space. Nothing is synchronized to disk.
 */
import { constants } from 'node:fs'
import { mkdir, open, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { getFreeBytes } from '../../../agent/disk/free-space.ts'
import { PRIVATE_DIRECTORY_MODE, PRIVATE_FILE_MODE } from '../../../agent/disk/private-files.ts'
import { errorCodes } from '../../../base/text/error-details.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { TOPICS, type Topic } from '../core/entry.ts'

export const SEGMENT_BYTES = 1024 * 1024
const OWNER_FILE = 'owner'
const FILE_NAMES = new Set([OWNER_FILE, ...TOPICS.flatMap((topic) => [topic, `${topic}.old`])])

/** Opening a named pipe would otherwise occupy one of Node's four I/O threads for good. */
const READ = constants.O_RDONLY | constants.O_NONBLOCK
const WRITE = constants.O_WRONLY | constants.O_CREAT | constants.O_NONBLOCK

export interface HistoryFilesOptions {
  readonly directory: string
  readonly hostId: HostId
  /** When this run of the agent started. */
  readonly startedAt: number
  readonly wall: () => number
  /** The free space that the agent needs for other writes. */
  readonly reserveBytes: number
  readonly segmentBytes?: number
}

/** The caller runs one method at a time. Each throws if the disk fails. */
export class HistoryFiles {
  private readonly options: HistoryFilesOptions
  /** Whether this run has seen files of its own. If they are gone, they were deleted. */
  private hadFiles = false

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
    if ((await appendTo(path, text)) < segmentBytes) return false
    await rename(path, `${path}.old`)
    return true
  }

  /** Returns a topic's segments, and since when this node has kept any. */
  async read(topic: Topic): Promise<{ old: string; current: string; begins: number }> {
    const { isOwn, begins } = await this.readOwner()
    if (!isOwn) return { old: '', current: '', begins }
    const path = join(this.options.directory, topic)
    return { old: await readText(`${path}.old`), current: await readText(path), begins }
  }

  /**
   * Deletes the files of another host ID, as after a fresh start in the same data directory.
   * An application may share that directory, and have a `history` of its own there.
   */
  private async claim(): Promise<void> {
    const { directory, hostId } = this.options
    const { isOwn, begins } = await this.readOwner()
    if (isOwn) return
    await mkdir(directory, { mode: PRIVATE_DIRECTORY_MODE }).catch((error: unknown) => {
      if (!errorCodes(error).includes('EEXIST')) throw error
    })
    const files = await readdir(directory, { withFileTypes: true })
    if (!files.every((file) => file.isFile() && FILE_NAMES.has(file.name)))
      throw new Error('the directory holds other files')
    for (const { name } of files) await rm(join(directory, name))
    const owner = `${hostId} ${begins}\n`
    await writeFile(join(directory, OWNER_FILE), owner, { mode: PRIVATE_FILE_MODE })
    this.hadFiles = true
  }

  /** Returns whether the files are this node's, and since when they are complete, or new ones would be. */
  private async readOwner(): Promise<{ isOwn: boolean; begins: number }> {
    const { directory, hostId, startedAt, wall } = this.options
    const [, owner, begins] =
      /^(\S+) (\d{1,15})\n$/.exec(await readText(join(directory, OWNER_FILE))) ?? []
    if (owner !== hostId)
      return { isOwn: false, begins: this.hadFiles ? Math.floor(wall()) : startedAt }
    this.hadFiles = true
    return { isOwn: true, begins: Number(begins) }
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
