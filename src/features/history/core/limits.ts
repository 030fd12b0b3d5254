/**
 * The rule of every limit of the history: the largest kind loses first, and it loses its shortest
 * entries, or its oldest if they have no length. So a flood displaces only its like.
 */
import { at } from '../../../base/assert.ts'
import type { Millis } from '../../../base/machine.ts'

export interface Kind<T> {
  /** Oldest first. */
  readonly entries: readonly T[]
  /** Undefined if the entries have no length. */
  readonly getLength: ((entry: T) => Millis) | undefined
}

/**
 * The kinds share the budget equally, and what one of them does not need goes to the others.
 * @returns each kind with its entries divided, in their order
 */
export function applyLimit<T, K extends Kind<T>>(
  kinds: readonly (K & Kind<T>)[],
  budget: number,
  measure: (entry: T) => number,
): { kind: K; kept: readonly T[]; dropped: readonly T[] }[] {
  const bySize = kinds
    .map((kind) => ({ kind, ...takeWithin(kind.entries, budget, measure) }))
    .sort((a, b) => a.needed - b.needed)
  let remaining = budget
  return bySize.map(({ kind, needed }, i) => {
    const { entries, getLength } = kind
    const share = remaining / (bySize.length - i)
    if (needed <= share) {
      remaining -= needed
      return { kind, kept: entries, dropped: [] }
    }
    if (getLength === undefined) {
      const { count, size } = takeWithin(entries.toReversed(), share, measure)
      const start = entries.length - count
      remaining -= size
      return { kind, kept: entries.slice(start), dropped: entries.slice(0, start) }
    }
    const lengths = entries.map(getLength)
    const ranked = lengths
      .map((_, index) => index)
      .sort((a, b) => (lengths[b] ?? 0) - (lengths[a] ?? 0) || b - a)
    const { count, size } = takeWithin(ranked, share, (index) => measure(at(entries, index)))
    const isKept = new Uint8Array(entries.length)
    for (const index of ranked.slice(0, count)) isKept[index] = 1
    remaining -= size
    return {
      kind,
      kept: entries.filter((_, index) => isKept[index] === 1),
      dropped: entries.filter((_, index) => isKept[index] === 0),
    }
  })
}

/** Counts the first entries that fit. `needed` is their size if all fit, and otherwise infinite. */
function takeWithin<T>(entries: readonly T[], budget: number, measure: (entry: T) => number) {
  let size = 0
  let count = 0
  for (const entry of entries) {
    const next = size + measure(entry)
    if (next > budget) return { count, size, needed: Infinity }
    size = next
    count++
  }
  return { count, size, needed: size }
}
