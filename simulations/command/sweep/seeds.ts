/** The seeds of a sweep, as specified by `--seeds`. */

/** Seeds are computed on demand, because there may be millions. */
export interface SeedSeries {
  readonly count: number
  /** @param index zero-based */
  at(index: number): number
  /** The seeds as they were typed. */
  readonly text: string
}

interface SeedRange {
  readonly from: number
  readonly count: number
}

/** Limits memory: a sweep retains 8 bytes for each measure of each run. */
const MAX_SEEDS = 10_000_000

/** For a sweep that varies only values. */
export function singleSeed(seed: number): SeedSeries {
  return { count: 1, at: () => seed, text: String(seed) }
}

/**
 * Parses seeds such as `7`, `1-100` or `1-10,50-59`. A seed that is listed again counts once,
 * because it gives the same run.
 * @returns undefined if the text is invalid or has too many seeds
 */
export function parseSeeds(text: string): SeedSeries | undefined {
  const ranges: SeedRange[] = []
  for (const part of text.split(',')) {
    const [, first, last = first] = /^(\d{1,16})(?:-(\d{1,16}))?$/.exec(part.trim()) ?? []
    const from = Number(first)
    const to = Number(last)
    if (!Number.isSafeInteger(from) || !Number.isSafeInteger(to) || to < from) return undefined
    ranges.push(...ranges.reduce(subtract, [{ from, count: to - from + 1 }]))
  }
  const count = ranges.reduce((sum, range) => sum + range.count, 0)
  if (count > MAX_SEEDS) return undefined
  const at = (index: number): number => {
    let before = 0
    for (const range of ranges) {
      if (index < before + range.count) return range.from + index - before
      before += range.count
    }
    throw new RangeError(`there are ${count} seeds, not ${index + 1}`)
  }
  return { count, at, text }
}

/** Returns the parts of the ranges that lie before or after `taken`. */
function subtract(ranges: readonly SeedRange[], taken: SeedRange): SeedRange[] {
  const parts = ranges.flatMap(({ from, count }) => {
    const resumeAt = Math.max(from, taken.from + taken.count)
    return [
      { from, count: Math.min(count, taken.from - from) },
      { from: resumeAt, count: from + count - resumeAt },
    ]
  })
  return parts.filter(({ count }) => count > 0)
}
