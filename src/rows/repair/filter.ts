/**
 * An invertible Bloom filter (Eppstein, Goodrich, Uyeda and Varghese, "What's the Difference?",
 * SIGCOMM 2011). It finds the rows that differ between two replicas, in space proportional to the
 * difference rather than to the number of rows.
 *
 * Each row is XORed into `PLACES` cells. The XOR of two replicas' filters therefore contains only
 * the rows that one has and the other lacks. A cell with a single row identifies that row; removing
 * the row from its other cells leaves more cells with a single row, and so on.
 */
import { ln } from '../../base/math.js'
import { scramble } from '../../base/random.js'
import type { Token } from '../../ring/token.js'

/**
 * A cell has five 32-bit words: two for the token, two for the version's hash, and a checksum that
 * matches only if the cell holds a single version.
 */
const WORDS = 5
/**
 * Each version goes into one cell in each of this many partitions. With fewer, small differences
 * fail to decode.
 */
const PLACES = 4
/**
 * A differing row contributes both its old and its new version. For very many rows, decoding needs
 * at least 2.6 cells per row; the rest is a safety margin.
 */
const CELLS_A_ROW = 3.2
/** Added to every filter, because random variation matters most when few rows differ. */
const FEWEST_CELLS = 32

/**
 * Returns the filter size for a comparison. The number of differing rows is estimated from the
 * number of differing buckets, since rows fall into equal-width buckets at random.
 */
export function cellsFor(different: number, parts: number): number {
  const rows = parts * ln(parts / (parts - different + 0.5))
  return FEWEST_CELLS + Math.ceil(rows * CELLS_A_ROW)
}

export class Filter {
  private readonly words: Int32Array
  private readonly width: number

  /** @param cells rounded up to a multiple of PLACES */
  constructor(cells: number) {
    this.width = Math.ceil(cells / PLACES)
    this.words = new Int32Array(this.width * PLACES * WORDS)
  }

  static of(bytes: Uint8Array): Filter {
    const filter = new Filter(Math.floor(bytes.length / (4 * WORDS)))
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    for (let i = 0; 4 * i + 4 <= bytes.length; i++) filter.words[i] = view.getInt32(4 * i)
    return filter
  }

  get bytes(): Uint8Array {
    const bytes = new Uint8Array(4 * this.words.length)
    const view = new DataView(bytes.buffer)
    this.words.forEach((word, i) => view.setInt32(4 * i, word))
    return bytes
  }

  /** Adds a row version, or removes it if it is present. */
  toggle(token: Token, hash: Token): void {
    this.toggleRow(Int32Array.of(token.hi, token.lo, hash.hi, hash.lo))
  }

  /**
   * Returns the tokens of the rows that are in only one of the two filters. Returns undefined if
   * there are too many to decode, or if the filters' sizes differ.
   */
  tokensUnlike(other: Filter): readonly Token[] | undefined {
    if (this.width === 0 || this.width !== other.width) return undefined
    const left = new Filter(this.width * PLACES)
    this.words.forEach((word, i) => (left.words[i] = word ^ (other.words[i] ?? 0)))
    return left.emptied()
  }

  /**
   * Decodes the filter by removing rows one at a time. Returns undefined if some cannot be
   * isolated.
   */
  private emptied(): readonly Token[] | undefined {
    const cells = this.width * PLACES
    const found: Token[] = []
    const open = Array.from({ length: cells }, (_, cell) => cell)
    for (let cell = open.pop(); cell !== undefined; cell = open.pop()) {
      const row = this.words.slice(cell * WORDS, (cell + 1) * WORDS)
      const check = checkOf(row)
      if (check !== row[WORDS - 1] || row.every((word) => word === 0)) continue
      // A malformed filter could otherwise yield rows forever.
      if (found.length === cells) return undefined
      found.push({ hi: row[0] ?? 0, lo: (row[1] ?? 0) >>> 0 })
      this.toggleRow(row)
      for (let place = 0; place < PLACES; place++) open.push(this.cellOf(row, check, place))
    }
    return this.words.some((word) => word !== 0) ? undefined : found
  }

  private toggleRow(row: Int32Array): void {
    const { words } = this
    const check = checkOf(row)
    for (let place = 0; place < PLACES; place++) {
      const from = this.cellOf(row, check, place) * WORDS
      for (let i = 0; i < WORDS - 1; i++) words[from + i] = (words[from + i] ?? 0) ^ (row[i] ?? 0)
      words[from + WORDS - 1] = (words[from + WORDS - 1] ?? 0) ^ check
    }
  }

  private cellOf(row: Int32Array, check: number, place: number): number {
    return place * this.width + (scramble(check, row[place] ?? 0) % this.width)
  }
}

function checkOf(row: Int32Array): number {
  let check = 0
  for (let i = 0; i < WORDS - 1; i++) check = scramble(check, row[i] ?? 0) | 0
  return check
}
