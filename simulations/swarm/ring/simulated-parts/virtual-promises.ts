/**
 * Runs async code in virtual time. After each step the microtask queue is drained before the next
 * event, and the resulting calls into the node happen at the same virtual time. The order is
 * deterministic for a given seed.
 */
import { nextTick } from 'node:process'

export class VirtualPromises {
  /** One per host, in the order of their steps; bounded by the hosts. */
  private pendingFlushes: { readonly host: string; readonly flush: () => void }[] = []
  private hasDrained = false

  /**
   * Marks a host as having async code that can resume.
   * @param flush runs the host's deferred actions afterwards
   */
  markRunnable(host: string, flush: () => void): void {
    if (this.pendingFlushes.every((pending) => pending.host !== host))
      this.pendingFlushes.push({ host, flush })
  }

  /**
   * Runs all async code until it blocks.
   * @returns undefined if there is nothing to run
   */
  drain(): Promise<void> | undefined {
    return this.pendingFlushes.length === 0 ? undefined : this.drainAll()
  }

  private async drainAll(): Promise<void> {
    // A run may start from an event, after which Node.js would run the tick before the microtasks.
    // Every later call follows an `await`.
    if (!this.hasDrained) await Promise.resolve()
    this.hasDrained = true
    while (this.pendingFlushes.length > 0) {
      const all = this.pendingFlushes
      this.pendingFlushes = []
      // Node.js runs this callback once the microtask queue is empty.
      await new Promise<void>((resolve) => {
        nextTick(resolve)
      })
      for (const { flush } of all) flush()
    }
  }
}
