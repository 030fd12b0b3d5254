/**
 * The files of the history: for each topic, the current segment and the one before it. A full segment
 * is renamed, which needs no space. Nothing is synchronized to disk.
 */
import { constants } from 'node:fs'
import { mkdir, open, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { getFreeBytes } from '../../../agent/disk/free-space.ts'
import { PRIVATE_DIRECTORY_MODE, PRIVATE_FILE_MODE } from '../../../agent/disk/private-files.ts'
import { errorCodes } from '../../../base/text/error-details.ts'
import type { HostId } from '../../../gossip/identity.ts'
import { TOPICS, type Topic } from '../core/entry.ts'
import { hasLengths, keepLongest, type Segment } from '../core/segments.ts'

export const SEGMENT_BYTES = 1024 * 1024
/** The part of a segment's size in which a topic with lengths keeps its longest earlier entries. */
const LONGEST_SHARE = 1 / 4
/** A nearly full disk is when the history matters, so a run may write this part of the reserve. */
export const RESERVE_SHARE = 1 / 64
/** The last bytes are left to votes. */
export const MIN_FREE_BYTES = 8 * 1024 * 1024
const OWNER_FILE = 'owner'
/** An empty file, which even a full disk takes. Its name has the time of the first unwritten entry. */
const UNWRITTEN_MARK = /^unwritten-(\d{1,15})$/
const NO_SEGMENT: Segment = { text: '', writtenAt: 0 }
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
  readonly getFree?: typeof getFreeBytes
}

/** The caller runs one method at a time. Each throws if the disk fails. */
export class HistoryFiles {
  private readonly options: HistoryFilesOptions
  /** Whether this run has seen files of its own. If they are gone, they were deleted. */
  private hadFiles = false
  /** The bytes written since the free space fell below the reserve. */
  private usedReserve = 0

  constructor(options: HistoryFilesOptions) {
    this.options = options
  }

  /** @returns whether a new segment was started */
  async append(topic: Topic, text: string): Promise<boolean> {
    const { directory, segmentBytes = SEGMENT_BYTES } = this.options
    await this.takeSpace(text.length)
    await this.claim()
    const path = join(directory, topic)
    const longestBytes = hasLengths(topic) ? LONGEST_SHARE * segmentBytes : 0
    if ((await appendTo(path, text)) < segmentBytes - longestBytes / 2) return false
    const former =
      longestBytes === 0 ? NO_SEGMENT : await readSegment(`${path}.old`).catch(() => NO_SEGMENT)
    await rename(path, `${path}.old`)
    // Without these entries, the history merely begins later, and says so.
    await appendTo(`${path}.old`, keepLongest(topic, former, longestBytes)).catch(() => undefined)
    return true
  }

  /** Returns a topic's segments, and since when this node has kept any. */
  async read(topic: Topic): Promise<{ old: Segment; current: Segment; begins: number }> {
    const { isOwn, begins } = await this.readOwner()
    if (!isOwn) return { old: NO_SEGMENT, current: NO_SEGMENT, begins }
    const path = join(this.options.directory, topic)
    return { old: await readSegment(`${path}.old`), current: await readSegment(path), begins }
  }

  /** Returns the time of the first entry that a run could not write, unless it did so later. */
  async readUnwrittenMark(): Promise<number | undefined> {
    const times = (await this.listMarks()).map((name) => Number(UNWRITTEN_MARK.exec(name)?.[1]))
    return times.length === 0 ? undefined : Math.min(...times)
  }

  /** @param time undefined to remove the mark */
  async setUnwrittenMark(time: number | undefined): Promise<void> {
    const { directory } = this.options
    if (time === undefined)
      for (const name of await this.listMarks()) await rm(join(directory, name))
    else if ((await this.readOwner()).isOwn)
      await appendTo(join(directory, `unwritten-${time}`), '')
  }

  private async listMarks(): Promise<string[]> {
    if (!(await this.readOwner()).isOwn) return []
    return (await readdir(this.options.directory)).filter((name) => UNWRITTEN_MARK.test(name))
  }

  private async takeSpace(bytes: number): Promise<void> {
    const { directory, reserveBytes, getFree = getFreeBytes } = this.options
    const remaining = (await getFree(join(directory, '..'))) - bytes
    const used = remaining < reserveBytes ? this.usedReserve + bytes : 0
    if (remaining < MIN_FREE_BYTES || used > RESERVE_SHARE * reserveBytes)
      throw new Error('the disk is nearly full')
    this.usedReserve = used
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
    const isKnown = (name: string): boolean => FILE_NAMES.has(name) || UNWRITTEN_MARK.test(name)
    if (!files.every((file) => file.isFile() && isKnown(file.name)))
      throw new Error('the directory holds other files')
    for (const { name } of files) await rm(join(directory, name))
    const owner = `${hostId} ${begins}\n`
    await writeFile(join(directory, OWNER_FILE), owner, { mode: PRIVATE_FILE_MODE })
    this.hadFiles = true
  }

  /** Returns whether the files are this node's, and since when they are complete, or new ones would be. */
  private async readOwner(): Promise<{ isOwn: boolean; begins: number }> {
    const { directory, hostId, startedAt, wall } = this.options
    const { text } = await readSegment(join(directory, OWNER_FILE))
    const [, owner, begins] = /^(\S+) (\d{1,15})\n$/.exec(text) ?? []
    if (owner !== hostId)
      return { isOwn: false, begins: this.hadFiles ? Math.floor(wall()) : startedAt }
    this.hadFiles = true
    return { isOwn: true, begins: Number(begins) }
  }
}

/**
 * Takes back a write that fails halfway, because it will be repeated.
 * @returns the file's new size
 */
async function appendTo(path: string, text: string): Promise<number> {
  await using file = await open(path, WRITE | constants.O_APPEND, PRIVATE_FILE_MODE)
  const { size } = await file.stat()
  try {
    await file.appendFile(text)
  } catch (error) {
    await file.truncate(size)
    throw error
  }
  return size + Buffer.byteLength(text)
}

async function readSegment(path: string): Promise<Segment> {
  try {
    await using file = await open(path, READ)
    const { mtimeMs } = await file.stat()
    return { text: (await file.readFile()).toString(), writtenAt: mtimeMs }
  } catch (error) {
    if (errorCodes(error).some((code) => code === 'ENOENT' || code === 'ENOTDIR')) return NO_SEGMENT
    throw error
  }
}
