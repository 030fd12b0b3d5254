/** The table that compares the predictions of `murmur simulate cluster` with real agents. */
import { formatNumber, NOT_MEASURED } from './cells.ts'
import type { RecordOf } from './records.ts'
import type { Results } from './results.ts'

const THRESHOLDS = [8, 16]

type Trials = RecordOf<'tuning'>

export function tuning(results: Results): string[][] {
  const records = THRESHOLDS.map((phiThreshold) =>
    results.find('validation-tuning', 'tuning', { phiThreshold }),
  )
  const row = (label: string, format: (record: Trials) => string): string[] => [
    label,
    ...records.map((record) => (record === undefined ? NOT_MEASURED : format(record))),
  ]
  const getMean = ({ deathSeconds }: Trials): number =>
    deathSeconds.reduce((sum, seconds) => sum + seconds, 0) / deathSeconds.length
  const formatPauses = (field: 'shortPauses' | 'longPauses') => (record: Trials) =>
    `${record[field].downs} of ${record.deathSeconds.length} (${formatNumber(record[field].seconds, ' s')} each)`
  return [
    ['`phiThreshold`', ...THRESHOLDS.map(String)],
    row(
      'Mean seconds until all know of a dead host, real / predicted',
      (record) => `${formatNumber(getMean(record))} / ${formatNumber(record.predictedSeconds)}`,
    ),
    row('Real relative to predicted', (record) =>
      (getMean(record) / record.predictedSeconds).toFixed(2),
    ),
    row(
      'Hosts marked down during a short pause (70 % of the earliest predicted time to the first down)',
      formatPauses('shortPauses'),
    ),
    row(
      'Hosts marked down during a long pause (twice the median of those times)',
      formatPauses('longPauses'),
    ),
  ]
}
