/** Computes how long a scenario's faults can keep a process from handling messages and timers. */
import type { Millis } from '../../src/base/machine.js'
import type { Fault } from '../fault.js'
import type { Scenario } from '../scenario.js'

const MAX_SOCKET_BACKLOG = 250

/**
 * Two pauses separated by less than this count as one, because the process cannot catch up between
 * them.
 */
const CATCH_UP_MS: Millis = 1000

/** Returns the longest time for which any process may be paused. */
export function computeLongestPause({ steps }: Scenario): Millis {
  const pauses = steps
    .map(({ at, fault }) => ({ at, end: at + getPauseDuration(fault) }))
    .filter(({ at, end }) => end > at)
    .sort((a, b) => a.at - b.at)
  let longest = 0
  let since = 0
  let until = 0
  for (const { at, end } of pauses) {
    if (at > until + CATCH_UP_MS) since = at
    until = Math.max(until, end)
    longest = Math.max(longest, until - since)
  }
  return longest
}

function getPauseDuration(fault: Fault): Millis {
  switch (fault.kind) {
    case 'stall':
      return fault.span
    case 'intermittent stall':
      return fault.span
    case 'slow':
      return fault.perInput * MAX_SOCKET_BACKLOG
    case 'cpu contention':
      return (fault.step * MAX_SOCKET_BACKLOG * fault.nodes.length) / fault.cores
    case 'clock jump':
      return Math.abs(fault.jump)
    default:
      return 0
  }
}
