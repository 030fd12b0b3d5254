/**
 * Estimates how much of a test run is done, from the elapsed times in the table of costs. A count of
 * files would hardly move for half of the run, because the longest files start first.
 */
import type { Costs } from './cost-table.ts'

/** The table rounds the shortest times to zero. */
const MIN_SECONDS = 0.05
const UNMEASURED_SECONDS = 1

export class Progress {
  #costs
  #remaining
  #totalSeconds

  /** @param files all files of the run, relative to the project */
  constructor(files: readonly string[], costs: Costs) {
    this.#costs = costs
    this.#remaining = new Set(files)
    this.#totalSeconds = this.#getRemainingSeconds()
  }

  /** From 0 to 1. */
  get share() {
    return 1 - this.#getRemainingSeconds() / this.#totalSeconds
  }

  finish(file: string) {
    this.#remaining.delete(file)
  }

  #getRemainingSeconds() {
    return [...this.#remaining]
      .map((file) => this.#costs.get(file) ?? UNMEASURED_SECONDS)
      .reduce((sum, seconds) => sum + Math.max(seconds, MIN_SECONDS), 0)
  }
}
