/**
 * A log file that is rotated by size or age. Rotated files are named FILE.1, FILE.2 and so on,
 * newest first, as with logrotate. The path is checked before every line, so an external tool can
 * move the file without notifying the agent.
 */
import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  realpathSync,
  renameSync,
  statSync,
  writeSync,
} from 'node:fs'
import { msg, setting } from '../../base/message.js'
import { errorCodes, errorMessage } from '../../base/error-details.js'
import { OperatorError } from '../failure.js'
import { wallTime } from '../system/clock.js'
import type { LogOutput } from './line-sink.js'

/** A log file and its rotation policy. */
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

/** @throws {OperatorError} log.unwritable */
export function createFileOutput({ path: configuredPath, size, days, keep }: LogFile): LogOutput {
  const opened = openFile(configuredPath)
  if (opened === undefined || !fstatSync(opened).isFile())
    return createPipeOutput(configuredPath, opened)
  let fd = opened
  // Rotate the target of a symlink, not the link, which may point to another disk or to
  // /dev/stdout.
  const path = lstatSync(configuredPath).isSymbolicLink()
    ? realpathSync(configuredPath)
    : configuredPath
  const getPeriod = (time: number): number =>
    Math.floor((time / DAY_MS + EPOCH_DAYS_AFTER_MONDAY) / days)
  /** Limits rotation by age to once per period, because a file system's clock may lag. */
  let lastRotatedPeriod: number | undefined

  /** Rotates the file if that is due, and reopens the path if the file was moved. */
  const rotateIfDue = (incomingBytes: number): void => {
    const found = statSync(path, { throwIfNoEntry: false })
    const isLarge = size > 0 && found !== undefined && found.size + incomingBytes > size
    const period = getPeriod(wallTime())
    const isOld =
      days > 0 &&
      found !== undefined &&
      period !== lastRotatedPeriod &&
      getPeriod(found.mtimeMs) !== period
    if (isOld) lastRotatedPeriod = period
    const isDue = found !== undefined && found.size > 0 && (isLarge || isOld)
    if (isDue) for (let next = keep; next > 0; next--) shiftRotatedFile(path, next)
    else if (found?.ino === fstatSync(fd).ino) return
    const oldFd = fd
    fd = openSync(path, 'a')
    closeSync(oldFd)
  }

  return {
    write: (bytes) => {
      try {
        rotateIfDue(bytes.length)
        return writeSync(fd, bytes)
      } catch {
        // A full disk or a missing permission. Either may be temporary.
        return 0
      }
    },
    close: () => closeSync(fd),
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

/** Renames FILE.(next - 1) to FILE.next. FILE itself becomes FILE.1. */
function shiftRotatedFile(path: string, next: number): void {
  try {
    renameSync(next === 1 ? path : `${path}.${next - 1}`, `${path}.${next}`)
  } catch {
    // The source does not exist yet, or the directory is not writable. Logging continues either
    // way.
  }
}

/** @returns undefined for a pipe that has no reader */
function openFile(path: string): number | undefined {
  try {
    return openSync(path, NON_BLOCKING_APPEND | constants.O_CREAT)
  } catch (error) {
    const found = errorCodes(error).includes('ENXIO') ? statSync(path) : undefined
    if (found?.isFIFO() === true) return undefined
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
