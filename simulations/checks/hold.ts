/** Computes how long a scenario's faults can keep a process from handling messages and timers. */
import type { Millis } from '../../src/base/machine.js'
import type { Fault } from '../fault.js'
import type { Scenario } from '../scenario.js'

const BACKLOG = 250

/**
 * Two pauses separated by less than this count as one, because the process cannot catch up between
 * them.
 */
const BREATH: Millis = 1000

/** Returns the longest time for which any process may be paused. */
export function longestHold({ steps }: Scenario): Millis {
  const holds = steps
    .map(({ at, fault }) => ({ at, end: at + holdOf(fault) }))
    .filter(({ at, end }) => end > at)
    .sort((a, b) => a.at - b.at)
  let [longest, since, until] = [0, 0, 0]
  for (const { at, end } of holds) {
    if (at > until + BREATH) since = at
    until = Math.max(until, end)
    longest = Math.max(longest, until - since)
  }
  return longest
}

function holdOf(fault: Fault): Millis {
  switch (fault.kind) {
    case 'stall':
      return fault.span
    case 'blink':
      return fault.span
    case 'slow':
      return fault.perInput * BACKLOG
    case 'crowd':
      return (fault.step * BACKLOG * fault.nodes.length) / fault.cores
    case 'clock':
      return Math.abs(fault.jump)
    default:
      return 0
  }
}
