/** Accounts for every line of an import file, so that no line is lost unnoticed. */
import { formatCount } from '../../../../base/text/quantity.ts'

/** What the reader of a file did with its lines. `read` is the sum of the others. */
export interface LineCounts {
  read: number
  /** Lines that start a row with a key. */
  data: number
  /** The header, its repetitions, and any title above it. */
  header: number
  blank: number
  withoutKey: number
  /** Further lines of a row whose cells contain line breaks. */
  continued: number
}

/** The counts with `data` divided into distinct rows and lines that repeat an earlier key. */
export type LineReport = Readonly<Omit<LineCounts, 'data'> & { repeatedKey: number }>

export function createLineReport({ data, ...counts }: LineCounts, rows: number): LineReport {
  return { ...counts, repeatedKey: data - rows }
}

/** Returns a line that explains why there are fewer rows than lines, or none. */
export function formatLineReport(report: LineReport, rows: number): string[] {
  if (report.read === rows) return []
  const reasons = [
    [report.repeatedKey, 'overwritten by a later line with the same key'],
    [report.withoutKey, 'without a key'],
    [report.header, 'skipped as the header'],
    [report.blank, 'blank'],
    [report.continued, 'continuing a row'],
  ] as const
  const parts = reasons.filter(([count]) => count > 0).map((reason) => reason.join(' '))
  return [
    `${formatCount(report.read, 'line')} read: ${[formatCount(rows, 'row'), ...parts].join(', ')}.`,
  ]
}

export function formatRepeatedKeyWarning({ repeatedKey }: LineReport): string | undefined {
  if (repeatedKey === 0) return undefined
  return (
    `Warning: keys repeat, and only the last line of each counts, so the values of ${formatCount(repeatedKey, 'line')} ` +
    'are not stored. Choose a unique column with --columns KEY,VALUE. For a table with clustering ' +
    'columns, export all columns of its primary key as one.'
  )
}
