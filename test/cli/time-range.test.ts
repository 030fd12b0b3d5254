/** Tests how commands read `--since` and `--until`. */
import { afterEach, expect, test } from '@jest/globals'
import { runCli } from '../../src/cli/run.ts'
import { resolveTimeRange } from '../../src/cli/time-range.ts'
import { FakeContext } from './fake-context.ts'

const NOW = Date.parse('2026-03-01T12:00:00Z')
const ZONE = process.env['TZ']
afterEach(() => {
  if (ZONE === undefined) delete process.env['TZ']
  else process.env['TZ'] = ZONE
})

test.each([
  ['03:10', '2026-03-01T02:10:00'],
  ['23:00:05', '2026-02-28T22:00:05'],
  ['2h', '2026-03-01T10:00:00'],
  ['1h30m', '2026-03-01T10:30:00'],
  ['90 min', '2026-03-01T10:30:00'],
  ['7d', '2026-02-22T12:00:00'],
  ['2026-02-10', '2026-02-09T23:00:00'],
  ['2026-02-10 03:10', '2026-02-10T02:10:00'],
  ['2026-02-10T03:10:00Z', '2026-02-10T03:10:00'],
  ['2026-02-10T03:10-05:00', '2026-02-10T08:10:00'],
])('in Berlin, %s is %s UTC', (since, expected) => {
  process.env['TZ'] = 'Europe/Berlin'
  expect(resolveTimeRange({ since }, NOW).since).toBe(`${expected}.000Z`)
})

test.each([
  ['11:50', '12:10', '2026-03-01T12:10'],
  ['23:00', '03:10', '2026-03-01T03:10'],
  ['22:00', '23:00', '2026-02-28T23:00'],
])('the range from %s to %s ends at %s', (since, until, expected) => {
  expect(resolveTimeRange({ since, until }, NOW).until).toBe(`${expected}:00.000Z`)
})

test.each([
  ...['', '5', 'yesterday', '25:00', '2020-02-30', '2026-02-10T26:00', '2030-01-01'].map((time) => [
    'history',
    '--since',
    time,
  ]),
  ['history', '--since', '1h', '--until', '2h'],
  ...['21:41', '2h', '1', '2026-03-01'].map((id) => ['events', '--since', id]),
])('murmur %s %s %j is wrong usage', async (...args) => {
  // Nothing listens there, so a command that goes on ends with 1.
  expect(await runCli([...args, '--api', 'unix:/nowhere/at/all.sock'], new FakeContext())).toBe(2)
})
