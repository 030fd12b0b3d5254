/**
 * Writes formatted log lines without ever blocking the agent. If the reader is slow or gone, or the
 * disk is full, lines are buffered up to a limit. Further lines are dropped until the buffer is
 * half empty, and then the number of dropped lines is logged.
 *
 * A line is normally written at once. In a flood, as when an agent learns of thousands of members,
 * lines are collected briefly, because each write costs a system call and wakes the reader.
 */
// oxlint-disable murmur/scoped -- the log outlives the agent and its scopes
import { closeSync, constants, fstatSync, openSync, writeSync } from 'node:fs'
import { setImmediate as yieldToEventLoop, setTimeout as sleep } from 'node:timers/promises'
import { countItemsThatFit } from '../../base/wire/batch-size.ts'
import type { Millis } from '../../base/machine.ts'
import { monotonic } from '../system/clock.ts'

/** Enough for a few thousand lines. */
const MAX_BUFFERED_BYTES = 1024 * 1024
/** The retry delay doubles after each attempt that writes nothing, up to `MAX_RETRY_MS`. */
const INITIAL_RETRY_MS: Millis = 10
const MAX_RETRY_MS: Millis = 1000
/** How long a stopping agent waits for buffered lines to be written. */
const CLOSE_TIMEOUT_MS: Millis = 1000

/** After a burst of this many writes, lines are collected for `FLOOD_INTERVAL_MS`. */
const MAX_BURST_WRITES = 200
const FLOOD_INTERVAL_MS: Millis = 250
/** Linux does not interleave a write up to this size with those of other processes to a pipe. */
const MAX_CHUNK_BYTES = 4096

/** All sinks share one exit listener, because Node.js warns of a leak if there are more than ten. */
const exitFlushes = new Set<() => void>()

function flushAll(): void {
  for (const flush of Array.from(exitFlushes)) flush()
}

function flushAtExit(flush: () => void): void {
  if (exitFlushes.size === 0) process.on('exit', flushAll)
  exitFlushes.add(flush)
}

function cancelFlushAtExit(flush: () => void): void {
  if (exitFlushes.delete(flush) && exitFlushes.size === 0) process.off('exit', flushAll)
}

/** A non-blocking destination for log lines. */
export interface LogOutput {
  /** @returns the number of bytes accepted */
  write(bytes: Uint8Array): number
  close(): void
}

export class LineSink {
  /** The total number of dropped lines. */
  dropped = 0
  private readonly output: LogOutput
  private readonly onGap: (lines: number) => void
  /** Bounded by `MAX_BUFFERED_BYTES` bytes. */
  private buffer: Uint8Array[] = []
  private bufferedBytes = 0
  /** Lines dropped since the last report. */
  private unreportedDrops = 0
  private timer: NodeJS.Timeout | undefined
  private retryDelayMs = INITIAL_RETRY_MS
  /** Whether the output did not accept everything at the last attempt. */
  private isBlocked = false
  /** When the recent writes would have ended at one per `FLOOD_INTERVAL_MS`: a leaky bucket. */
  private burstEndsAt: Millis = 0
  /** Nothing may be written after closing, because the file descriptor may have been reused. */
  private isClosed = false

  /**
   * @param onGap receives the number of dropped lines and should log it. That line is the next one
   *   accepted.
   */
  constructor(output: LogOutput, onGap: (lines: number) => void) {
    this.output = output
    this.onGap = onGap
  }

  write(line: string): void {
    if (this.isClosed) return
    const bytes = Buffer.from(line)
    if (this.unreportedDrops > 0 || this.bufferedBytes + bytes.length > MAX_BUFFERED_BYTES) {
      this.dropped++
      this.unreportedDrops++
      this.timer ??= setTimeout(this.flush, this.retryDelayMs).unref()
      return
    }
    if (!this.isBlocked && this.bufferedBytes + bytes.length > MAX_CHUNK_BYTES) this.flush()
    this.buffer.push(bytes)
    this.bufferedBytes += bytes.length
    if (this.timer !== undefined) return
    if (this.burstEndsAt - monotonic() <= (MAX_BURST_WRITES - 1) * FLOOD_INTERVAL_MS)
      return this.flush()
    this.timer = setTimeout(this.flush, FLOOD_INTERVAL_MS).unref()
    flushAtExit(this.flush)
  }

  /** Resolves when all lines are written or the timeout has passed. */
  async close(): Promise<void> {
    for (let waitedMs = 0; waitedMs < CLOSE_TIMEOUT_MS; waitedMs += INITIAL_RETRY_MS) {
      // The latest lines, including a report of dropped ones, may need a tick to pass through the
      // logger.
      await yieldToEventLoop()
      this.flush()
      await yieldToEventLoop()
      if (this.buffer.length === 0) break
      await sleep(INITIAL_RETRY_MS)
    }
    if (this.isClosed) return
    this.isClosed = true
    this.buffer = []
    clearTimeout(this.timer)
    cancelFlushAtExit(this.flush)
    this.output.close()
  }

  private readonly flush = (): void => {
    clearTimeout(this.timer)
    this.timer = undefined
    cancelFlushAtExit(this.flush)
    const now = monotonic()
    const nextEnd = Math.max(this.burstEndsAt, now) + FLOOD_INTERVAL_MS
    this.burstEndsAt = Math.min(nextEnd, now + MAX_BURST_WRITES * FLOOD_INTERVAL_MS)
    const bytesBefore = this.bufferedBytes
    this.writeBuffered()
    this.retryDelayMs =
      this.bufferedBytes < bytesBefore
        ? INITIAL_RETRY_MS
        : Math.min(MAX_RETRY_MS, this.retryDelayMs * 2)
    this.isBlocked = this.buffer.length > 0
    if (this.isBlocked) this.timer = setTimeout(this.flush, this.retryDelayMs).unref()
    else this.retryDelayMs = INITIAL_RETRY_MS
    if (this.unreportedDrops === 0 || this.bufferedBytes > MAX_BUFFERED_BYTES / 2) return
    const lines = this.unreportedDrops
    this.unreportedDrops = 0
    this.onGap(lines)
  }

  private writeBuffered(): void {
    while (this.buffer.length > 0) {
      const count = countItemsThatFit(this.buffer, MAX_CHUNK_BYTES, ({ length }) => length)
      const chunk = Buffer.concat(this.buffer.splice(0, count))
      const written = this.output.write(chunk)
      this.bufferedBytes -= written
      if (written === chunk.length) continue
      this.buffer.unshift(chunk.subarray(written))
      return
    }
  }
}

/**
 * Writes directly to the stream's file descriptor if it has one, because the stream would close on
 * its first error.
 */
export function createLogOutput(stream: NodeJS.WritableStream): LogOutput {
  if (!('fd' in stream) || typeof stream.fd !== 'number') return createStreamOutput(stream)
  const originalFd = stream.fd
  const fd = reopenNonBlocking(originalFd)
  return {
    write: (bytes) => {
      try {
        return writeSync(fd, bytes)
      } catch {
        // No reader, a full pipe or a full disk. Each may be temporary.
        return 0
      }
    },
    close: () => {
      if (fd !== originalFd) closeSync(fd)
    },
  }
}

function createStreamOutput(stream: NodeJS.WritableStream): LogOutput {
  let isOpen = true
  stream.on('drain', () => (isOpen = true))
  stream.on('error', () => (isOpen = false))
  return {
    write: (bytes) => {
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
function reopenNonBlocking(fd: number): number {
  if (fstatSync(fd).isFile()) return fd
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants
  try {
    return openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY)
  } catch {
    return fd
  }
}
