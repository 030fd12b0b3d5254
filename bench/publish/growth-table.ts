/** The table of the cases whose cost grows fastest, compared with their job. */
import { formatCount, formatNumber } from './cells.ts'
import type { RecordOf } from './records.ts'
import type { Results } from './results.ts'

const PUBLISHED_ROWS = 15

/** Returns a row for each case and limit, worst first. */
export function listGrowthRows(records: readonly RecordOf<'growth'>[]): string[][] {
  return records
    .flatMap(({ suite, limit, small, large, cases }) =>
      cases.map(({ name, isLinear, smallMs, largeMs, smallMib, largeMib }) => ({
        gap: largeMs / smallMs / (isLinear ? large / small : 1),
        cells: [
          `\`${name}\``,
          `${suite}: ${formatCount(small)} → ${formatCount(large)} ${limit}`,
          `${formatNumber(smallMs)} → ${formatNumber(largeMs, ' ms')}`,
          `${formatNumber(smallMib)} → ${formatNumber(largeMib, ' MiB')}`,
        ],
      })),
    )
    .sort((a, b) => b.gap - a.gap)
    .map(({ gap, cells }) => [...cells, formatNumber(gap)])
}

export function growth(results: Results): string[][] {
  const records = results.list('growth', 'growth')
  const rows = listGrowthRows(records)
  const title = `The worst of ${formatCount(rows.length)}`
  return [[title, 'Size', 'CPU time', 'Peak memory', 'Gap'], ...rows.slice(0, PUBLISHED_ROWS)]
}
