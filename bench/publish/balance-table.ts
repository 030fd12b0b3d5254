/** The table of a ring's balance over its life, with a column for each group of settings. */
import { formatCount, formatNumber, NOT_MEASURED } from './cells.ts'
import type { RecordOf } from './records.ts'
import type { Results } from './results.ts'

export function balance(results: Results): string[][] {
  const records = (['default', 'tight'] as const).map((settings) =>
    results.find('balance', 'balance', { settings }),
  )
  const row = (label: string, format: (record: RecordOf<'balance'>) => string): string[] => [
    label,
    ...records.map((record) => (record === undefined ? NOT_MEASURED : format(record))),
  ]
  const formatExcess = (imbalance: number): string => formatNumber(100 * (imbalance - 1), ' %')
  return [
    [`${formatCount(records[0]?.changes)} changes`, 'Default settings', 'Settings for 2 %'],
    row('The fullest node above its fair share, median', (it) => formatExcess(it.medianImbalance)),
    row('The same, worst case', (it) => formatExcess(it.worstImbalance)),
    row('Data moved ÷ minimum', (it) => it.movedRatio.toFixed(2)),
    row('Automatic rebalances', (it) => formatCount(it.passes)),
  ]
}
