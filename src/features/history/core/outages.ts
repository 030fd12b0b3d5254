/** Derives a node's past outages from one agent's history. */
import type { PastOutage } from '../../../reports/past-outage.ts'
import type { RecordedEntry } from './entry.ts'

/** Peers hardly notice a shorter stall. */
const MIN_STALL_MS = 1000

/** @param entries those about the node, and the agent's own starts */
export function findPastOutages(entries: readonly RecordedEntry[]): PastOutage[] {
  const outages: PastOutage[] = []
  let open: PastOutage | undefined
  const close = (to: number | null): void => {
    if (open !== undefined) outages.push({ ...open, to })
    open = undefined
  }
  for (const { time, event, detail, millis } of entries.toSorted((a, b) => a.time - b.time))
    switch (event) {
      case 'member.down':
        open ??= { from: time, to: null, cause: detail }
        break
      case 'member.left':
      case 'member.removed':
        open ??= { from: time, to: null, cause: event.replace('member.', '') }
        break
      case 'member.up':
        close(time)
        break
      case 'agent.ready':
        close(null)
        break
      case 'node.stalled':
        if (millis >= MIN_STALL_MS) outages.push({ from: time - millis, to: time, cause: 'stall' })
        break
      default:
    }
  // An outage that is still open is the present one.
  return outages
}
