import { expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { SuspendCounter } from '../../src/base/suspend-counter.ts'

const MONTH_MS = 30 * 24 * 3_600_000

/** A Linux host, whose uptime is rounded down to `resolution`. */
function createHost(resolution: number, bootedAgoMs: number) {
  const clocks = { monotonic: 0, suspended: 0, wallSteps: 0, uptimeShift: 0 }
  const host = {
    ...clocks,
    resolution,
    source: 'first',
    uptimeReads: 0,
    beforeRead: (): unknown => undefined,
  }
  const counter = new SuspendCounter(() => {
    host.beforeRead()
    host.uptimeReads++
    const uptime = bootedAgoMs + host.uptimeShift + host.monotonic + host.suspended
    const lead = uptime - (uptime % host.resolution) - host.monotonic
    return { lead, resolution: host.resolution, source: host.source }
  })
  const count = (): number =>
    counter.count(host.monotonic, host.monotonic + host.suspended + host.wallSteps)
  count()
  return { host, count }
}

const resolutions = fc.constantFrom(10, 1000)
const duration = fc.oneof(fc.nat(30), fc.nat(3000), fc.nat(MONTH_MS))
const wallStep = fc.tuple(duration, fc.constantFrom(-1, 1)).map(([size, sign]) => size * sign)

test('the count never decreases, and its error does not grow with the number of suspends', async () => {
  const step = fc.oneof(
    fc.record({ field: fc.constantFrom('monotonic' as const, 'suspended' as const), by: duration }),
    fc.record({ field: fc.constant('wallSteps' as const), by: wallStep }),
  )
  const steps = fc.array(step, { maxLength: 200, size: 'max' })
  const property = fc.property(resolutions, fc.nat(), steps, (resolution, bootedAgoMs, all) => {
    const { host, count } = createHost(resolution, bootedAgoMs)
    let previous = 0
    const rises: number[] = []
    const errors: number[] = []
    for (const { field, by } of all) {
      host[field] += by
      const counted = count()
      rises.push(counted - previous)
      errors.push(counted - host.suspended)
      previous = counted
    }
    expect(Math.min(...rises)).toBeGreaterThanOrEqual(0)
    expect(Math.max(...errors)).toBeLessThanOrEqual(resolution)
    expect(Math.min(...errors)).toBeGreaterThanOrEqual(-2 * resolution - 20)
  })
  await fc.assert(property, { seed: 1, numRuns: 50 })
})

test('steps of the wall clock alone count as no time at all', async () => {
  const steps = fc.array(fc.tuple(duration, wallStep))
  const property = fc.property(resolutions, fc.nat(), steps, (resolution, bootedAgoMs, all) => {
    const { host, count } = createHost(resolution, bootedAgoMs)
    for (const [runMs, stepMs] of all) {
      host.monotonic += runMs
      host.wallSteps += stepMs
      expect(count()).toBe(0)
    }
  })
  await fc.assert(property, { seed: 1 })
})

test('a suspend counts in full, even if the wall clock is set before the next reading', async () => {
  const steps = fc.array(fc.tuple(duration, duration, wallStep))
  const property = fc.property(resolutions, fc.nat(), steps, (resolution, bootedAgoMs, all) => {
    const { host, count } = createHost(resolution, bootedAgoMs)
    // A step that cancels the suspend leaves what a change of the uptime's source leaves.
    const visible = all.filter(([, suspendMs, stepMs]) => Math.abs(suspendMs + stepMs) >= 20)
    for (const [runMs, suspendMs, stepMs] of visible) {
      host.monotonic += runMs
      host.suspended += suspendMs
      host.wallSteps += stepMs
      expect(host.suspended - count()).toBeLessThanOrEqual(2 * resolution)
    }
  })
  await fc.assert(property, { seed: 1 })
})

test('a suspend counts if it begins between the readings of the wall clock and the uptime', () => {
  const { host, count } = createHost(10, 0)
  host.monotonic += 60_000
  host.beforeRead = () => (host.suspended = 5000)
  count()
  expect(count()).toBe(5000)
})

test.each([MONTH_MS, -MONTH_MS])('an uptime that jumps by %d ms counts as no suspend', (shift) => {
  const { host, count } = createHost(10, 2 * MONTH_MS)
  host.uptimeShift = shift
  for (; host.monotonic < 1200; host.monotonic += 100) expect(count()).toBe(0)
  host.wallSteps += 50
  expect(count()).toBe(0)
  host.suspended += 5000
  expect(count()).toBe(5000)
})

test('a change of the source counts as no more than the wall clock steps with it', async () => {
  // Smaller steps add up until they are noticed.
  const noticedStep = wallStep.filter((stepMs) => Math.abs(stepMs) >= 10)
  const steps = fc.array(fc.tuple(duration, noticedStep))
  const property = fc.property(fc.nat(), wallStep, steps, (bootedAgoMs, shiftMs, all) => {
    const { host, count } = createHost(10, MONTH_MS + bootedAgoMs)
    for (const [runMs, stepMs] of all) {
      const before = count()
      const isCoarse = host.resolution === 10
      host.monotonic += runMs
      host.source = isCoarse ? 'second' : 'first'
      host.resolution = isCoarse ? 1000 : 10
      host.uptimeShift = isCoarse ? shiftMs : 0
      host.wallSteps += stepMs
      expect(count() - before).toBeLessThanOrEqual(Math.max(0, stepMs))
    }
  })
  await fc.assert(property, { seed: 1 })
})

test('a suspend counts if the source changes with it, in either direction', () => {
  const { host, count } = createHost(10, 0)
  Object.assign(host, { source: 'second', uptimeShift: MONTH_MS, suspended: 5000 })
  expect(count()).toBe(5000)
  Object.assign(host, { source: 'first', uptimeShift: 0, suspended: 65_000 })
  expect(count()).toBe(65_000)
})

test('without a suspend or a step of the wall clock, the uptime is read once per second', () => {
  const { host, count } = createHost(10, 0)
  const readsAtStart = host.uptimeReads
  for (; host.monotonic <= 60_000; host.monotonic++) count()
  expect(host.uptimeReads - readsAtStart).toBe(60)
})

test('a suspend counts on the return to a source that was read only at the start', () => {
  let reading = { lead: 0, resolution: 10, source: 'first' }
  const counter = new SuspendCounter(() => reading)
  reading = { lead: MONTH_MS, resolution: 1000, source: 'second' }
  expect(counter.count(0, 0)).toBe(0)
  reading = { lead: 5000, resolution: 10, source: 'first' }
  expect(counter.count(0, 5000)).toBe(5000)
})
