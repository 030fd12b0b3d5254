/**
 * The files of a recording: FILE is being written, FILE.1, FILE.2 and so on are whole segments, of
 * which the last few are kept. Everything is written in order and in the background, but for the
 * end of the process, which waits for it.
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

/** Bytes that may wait for the disk; one that is slower than that ends the recording. */
const WAITING_MAX = SNAPSHOT_BYTES

type Entry =
  | { readonly kind: 'bytes'; readonly bytes: Uint8Array }
  | { readonly kind: 'segment'; readonly head: SegmentHead; readonly snapshot: Uint8Array }

const pack = promisify(deflate)

export class RecordingFiles {
  /** What the next segment is called once it is whole. */
  readonly first: number
  private readonly path: string
  private readonly keep: number
  private readonly onFailure: (why: string) => void
  private handle: FileHandle | undefined
  private number = 0
  private position = 0
  private waitingBytes = 0
  /** Bounded: WAITING_MAX bytes. */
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
   * Puts what an earlier run left aside, under the next number.
   * @throws {OperatorError} when nothing can be written there, or something else stands there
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

  /** Everything that waits is written. */
  async close(): Promise<void> {
    await this.working
    await this.handle?.close()
    this.handle = undefined
    this.failed = true
  }

  /** The process ends now: writes what still waits, synchronously. */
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
      // There is nobody left to tell.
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
    // Only now: closeNow writes what was under way once more, at the same place.
    this.position = position + bytes.length
    this.waiting.shift()
    this.waitingBytes -= entry.kind === 'bytes' ? entry.bytes.length : entry.snapshot.length
  }

  /** The next segment: the former one gets its number for a name. */
  private async turn({ head, snapshot }: Entry & { kind: 'segment' }): Promise<Uint8Array> {
    if (this.number !== head.number) {
      await this.handle?.close()
      this.handle = undefined
      if (this.number > 0) await rename(this.path, `${this.path}.${this.number}`)
      // Else the end of the process would rename the next file, still empty, over the former one.
      this.number = 0
      this.handle = await open(this.path, 'w', PRIVATE_FILE)
      this.number = head.number
      this.position = 0
      await this.prune(head.number)
    }
    return headBytes(head, await pack(snapshot))
  }

  /** `turn` may be under way, and have closed or renamed the former file. If it is open, the end of the process closes it. */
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

  /** @param current the number of the segment being written, which counts as one */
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
    // Later: a first segment that is too large fails while whoever is to hear of it is still being made.
    queueMicrotask(() => this.onFailure(why))
  }
}

/** What ends the name of a whole segment. A copy that somebody kept may end in its day, such as 20260301, and is none. */
const NUMBER = /^(?!20\d{6}$)[1-9]\d{0,8}$/

/** The numbers that are taken beside FILE, as a rule by whole segments. */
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

/** The paths of these numbers, without files that are somebody else's. */
async function segmentsAmong(path: string, numbers: readonly number[]): Promise<string[]> {
  const segments: string[] = []
  for (const each of numbers.map((number) => `${path}.${number}`))
    if (!(await isSpecial(each)) && (await contentOf(each)) !== 'other') segments.push(each)
  return segments
}

/** Whether it is a device, a pipe or a socket: such are not to be read, renamed or closed to others. */
export async function isSpecial(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => undefined)
  return found !== undefined && !found.isFile() && !found.isDirectory()
}

/** A link stays as it is, such as one to another disk: the segments are beside the file that it leads to. */
async function behindLink(path: string): Promise<string> {
  const found = await lstat(path).catch(() => undefined)
  if (found?.isSymbolicLink() !== true) return path
  // That file may be missing yet.
  await (await open(path, 'a', PRIVATE_FILE)).close()
  return realpath(path)
}

/** What a file has, by its first bytes. */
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

/** Whether it has zeros alone, as a file may whose machine lost its power before the bytes were on the disk. */
async function isBlank(file: FileHandle): Promise<boolean> {
  const zeros = Buffer.alloc(1024 * 1024)
  const buffer = Buffer.alloc(zeros.length)
  for (;;) {
    const { bytesRead } = await file.read(buffer)
    if (bytesRead === 0) return true
    if (buffer.compare(zeros, 0, bytesRead, 0, bytesRead) !== 0) return false
  }
}

/** Whether an earlier run left a recording there. Anything else is somebody's file. */
async function leftBehind(path: string): Promise<boolean> {
  const content = await contentOf(path)
  if (content !== 'other') return content === 'recording'
  throw new OperatorError(
    'record.taken',
    `Refusing to overwrite ${path}: it is not a recording.`,
    msg`Set ${setting('record')} to another file.`,
  )
}
