/**
 * A log in a file, which begins anew when it is large or old. The former files are FILE.1, FILE.2 and so on, the newest
 * first, as logrotate names them. Before each line it is looked where the file is: whoever moves it away, such as logrotate
 * itself, need not tell the agent.
 */
import {
  closeSync,
  fstatSync,
  lstatSync,
  openSync,
  realpathSync,
  renameSync,
  statSync,
  writeSync,
} from 'node:fs'
import { errorText } from '../../base/thrown.js'
import { OperatorError } from '../failure.js'
import { wallTime } from '../system/clock.js'
import { descriptorOutlet, type Outlet } from './line-sink.js'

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

/** @throws {OperatorError} log.unwritable */
export function fileOutlet({ path: given, size, days, keep }: LogFile): Outlet {
  let fd = openFile(given)
  if (!fstatSync(fd).isFile()) return pipeOutlet(fd)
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

/** A pipe or a terminal is never put aside, and nobody waits for its reader. */
function pipeOutlet(fd: number): Outlet {
  const outlet = descriptorOutlet(fd)
  return {
    ...outlet,
    close: () => {
      outlet.close()
      closeSync(fd)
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

function openFile(path: string): number {
  try {
    return openSync(path, 'a')
  } catch (error) {
    throw new OperatorError(
      'log.unwritable',
      `The log ${path} cannot be written: ${errorText(error)}.`,
      'Create its folder, and let the user of the agent write there; or give another FILE with --log-file.',
      error,
    )
  }
}
