/**
 * A log in a file, which begins anew when it is large or old. The former files are FILE.1, FILE.2 and so on, the newest
 * first, as logrotate names them. Before each line it is looked where the file is: whoever moves it away, such as logrotate
 * itself, need not tell the agent.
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

/** A log in a file, and when the next file begins. */
export interface LogFile {
  readonly path: string
  /** Bytes at which the next file begins; 0 for no limit. */
  readonly size: number
  /** Days after which the next file begins, at midnight UTC; 0 for no limit. */
  readonly days: number
  /** How many former files are kept. */
  readonly keep: number
}

const DAY = 86_400_000
/** From a Monday to the first of January 1970. With this a file of seven days begins on a Monday. */
const MONDAY = 3

const { O_APPEND, O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants
/** Else the opening of a pipe would wait for a reader, and so would each write. */
const WITHOUT_WAITING = O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY

/** @throws {OperatorError} log.unwritable */
export function fileOutlet({ path: given, size, days, keep }: LogFile): Outlet {
  const opened = openFile(given)
  if (opened === undefined || !fstatSync(opened).isFile()) return pipeOutlet(given, opened)
  let fd = opened
  // A link stays as it is, be it one to another disk or /dev/stdout.
  const path = lstatSync(given).isSymbolicLink() ? realpathSync(given) : given
  const periodOf = (time: number): number => Math.floor((time / DAY + MONDAY) / days)
  /** The period in which a file was last put aside for its age. File systems have clocks of their own, which may lag. */
  let turnedIn: number | undefined

  /** Puts the file aside if that is due, and opens the one that has its name now. */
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
        // No room on the disk, or no right to write: both may be over later.
        return 0
      }
    },
    close: () => closeSync(fd),
  }
}

/**
 * A pipe or a terminal is never put aside, and nobody waits for its reader.
 *
 * @param opened undefined for a pipe that has had no reader yet
 */
function pipeOutlet(path: string, opened: number | undefined): Outlet {
  let fd = opened
  return {
    give: (bytes) => {
      try {
        fd ??= openSync(path, WITHOUT_WAITING)
        return writeSync(fd, bytes)
      } catch {
        // No reader, or no room in the pipe: both may be over later.
        return 0
      }
    },
    close: () => {
      if (fd !== undefined) closeSync(fd)
    },
  }
}

/** Gives a file the next number; FILE itself becomes FILE.1. */
function putAside(path: string, next: number): void {
  try {
    renameSync(next === 1 ? path : `${path}.${next - 1}`, `${path}.${next}`)
  } catch {
    // There are not so many yet; or the folder is closed to the agent, and the file goes on.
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
