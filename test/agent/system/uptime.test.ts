/** Which formats of /proc/uptime count as evidence of a suspend. */
import { expect, test } from '@jest/globals'
import { createUptimeReader } from '../../../src/agent/system/uptime.ts'
import { SuspendCounter } from '../../../src/base/suspend-counter.ts'

const HOUR_MS = 3_600_000

/**
 * Moves the wall clock and the uptime forward by an hour, and returns the hours that count as suspended.
 * @param idleTimes the file's second number at the start, a second later, and after the step; undefined if unreadable
 */
function countHours(...idleTimes: readonly (string | undefined)[]): number {
  let second = 0
  const getStep = (): number => (second === 2 ? HOUR_MS : 0)
  const counter = new SuspendCounter(
    createUptimeReader(
      () => idleTimes[second] && `12.00 ${idleTimes[second]}\n`,
      () => ({ lead: 12_000 + getStep(), resolution: 10, source: 'file' }),
    ),
  )
  const counts = [0, 1, 2].map((now) => {
    second = now
    return counter.count(now * 1000, now * 1000 + getStep())
  })
  return Math.max(...counts) / HOUR_MS
}

test.each([
  ['Linux', ['20.00', '21.53', '21.54']],
  ['lxcfs, in a container that has just started', ['0.00', '1.00', '1.00']],
  ['lxcfs, in a container that has since been busy', ['3.00', '0.00', '0.00']],
  ['a system without the file', [undefined, undefined, undefined]],
])('the uptime of %s confirms a suspend', (_, idleTimes) => {
  expect(countHours(...idleTimes)).toBe(1)
})

test.each([
  ['can be read', ['0.00', '0.00', '0.00']],
  ['was unreadable for a moment', ['0.00', undefined, '0.00']],
])("gVisor's uptime confirms no suspend if its file %s", (_, idleTimes) => {
  expect(countHours(...idleTimes)).toBe(0)
})
