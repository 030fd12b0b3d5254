/**
 * Limits the rows that a bulk load has in flight, like TCP's congestion window. An agent that is given
 * more rows than it can finish in time answers no probes meanwhile, and each row that times out then
 * needs a request of its own.
 */
import type { Millis } from '../../../../base/machine.ts'

export interface SendWindowLimits {
  /** The initial size, to which a late response resets the window. */
  readonly minRows: number
  readonly maxRows: number
  /** A response that takes longer is late. An earlier one grows the window by its rows. */
  readonly maxLatency: Millis
}

interface Waiter {
  readonly rows: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

export class SendWindow {
  private readonly limits: SendWindowLimits
  private size: number
  private rowsInFlight = 0
  /** In arrival order. */
  private readonly waiters: Waiter[] = []

  constructor(limits: SendWindowLimits) {
    this.limits = limits
    this.size = limits.minRows
  }

  /**
   * Sends a batch once the window has space for it. A failure ends the load, so it also fails the
   * batches that wait.
   * @param rows at most `minRows`
   */
  async sendBatch(rows: number, send: () => Promise<void>): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      this.waiters.push({ rows, resolve, reject })
      this.admitWaiters()
    })
    try {
      await send()
    } catch (error) {
      for (const { reject } of this.waiters.splice(0)) reject(error)
      throw error
    } finally {
      this.rowsInFlight -= rows
      this.admitWaiters()
    }
  }

  /** Makes the first request of a batch, and adjusts the window to its latency. */
  async measure<T>(rows: number, request: () => Promise<T>): Promise<T> {
    const { minRows, maxRows, maxLatency } = this.limits
    const sentAt = performance.now()
    try {
      return await request()
    } finally {
      const isLate = performance.now() - sentAt > maxLatency
      this.size = isLate ? minRows : Math.min(maxRows, this.size + rows)
    }
  }

  private admitWaiters(): void {
    for (const { rows, resolve } of [...this.waiters]) {
      if (this.rowsInFlight + rows > this.size) return
      this.waiters.shift()
      this.rowsInFlight += rows
      resolve()
    }
  }
}
