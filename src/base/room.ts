/**
 * A semaphore that limits the bytes of work in flight. Callers wait for capacity in FIFO order. A
 * caller is rejected if it waits too long or if the queue is full.
 */
import type { Millis } from './machine.js'
import type { After } from './timers.js'

/** Matches the default timeout of a client operation. */
const PATIENCE: Millis = 2000
/** Maximum queued bytes, as a multiple of the capacity. */
const QUEUE = 4

interface Waiting {
  readonly bytes: number
  readonly answer: (isIn: boolean) => void
}

export class Room {
  private readonly size: number
  private readonly patience: Millis
  private readonly after: After
  /** Bytes currently acquired. */
  private taken = 0
  /** In arrival order; bounded by `QUEUE`. */
  private readonly waiting = new Set<Waiting>()
  private waitingBytes = 0

  constructor(size: number, after: After, patience = PATIENCE) {
    this.size = size
    this.patience = patience
    this.after = after
  }

  /**
   * Acquires the bytes, runs the work and releases them.
   * @returns undefined if the bytes could not be acquired
   */
  async within<T>(bytes: number, work: () => Promise<T>): Promise<T | undefined> {
    if (!this.admits(bytes) && !(await this.enter(bytes))) return undefined
    try {
      return await work()
    } finally {
      this.leave(bytes)
    }
  }

  /** Releases previously acquired bytes. */
  leave(bytes: number): void {
    this.taken -= bytes
    this.admit()
  }

  /**
   * Acquires without waiting.
   * @returns true on success, in which case the caller must call `leave`
   */
  admits(bytes: number): boolean {
    if (this.waiting.size > 0 || this.taken + bytes > this.size) return false
    this.taken += bytes
    return true
  }

  /**
   * Waits for capacity.
   * @returns true on success, in which case the caller must call `leave`; false on timeout or if
   *   the queue is full
   */
  enter(bytes: number): Promise<boolean> {
    if (this.admits(bytes)) return Promise.resolve(true)
    if (this.waitingBytes + bytes > this.size * QUEUE) return Promise.resolve(false)
    return new Promise((resolve) => {
      const waiting: Waiting = {
        bytes,
        answer: (isIn) => {
          forget()
          this.waiting.delete(waiting)
          this.waitingBytes -= bytes
          resolve(isIn)
        },
      }
      const forget = this.after(this.patience, () => {
        waiting.answer(false)
        // A large waiter that timed out may have been blocking smaller ones behind it.
        this.admit()
      })
      this.waiting.add(waiting)
      this.waitingBytes += bytes
    })
  }

  private admit(): void {
    for (const waiting of this.waiting) {
      if (this.taken + waiting.bytes > this.size) return
      this.taken += waiting.bytes
      waiting.answer(true)
    }
  }
}

/** The two memory limits for row requests. */
export interface Rooms {
  /** Rows that are being read or written. */
  readonly work: Room
  /** Rows that have been read but not yet consumed by the client. */
  readonly untaken: Room
}
