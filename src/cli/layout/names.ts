/** Names of nodes in a line, and whom a cluster waits for. Browsers read this too. */
import { findAwaited } from '../../base/legacy-text.js'
import { natural } from '../../base/natural.js'
import type { ClusterStatus } from '../../cluster/reports/status.js'

/** Most names that are written out; further ones are counted. */
const NAMES_SHOWN = 6

/** The names in order; beyond a handful only their number. */
export function nameList(names: readonly string[]): string {
  const sorted = [...names].sort(natural)
  const more = sorted.length - NAMES_SHOWN
  return more > 0
    ? `${sorted.slice(0, NAMES_SHOWN).join(', ')} and ${more} more`
    : sorted.join(', ')
}

/** Whom the cluster waits for, grouped by what for: `n2, n3 (the same view)`. */
export function waitsOf(waitingFor: ClusterStatus['waitingFor']): string[] {
  const reasons = [...new Set(waitingFor.map((wait) => wait.for))]
  return reasons.map((reason) => {
    // What a change waits for is a sentence with names of its own.
    const names = waitingFor.filter((wait) => wait.for === reason).map((wait) => wait.name)
    return findAwaited(reason) ?? `${nameList(names)} (${reason})`
  })
}
