/**
 * Manages the files of a recording. FILE is the current segment. FILE.1, FILE.2 and so on are
 * finished segments, of which the latest few are kept. Writes are ordered and asynchronous, except
 * at process exit.
 */
import { constants, existsSync, openSync, renameSync, rmSync, statSync, writeSync } from 'node:fs'
import { lstat, open, readdir, realpath, rename, rm, stat, type FileHandle } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { promisify } from 'node:util'
import { deflate, deflateSync } from 'node:zlib'
import { msg, setting } from '../../../base/text/message.ts'
import { OperatorError } from '../../../agent/failure.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import { setPrivateMode, PRIVATE_FILE_MODE } from '../../../agent/disk/private-files.ts'
import { encodeSegmentHeader, MAGIC, MAX_SNAPSHOT_BYTES, type SegmentHeader } from './segment.ts'

/** If more than this is waiting for the disk, recording stops. */
const MAX_QUEUED_BYTES = MAX_SNAPSHOT_BYTES

type QueuedWrite =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array }
  | { readonly kind: 'segment'; readonly header: SegmentHeader; readonly snapshot: Uint8Array }

const deflateAsync = promisify(deflate)

export class RecordingFiles {
  /** The number of this run's first segment. */
  readonly firstSegmentNumber: number
  private readonly path: string
  private readonly maxSegments: number
  private readonly onFailure: (reason: string) => void
  private handle: FileHandle | undefined
  private segmentNumber = 0
  private position = 0
  private queuedBytes = 0
  /** Bounded by `MAX_QUEUED_BYTES` bytes. */
  private queue: QueuedWrite[] = []
  private draining: Promise<void> | undefined
  private isRenaming = false
  private failed = false

  private constructor(
    path: string,
    maxSegments: number,
    first: number,
    onFailure: (reason: string) => void,
  ) {
    this.path = path
    this.maxSegments = maxSegments
    this.firstSegmentNumber = first
    this.onFailure = onFailure
  }

  /**
   * Opens the files. A recording left by an earlier run is renamed to the next free number.
   *
   * @throws {OperatorError} if the path is not writable, or holds a file that is not a recording
   */
  static async open(
    configuredPath: string,
    maxSegments: number,
    onFailure: (reason: string) => void,
  ): Promise<RecordingFiles> {
    try {
      const path = await resolveSymlink(configuredPath)
      const numbers = await listSegmentNumbers(path)
      const last = Math.max(0, ...numbers)
      const hasPrevious = await hasPreviousRecording(path)
      if (hasPrevious) await rename(path, `${path}.${last + 1}`)
      await (await open(path, 'w', PRIVATE_FILE_MODE)).close()
      for (const segment of await filterSegmentPaths(path, numbers)) await setPrivateMode(segment)
      if (hasPrevious) await setPrivateMode(`${path}.${last + 1}`)
      await setPrivateMode(path)
      const files = new RecordingFiles(path, maxSegments, last + (hasPrevious ? 2 : 1), onFailure)
      await files.prune(files.firstSegmentNumber)
      return files
    } catch (error) {
      if (error instanceof OperatorError) throw error
      throw new OperatorError(
        'record.failed',
        `Cannot write the recording ${configuredPath}: ${errorMessage(error)}.`,
        msg`Set ${setting('record')} to another file, or remove it.`,
        error,
      )
    }
  }

  startSegment(header: SegmentHeader, snapshot: Uint8Array): void {
    this.enqueue({ kind: 'segment', header, snapshot }, snapshot.length)
  }

  append(bytes: Uint8Array): void {
    this.enqueue({ kind: 'bytes', bytes }, bytes.length)
  }

  /** Removes FILE if no segment has reached it, and none will. It would pass for a recording. */
  removeIfEmpty(): void {
    try {
      if (this.queue.length === 0 && statSync(this.path).size === 0) rmSync(this.path)
    } catch {
      // The caller reports why recording has stopped, and replay rejects an empty file.
    }
  }

  /** Writes everything queued, then closes the file. */
  async close(): Promise<void> {
    await this.draining
    await this.handle?.close()
    this.handle = undefined
    this.failed = true
  }

  /** Writes everything queued synchronously, for use at process exit. */
  closeSync(): void {
    if (this.failed) return
    this.failed = true
    // The rename may have finished although its callback has not run.
    if (!existsSync(this.path)) this.isRenaming = false
    let fd = this.handle?.fd
    try {
      for (const entry of this.queue) {
        if (entry.kind === 'segment') {
          fd = this.rotateSync(entry.header, fd)
          this.writeAtPosition(fd, encodeSegmentHeader(entry.header, deflateSync(entry.snapshot)))
        } else if (fd !== undefined) this.writeAtPosition(fd, entry.bytes)
      }
    } catch {
      // The process is exiting, so the error cannot be reported.
    }
  }

  private enqueue(entry: QueuedWrite, size: number): void {
    if (this.failed) return
    this.queue.push(entry)
    this.queuedBytes += size
    if (size > MAX_QUEUED_BYTES)
      return this.fail(`the node's state exceeds ${MAX_QUEUED_BYTES / 1024 / 1024} MiB`)
    if (this.queuedBytes > MAX_QUEUED_BYTES) return this.fail('the disk cannot keep up')
    this.draining ??= this.drainQueue()
  }

  private async drainQueue(): Promise<void> {
    try {
      for (let entry = this.nextEntry; entry !== undefined; entry = this.nextEntry)
        await this.writeEntry(entry)
    } catch (error) {
      this.fail(errorMessage(error))
    }
    this.draining = undefined
  }

  private get nextEntry(): QueuedWrite | undefined {
    return this.failed ? undefined : this.queue[0]
  }

  private async writeEntry(entry: QueuedWrite): Promise<void> {
    const bytes = entry.kind === 'bytes' ? entry.bytes : await this.rotate(entry)
    const { handle, position } = this
    if (handle === undefined || this.failed) return
    let written = 0
    while (written < bytes.length) {
      const rest = bytes.length - written
      written += (await handle.write(bytes, written, rest, position + written)).bytesWritten
    }
    // Advance only after the write, so that `closeSync` repeats an unfinished write at the same
    // offset.
    this.position = position + bytes.length
    this.queue.shift()
    this.queuedBytes -= entry.kind === 'bytes' ? entry.bytes.length : entry.snapshot.length
  }

  /**
   * Renames the current file to its segment number and opens a new one. Returns the new segment's
   * header.
   */
  private async rotate({
    header,
    snapshot,
  }: QueuedWrite & { kind: 'segment' }): Promise<Uint8Array> {
    if (this.segmentNumber !== header.number) {
      await this.handle?.close()
      this.handle = undefined
      this.isRenaming = this.segmentNumber > 0
      if (this.isRenaming) await rename(this.path, `${this.path}.${this.segmentNumber}`)
      this.isRenaming = false
      // Otherwise an exit at this point would rename the new, empty file over the finished segment.
      this.segmentNumber = 0
      // The file is new or empty. Truncating it could erase what `closeSync` writes meanwhile.
      this.handle = await open(this.path, constants.O_WRONLY | constants.O_CREAT, PRIVATE_FILE_MODE)
      this.segmentNumber = header.number
      this.position = 0
      await this.prune(header.number)
    }
    return encodeSegmentHeader(header, await deflateAsync(snapshot))
  }

  /**
   * The asynchronous `rotate` may already have closed or renamed the file. A descriptor left open
   * is closed by the exit.
   */
  private rotateSync(header: SegmentHeader, fd: number | undefined): number {
    if (this.segmentNumber === header.number && fd !== undefined) return fd
    // A rename that waits in the thread pool still runs during the exit. It would move a new FILE
    // over the finished segment, so the remaining segments get their numbered names at once.
    if (!this.isRenaming && this.segmentNumber > 0 && existsSync(this.path))
      renameSync(this.path, `${this.path}.${this.segmentNumber}`)
    this.segmentNumber = header.number
    this.position = 0
    const path = this.isRenaming ? `${this.path}.${header.number}` : this.path
    return openSync(path, 'w', PRIVATE_FILE_MODE)
  }

  private writeAtPosition(fd: number, bytes: Uint8Array): void {
    this.position += writeSync(fd, bytes, 0, bytes.length, this.position)
  }

  /**
   * Deletes old segments.
   * @param current the number of the segment being written, which counts toward the limit
   */
  private async prune(current: number): Promise<void> {
    const old = (await listSegmentNumbers(this.path)).filter(
      (number) => number <= current - this.maxSegments,
    )
    for (const segment of await filterSegmentPaths(this.path, old))
      await rm(segment, { force: true })
  }

  private fail(reason: string): void {
    if (this.failed) return
    this.failed = true
    this.queue = []
    void this.handle?.close().catch(() => undefined)
    this.handle = undefined
    // Deferred, because an oversized first segment fails while the recorder is still being
    // constructed.
    queueMicrotask(() => this.onFailure(reason))
  }
}

/** Excludes date suffixes such as 20260301, which mark a user's own copy. */
const SEGMENT_SUFFIX_PATTERN = /^(?!20\d{6}$)[1-9]\d{0,8}$/

/**
 * Returns the numeric suffixes in use next to FILE, sorted. Not every such file is necessarily a
 * segment.
 */
export async function listSegmentNumbers(path: string): Promise<number[]> {
  const name = basename(path)
  const names = await readdir(dirname(path))
  return names
    .filter((other) => other.startsWith(`${name}.`))
    .map((other) => other.slice(name.length + 1))
    .filter((rest) => SEGMENT_SUFFIX_PATTERN.test(rest))
    .map(Number)
    .sort((a, b) => a - b)
}

/** Returns the paths for these numbers, except files that are not recordings. */
async function filterSegmentPaths(path: string, numbers: readonly number[]): Promise<string[]> {
  const segments: string[] = []
  for (const each of numbers.map((number) => `${path}.${number}`))
    if (!(await isSpecialFile(each)) && (await classifyFile(each)) !== 'other') segments.push(each)
  return segments
}

/**
 * Whether the path is a device, pipe or socket, which must not be read, renamed or have its mode
 * changed.
 */
export async function isSpecialFile(path: string): Promise<boolean> {
  const stats = await stat(path).catch(() => undefined)
  return stats !== undefined && !stats.isFile() && !stats.isDirectory()
}

/**
 * A symlink, for example to another disk, stays in place, and segments are stored next to its
 * target.
 */
async function resolveSymlink(path: string): Promise<string> {
  const stats = await lstat(path).catch(() => undefined)
  if (stats?.isSymbolicLink() !== true) return path
  // Create the target if it does not exist yet.
  await (await open(path, 'a', PRIVATE_FILE_MODE)).close()
  return realpath(path)
}

/** Classifies a file by its first bytes. */
async function classifyFile(path: string): Promise<'nothing' | 'recording' | 'other'> {
  await using file = await open(path, 'r').catch(() => undefined)
  if (file === undefined) return 'nothing'
  if ((await file.stat()).isDirectory()) return 'other'
  const { bytesRead, buffer } = await file.read(Buffer.alloc(MAGIC.length), 0, MAGIC.length, 0)
  if (bytesRead === 0) return 'nothing'
  const hasMagic = buffer.subarray(0, bytesRead).equals(MAGIC.subarray(0, bytesRead))
  if (hasMagic) return 'recording'
  return (await isAllZeros(file)) ? 'nothing' : 'other'
}

/** A power failure can leave a file with only zeros. */
async function isAllZeros(file: FileHandle): Promise<boolean> {
  const zeros = Buffer.alloc(1024 * 1024)
  const buffer = Buffer.alloc(zeros.length)
  for (;;) {
    const { bytesRead } = await file.read(buffer)
    if (bytesRead === 0) return true
    if (buffer.compare(zeros, 0, bytesRead, 0, bytesRead) !== 0) return false
  }
}

/** Whether an earlier run left a recording at the path. Throws if another kind of file is there. */
export async function hasPreviousRecording(path: string): Promise<boolean> {
  const content = await classifyFile(path)
  if (content !== 'other') return content === 'recording'
  throw new OperatorError(
    'record.taken',
    `Refusing to overwrite ${path}: it is not a recording.`,
    msg`Set ${setting('record')} to another file.`,
  )
}
