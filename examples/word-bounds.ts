/**
 * The repair watermarks that let a word store purge tombstones. See
 * `Repair, for a data plane of your own` in docs/api.md.
 */
import { containsToken, computeToken, type Range } from './word-ring.js'

/**
 * Two timestamps per ring segment, stored with the rows. `promise` is a write barrier: the store
 * rejects new writes at or below it. `floor` is the purge watermark: all replicas matched up to it,
 * so an older word that is missing here was deleted.
 */
export class Watermarks {
  /** Sorted by token. Each segment covers the tokens above `after`, up to the next segment. */
  private segments = [{ after: -(2n ** 63n) - 1n, promise: 0, floor: 0 }]

  getForWord(word: string): { readonly promise: number; readonly floor: number } {
    return this.findSegment(computeToken(word))
  }

  /** The highest write barrier and the lowest purge watermark in a range. */
  getForRange(range: Range): { readonly promise: number; readonly floor: number } {
    const inside = this.splitAtRange(range)
    return {
      promise: Math.max(...inside.map(({ promise }) => promise)),
      floor: Math.min(...inside.map(({ floor }) => floor)),
    }
  }

  raise(range: Range, { promise = 0, floor = 0 }): void {
    for (const segment of this.splitAtRange(range)) {
      segment.promise = Math.max(segment.promise, promise)
      segment.floor = Math.max(segment.floor, floor)
    }
  }

  reset(range: Range): void {
    for (const segment of this.splitAtRange(range)) segment.promise = segment.floor = 0
  }

  private findSegment(token: bigint) {
    return this.segments.findLast(({ after }) => after < token) ?? { promise: 0, floor: 0 }
  }

  /** Splits the segments at both ends of a range, and returns those inside it. */
  private splitAtRange(range: Range) {
    for (const after of range.map(BigInt)) {
      if (this.segments.some((segment) => segment.after === after)) continue
      this.segments.push({ ...this.findSegment(after + 1n), after })
      this.segments.sort((a, b) => (a.after < b.after ? -1 : 1))
    }
    return this.segments.filter(({ after }) => containsToken(range, after + 1n))
  }
}
