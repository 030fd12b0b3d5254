/** Finds a line of units, totals or missing values among the edges, which would add false nodes. */
import { NUMBER, refuseLine, type Line } from './lines.ts'

/** A column with more distinct words mixes words and numbers by design, as hexadecimal IDs do. */
const MAX_STRAY_WORDS = 3
const TOTAL = /^(?:(?:grand )?totals?|sum):?$/i

interface Stray {
  readonly line: Line
  readonly word: string
}

interface Column {
  numbers: number
  /** Bounded by `MAX_STRAY_WORDS`, plus one. */
  readonly words: Set<string>
  first?: Stray
}

export class StrayLines {
  private readonly columns: Column[] = [] // one for each end of an edge
  private lineCount = 0
  /** The first line, while it is a loop at a word that no other line has. */
  private units: Stray | undefined
  /** The last line, if it is labelled as a total. */
  private total: Stray | undefined

  /** @param isDoubtful whether the line adds a node, and nothing shows that it is an edge */
  add(line: Line, ends: readonly string[], isDoubtful: boolean): void {
    this.lineCount++
    this.total = undefined
    if (this.units !== undefined && ends.includes(this.units.word)) this.units = undefined
    for (const [index, word] of ends.entries()) {
      const column = (this.columns[index] ??= { numbers: 0, words: new Set() })
      if (NUMBER.test(word)) {
        column.numbers++
        continue
      }
      if (column.words.size <= MAX_STRAY_WORDS) column.words.add(word)
      if (!isDoubtful) continue
      column.first ??= { line, word }
      if (this.lineCount === 1 && ends[0] === ends[1]) this.units = { line, word }
      if (TOTAL.test(word)) this.total = { line, word }
    }
  }

  /** @throws {TypeError} for such a line, or one with a rare word in a column of numbers */
  refuseAny(): void {
    const amongNumbers = this.columns.find(
      ({ numbers, words, first }) =>
        first !== undefined && numbers > this.lineCount / 2 && words.size <= MAX_STRAY_WORDS,
    )
    const stray = this.units ?? amongNumbers?.first ?? this.total
    if (stray === undefined) return
    throw refuseLine(
      stray.line,
      `${stray.word} may be a unit, a total or a missing value. Begin such a line with #. ` +
        'If it is a node, list all nodes in the scenario',
    )
  }
}
