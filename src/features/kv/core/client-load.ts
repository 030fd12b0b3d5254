/** Estimates the recent rate of client requests, from which background work decides how far to yield. */
import type { Millis } from '../../../base/machine.ts'

/** The rate is an average over about this long, and is 0 after this long without a request. */
const WINDOW_MS: Millis = 500

export class ClientLoad {
  /** The number of requests at `countedAt`, of which older ones count less. */
  private count = 0
  private countedAt: Millis = 0

  recordRequests(count: number, now: Millis): void {
    this.count = this.getCount(now) + count
    this.countedAt = now
  }

  getRequestsPerMs(now: Millis): number {
    return this.getCount(now) / WINDOW_MS
  }

  private getCount(now: Millis): number {
    return this.count * Math.max(0, 1 - (now - this.countedAt) / WINDOW_MS)
  }
}
