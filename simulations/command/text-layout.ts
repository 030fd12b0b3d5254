/** Lays out the tables and paragraphs of a simulation's text output. */
import type { Colours } from '../../src/cli/command-context.ts'
import { formatTable } from '../../src/cli/layout/table.ts'
import { visibleLength, wrapParagraph } from '../../src/cli/terminal/clip.ts'

/** Fixed, so that the output of a run is the same on every terminal. */
const TEXT_COLUMNS = 80

const INDENT = '  '
const COLUMN_GAP = 2

type Rows = readonly (readonly string[])[]

/** @param prefix starts the first line; the other lines are indented by its width */
export function formatParagraph(text: string, prefix = ''): string[] {
  return wrapWithUnits(text, TEXT_COLUMNS, prefix)
}

/** Wraps a paragraph, and keeps each number on one line with its unit. */
export function wrapWithUnits(text: string, columns: number, prefix = ''): string[] {
  const joined = text.replaceAll(/(?<=\d) (?=(?:%|ms|s|min|nodes)(?!\w))/g, '\u00a0')
  return wrapParagraph(joined, columns, prefix).map((line) => line.replaceAll('\u00a0', ' '))
}

/** Lists terms, each with a description that wraps beside it. */
export function formatDefinitions(entries: readonly (readonly [string, string])[]): string[] {
  const width = Math.min(
    Math.floor(TEXT_COLUMNS / 3),
    Math.max(...entries.map(([term]) => visibleLength(term))),
  )
  return entries.flatMap(([term, description]) => {
    const prefix = (text: string): string => `${INDENT}${text.padEnd(width + COLUMN_GAP)}`
    return visibleLength(term) > width
      ? [`${INDENT}${term}`, ...formatParagraph(description, prefix(''))]
      : formatParagraph(description, prefix(term))
  })
}

/** The columns that a table leaves free for one more column. */
export function countFreeColumns(rows: Rows): number {
  return TEXT_COLUMNS - measureTable(rows) - COLUMN_GAP
}

/**
 * Formats a table. Columns that do not fit continue in further tables below it.
 * @param keyColumns how many columns identify a row, and so are repeated
 */
export function formatIndentedTable(
  head: readonly string[],
  rows: Rows,
  colours: Colours,
  keyColumns = 1,
): string[] {
  const select = (from: number, to: number): Rows =>
    [head, ...rows].map((row) => [...row.slice(0, keyColumns), ...row.slice(from, to)])
  const tables: string[] = []
  for (let from = keyColumns, to = from + 1; from < head.length; from = to++) {
    while (to < head.length && measureTable(select(from, to + 1)) <= TEXT_COLUMNS) to++
    const [first = '', ...rest] = formatTable(select(from, to))
    tables.push('', ...[colours.dim(first), ...rest].map((line) => `${INDENT}${line}`))
  }
  return tables.slice(1)
}

function measureTable(rows: Rows): number {
  return (
    INDENT.length + formatTable(rows).reduce((most, line) => Math.max(most, visibleLength(line)), 0)
  )
}
