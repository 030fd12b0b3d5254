/** Formats names for use in a sentence: `n2, n3 and n10`. */
import { natural } from './natural.js'

/** Names beyond this limit are summarized as "N others". */
const MOST = 6

export function listed(names: readonly string[], last: 'and' | 'or' = 'and'): string {
  const sorted = [...names].sort(natural)
  const shown = sorted.slice(0, MOST)
  const others = sorted.length - MOST
  const rest = others > 0 ? `${others} other${others === 1 ? '' : 's'}` : shown.pop()
  return [shown.join(', '), rest].filter((part) => part !== '').join(` ${last} `)
}
