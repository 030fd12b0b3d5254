/**
 * An invertible Bloom filter (Eppstein, Goodrich, Uyeda and Varghese, "What's the Difference?",
 * SIGCOMM 2011). It finds the rows that differ between two replicas, in space proportional to the
 * difference rather than to the number of rows.
 *
 * Each row is XORed into `CELLS_PER_ITEM` cells. The XOR of two replicas' filters therefore
 * contains only the rows that one has and the other lacks. A cell with a single row identifies that
 * row; removing the row from its other cells leaves more cells with a single row, and so on.
 */
import { ln } from '../../../../base/math.ts'
import { scramble } from '../../../../base/random.ts'
import type { Token } from '../../../../ring/token.ts'

/**
 * A cell has five 32-bit words: two for the token, two for the version's hash, and a checksum that
 * matches only if the cell holds a single version.
 */
const WORDS_PER_CELL = 5
/**
 * Each version goes into one cell in each of this many partitions. With fewer, small differences
 * fail to decode.
 */
const CELLS_PER_ITEM = 4
/**
 * A differing row contributes both its old and its new version. For very many rows, decoding needs
 * at least 2.6 cells per row; the rest is a safety margin.
 */
const CELLS_PER_DIFFERING_ROW = 3.2
/** Added to every filter, because random variation matters most when few rows differ. */
const MIN_CELLS = 32

/**
 * Returns the filter size for a comparison. The number of differing rows is estimated from the
 * number of differing buckets, since rows fall into equal-width buckets at random.
 */
export function estimateFilterCells(differingBuckets: number, buckets: number): number {
  const rows = buckets * ln(buckets / (buckets - differingBuckets + 0.5))
  return MIN_CELLS + Math.ceil(rows * CELLS_PER_DIFFERING_ROW)
}

export class InvertibleBloomFilter {
  private readonly words: Int32Array
  private readonly width: number

  /** @param cells rounded up to a multiple of CELLS_PER_ITEM */
  constructor(cells: number) {
    this.width = Math.ceil(cells / CELLS_PER_ITEM)
    this.words = new Int32Array(this.width * CELLS_PER_ITEM * WORDS_PER_CELL)
  }

  static decode(bytes: Uint8Array): InvertibleBloomFilter {
    const filter = new InvertibleBloomFilter(Math.floor(bytes.length / (4 * WORDS_PER_CELL)))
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
  findDifferingTokens(other: InvertibleBloomFilter): readonly Token[] | undefined {
    if (this.width === 0 || this.width !== other.width) return undefined
    const difference = new InvertibleBloomFilter(this.width * CELLS_PER_ITEM)
    this.words.forEach((word, i) => (difference.words[i] = word ^ (other.words[i] ?? 0)))
    return difference.peel()
  }

  /**
   * Decodes the filter by removing rows one at a time. Returns undefined if some cannot be
   * isolated.
   */
  private peel(): readonly Token[] | undefined {
    const cells = this.width * CELLS_PER_ITEM
    const found: Token[] = []
    const pending = Array.from({ length: cells }, (_, cell) => cell)
    for (let cell = pending.pop(); cell !== undefined; cell = pending.pop()) {
      const row = this.words.slice(cell * WORDS_PER_CELL, (cell + 1) * WORDS_PER_CELL)
      const checksum = computeChecksum(row)
      if (checksum !== row[WORDS_PER_CELL - 1] || row.every((word) => word === 0)) continue
      // A malformed filter could otherwise yield rows forever.
      if (found.length === cells) return undefined
      found.push({ hi: row[0] ?? 0, lo: (row[1] ?? 0) >>> 0 })
      this.toggleRow(row)
      for (let partition = 0; partition < CELLS_PER_ITEM; partition++)
        pending.push(this.getCellIndex(row, checksum, partition))
    }
    return this.words.some((word) => word !== 0) ? undefined : found
  }

  private toggleRow(row: Int32Array): void {
    const { words } = this
    const checksum = computeChecksum(row)
    for (let partition = 0; partition < CELLS_PER_ITEM; partition++) {
      const from = this.getCellIndex(row, checksum, partition) * WORDS_PER_CELL
      for (let i = 0; i < WORDS_PER_CELL - 1; i++)
        words[from + i] = (words[from + i] ?? 0) ^ (row[i] ?? 0)
      words[from + WORDS_PER_CELL - 1] = (words[from + WORDS_PER_CELL - 1] ?? 0) ^ checksum
    }
  }

  private getCellIndex(row: Int32Array, checksum: number, partition: number): number {
    return partition * this.width + (scramble(checksum, row[partition] ?? 0) % this.width)
  }
}

function computeChecksum(row: Int32Array): number {
  let checksum = 0
  for (let i = 0; i < WORDS_PER_CELL - 1; i++) checksum = scramble(checksum, row[i] ?? 0) | 0
  return checksum
}
