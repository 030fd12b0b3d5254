/**
 * A log file that is rotated by size or age. Rotated files are named FILE.1, FILE.2 and so on,
 * newest first, as with logrotate. The path is checked before every line, so an external tool can
 * move the file without notifying the agent.
 */
import {
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  lstatSync,
  openSync,
  realpathSync,
  renameSync,
  statSync,
  writeSync,
  type Stats,
} from 'node:fs'
import { msg, setting } from '../../base/text/message.ts'
import { errorCodes, errorMessage } from '../../base/text/error-details.ts'
import type { LogFileProblem } from '../../reports/findings/node-findings.ts'
import { OperatorError } from '../failure.ts'
import { wallTime } from '../system/clock.ts'
import type { LogOutput } from './line-sink.ts'

/** A log file and its rotation policy. The field names are public. */
export interface LogFile {
  readonly path: string
  /** The size in bytes at which the file is rotated, or 0 for no limit. */
  readonly size: number
  /** The rotation period in days, aligned to midnight UTC (Monday for 7), or 0 for none. */
  readonly days: number
  /** The number of rotated files to keep. */
  readonly keep: number
}

const DAY_MS = 86_400_000
/** The Unix epoch was a Thursday. This offset makes weekly files start on Monday. */
const EPOCH_DAYS_AFTER_MONDAY = 3

const { O_APPEND, O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants
/** Without O_NONBLOCK, opening or writing a pipe would wait for a reader. */
const NON_BLOCKING_APPEND = O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY

/** Receives the problem when the file starts to fail, and undefined when it works again. */
type ProblemListener = (problem: LogFileProblem | undefined) => void

/** @throws {OperatorError} log.unwritable */
export function createFileOutput(file: LogFile, onProblem: ProblemListener): LogOutput {
  const fd = openFile(file.path)
  if (fd === undefined || !fstatSync(fd).isFile()) return createPipeOutput(file.path, fd)
  // Rotate the target of a symlink, not the link, which may point to another disk or to
  // /dev/stdout.
  const path = lstatSync(file.path).isSymbolicLink() ? realpathSync(file.path) : file.path
  return new RotatingFile({ ...file, path }, fd, onProblem)
}

class RotatingFile implements LogOutput {
  private readonly file: LogFile
  private readonly onProblem: ProblemListener
  private fd: number
  /** Limits rotation by age to once per period, because a file system's clock may lag. */
  private lastRotatedPeriod: number | undefined
  /** The error of the last rotation. While it is set, every write retries the rotation. */
  private rotationError: string | undefined
  private failingAction: LogFileProblem['action'] | undefined

  constructor(file: LogFile, fd: number, onProblem: ProblemListener) {
    this.file = file
    this.fd = fd
    this.onProblem = onProblem
  }

  write(bytes: Uint8Array): number {
    try {
      this.rotateIfDue(bytes.length)
      this.reopenIfMoved()
      const written = writeSync(this.fd, bytes)
      this.report('rotate', this.rotationError)
      return written
    } catch (error) {
      // A full disk or a missing permission. Either may be temporary, so the caller retries.
      this.report('write', errorMessage(error))
      return 0
    }
  }

  close(): void {
    closeSync(this.fd)
  }

  private rotateIfDue(incomingBytes: number): void {
    const { path, size, days, keep } = this.file
    const hasFailed = this.rotationError !== undefined
    this.rotationError = undefined
    const current = statSync(path, { throwIfNoEntry: false })
    if (current === undefined) return
    const isLarge = size > 0 && current.size + incomingBytes > size
    const period = getPeriod(wallTime(), days)
    const isOld =
      days > 0 && period !== this.lastRotatedPeriod && getPeriod(current.mtimeMs, days) !== period
    if (isOld) this.lastRotatedPeriod = period
    if (current.size === 0 || !(isLarge || isOld || hasFailed)) return
    try {
      shiftFiles(path, keep)
    } catch (error) {
      // Logging continues in the current file.
      this.rotationError = errorMessage(error)
    }
  }

  private reopenIfMoved(): void {
    const { path } = this.file
    const previous = fstatSync(this.fd)
    const current = statSync(path, { throwIfNoEntry: false })
    if (current?.ino === previous.ino) return
    const fd = openSync(path, 'a', previous.mode)
    // A file that another tool has created keeps what that tool chose.
    if (current === undefined) copyPermissions(previous, fd)
    closeSync(this.fd)
    this.fd = fd
  }

  /** Notifies the listener of changes only. Without an error, the file works. */
  private report(action: LogFileProblem['action'], error: string | undefined): void {
    const problem = error === undefined ? undefined : { action, path: this.file.path, error }
    if (problem?.action === this.failingAction) return
    this.failingAction = problem?.action
    this.onProblem(problem)
  }
}

function getPeriod(time: number, days: number): number {
  return Math.floor((time / DAY_MS + EPOCH_DAYS_AFTER_MONDAY) / days)
}

/** Gives a new file the group, owner and mode of the previous one, as far as this user may. */
function copyPermissions({ uid, gid, mode }: Stats, fd: number): void {
  const unchanged = -1
  const steps = [
    () => fchownSync(fd, unchanged, gid),
    () => fchownSync(fd, uid, unchanged),
    () => fchmodSync(fd, mode & 0o777),
  ]
  for (const step of steps) {
    try {
      step()
    } catch {
      // Only root can give a file away, and some file systems have no permissions.
    }
  }
}

/**
 * Writes to a pipe or terminal, without rotation and without blocking.
 *
 * @param opened undefined for a pipe that has no reader yet
 */
function createPipeOutput(path: string, opened: number | undefined): LogOutput {
  let fd = opened
  return {
    write: (bytes) => {
      try {
        fd ??= openSync(path, NON_BLOCKING_APPEND)
        return writeSync(fd, bytes)
      } catch {
        // No reader, or a full pipe. Either may be temporary.
        return 0
      }
    },
    close: () => {
      if (fd !== undefined) closeSync(fd)
    },
  }
}

/**
 * Renames FILE to FILE.1, FILE.1 to FILE.2, and so on. It stops at the first unused number, so that
 * retrying a failed rotation deletes no further files.
 */
function shiftFiles(path: string, keep: number): void {
  let last = 1
  while (last < keep && existsSync(`${path}.${last}`)) last++
  for (let number = Math.min(last, keep); number > 0; number--)
    renameSync(number === 1 ? path : `${path}.${number - 1}`, `${path}.${number}`)
}

/** @returns undefined for a pipe that has no reader */
function openFile(path: string): number | undefined {
  try {
    return openSync(path, NON_BLOCKING_APPEND | constants.O_CREAT)
  } catch (error) {
    // The error for a socket differs between Linux and macOS, so the file's type decides the advice.
    const found = existsSync(path) ? statSync(path) : undefined
    if (found?.isFIFO() === true && errorCodes(error).includes('ENXIO')) return undefined
    throw new OperatorError(
      'log.unwritable',
      `Cannot write the log file ${path}: ${errorMessage(error)}.`,
      found?.isSocket() === true
        ? msg`That path is a socket. Set ${setting('logFile')} to a regular file, or remove it
          to log to standard output and standard error.`
        : msg`Create the directory and make it writable by the agent's user, or change
          ${setting('logFile')}.`,
      error,
    )
  }
}
