/**
 * Sorted tokens and their owners in three typed arrays, with a fast search. Tokens are spread
 * evenly, so an index on their leading bits narrows a search to one or two candidates. Binary
 * search handles the rest.
 */
import { at } from '../base/assert.ts'

export interface SortedTokens {
  /** Upper halves, signed, ascending. */
  readonly hi: Int32Array
  /** Lower halves, unsigned. */
  readonly lo: Uint32Array
  /** Index of the member that owns each token. */
  readonly owners: Uint16Array
}

/**
 * Maps the leading bits of a token to the first position with that prefix. Shifting the upper half
 * right by `shift` yields the prefix.
 */
export interface PrefixIndex {
  readonly starts: Uint32Array
  readonly shift: number
}

export const MAX_RING_TOKENS = 2097151

/** Sorts by token, and equal tokens by owner. */
export function sortTokens(unsorted: SortedTokens): SortedTokens {
  const size = unsorted.hi.length
  let order: Uint32Array = new Uint32Array(size)
  for (let i = 0; i < size; i++) order[i] = i
  for (const shift of [0, RADIX_BITS, 2 * RADIX_BITS]) order = radixPass(order, unsorted.hi, shift)
  sortTies(order, unsorted)
  const sorted = allocateSortedTokens(size)
  for (let i = 0; i < size; i++) copyToken(unsorted, order[i] ?? 0, sorted, i)
  return sorted
}

/** Bits per radix sort pass. Three passes cover 32 bits. */
const RADIX_BITS = 11
const RADIX = 1 << RADIX_BITS

/** One stable pass of the radix sort, by the digit at `shift`. */
function radixPass(order: Uint32Array, hi: Int32Array, shift: number): Uint32Array {
  const ends = new Uint32Array(RADIX)
  for (let i = hi.length; i-- > 0;) {
    const digit = (toUnsignedOrder(hi[i] ?? 0) >>> shift) & (RADIX - 1)
    ends[digit] = (ends[digit] ?? 0) + 1
  }
  for (let digit = 1; digit < RADIX; digit++)
    ends[digit] = (ends[digit] ?? 0) + (ends[digit - 1] ?? 0)
  const next = new Uint32Array(order.length)
  for (let k = order.length - 1; k >= 0; k--) {
    const i = order[k] ?? 0
    const digit = (toUnsignedOrder(hi[i] ?? 0) >>> shift) & (RADIX - 1)
    const position = (ends[digit] ?? 0) - 1
    ends[digit] = position
    next[position] = i
  }
  return next
}

/** Sorts tokens with equal upper halves by their lower halves, and then by owner. */
function sortTies(order: Uint32Array, { hi, lo, owners }: SortedTokens): void {
  const compare = (a: number, b: number): number =>
    at(lo, a) - at(lo, b) || at(owners, a) - at(owners, b)
  for (let from = 0; from < order.length;) {
    const same = hi[order[from] ?? 0]
    let to = from + 1
    while (to < order.length && hi[order[to] ?? 0] === same) to++
    if (to - from > 1) order.subarray(from, to).sort(compare)
    from = to
  }
}

export function allocateSortedTokens(size: number): SortedTokens {
  return {
    hi: new Int32Array(size),
    lo: new Uint32Array(size),
    owners: new Uint16Array(size),
  }
}

export function copyToken(from: SortedTokens, i: number, to: SortedTokens, j: number): void {
  to.hi[j] = from.hi[i] ?? 0
  to.lo[j] = from.lo[i] ?? 0
  to.owners[j] = from.owners[i] ?? 0
}

/** Returns the first `size` entries, or the same object if it has exactly that many. */
export function truncateSorted(sorted: SortedTokens, size: number): SortedTokens {
  if (size === sorted.hi.length) return sorted
  const { hi, lo, owners } = sorted
  return { hi: hi.slice(0, size), lo: lo.slice(0, size), owners: owners.slice(0, size) }
}

interface MergeInput {
  readonly tokens: SortedTokens
  /** Each owner's index in the result, or -1 to drop its tokens. */
  readonly newOwners: Int32Array
}

/** Merges two lists whose remaining tokens are all different. */
export function mergeSorted(a: MergeInput, b: MergeInput): SortedTokens {
  const merged = allocateSortedTokens(a.tokens.hi.length + b.tokens.hi.length)
  let size = 0
  let from = 0
  for (let j = 0; j < b.tokens.hi.length; j++) {
    const hi = b.tokens.hi[j] ?? 0
    const lo = b.tokens.lo[j] ?? 0
    let to = from
    while (to < a.tokens.hi.length && isBelow(a.tokens, to, hi, lo)) to++
    size = appendRun(merged, size, a, from, to)
    size = appendRun(merged, size, b, j, j + 1)
    from = to
  }
  return truncateSorted(merged, appendRun(merged, size, a, from, a.tokens.hi.length))
}

/** Appends the positions `from` to `to` of the input to the first `size` of `out`. Returns the new size. */
function appendRun(
  out: SortedTokens,
  size: number,
  { tokens: { hi, lo, owners }, newOwners }: MergeInput,
  from: number,
  to: number,
): number {
  const { hi: outHi, lo: outLo, owners: outOwners } = out
  let end = size
  for (let i = from; i < to; i++) {
    const owner = newOwners[owners[i] ?? 0] ?? -1
    if (owner < 0) continue
    outHi[end] = hi[i] ?? 0
    outLo[end] = lo[i] ?? 0
    outOwners[end++] = owner
  }
  return end
}

/** Builds the search index, with about one entry per token. */
export function buildPrefixIndex({ hi }: SortedTokens): PrefixIndex {
  const size = hi.length
  const bits = Math.min(Math.max(32 - Math.clz32(size), 1), 20)
  const shift = 32 - bits
  const starts = new Uint32Array((1 << bits) + 1)
  // Counting and summing has no branch that depends on the tokens, and so none to mispredict.
  for (let i = 0; i < size; i++) {
    const next = (toUnsignedOrder(hi[i] ?? 0) >>> shift) + 1
    starts[next] = (starts[next] ?? 0) + 1
  }
  for (let entry = 1, sum = 0; entry < starts.length; entry++)
    starts[entry] = sum += starts[entry] ?? 0
  return { starts, shift }
}

/**
 * Returns the position of the first token at or after (hi, lo), wrapping to 0 after the last token.
 */
export function findToken(
  sorted: SortedTokens,
  prefixIndex: PrefixIndex,
  hi: number,
  lo: number,
): number {
  const entry = toUnsignedOrder(hi) >>> prefixIndex.shift
  let from = prefixIndex.starts[entry] ?? 0
  let to = prefixIndex.starts[entry + 1] ?? 0
  while (to - from > 6) {
    const middle = (from + to) >>> 1
    if (isBelow(sorted, middle, hi, lo)) from = middle + 1
    else to = middle
  }
  while (from < to && isBelow(sorted, from, hi, lo)) from++
  return from === sorted.hi.length ? 0 : from
}

function isBelow(sorted: SortedTokens, i: number, hi: number, lo: number): boolean {
  const upper = sorted.hi[i] ?? 0
  return upper < hi || (upper === hi && (sorted.lo[i] ?? 0) < lo)
}

/** Maps a signed upper half to an unsigned number, preserving order. */
function toUnsignedOrder(hi: number): number {
  return (hi ^ 0x80000000) >>> 0
}
