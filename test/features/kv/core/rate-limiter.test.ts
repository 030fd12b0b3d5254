/** Tests the rate limiter and the time slicer, which throttle streaming and repair. */
import { describe, expect, test } from '@jest/globals'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.js'
import { TimeSlicer } from '../../../../src/features/kv/core/time-slicer.js'
import { ManualClock } from './manual-clock.js'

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
    const limiter = new AdaptiveRateLimiter(1_000_000, time, () => busy)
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
