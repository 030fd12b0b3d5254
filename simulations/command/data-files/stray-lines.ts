/** Finds a line of units, totals or missing values among the edges, which would add false nodes. */
import { NOT_MEASURED, NUMBER, refuseLine, type Line } from './lines.js'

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
  private readonly nodeColumns: readonly number[]
  private readonly columns: Column[] = []
  private lineCount = 0
  /** Set while the last line is labelled as a total. */
  private total: Stray | undefined

  constructor(nodeColumns: readonly number[]) {
    this.nodeColumns = nodeColumns
  }

  /** @param addsNode whether the line adds a node for which nothing else vouches */
  add(line: Line, cells: readonly string[], addsNode: boolean): void {
    this.lineCount++
    this.total = undefined
    for (const [index, word] of cells.entries()) {
      const column = (this.columns[index] ??= { numbers: 0, words: new Set() })
      const isNode = this.nodeColumns.includes(index)
      if (NUMBER.test(word)) column.numbers++
      else if (isNode || (word !== '' && !NOT_MEASURED.test(word))) {
        if (column.words.size <= MAX_STRAY_WORDS) column.words.add(word)
        if (addsNode) column.first ??= { line, word }
        if (addsNode && isNode && TOTAL.test(word)) this.total = { line, word }
      }
    }
  }

  /** @throws {TypeError} if a line has a rare word in a column of numbers, or the last is a total */
  refuseAny(): void {
    const stray =
      this.columns.find(
        ({ numbers, words, first }) =>
          first !== undefined && numbers > this.lineCount / 2 && words.size <= MAX_STRAY_WORDS,
      )?.first ?? this.total
    if (stray === undefined) return
    throw refuseLine(
      stray.line,
      `${stray.word} may be a unit, a total or a missing value. Begin such a line with #. ` +
        'If it is an edge, write a number there, or list all nodes in the scenario',
    )
  }
}
