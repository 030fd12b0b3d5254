/** Tests how commands read `--since` and `--until`. */
import { afterEach, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import {
  formatDayLabel,
  formatRange,
  formatZonedTime,
  insertDayLabels,
} from '../../src/cli/layout/time-labels.ts'
import { formatAge, formatClockTime, formatDateTime } from '../../src/cli/layout/time.ts'
import { runCli } from '../../src/cli/run.ts'
import { resolveTimeRange } from '../../src/cli/time-range.ts'
import { resolveRange } from '../../src/features/history/agent/query-range.ts'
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
  ['2026-02-10T03:10:02,000000000+01:00', '2026-02-10T02:10:02'],
  ['2026-02-10 03:10:02+01', '2026-02-10T02:10:02'],
  ['2026-02-10 03:10:02 +0530', '2026-02-09T21:40:02'],
  ['2026-02-10 03:10:02 (UTC+0100)', '2026-02-10T02:10:02'],
  ['2026-02-10 03:10:02 UTC', '2026-02-10T03:10:02'],
  ['20260210T021002Z', '2026-02-10T02:10:02'],
  ['2026-02-10t03z', '2026-02-10T03:00:00'],
  ['2026-02-10T03.5Z', '2026-02-10T03:30:00'],
  ['2026-02-10T24:00Z', '2026-02-11T00:00:00'],
  ['2026-02', '2026-01-31T23:00:00'],
  ['2026-041', '2026-02-09T23:00:00'],
  ['2026-W07-2T03:10Z', '2026-02-10T03:10:00'],
  ['2026W01', '2025-12-28T23:00:00'],
  ['3:10', '2026-03-01T02:10:00'],
  ['T0310Z', '2026-03-01T03:10:00'],
  ['23:00-10:00', '2026-03-01T09:00:00'],
  ['P1DT2H30M', '2026-02-28T09:30:00'],
])('in Berlin, %s is %s UTC', (since, expected) => {
  process.env['TZ'] = 'Europe/Berlin'
  expect(resolveTimeRange({ since }, NOW).exact.since).toBe(`${expected}.000Z`)
})

test.each([
  ['11:50', '12:10', '2026-03-01T12:10'],
  ['23:00', '03:10', '2026-03-01T03:10'],
  ['22:00', '23:00', '2026-02-28T23:00'],
])('the range from %s to %s ends at %s', (since, until, expected) => {
  expect(resolveTimeRange({ since, until }, NOW).exact.until).toBe(`${expected}:59.999Z`)
})

test.each([
  ['03:17', '2026-03-01T02:17:00.000', '2026-03-01T02:17:59.999'],
  ['13:00', '2026-03-01T12:00:00.000', '2026-03-01T12:00:59.999'],
  ['03:16:48', '2026-03-01T02:16:48.000', '2026-03-01T02:16:48.999'],
  ['03:16:48.3', '2026-03-01T02:16:48.300', '2026-03-01T02:16:48.399'],
  ['2026-02', '2026-01-31T23:00:00.000', '2026-02-28T22:59:59.999'],
  // The days on which summer time begins and ends, and a minute that occurs twice.
  ['2025-03-30', '2025-03-29T23:00:00.000', '2025-03-30T21:59:59.999'],
  ['2025-10-26', '2025-10-25T22:00:00.000', '2025-10-26T22:59:59.999'],
  ['2025-10-26 02:20', '2025-10-26T00:20:00.000', '2025-10-26T01:20:59.999'],
])('in Berlin, %s at both ends is from %s to %s UTC', (time, since, until) => {
  process.env['TZ'] = 'Europe/Berlin'
  const { forAgent } = resolveTimeRange({ since: time, until: time }, NOW)
  expect(forAgent).toEqual({ since: `${since}Z`, until: `${until}Z` })
})

test('a day that ends a range without a start is included whole', () => {
  process.env['TZ'] = 'UTC'
  expect(resolveTimeRange({ until: '2026-02-10' }, NOW).forAgent).toEqual({
    since: '2026-02-09T23:00:00.000Z',
    until: '2026-02-10T23:59:59.999Z',
  })
})

test.each(['Europe/Berlin', 'America/St_Johns', 'Australia/Lord_Howe', 'America/Santiago'])(
  'in %s, every printed time selects a range that includes it',
  async (zone) => {
    process.env['TZ'] = zone
    const ages = fc.integer({ min: 0, max: 366 * 48 }).map((halves) => halves * 1_800_001)
    await fc.assert(
      fc.property(ages, (age) => {
        const time = NOW - age
        const zoned = formatZonedTime(new Date(time).toISOString())
        const printed = [
          ...[formatDateTime(time), `${formatDateTime(time)}~`, zoned, formatDayLabel(time)],
          ...[`${formatDayLabel(time)} ${formatClockTime(time)}`, formatClockTime(time)],
        ]
        for (const text of printed) {
          const { exact } = resolveTimeRange({ since: text, until: text }, time + 1000)
          const [since = NaN, until = NaN] = Object.values(exact).map((it) => Date.parse(it ?? ''))
          expect({ text, includes: since <= time && time <= until }).toEqual({
            text,
            includes: true,
          })
          if (text === zoned) expect(until - since).toBe(999)
        }
        const { since = '' } = resolveTimeRange({ since: formatAge(time, NOW) }, NOW).exact
        expect(Math.abs(Date.parse(since) - time)).toBeLessThanOrEqual(age / 24)
      }),
      { seed: 1 },
    )
  },
)

test('each time has the offset that it had then', () => {
  process.env['TZ'] = 'Europe/Lisbon'
  const summer = '2025-10-26T00:20:00Z'
  const winter = '2025-10-26T01:20:00Z'
  expect(formatRange(summer, winter).match(/[+-]\d\d:\d\d/g)).toEqual(['+01:00', '+00:00'])
  const times = [summer, summer, winter].map(Date.parse)
  expect(insertDayLabels(times, ['a', 'b', 'c'])).toEqual([
    ...['2025-10-26 (UTC+01:00)', 'a', 'b'],
    ...['2025-10-26 (UTC+00:00)', 'c'],
  ])
})

test("an age is resolved on the agent's clock", () => {
  const { forAgent } = resolveTimeRange({ since: '5m', until: '1.5 s ago' }, NOW)
  const behind = NOW - 600_000
  expect(resolveRange(forAgent, behind)).toEqual({ since: behind - 300_000, until: behind - 1500 })
})

test.each([
  ['2026-02-10T03:10:02+01', { until: Date.parse('2026-02-10T02:10:02Z') }],
  ...['2026-02-30T00:00:00Z', '2026-02-10T03:10:02', '03:10Z'].map((until): [string, object] => [
    until,
    { status: 400 },
  ]),
])('the API reads the end %s as %j', (until, expected) => {
  expect(resolveRange({ until }, NOW)).toMatchObject(expected)
})

test.each([
  ...[
    '',
    '5',
    'yesterday',
    '25:00',
    '2020-02-30',
    '2026-02-10T26:00',
    '2030-01-01',
    '2025-W53',
    '2025-366',
    '2026-02T03:00',
    '24:01',
    'P1M',
    '2026',
    'UTC',
    '03:10+25',
    '03:10Z UTC+01',
  ].map((time) => ['history', '--since', time]),
  ['history', '--since', '1h', '--until', '2h'],
  ...['21:41', '2h', '1', '2026-03-01'].map((id) => ['events', '--since', id]),
])('murmur %s %s %j is wrong usage', async (...args) => {
  // Nothing listens there, so a command that goes on ends with 1.
  expect(await runCli([...args, '--api', 'unix:/nowhere/at/all.sock'], new FakeContext())).toBe(2)
})
