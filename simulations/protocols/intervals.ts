/**
 * The sampling window of an accrual detector. Every node has one per peer, so unlike the window of
 * murmur's detector it allocates memory only as it fills.
 */
import type { Millis } from '../../src/base/machine.ts'

export class HeartbeatIntervals {
  private readonly size: number
  /** A ring buffer once it is full; bounded by `size`. */
  private readonly samples: Millis[] = []
  private added = 0
  private sum = 0
  private squares = 0

  constructor(size: number) {
    this.size = size
  }

  add(interval: Millis): void {
    const index = this.added++ % this.size
    const evicted = this.samples[index] ?? 0
    this.samples[index] = interval
    this.sum += interval - evicted
    this.squares += interval * interval - evicted * evicted
  }

  get count(): number {
    return this.samples.length
  }

  get mean(): Millis {
    return this.sum / this.count
  }

  get deviation(): Millis {
    const { mean } = this
    return Math.sqrt(Math.max(0, this.squares / this.count - mean * mean))
  }
}
