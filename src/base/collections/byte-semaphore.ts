/**
 * A semaphore that limits the bytes of work in flight. Callers wait for capacity in FIFO order. A
 * caller is rejected if the queue is full, or if it waits too long or can be expected to.
 */
import type { Millis } from '../machine.ts'
import type { ScheduleTimer } from '../timers.ts'

/** Matches the default timeout of a client operation. */
const DEFAULT_ACQUIRE_TIMEOUT_MS: Millis = 2000
/** The default limit on queued bytes, as a multiple of the capacity. */
const DEFAULT_QUEUE_FACTOR = 4

interface QueueLimits {
  readonly acquireTimeout?: Millis
  readonly maxQueuedBytes?: number
  /** Lets the semaphore time the work of `runWithPermit`, and so predict a caller's wait. */
  readonly now?: () => Millis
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
  private readonly now: () => Millis
  /** How long the last `capacity` bytes or so were held, and so how long it takes to free as many. */
  private holdTime: Millis = 0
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
      now = () => 0,
    }: QueueLimits = {},
  ) {
    this.capacity = capacity
    this.acquireTimeout = acquireTimeout
    this.maxQueuedBytes = maxQueuedBytes
    this.scheduleTimer = scheduleTimer
    this.now = now
  }

  /**
   * Acquires the bytes, runs the work and releases them.
   * @returns undefined if the bytes could not be acquired
   */
  async runWithPermit<T>(bytes: number, work: () => Promise<T>): Promise<T | undefined> {
    if (!this.tryAcquire(bytes) && !(await this.acquire(bytes))) return undefined
    const acquiredAt = this.now()
    try {
      return await work()
    } finally {
      if (bytes > 0)
        this.holdTime += (this.now() - acquiredAt - this.holdTime) * (bytes / this.capacity)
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

  /** Whether the queue has space for a caller that needs this many bytes, and would serve it in time. */
  canQueue(bytes: number): boolean {
    const missingBytes = this.usedBytes + this.waitingBytes + bytes - this.capacity
    const isLate = missingBytes * this.holdTime > this.capacity * this.acquireTimeout
    return !isLate && this.waitingBytes + bytes <= this.maxQueuedBytes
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
