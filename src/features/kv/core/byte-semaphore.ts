/**
 * A semaphore that limits the bytes of work in flight. Callers wait for capacity in FIFO order. A
 * caller is rejected if it waits too long or if the queue is full.
 */
import type { Millis } from '../../../base/machine.js'
import type { ScheduleTimer } from '../../../base/timers.js'

/** Matches the default timeout of a client operation. */
const DEFAULT_ACQUIRE_TIMEOUT_MS: Millis = 2000
/** The default limit on queued bytes, as a multiple of the capacity. */
const DEFAULT_QUEUE_FACTOR = 4

/**
 * Limit on the total size of the rows being read or written for clients. The API admits this much,
 * so every queue behind it must hold as much.
 */
export const MAX_IN_FLIGHT_ROW_BYTES = 32 * 1024 * 1024

interface QueueLimits {
  readonly acquireTimeout?: Millis
  readonly maxQueuedBytes?: number
}

interface Waiter {
  readonly bytes: number
  readonly resolve: (acquired: boolean) => void
}

export class ByteSemaphore {
  private readonly capacity: number
  private readonly acquireTimeout: Millis
  private readonly maxQueuedBytes: number
  private readonly scheduleTimer: ScheduleTimer
  /** Bytes currently acquired. */
  private usedBytes = 0
  /** In arrival order; bounded by `maxQueuedBytes`. */
  private readonly waiters = new Set<Waiter>()
  private waitingBytes = 0

  constructor(
    capacity: number,
    scheduleTimer: ScheduleTimer,
    {
      acquireTimeout = DEFAULT_ACQUIRE_TIMEOUT_MS,
      maxQueuedBytes = capacity * DEFAULT_QUEUE_FACTOR,
    }: QueueLimits = {},
  ) {
    this.capacity = capacity
    this.acquireTimeout = acquireTimeout
    this.maxQueuedBytes = maxQueuedBytes
    this.scheduleTimer = scheduleTimer
  }

  /**
   * Acquires the bytes, runs the work and releases them.
   * @returns undefined if the bytes could not be acquired
   */
  async runWithPermit<T>(bytes: number, work: () => Promise<T>): Promise<T | undefined> {
    if (!this.tryAcquire(bytes) && !(await this.acquire(bytes))) return undefined
    try {
      return await work()
    } finally {
      this.release(bytes)
    }
  }

  /** Releases previously acquired bytes. */
  release(bytes: number): void {
    this.usedBytes -= bytes
    this.grantWaiters()
  }

  /**
   * Acquires without waiting.
   * @returns true on success, in which case the caller must call `release`
   */
  tryAcquire(bytes: number): boolean {
    if (this.waiters.size > 0 || this.usedBytes + bytes > this.capacity) return false
    this.usedBytes += bytes
    return true
  }

  /** Whether the queue has space for a caller that needs this many bytes. */
  canQueue(bytes: number): boolean {
    return this.waitingBytes + bytes <= this.maxQueuedBytes
  }

  /**
   * Waits for capacity.
   * @returns true on success, in which case the caller must call `release`; false on timeout or if
   *   the queue is full
   */
  acquire(bytes: number): Promise<boolean> {
    if (this.tryAcquire(bytes)) return Promise.resolve(true)
    if (!this.canQueue(bytes)) return Promise.resolve(false)
    return new Promise((resolve) => {
      const waiter: Waiter = {
        bytes,
        resolve: (acquired) => {
          cancelTimer()
          this.waiters.delete(waiter)
          this.waitingBytes -= bytes
          resolve(acquired)
        },
      }
      const cancelTimer = this.scheduleTimer(this.acquireTimeout, () => {
        waiter.resolve(false)
        // A large waiter that timed out may have been blocking smaller ones behind it.
        this.grantWaiters()
      })
      this.waiters.add(waiter)
      this.waitingBytes += bytes
    })
  }

  private grantWaiters(): void {
    for (const waiter of this.waiters) {
      if (this.usedBytes + waiter.bytes > this.capacity) return
      this.usedBytes += waiter.bytes
      waiter.resolve(true)
    }
  }
}

/** The two memory limits for row requests. */
export interface RowSemaphores {
  /** Rows that are being read or written. */
  readonly inProgress: ByteSemaphore
  /** Rows that have been read but not yet consumed by the client. */
  readonly unconsumed: ByteSemaphore
}
