/** Measures the bytes that nodes send, including headers, in time windows. */
import type { Millis } from '../../../src/base/machine.js'

export interface Sender {
  readonly bytesSent: number
}

export interface TrafficWindow {
  /** The end of the window. */
  readonly at: Millis
  /** The mean bytes per second of the running nodes. */
  readonly mean: number
  /** The bytes per second of the busiest node. */
  readonly most: number
}

export class TrafficMeter {
  /** Bounded by the length of the run. */
  readonly windows: TrafficWindow[] = []
  /** What each node had sent before this window; bounded by the nodes of the world. */
  private readonly sentBefore = new Map<Sender, number>()
  private since: Millis = 0

  /**
   * Ends the current window and starts the next.
   * @param senders all nodes, because one that has stopped may have sent earlier in the window
   */
  closeWindow(senders: readonly Sender[], runningCount: number, now: Millis): void {
    const seconds = (now - this.since) / 1000
    if (seconds <= 0) return
    let sum = 0
    let most = 0
    for (const sender of senders) {
      const sent = sender.bytesSent - (this.sentBefore.get(sender) ?? 0)
      this.sentBefore.set(sender, sender.bytesSent)
      sum += sent
      most = Math.max(most, sent)
    }
    const mean = sum / Math.max(1, runningCount) / seconds
    this.windows.push({ at: now, mean, most: most / seconds })
    this.since = now
  }
}
