/** The part of one agent's history that a request selects, cut to a budget of bytes. */
import { utf8Length } from '../../../base/utf8.ts'
import { readTime } from './entry.ts'

export interface HistoryExcerpt {
  /** The entries, each on a line. */
  readonly text: string
  /** The history is complete only from this time on. */
  readonly begins: number
  /** The time of the latest entry that exceeded the budget, if any did. */
  readonly cutUntil: number | null
  /** The agent's clock was set at this time, so the times of earlier entries may be wrong. */
  readonly clockSetAt: number
  /** When the agent's present run started. */
  readonly startedAt: number
}

/**
 * Keeps the latest lines of each topic. The topics share the budget equally, and what one of them
 * does not need goes to the others.
 * @param topics the lines of each topic, oldest first
 */
export function fitToBudget(
  topics: readonly (readonly string[])[],
  maxBytes: number,
): Pick<HistoryExcerpt, 'text' | 'cutUntil'> {
  const measure = (line: string): number => utf8Length(line) + 1
  const bySize = topics
    .map((lines) => ({ lines, bytes: lines.reduce((sum, line) => sum + measure(line), 0) }))
    .sort((a, b) => a.bytes - b.bytes)
  let remaining = maxBytes
  let cutUntil: number | null = null
  const kept: string[] = []
  for (const [i, { lines }] of bySize.entries()) {
    const reserved = remaining - remaining / (bySize.length - i)
    for (const line of lines.toReversed()) {
      if (remaining - measure(line) < reserved) {
        cutUntil = Math.max(cutUntil ?? 0, readTime(line))
        break
      }
      remaining -= measure(line)
      kept.push(line)
    }
  }
  return { text: kept.reverse().join('\n'), cutUntil }
}
