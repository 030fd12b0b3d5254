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
import { errorCodes, errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { wallTime } from '../system/clock.js'
import type { Outlet } from './line-sink.js'

/** A log file and its rotation policy. */
export interface LogFile {
  readonly path: string
  /** The size in bytes at which the file is rotated, or 0 for no limit. */
  readonly size: number
  /** The age in days at which the file is rotated, at midnight UTC, or 0 for no limit. */
  readonly days: number
  /** The number of rotated files to keep. */
  readonly keep: number
}

const DAY = 86_400_000
/** The Unix epoch was a Thursday. This offset makes weekly files start on Monday. */
const MONDAY = 3

const { O_APPEND, O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants
/** Without O_NONBLOCK, opening or writing a pipe would wait for a reader. */
const WITHOUT_WAITING = O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY

/** @throws {OperatorError} log.unwritable */
export function fileOutlet({ path: given, size, days, keep }: LogFile): Outlet {
  const opened = openFile(given)
  if (opened === undefined || !fstatSync(opened).isFile()) return pipeOutlet(given, opened)
  let fd = opened
  // Rotate the target of a symlink, not the link, which may point to another disk or to
  // /dev/stdout.
  const path = lstatSync(given).isSymbolicLink() ? realpathSync(given) : given
  const periodOf = (time: number): number => Math.floor((time / DAY + MONDAY) / days)
  /** Limits rotation by age to once per period, because a file system's clock may lag. */
  let turnedIn: number | undefined

  /** Rotates the file if that is due, and reopens the path if the file was moved. */
  const turn = (more: number): void => {
    const found = statSync(path, { throwIfNoEntry: false })
    const isLarge = size > 0 && found !== undefined && found.size + more > size
    const period = periodOf(wallTime())
    const isOld =
      days > 0 && found !== undefined && period !== turnedIn && periodOf(found.mtimeMs) !== period
    if (isOld) turnedIn = period
    const isDue = found !== undefined && found.size > 0 && (isLarge || isOld)
    if (isDue) for (let next = keep; next > 0; next--) putAside(path, next)
    else if (found?.ino === fstatSync(fd).ino) return
    const former = fd
    fd = openSync(path, 'a')
    closeSync(former)
  }

  return {
    give: (bytes) => {
      try {
        turn(bytes.length)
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
function pipeOutlet(path: string, opened: number | undefined): Outlet {
  let fd = opened
  return {
    give: (bytes) => {
      try {
        fd ??= openSync(path, WITHOUT_WAITING)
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
function putAside(path: string, next: number): void {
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
    return openSync(path, WITHOUT_WAITING | constants.O_CREAT)
  } catch (error) {
    const found = errorCodes(error).includes('ENXIO') ? statSync(path) : undefined
    if (found?.isFIFO() === true) return undefined
    throw new OperatorError(
      'log.unwritable',
      `Cannot write the log file ${path}: ${errorText(error)}.`,
      found?.isSocket() === true
        ? msg`That path is a socket. Set ${setting('logFile')} to a regular file, or remove it
          to log to standard output and standard error.`
        : msg`Create the directory and make it writable by the agent's user, or change
          ${setting('logFile')}.`,
      error,
    )
  }
}
