/**
 * Draws the ring for a terminal as a horizontal strip from the lowest token to the highest, with
 * one row per node. The taller a block, the more of that part of the ring the node owns.
 */
import type { Ring } from '../../ring/ring.js'
import { renderOwnershipChart } from '../../ring/terminal-chart.js'
import { compareNatural } from '../../base/natural-order.js'
import { padToWidth, visibleLength } from '../terminal/clip.js'

/** Nodes beyond this number are only counted. */
const MAX_ROWS = 40
/** Widest drawing of the ring, in characters: a wider one is no easier to read. */
const MAX_COLUMNS = 96

/**
 * @param names the label of each member, by ID; the default is the ID
 * @param notes text to the right of a member's row, by ID
 */
export function renderStrip(
  ring: Ring,
  columns: number,
  names: ReadonlyMap<string, string>,
  notes: ReadonlyMap<string, string> = new Map(),
): string[] {
  const labels = ring.members.map(({ id }) => names.get(id) ?? id)
  const widest = Math.max(0, ...labels.map(visibleLength))
  const suffixes = ring.members.map(({ id }) => (notes.has(id) ? ` ${notes.get(id)}` : ''))
  const margins = widest + 3 + Math.max(0, ...suffixes.map(visibleLength))
  const width = Math.max(Math.min(columns - margins, MAX_COLUMNS), 16)
  const rows = renderOwnershipChart(ring, width).map((row, i) => ({
    name: labels[i] ?? '',
    row,
    suffix: suffixes[i] ?? '',
  }))
  const shown = rows.sort((a, b) => compareNatural(a.name, b.name)).slice(0, MAX_ROWS)
  const hidden = rows.length - shown.length
  return [
    ...shown.map(({ name, row, suffix }) => `${padToWidth(name, widest)} │${row}│${suffix}`),
    `${' '.repeat(widest)}  -2^63${'2^63'.padStart(width - 5)}`,
    ...(hidden > 0 ? [`and ${hidden} more nodes`] : []),
  ]
}
