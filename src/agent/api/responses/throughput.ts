/**
 * Counts and latencies of row requests: the last ten minutes for the dashboard and `murmur kv latency`,
 * and totals since startup for Prometheus. Old time slots are cleared lazily, so no timer is needed.
 */
import type { Millis } from '../../../base/machine.ts'

export type RowRequestKind = 'read' | 'write'

const SLOT_MS: Millis = 10_000
/** Ten minutes in total. */
const SLOT_COUNT = 60
export const RECENT_SECONDS = (SLOT_COUNT * SLOT_MS) / 1000

/**
 * Upper bounds of the latency buckets: 1 and 1.5 times each power of two, so the error is at most a
 * third.
 */
export const LATENCY_BUCKETS_MS: readonly Millis[] = Array.from(
  { length: 28 },
  (_, i) => (1 << Math.floor(i / 2)) * (i % 2 === 0 ? 0.5 : 0.75),
)

interface Series {
  /**
   * Request counts by slot and latency bucket. The last bucket counts requests above all bounds.
   */
  readonly buckets: Uint32Array[]
  /** Request counts by latency bucket since startup. */
  readonly totalCounts: number[]
  /** The sum of all latencies since startup. */
  seconds: number
}

/**
 * The error codes that show a problem of the cluster rather than of the request. Their series exist
 * from the start, because Prometheus cannot see the increase with which a series first appears.
 */
export const ROW_FAILURE_CODES: readonly string[] = [
  'kv.unavailable',
  'kv.refused',
  'kv.timeout',
  'kv.lost',
  'kv.busy',
]

export class Throughput {
  /** The number of results since startup, by `ok` or error code. */
  readonly outcomes = new Map<string, number>(
    ['ok', ...ROW_FAILURE_CODES].map((outcome) => [outcome, 0]),
  )
  private readonly series: Readonly<Record<RowRequestKind, Series>> = {
    read: createSeries(),
    write: createSeries(),
  }
  /** The failed rows in each slot, for each of `ROW_FAILURE_CODES`. */
  private readonly failures = new Map(
    ROW_FAILURE_CODES.map((code) => [code, new Uint32Array(SLOT_COUNT)]),
  )
  private readonly now: () => Millis
  /** The newest slot used, numbered from the clock's zero. */
  private newestSlot = 0

  /** @param now a monotonic clock */
  constructor(now = () => performance.now()) {
    this.now = now
  }

  /** Records the completion of a request that began at `start`. */
  recordRequest(kind: RowRequestKind, start: Millis): void {
    const now = this.now()
    const slot = this.advanceSlots(now)
    const { buckets, totalCounts } = this.series[kind]
    const index = LATENCY_BUCKETS_MS.findIndex((bound) => now - start <= bound)
    const bucket = index === -1 ? LATENCY_BUCKETS_MS.length : index
    const slotBuckets = (buckets[slot] ??= new Uint32Array(LATENCY_BUCKETS_MS.length + 1))
    slotBuckets[bucket] = (slotBuckets[bucket] ?? 0) + 1
    totalCounts[bucket] = (totalCounts[bucket] ?? 0) + 1
    this.series[kind].seconds += (now - start) / 1000
  }

  /** Counts the result of one row, or the rejection of a whole request. */
  recordOutcome(errorCode = 'ok'): void {
    this.outcomes.set(errorCode, (this.outcomes.get(errorCode) ?? 0) + 1)
    const slots = this.failures.get(errorCode)
    if (slots === undefined) return
    const slot = this.advanceSlots(this.now())
    slots[slot] = (slots[slot] ?? 0) + 1
  }

  /** Returns the last ten minutes as a whole. `failures` has the codes that occurred, with their counts. */
  summarize() {
    this.advanceSlots(this.now())
    const summarize = (kind: RowRequestKind) => {
      const sum = addSlots(this.series[kind])
      return {
        requests: sum.reduce((a, b) => a + b),
        medianMs: estimateQuantile(sum, 0.5),
        p95Ms: estimateQuantile(sum, 0.95),
        p99Ms: estimateQuantile(sum, 0.99),
      }
    }
    const failures = [...this.failures]
      .map(([code, slots]) => [code, slots.reduce((a, b) => a + b)] as const)
      .filter(([, count]) => count > 0)
    return { reads: summarize('read'), writes: summarize('write'), failures }
  }

  /** Returns the last ten minutes, oldest slot first. The last slot is still being filled. */
  getRecent() {
    const slot = this.advanceSlots(this.now())
    const summarize = (kind: RowRequestKind) => {
      const { buckets } = this.series[kind]
      const sum = addSlots(this.series[kind])
      return {
        counts: Array.from(
          { length: SLOT_COUNT },
          (_, i) => buckets[(slot + 1 + i) % SLOT_COUNT]?.reduce((a, b) => a + b, 0) ?? 0,
        ),
        medianMs: estimateQuantile(sum, 0.5),
        p99Ms: estimateQuantile(sum, 0.99),
      }
    }
    return { slotSeconds: SLOT_MS / 1000, reads: summarize('read'), writes: summarize('write') }
  }

  /** Returns a cumulative histogram since startup for each kind of request. */
  getTotals(): readonly {
    kind: RowRequestKind
    /** For each of `LATENCY_BUCKETS_MS`, the number of requests that took at most that long. */
    atMost: readonly number[]
    count: number
    seconds: number
  }[] {
    return (['read', 'write'] as const).map((kind) => {
      const { totalCounts, seconds } = this.series[kind]
      let count = 0
      const sums = totalCounts.map((each) => (count += each))
      return { kind, atMost: sums.slice(0, LATENCY_BUCKETS_MS.length), count, seconds }
    })
  }

  /**
   * Clears the slots that have expired since the last call.
   * @returns the index of the current slot
   */
  private advanceSlots(now: Millis): number {
    const current = Math.floor(now / SLOT_MS)
    for (let i = Math.max(this.newestSlot + 1, current - SLOT_COUNT + 1); i <= current; i++) {
      for (const { buckets } of Object.values(this.series)) buckets[i % SLOT_COUNT]?.fill(0)
      for (const slots of this.failures.values()) slots[i % SLOT_COUNT] = 0
    }
    this.newestSlot = current
    return current % SLOT_COUNT
  }
}

/** Returns the recent requests by latency bucket. */
function addSlots({ buckets }: Series): number[] {
  return Array.from({ length: LATENCY_BUCKETS_MS.length + 1 }, (_, i) =>
    buckets.reduce((total, each) => total + (each[i] ?? 0), 0),
  )
}

function createSeries(): Series {
  return {
    buckets: [],
    totalCounts: Array.from({ length: LATENCY_BUCKETS_MS.length + 1 }, () => 0),
    seconds: 0,
  }
}

/**
 * Interpolates within a bucket, like `histogram_quantile` in Prometheus. Returns null if there are
 * no samples.
 */
function estimateQuantile(buckets: readonly number[], fraction: number): Millis | null {
  const count = buckets.reduce((a, b) => a + b, 0)
  if (count === 0) return null
  let cumulative = 0
  const i = buckets.findIndex((each) => (cumulative += each) >= count * fraction)
  const inBucket = buckets[i] ?? 0
  const lower = LATENCY_BUCKETS_MS[i - 1] ?? 0
  const upper = LATENCY_BUCKETS_MS[i] ?? LATENCY_BUCKETS_MS.at(-1) ?? 0
  return (
    Math.round(
      (lower + ((upper - lower) * (count * fraction - (cumulative - inBucket))) / inBucket) * 100,
    ) / 100
  )
}
