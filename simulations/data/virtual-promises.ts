/**
 * Runs async code in virtual time. After each step the microtask queue is drained before the next
 * event, and the resulting calls into the node happen at the same virtual time. The order is
 * deterministic for a given seed.
 */
import { nextTick } from 'node:process'

export class VirtualPromises {
  /** By host, in the order of their steps; bounded by the hosts. */
  private readonly stirred = new Map<string, () => void>()

  /**
   * Marks a host as having async code that can resume.
   * @param flush runs the host's deferred actions afterwards
   */
  stir(host: string, flush: () => void): void {
    this.stirred.set(host, flush)
  }

  /**
   * Runs all async code until it blocks.
   * @returns undefined if there is nothing to run
   */
  settle(): Promise<void> | undefined {
    return this.stirred.size === 0 ? undefined : this.settled()
  }

  private async settled(): Promise<void> {
    while (this.stirred.size > 0) {
      const all = [...this.stirred.values()]
      this.stirred.clear()
      // Node.js runs this callback once the microtask queue is empty.
      await new Promise<void>((resolve) => {
        nextTick(resolve)
      })
      for (const flush of all) flush()
    }
  }
}
