/**
 * A table as nodetool 4 writes it: every cell, the last of a line too, is padded to the widest of
 * its column, with two spaces between.
 */
import { padToWidth, visibleLength } from '../terminal/clip.ts'

export function formatPaddedTable(rows: readonly (readonly string[])[]): string[] {
  const widths = columnWidths(rows)
  return rows.map((row) => widths.map((width, i) => padToWidth(row[i] ?? '', width)).join('  '))
}

/** Like `formatPaddedTable`, but without trailing spaces. */
export function formatTable(rows: readonly (readonly string[])[]): string[] {
  return formatPaddedTable(rows).map((line) => line.trimEnd())
}

function columnWidths(rows: readonly (readonly string[])[]): number[] {
  const widths: number[] = []
  // Avoids spreading into Math.max: a large ring has more rows than a function can take arguments.
  for (const row of rows)
    for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, visibleLength(cell))
  return widths
}
