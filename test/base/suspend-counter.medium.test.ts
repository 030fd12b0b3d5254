import { expect, test } from '@jest/globals'
import fc from 'fast-check'
import { SuspendCounter } from '../../src/base/suspend-counter.js'

const MONTH_MS = 30 * 24 * 3_600_000

/** A Linux host, whose uptime is rounded down to `resolution`. */
function createHost(resolution: number, bootedAgoMs: number) {
  const host = { monotonic: 0, suspended: 0, wallSteps: 0, uptimeReads: 0, uptimeShift: 0 }
  const counter = new SuspendCounter(() => {
    host.uptimeReads++
    const uptime = bootedAgoMs + host.uptimeShift + host.monotonic + host.suspended
    return { lead: uptime - (uptime % resolution) - host.monotonic, resolution }
  })
  const count = (): number =>
    counter.count(host.monotonic, host.monotonic + host.suspended + host.wallSteps)
  count()
  return { host, count }
}

const resolutions = fc.constantFrom(10, 1000)
const duration = fc.oneof(fc.nat(30), fc.nat(3000), fc.nat(MONTH_MS))
const wallStep = fc.tuple(duration, fc.constantFrom(-1, 1)).map(([size, sign]) => size * sign)

test('the count never decreases, and its error does not grow with the number of suspends', () => {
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
  fc.assert(property, { seed: 1, numRuns: 50 })
})

test('steps of the wall clock alone count as no time at all', () => {
  const steps = fc.array(fc.tuple(duration, wallStep))
  const property = fc.property(resolutions, fc.nat(), steps, (resolution, bootedAgoMs, all) => {
    const { host, count } = createHost(resolution, bootedAgoMs)
    for (const [runMs, stepMs] of all) {
      host.monotonic += runMs
      host.wallSteps += stepMs
      expect(count()).toBe(0)
    }
  })
  fc.assert(property, { seed: 1 })
})

test.each([MONTH_MS, -MONTH_MS])('an uptime that jumps by %d ms counts as no suspend', (shift) => {
  const { host, count } = createHost(10, 2 * MONTH_MS)
  host.uptimeShift = shift
  host.wallSteps += 50
  const counted = count()
  expect(counted).toBeLessThanOrEqual(50)
  host.suspended += 5000
  expect(count()).toBe(counted + 5000)
})

test('a month without a suspend or a step of the wall clock needs no reading of the uptime', () => {
  const { host, count } = createHost(10, 0)
  const readsAtStart = host.uptimeReads
  for (; host.monotonic < MONTH_MS; host.monotonic += 60_000) count()
  expect(host.uptimeReads).toBe(readsAtStart)
})
