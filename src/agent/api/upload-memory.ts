/**
 * Limits the memory of request bodies. A request reserves it before its body is read, and keeps it
 * while it uses that body. Meanwhile TCP holds back the bodies of the requests that wait.
 *
 * A body that takes long to arrive moves to a budget of its own, so slow clients compete only with
 * each other.
 */
import type { IncomingMessage } from 'node:http'
import type { Millis } from '../../base/machine.js'
import type { ScheduleTimer } from '../../base/timers.js'
import { ByteSemaphore } from '../../base/byte-semaphore.js'

/** A body takes several times its size once it is parsed. */
export const MAX_UPLOAD_BYTES = 64 * 1024 * 1024
export const MAX_SLOW_UPLOAD_BYTES = 32 * 1024 * 1024
/** Well below the time for which other requests wait for memory. */
export const SLOW_UPLOAD_MS: Millis = 1000
/** Node buffers this much of each connection in any case, so a smaller body reserves nothing. */
export const UNRESERVED_BODY_BYTES = 64 * 1024

export class UploadMemory {
  private readonly maxBodyBytes: number
  private readonly scheduleTimer: ScheduleTimer
  private readonly prompt: ByteSemaphore
  private readonly slow: ByteSemaphore

  constructor(maxBodyBytes: number, scheduleTimer: ScheduleTimer) {
    this.maxBodyBytes = maxBodyBytes
    this.scheduleTimer = scheduleTimer
    // A waiting request holds no memory, and the API's connections are limited.
    this.prompt = new ByteSemaphore(MAX_UPLOAD_BYTES, scheduleTimer, { maxQueuedBytes: Infinity })
    this.slow = new ByteSemaphore(MAX_SLOW_UPLOAD_BYTES, scheduleTimer)
  }

  /**
   * Reads a body and handles it, within a reservation.
   * @param read stops and frees what it has received when the signal aborts
   * @returns undefined if there was no memory, in which case `handle` was not called
   */
  async withBody<Body, Result>(
    { headers }: Pick<IncomingMessage, 'headers'>,
    read: (signal?: AbortSignal) => Promise<Body>,
    handle: (body: Body) => Promise<Result> | Result,
  ): Promise<Result | undefined> {
    let bytes = getMaxBodyBytes(headers, this.maxBodyBytes)
    if (bytes <= UNRESERVED_BODY_BYTES) return handle(await read())
    if (!(await this.prompt.acquire(bytes))) return undefined
    let budget = this.prompt
    // oxlint-disable-next-line murmur/scoped -- ends with the request
    const refusal = new AbortController()
    const cancelTimer = this.scheduleTimer(SLOW_UPLOAD_MS, () => {
      if (!this.slow.tryAcquire(bytes)) return refusal.abort()
      budget.release(bytes)
      budget = this.slow
    })
    try {
      const body = await read(refusal.signal)
      cancelTimer()
      if (refusal.signal.aborted) return undefined
      const unusedBytes = bytes - (body instanceof Uint8Array ? body.length : 0)
      bytes -= unusedBytes
      budget.release(unusedBytes)
      return await handle(body)
    } finally {
      cancelTimer()
      budget.release(bytes)
    }
  }
}

/** The most that a body can take, as far as its headers tell. */
function getMaxBodyBytes(headers: IncomingMessage['headers'], limit: number): number {
  const isUnknown = (headers['content-encoding'] ?? headers['transfer-encoding']) !== undefined
  const length = isUnknown ? limit : Number(headers['content-length'] ?? 0)
  // A longer body is rejected unread.
  return length > limit ? 0 : length
}
