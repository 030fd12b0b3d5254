/**
 * Draws the ring in a terminal. The token space is divided into columns, and each node's row shows
 * how much of each column it owns.
 */
import { at } from '../base/assert.ts'
import type { Ring } from './ring.ts'
import { MIN_TOKEN, fractionBetween } from './token.ts'

const BLOCK_CHARACTERS = ' ▁▂▃▄▅▆▇█'

/**
 * Returns one row per member, in the order of `ring.members`.
 * @param columns at least 8
 */
export function renderOwnershipChart(ring: Ring, columns: number): string[] {
  const cells = ring.members.map(() => new Float64Array(columns))
  for (let i = 0; i < ring.size; i++) {
    const start = fractionBetween(MIN_TOKEN, ring.rangeAt(i).left) * columns
    addRange(at(cells, at(ring.tokens.owners, i)), start, ring.shareAt(i) * columns)
  }
  return cells.map((row) => [...row].map(toBlockCharacter).join(''))
}

/** Adds a range to a row, wrapping around at the end. */
function addRange(row: Float64Array, start: number, length: number): void {
  let from = start
  let remaining = length
  while (remaining > 1e-9) {
    const column = Math.floor(from)
    const width = Math.min(remaining, column + 1 - from)
    const cell = column % row.length
    row[cell] = at(row, cell) + width
    from = column + 1
    remaining -= width
  }
}

/**
 * Returns the block character for a fraction from 0 to 1. Any positive fraction gets at least the
 * lowest block.
 */
function toBlockCharacter(fraction: number): string {
  const level = Math.ceil(fraction * 8 - 1e-6)
  return BLOCK_CHARACTERS[Math.min(Math.max(level, 0), 8)] ?? ' '
}
