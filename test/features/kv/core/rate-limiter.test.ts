/** Tests the rate limiter and the time slicer, which throttle streaming and repair. */
import { describe, expect, test } from '@jest/globals'
import { ClientLoad } from '../../../../src/features/kv/core/client-load.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { TimeSlicer } from '../../../../src/features/kv/core/time-slicer.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'
import { ManualClock } from './manual-clock.ts'

const MIB = 2 ** 20
const BATCH_BYTES = 240 * 1024
const WARM_UP_MS = 3000
const MEASURED_MS = 4000

interface Situation {
  /** How long the event loop is paused, and how often. */
  readonly pause: readonly [forMs: number, everyMs: number]
  readonly requestsPerSecond: number
  readonly limitMib?: number
  readonly ranges?: number
}

/** Streams several ranges beside clients, and returns the share of the limit that they reach. */
async function measureShare(situation: Situation): Promise<number> {
  const { pause, requestsPerSecond, limitMib = 32, ranges = 4 } = situation
  const [forMs, everyMs] = pause
  const time = new VirtualTime()
  const afterPause = (at: number): number => Math.max(at, at - (at % everyMs) + forMs)
  const clock = {
    now: () => time.now,
    sleep: (ms: number) => time.clock().sleep(afterPause(time.now + ms) - time.now),
  }
  const load = new ClientLoad()
  let nextRequestAt = requestsPerSecond > 0 ? 0 : Infinity
  const limiter = new AdaptiveRateLimiter(limitMib * MIB, clock, () => {
    for (; afterPause(nextRequestAt) < time.now; nextRequestAt += 1000 / requestsPerSecond)
      load.recordRequests(1, afterPause(nextRequestAt))
    return load.getRequestsPerMs(time.now)
  })
  let sentBytes = 0
  const stream = async (): Promise<void> => {
    for (; ; sentBytes += BATCH_BYTES) await limiter.acquire(BATCH_BYTES)
  }
  for (let range = 0; range < ranges; range++) void stream()
  await time.until(() => false, WARM_UP_MS)
  sentBytes = 0
  await time.until(() => false, WARM_UP_MS + MEASURED_MS)
  return sentBytes / ((limitMib * MIB * MEASURED_MS) / 1000)
}

describe('the rate limiter', () => {
  test('limits concurrent callers to the shared rate', async () => {
    const time = new ManualClock()
    const limiter = new AdaptiveRateLimiter(1_000_000, time)
    await Promise.all(Array.from({ length: 10 }, () => limiter.acquire(10_000)))
    expect(time.now()).toBe(90)
  })

  test('applies a new rate immediately', async () => {
    const time = new ManualClock()
    const limiter = new AdaptiveRateLimiter(1_000_000, time)
    await limiter.acquire(10_000)
    limiter.setRate(100_000)
    await limiter.acquire(10_000)
    await limiter.acquire(10_000)
    expect(time.now()).toBe(110)
  })

  test('slows down while clients are active and the event loop lags, then recovers', async () => {
    const time = new ManualClock()
    let busy = true
    const limiter = new AdaptiveRateLimiter(1_000_000, time, () => (busy ? 2 : 0))
    const measureAcquires = async (count: number): Promise<number> => {
      const startedAt = time.now()
      for (let i = 0; i < count; i++) await limiter.acquire(10_000)
      return time.now() - startedAt
    }
    expect(await measureAcquires(100)).toBeCloseTo(990, 0)
    time.wakeDelayMs = 20
    await measureAcquires(10)
    // The rate bottoms out at 1/16, so each 10 ms of budget takes 160 ms.
    expect(await measureAcquires(10)).toBeCloseTo(1600, -2)
    time.wakeDelayMs = 0
    await measureAcquires(40)
    expect(await measureAcquires(100)).toBeCloseTo(1000, -1)
    time.wakeDelayMs = 20
    busy = false
    expect(await measureAcquires(10)).toBeLessThan(400)
  })
})

describe('beside clients, the rate limiter', () => {
  test.each([10, 25, 40])(
    'hardly slows down for one request a second, with pauses of %i ms',
    async (ms) => {
      expect(await measureShare({ pause: [ms, 200], requestsPerSecond: 1 })).toBeGreaterThan(0.85)
    },
  )

  test('yields more as the clients send more', async () => {
    const shares: number[] = []
    for (const requestsPerSecond of [0, 1, 10, 300])
      shares.push(await measureShare({ pause: [30, 500], requestsPerSecond }))
    expect(shares).toEqual(shares.toSorted((a, b) => b - a))
    expect(shares[2]).toBeGreaterThan(0.6)
    expect(shares[3]).toBeLessThan(0.35)
  })

  test('counts a pause once, however many ranges it delays', async () => {
    const situation = { pause: [40, 500], requestsPerSecond: 4 } as const
    const alone = await measureShare({ ...situation, ranges: 1 })
    expect(await measureShare({ ...situation, ranges: 16 })).toBeGreaterThan(0.9 * alone)
  })

  test.each([32, 256])('stays low under a CPU quota, at a limit of %i MiB/s', async (limitMib) => {
    const share = await measureShare({ pause: [50, 100], requestsPerSecond: 200, limitMib })
    expect(share).toBeLessThan(0.15)
  })
})

describe('the time slicer', () => {
  test('leaves most of the time to clients while rows are compared', async () => {
    const time = new ManualClock()
    let busy = true
    const slicer = new TimeSlicer(time, () => busy)
    const items = Array.from({ length: 40 }, (_, i) => i)
    const work = (): Promise<void> => slicer.forEach(items, () => time.advance(0.5))
    await work()
    expect(time.now()).toBe(200)
    // Two concurrent jobs share the same time budget.
    await Promise.all([work(), work()])
    expect(time.now()).toBeGreaterThan(200 + 9 * 40)
    busy = false
    const startedAt = time.now()
    await work()
    expect(time.now() - startedAt).toBe(20)
  })
})

describe('after pauses have taken it to its lowest rate, the rate limiter', () => {
  /** At the full rate, each batch takes a millisecond. */
  async function slowDown() {
    const time = new ManualClock()
    const clients = { requestsPerMs: 2 }
    const limiter = new AdaptiveRateLimiter(100_000_000, time, () => clients.requestsPerMs)
    const send = async (batches: number): Promise<number> => {
      const startedAt = time.now()
      for (let i = 0; i < batches; i++) await limiter.acquire(100_000)
      return time.now() - startedAt
    }
    time.wakeDelayMs = 20
    await send(10)
    time.wakeDelayMs = 0
    return { clients, send }
  }

  test('does not recover faster because its timers are short', async () => {
    const { send } = await slowDown()
    await send(35)
    expect(await send(10)).toBeGreaterThan(15)
  })

  test('has its full rate as soon as the clients are gone', async () => {
    const { clients, send } = await slowDown()
    clients.requestsPerMs = 0
    await send(3)
    expect(await send(10)).toBeCloseTo(10, 0)
  })
})
