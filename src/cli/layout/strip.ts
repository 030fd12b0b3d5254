/**
 * Draws the ring for a terminal as a horizontal strip from the lowest token to the highest, with
 * one row per node. The taller a block, the more of that part of the ring the node is primary
 * for.
 */
import { at } from '../../base/assert.ts'
import { getOwnership } from '../../ring/ownership.ts'
import { getPlacement } from '../../ring/placement.ts'
import { simpleStrategy } from '../../ring/replication.ts'
import type { Ring } from '../../ring/ring.ts'
import { renderOwnershipChart } from '../../ring/terminal-chart.ts'
import { compareNatural } from '../../base/text/natural-order.ts'
import { padToWidth, visibleLength, wrapParagraph } from '../terminal/clip.ts'
import { formatShare } from './ownership.ts'

/** Nodes beyond this number are only counted. */
const MAX_ROWS = 40
/** Widest drawing of the ring, in characters: a wider one is no easier to read. */
const MAX_COLUMNS = 96
const MIN_COLUMNS = 16
/** The width of a column of percentages, with the space before it. */
const SHARE_WIDTH = ' Primary'.length

interface MemberDetails {
  readonly label: string
  /** The fraction of all keys of which the member has a replica, if that is known. */
  readonly owns?: number | null | undefined
}

/** @param details by member ID; the default label is the ID */
export function renderStrip(
  ring: Ring,
  columns: number,
  details: ReadonlyMap<string, MemberDetails> = new Map(),
): string[] {
  const { primary } = getOwnership(getPlacement(ring, simpleStrategy(1)))
  const members = ring.members.map(({ id }): MemberDetails => details.get(id) ?? { label: id })
  const hasOwnership = members.some(({ owns }) => typeof owns === 'number')
  const formatShares = (...cells: readonly [primary: string, owns: string]): string =>
    cells
      .slice(0, hasOwnership ? 2 : 1)
      .map((cell) => cell.padStart(SHARE_WIDTH))
      .join('')
  const headings = formatShares('Primary', 'Owns')
  const widest = Math.max(0, ...members.map(({ label }) => visibleLength(label)))
  const margins = widest + ' ││'.length + headings.length
  const width = Math.max(Math.min(columns - margins, MAX_COLUMNS), MIN_COLUMNS)
  const rows = renderOwnershipChart(ring, width).map((blocks, i) => {
    const { label, owns = null } = at(members, i)
    const shares = formatShares(formatShare(at(primary, i)), formatShare(owns))
    return { label, line: `${padToWidth(label, widest)} │${blocks}│${shares}` }
  })
  const shown = rows.sort((a, b) => compareNatural(a.label, b.label)).slice(0, MAX_ROWS)
  const hidden = rows.length - shown.length
  return [
    `${' '.repeat(widest)}  ${formatAxis(width)} ${headings}`,
    ...shown.map(({ line }) => line),
    ...(hidden > 0 ? [`and ${hidden} more nodes`] : []),
    '',
    ...createLegend(width).flatMap((text) => wrapParagraph(text, columns)),
  ]
}

function formatAxis(width: number): string {
  const [left, right] = width < 30 ? ['lowest', 'highest'] : ['lowest token', 'highest token']
  return left + right.padStart(width - left.length)
}

function createLegend(width: number): string[] {
  return [
    'Every key hashes to a token. The ring of all tokens is drawn as a line, and ' +
      "each row marks the ranges for which that node is a key's primary replica.",
    `A column is 1/${width} of the ring. The node has: █ all of it, ▄ half, ▁ a little.`,
    'Primary: the share that the row draws. Balancing counts all replicas instead.',
  ]
}
