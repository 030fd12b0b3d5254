/** The calls of the CSV library. */
import { parse } from 'csv-parse/sync'

/**
 * Returns the cells of each record. A quote within a cell is an ordinary character. A last record
 * whose quote is still open is left out.
 */
export function parseCsv(text: string, delimiter: string, lineEnds = ['\n']): string[][] {
  return parse(text, {
    delimiter,
    record_delimiter: lineEnds,
    relax_column_count: true,
    relax_quotes: true,
    skip_records_with_error: true,
  })
}

/** Whether all quotes of a record are where RFC 4180 allows them. */
export function isStrictCsv(record: string, delimiter: string): boolean {
  return parse(record, { delimiter, skip_records_with_error: true }).length > 0
}

export function quoteCell(cell: string): string {
  return `"${cell.replaceAll('"', '""')}"`
}
