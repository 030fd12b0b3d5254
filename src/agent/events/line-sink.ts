/**
 * Writes formatted log lines without ever blocking the agent. If the reader is slow or gone, or the
 * disk is full, lines are buffered up to a limit. Further lines are dropped until the buffer is
 * half empty, and then the number of dropped lines is logged.
 */
import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.js'

/** Enough for a few thousand lines. */
const WAITING_MAX = 1024 * 1024
/** The retry delay doubles after each attempt that writes nothing, up to `AGAIN_MAX`. */
const AGAIN: Millis = 10
const AGAIN_MAX: Millis = 1000
/** How long a stopping agent waits for buffered lines to be written. */
const FAREWELL: Millis = 1000

/** A non-blocking destination for log lines. */
export interface Outlet {
  /** @returns the number of bytes accepted */
  give(bytes: Uint8Array): number
  close(): void
}

export class LineSink {
  /** The total number of dropped lines. */
  dropped = 0
  private readonly outlet: Outlet
  private readonly onGap: (lines: number) => void
  /** Bounded by `WAITING_MAX` bytes. */
  private waiting: Uint8Array[] = []
  private waitingBytes = 0
  /** Lines dropped since the last report. */
  private gap = 0
  private timer: NodeJS.Timeout | undefined
  private again = AGAIN
  /** Nothing may be written after closing, because the file descriptor may have been reused. */
  private closed = false

  /**
   * @param onGap receives the number of dropped lines and should log it. That line is the next one
   *   accepted.
   */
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

  /** Resolves when all lines are written or the timeout has passed. */
  async close(): Promise<void> {
    for (let waited = 0; waited < FAREWELL; waited += AGAIN) {
      // The latest lines, including a report of dropped ones, may need a tick to pass through the
      // logger.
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

/**
 * Writes directly to the stream's file descriptor if it has one, because the stream would close on
 * its first error.
 */
export function outletOf(stream: NodeJS.WritableStream): Outlet {
  if (!('fd' in stream) || typeof stream.fd !== 'number') return throughStream(stream)
  const given = stream.fd
  const fd = withoutWaiting(given)
  return {
    give: (bytes) => {
      try {
        return writeSync(fd, bytes)
      } catch {
        // No reader, a full pipe or a full disk. Each may be temporary.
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
 * Reopens a pipe or terminal in non-blocking mode, independent of other processes that share the
 * descriptor. A socket cannot be reopened, but Node has already made it non-blocking.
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
