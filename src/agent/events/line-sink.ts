/**
 * Writes the finished lines of a log. A reader that is gone or too slow, or a disk that is full, costs lines and
 * never holds up the agent. Lines wait within a bound; further ones are dropped and counted until half of the room is
 * free, and then the log says how many are missing.
 */
import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.js'

/** Bytes that wait for a reader: some thousand lines. */
const WAITING_MAX = 1024 * 1024
/** The first pause after a reader took nothing; each further one is twice as long, up to AGAIN_MAX. */
const AGAIN: Millis = 10
const AGAIN_MAX: Millis = 1000
/** Longest that an agent which ends waits for a reader. */
const FAREWELL: Millis = 1000

/** Where lines go. */
export interface Outlet {
  /** @returns how many of the bytes were taken */
  give(bytes: Uint8Array): number
  close(): void
}

export class LineSink {
  /** Lines that were never written, in all. */
  dropped = 0
  private readonly outlet: Outlet
  private readonly onGap: (lines: number) => void
  /** Bounded: WAITING_MAX bytes. */
  private waiting: Uint8Array[] = []
  private waitingBytes = 0
  /** Lines dropped since the log last said how many. */
  private gap = 0
  private timer: NodeJS.Timeout | undefined
  private again = AGAIN
  /** From then on its descriptor may be that of another file. */
  private closed = false

  /** @param onGap is told how many lines are missing, and has the log say so: that line is the next to be taken */
  constructor(outlet: Outlet, onGap: (lines: number) => void) {
    this.outlet = outlet
    this.onGap = onGap
  }

  write(line: string): void {
    if (this.closed) return
    const bytes = Buffer.from(line)
    if (this.gap > 0 || this.waitingBytes + bytes.length > WAITING_MAX) {
      this.dropped++
      this.gap++
      this.timer ??= setTimeout(this.flush, this.again).unref()
      return
    }
    this.waiting.push(bytes)
    this.waitingBytes += bytes.length
    if (this.timer === undefined) this.flush()
  }

  /** Resolves when all was taken, or the reader was given its time. */
  async close(): Promise<void> {
    for (let waited = 0; waited < FAREWELL; waited += AGAIN) {
      // What was said just now, also of a gap, may take a turn through the logger.
      await turn()
      this.flush()
      await turn()
      if (this.waiting.length === 0) break
      await sleep(AGAIN)
    }
    if (this.closed) return
    this.closed = true
    this.waiting = []
    clearTimeout(this.timer)
    this.outlet.close()
  }

  private readonly flush = (): void => {
    clearTimeout(this.timer)
    this.timer = undefined
    const before = this.waitingBytes
    this.give()
    this.again = this.waitingBytes < before ? AGAIN : Math.min(AGAIN_MAX, this.again * 2)
    if (this.waiting.length > 0) this.timer = setTimeout(this.flush, this.again).unref()
    else this.again = AGAIN
    if (this.gap === 0 || this.waitingBytes > WAITING_MAX / 2) return
    const lines = this.gap
    this.gap = 0
    this.onGap(lines)
  }

  private give(): void {
    let given = 0
    for (const bytes of this.waiting) {
      const taken = this.outlet.give(bytes)
      this.waitingBytes -= taken
      if (taken < bytes.length) {
        this.waiting[given] = bytes.subarray(taken)
        break
      }
      given++
    }
    this.waiting.splice(0, given)
  }
}

/** A descriptor is written to directly: its stream would end with the first error. */
export function outletOf(stream: NodeJS.WritableStream): Outlet {
  if (!('fd' in stream) || typeof stream.fd !== 'number') return throughStream(stream)
  const given = stream.fd
  const fd = withoutWaiting(given)
  return {
    give: (bytes) => {
      try {
        return writeSync(fd, bytes)
      } catch {
        // No reader, no room in the pipe or on the disk: all of them may be over later.
        return 0
      }
    },
    close: () => {
      if (fd !== given) closeSync(fd)
    },
  }
}

function throughStream(stream: NodeJS.WritableStream): Outlet {
  let isOpen = true
  stream.on('drain', () => (isOpen = true))
  stream.on('error', () => (isOpen = false))
  return {
    give: (bytes) => {
      if (!isOpen) return 0
      isOpen = stream.write(bytes)
      return bytes.length
    },
    close: () => undefined,
  }
}

/**
 * A pipe or terminal opened anew, so that no write ever waits for its reader, whatever the others
 * set that share the descriptor. A socket cannot be opened so: Node has seen to it.
 */
function withoutWaiting(fd: number): number {
  if (fstatSync(fd).isFile()) return fd
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants
  try {
    return openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY)
  } catch {
    return fd
  }
}
