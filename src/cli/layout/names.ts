/**
 * Formats lists of node names and the nodes that the cluster is waiting for. Also used in the
 * browser.
 */
import { compareNatural } from '../../base/text/natural-order.ts'
import type { ClusterStatus } from '../../reports/status.ts'

const MAX_NAMES_SHOWN = 6

/** Joins the names in natural order. Those beyond the first few are only counted. */
export function formatNameList(names: readonly string[]): string {
  const sorted = [...names].sort(compareNatural)
  const more = sorted.length - MAX_NAMES_SHOWN
  return more > 0
    ? `${sorted.slice(0, MAX_NAMES_SHOWN).join(', ')} and ${more} more`
    : sorted.join(', ')
}

/** Groups the awaited nodes by reason, as in `n2, n3 to apply epoch 7`. */
export function formatWaitReasons(waitingFor: ClusterStatus['waitingFor']): string[] {
  return [...Map.groupBy(waitingFor, (wait) => wait.for)].map(([reason, waits]) => {
    const names = formatNameList(waits.map((wait) => wait.name))
    const [{ isAction, awaited } = {}] = waits
    return awaited ?? (isAction ? `${names} ${reason}` : `${names} (${reason})`)
  })
}
