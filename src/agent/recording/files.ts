/**
 * Manages the files of a recording. FILE is the current segment. FILE.1, FILE.2 and so on are
 * finished segments, of which the latest few are kept. Writes are ordered and asynchronous, except
 * at process exit.
 */
import { existsSync, openSync, renameSync, writeSync } from 'node:fs'
import { lstat, open, readdir, realpath, rename, rm, stat, type FileHandle } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { promisify } from 'node:util'
import { deflate, deflateSync } from 'node:zlib'
import { msg, setting } from '../../base/message.js'
import { OperatorError } from '../failure.js'
import { errorText } from '../../base/thrown.js'
import { chmodWhereOpen, PRIVATE_FILE } from '../disk/private-files.js'
import { headBytes, MAGIC, SNAPSHOT_BYTES, type SegmentHead } from './segment.js'

/** If more than this is waiting for the disk, recording stops. */
const WAITING_MAX = SNAPSHOT_BYTES

type Entry =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array }
  | { readonly kind: 'segment'; readonly head: SegmentHead; readonly snapshot: Uint8Array }

const pack = promisify(deflate)

export class RecordingFiles {
  /** The number of this run's first segment. */
  readonly first: number
  private readonly path: string
  private readonly keep: number
  private readonly onFailure: (why: string) => void
  private handle: FileHandle | undefined
  private number = 0
  private position = 0
  private waitingBytes = 0
  /** Bounded by `WAITING_MAX` bytes. */
  private waiting: Entry[] = []
  private working: Promise<void> | undefined
  private failed = false

  private constructor(path: string, keep: number, first: number, onFailure: (why: string) => void) {
    this.path = path
    this.keep = keep
    this.first = first
    this.onFailure = onFailure
  }

  /**
   * Opens the files. A recording left by an earlier run is renamed to the next free number.
   *
   * @throws {OperatorError} if the path is not writable, or holds a file that is not a recording
   */
  static async open(
    given: string,
    keep: number,
    onFailure: (why: string) => void,
  ): Promise<RecordingFiles> {
    try {
      const path = await behindLink(given)
      const numbers = await numbersOf(path)
      const last = Math.max(0, ...numbers)
      const left = await leftBehind(path)
      if (left) await rename(path, `${path}.${last + 1}`)
      await (await open(path, 'w', PRIVATE_FILE)).close()
      for (const segment of await segmentsAmong(path, numbers)) await chmodWhereOpen(segment)
      if (left) await chmodWhereOpen(`${path}.${last + 1}`)
      await chmodWhereOpen(path)
      const files = new RecordingFiles(path, keep, last + (left ? 2 : 1), onFailure)
      await files.prune(files.first)
      return files
    } catch (error) {
      if (error instanceof OperatorError) throw error
      throw new OperatorError(
        'record.failed',
        `Cannot write the recording ${given}: ${errorText(error)}.`,
        msg`Set ${setting('record')} to another file, or remove it.`,
        error,
      )
    }
  }

  segment(head: SegmentHead, snapshot: Uint8Array): void {
    this.enqueue({ kind: 'segment', head, snapshot }, snapshot.length)
  }

  append(bytes: Uint8Array): void {
    this.enqueue({ kind: 'bytes', bytes }, bytes.length)
  }

  /** Writes everything queued, then closes the file. */
  async close(): Promise<void> {
    await this.working
    await this.handle?.close()
    this.handle = undefined
    this.failed = true
  }

  /** Writes everything queued synchronously, for use at process exit. */
  closeNow(): void {
    if (this.failed) return
    this.failed = true
    let fd = this.handle?.fd
    try {
      for (const entry of this.waiting) {
        if (entry.kind === 'segment') {
          fd = this.turnNow(entry.head, fd)
          this.write(fd, headBytes(entry.head, deflateSync(entry.snapshot)))
        } else if (fd !== undefined) this.write(fd, entry.bytes)
      }
    } catch {
      // The process is exiting, so the error cannot be reported.
    }
  }

  private enqueue(entry: Entry, size: number): void {
    if (this.failed) return
    this.waiting.push(entry)
    this.waitingBytes += size
    if (size > WAITING_MAX)
      return this.fail(`the node's state exceeds ${WAITING_MAX / 1024 / 1024} MiB`)
    if (this.waitingBytes > WAITING_MAX) return this.fail('the disk cannot keep up')
    this.working ??= this.work()
  }

  private async work(): Promise<void> {
    try {
      for (let entry = this.next; entry !== undefined; entry = this.next) await this.perform(entry)
    } catch (error) {
      this.fail(errorText(error))
    }
    this.working = undefined
  }

  private get next(): Entry | undefined {
    return this.failed ? undefined : this.waiting[0]
  }

  private async perform(entry: Entry): Promise<void> {
    const bytes = entry.kind === 'bytes' ? entry.bytes : await this.turn(entry)
    const { handle, position } = this
    if (handle === undefined || this.failed) return
    let written = 0
    while (written < bytes.length) {
      const rest = bytes.length - written
      written += (await handle.write(bytes, written, rest, position + written)).bytesWritten
    }
    // Advance only after the write, so that `closeNow` repeats an unfinished write at the same
    // offset.
    this.position = position + bytes.length
    this.waiting.shift()
    this.waitingBytes -= entry.kind === 'bytes' ? entry.bytes.length : entry.snapshot.length
  }

  /**
   * Renames the current file to its segment number and opens a new one. Returns the new segment's
   * header.
   */
  private async turn({ head, snapshot }: Entry & { kind: 'segment' }): Promise<Uint8Array> {
    if (this.number !== head.number) {
      await this.handle?.close()
      this.handle = undefined
      if (this.number > 0) await rename(this.path, `${this.path}.${this.number}`)
      // Otherwise an exit at this point would rename the new, empty file over the finished segment.
      this.number = 0
      this.handle = await open(this.path, 'w', PRIVATE_FILE)
      this.number = head.number
      this.position = 0
      await this.prune(head.number)
    }
    return headBytes(head, await pack(snapshot))
  }

  /**
   * The asynchronous `turn` may already have closed or renamed the file. A descriptor left open is
   * closed by the exit.
   */
  private turnNow(head: SegmentHead, fd: number | undefined): number {
    if (this.number === head.number && fd !== undefined) return fd
    if (this.number > 0 && existsSync(this.path))
      renameSync(this.path, `${this.path}.${this.number}`)
    this.number = head.number
    this.position = 0
    return openSync(this.path, 'w', PRIVATE_FILE)
  }

  private write(fd: number, bytes: Uint8Array): void {
    this.position += writeSync(fd, bytes, 0, bytes.length, this.position)
  }

  /**
   * Deletes old segments.
   * @param current the number of the segment being written, which counts toward the limit
   */
  private async prune(current: number): Promise<void> {
    const old = (await numbersOf(this.path)).filter((number) => number <= current - this.keep)
    for (const segment of await segmentsAmong(this.path, old)) await rm(segment, { force: true })
  }

  private fail(why: string): void {
    if (this.failed) return
    this.failed = true
    this.waiting = []
    void this.handle?.close().catch(() => undefined)
    this.handle = undefined
    // Deferred, because an oversized first segment fails while the recorder is still being
    // constructed.
    queueMicrotask(() => this.onFailure(why))
  }
}

/** Excludes date suffixes such as 20260301, which mark a user's own copy. */
const NUMBER = /^(?!20\d{6}$)[1-9]\d{0,8}$/

/**
 * Returns the numeric suffixes in use next to FILE, sorted. Not every such file is necessarily a
 * segment.
 */
export async function numbersOf(path: string): Promise<number[]> {
  const name = basename(path)
  const names = await readdir(dirname(path))
  return names
    .filter((other) => other.startsWith(`${name}.`))
    .map((other) => other.slice(name.length + 1))
    .filter((rest) => NUMBER.test(rest))
    .map(Number)
    .sort((a, b) => a - b)
}

/** Returns the paths for these numbers, except files that are not recordings. */
async function segmentsAmong(path: string, numbers: readonly number[]): Promise<string[]> {
  const segments: string[] = []
  for (const each of numbers.map((number) => `${path}.${number}`))
    if (!(await isSpecial(each)) && (await contentOf(each)) !== 'other') segments.push(each)
  return segments
}

/**
 * Whether the path is a device, pipe or socket, which must not be read, renamed or have its mode
 * changed.
 */
export async function isSpecial(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => undefined)
  return found !== undefined && !found.isFile() && !found.isDirectory()
}

/**
 * A symlink, for example to another disk, stays in place, and segments are stored next to its
 * target.
 */
async function behindLink(path: string): Promise<string> {
  const found = await lstat(path).catch(() => undefined)
  if (found?.isSymbolicLink() !== true) return path
  // Create the target if it does not exist yet.
  await (await open(path, 'a', PRIVATE_FILE)).close()
  return realpath(path)
}

/** Classifies a file by its first bytes. */
async function contentOf(path: string): Promise<'nothing' | 'recording' | 'other'> {
  const file = await open(path, 'r').catch(() => undefined)
  if (file === undefined) return 'nothing'
  try {
    if ((await file.stat()).isDirectory()) return 'other'
    const { bytesRead, buffer } = await file.read(Buffer.alloc(MAGIC.length), 0, MAGIC.length, 0)
    if (bytesRead === 0) return 'nothing'
    const isOurs = buffer.subarray(0, bytesRead).equals(MAGIC.subarray(0, bytesRead))
    if (isOurs) return 'recording'
    return (await isBlank(file)) ? 'nothing' : 'other'
  } finally {
    await file.close()
  }
}

/** A power failure can leave a file with only zeros. */
async function isBlank(file: FileHandle): Promise<boolean> {
  const zeros = Buffer.alloc(1024 * 1024)
  const buffer = Buffer.alloc(zeros.length)
  for (;;) {
    const { bytesRead } = await file.read(buffer)
    if (bytesRead === 0) return true
    if (buffer.compare(zeros, 0, bytesRead, 0, bytesRead) !== 0) return false
  }
}

/** Whether an earlier run left a recording at the path. Throws if another kind of file is there. */
async function leftBehind(path: string): Promise<boolean> {
  const content = await contentOf(path)
  if (content !== 'other') return content === 'recording'
  throw new OperatorError(
    'record.taken',
    `Refusing to overwrite ${path}: it is not a recording.`,
    msg`Set ${setting('record')} to another file.`,
  )
}
