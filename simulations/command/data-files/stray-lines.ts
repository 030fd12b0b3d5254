/** Finds a line of units, totals or missing values among the edges, which would add false nodes. */
import { at } from '../../../src/base/assert.ts'
import type { Column } from './edge-rows.ts'
import { NUMBER } from './lines.ts'

/** A column with more distinct words mixes words and numbers by design, as hexadecimal IDs do. */
const MAX_STRAY_WORDS = 3
const TOTAL = /^(?:(?:grand )?totals?|sum):?$/i

/**
 * Returns the first row with a rare word among numbers, a first row that is a loop at a word that no
 * other has, or a last row that is labelled as a total.
 *
 * @param doubtful the rows that add a node, and that nothing shows to be edges
 */
export function findStray(
  columns: readonly Column[],
  doubtful: readonly number[],
): { row: number; word: string } | undefined {
  const numeric = columns.filter(({ cells, distinct }) => {
    const words = [...distinct].filter((cell) => !NUMBER.test(cell))
    if (words.length > MAX_STRAY_WORDS) return false
    return 2 * cells.filter((cell) => words.includes(cell)).length < cells.length
  })
  for (const row of doubtful)
    for (const column of columns) {
      const word = at(column.cells, row)
      const isUnit = row === 0 && columns.every(({ cells }) => cells.lastIndexOf(word) === 0)
      const isTotal = row === column.cells.length - 1 && TOTAL.test(word)
      if (!NUMBER.test(word) && (numeric.includes(column) || isUnit || isTotal))
        return { row, word }
    }
  return undefined
}
