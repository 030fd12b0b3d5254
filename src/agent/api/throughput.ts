/**
 * Counts and latencies of row requests: the last ten minutes for the dashboard, and totals since
 * startup for Prometheus. Old time slots are cleared lazily, so no timer is needed.
 */
import type { Millis } from '../../base/machine.js'

export type Kind = 'read' | 'write'

const SLOT: Millis = 10_000
/** Ten minutes in total. */
const SLOTS = 60

/**
 * Upper bounds of the latency buckets: 1 and 1.5 times each power of two, so the error is at most a
 * third.
 */
export const BOUNDS: readonly Millis[] = Array.from(
  { length: 28 },
  (_, i) => (1 << Math.floor(i / 2)) * (i % 2 === 0 ? 0.5 : 0.75),
)

interface Series {
  /**
   * Request counts by slot and latency bucket. The last bucket counts requests above all bounds.
   */
  readonly buckets: Uint32Array[]
  /** Request counts by latency bucket since startup. */
  readonly all: number[]
  seconds: number
}

export class Throughput {
  private readonly series: Readonly<Record<Kind, Series>> = { read: empty(), write: empty() }
  private readonly now: () => Millis
  /** The newest slot used, numbered from the clock's zero. */
  private newest = 0

  /** @param now a monotonic clock */
  constructor(now = () => performance.now()) {
    this.now = now
  }

  /** Records the completion of a request that began at `from`. */
  answered(kind: Kind, from: Millis): void {
    const now = this.now()
    const slot = this.turn(now)
    const { buckets, all } = this.series[kind]
    const found = BOUNDS.findIndex((bound) => now - from <= bound)
    const bucket = found === -1 ? BOUNDS.length : found
    const own = (buckets[slot] ??= new Uint32Array(BOUNDS.length + 1))
    own[bucket] = (own[bucket] ?? 0) + 1
    all[bucket] = (all[bucket] ?? 0) + 1
    this.series[kind].seconds += (now - from) / 1000
  }

  /** Returns the last ten minutes, oldest slot first. The last slot is still being filled. */
  recent() {
    const slot = this.turn(this.now())
    const of = (kind: Kind) => {
      const { buckets } = this.series[kind]
      const sum = Array.from({ length: BOUNDS.length + 1 }, (_, i) =>
        buckets.reduce((total, each) => total + (each[i] ?? 0), 0),
      )
      return {
        counts: Array.from(
          { length: SLOTS },
          (_, i) => buckets[(slot + 1 + i) % SLOTS]?.reduce((a, b) => a + b, 0) ?? 0,
        ),
        medianMs: quantile(sum, 0.5),
        p99Ms: quantile(sum, 0.99),
      }
    }
    return { slotSeconds: SLOT / 1000, reads: of('read'), writes: of('write') }
  }

  /** Returns a cumulative histogram since startup for each kind of request. */
  totals(): readonly { kind: Kind; atMost: readonly number[]; count: number; seconds: number }[] {
    return (['read', 'write'] as const).map((kind) => {
      const { all, seconds } = this.series[kind]
      let count = 0
      const sums = all.map((each) => (count += each))
      return { kind, atMost: sums.slice(0, BOUNDS.length), count, seconds }
    })
  }

  /**
   * Clears the slots that have expired since the last call.
   * @returns the index of the current slot
   */
  private turn(now: Millis): number {
    const current = Math.floor(now / SLOT)
    for (let i = Math.max(this.newest + 1, current - SLOTS + 1); i <= current; i++)
      for (const { buckets } of Object.values(this.series)) buckets[i % SLOTS]?.fill(0)
    this.newest = current
    return current % SLOTS
  }
}

function empty(): Series {
  return { buckets: [], all: Array.from({ length: BOUNDS.length + 1 }, () => 0), seconds: 0 }
}

/**
 * Interpolates within a bucket, like `histogram_quantile` in Prometheus. Returns null if there are
 * no samples.
 */
function quantile(buckets: readonly number[], part: number): Millis | null {
  const count = buckets.reduce((a, b) => a + b, 0)
  if (count === 0) return null
  let before = 0
  const i = buckets.findIndex((each) => (before += each) >= count * part)
  const own = buckets[i] ?? 0
  const [from, to] = [BOUNDS[i - 1] ?? 0, BOUNDS[i] ?? BOUNDS.at(-1) ?? 0]
  return Math.round((from + ((to - from) * (count * part - (before - own))) / own) * 100) / 100
}
