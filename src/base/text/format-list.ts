/** Formats names for use in a sentence: `n2, n3 and n10`. */
import { compareNatural } from './natural-order.ts'

/** Names beyond this limit are summarized as "N others". */
const MAX_LISTED_NAMES = 6

export function formatList(names: readonly string[], conjunction: 'and' | 'or' = 'and'): string {
  const sorted = [...names].sort(compareNatural)
  const shown = sorted.slice(0, MAX_LISTED_NAMES)
  const others = sorted.length - MAX_LISTED_NAMES
  const rest = others > 0 ? `${others} other${others === 1 ? '' : 's'}` : shown.pop()
  return [shown.join(', '), rest].filter((part) => part !== '').join(` ${conjunction} `)
}
