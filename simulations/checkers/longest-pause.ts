/** Computes how long a scenario's faults can keep a process from handling messages and timers. */
import type { Millis } from '../../src/base/machine.ts'
import type { Fault } from '../engine/fault.ts'
import type { Scenario } from '../engine/scenario.ts'

const MAX_SOCKET_BACKLOG = 250
/** More than an agent's mean cost of a step, with the messages that it sends. */
const AGENT_STEP_MS: Millis = 2

/**
 * Two pauses separated by less than this count as one, because the process cannot catch up between
 * them.
 */
const CATCH_UP_MS: Millis = 1000

/** Returns the longest time for which any process may be paused. */
export function computeLongestPause({ steps, nodes, cores }: Scenario): Millis {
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
  return (
    longest + (cores === undefined ? 0 : computeBacklogTime(nodes.length, cores, AGENT_STEP_MS))
  )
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
      return fault.step === undefined && fault.span !== undefined
        ? fault.span
        : computeBacklogTime(fault.nodes.length, fault.cores, fault.step ?? AGENT_STEP_MS)
    case 'clock jump':
      return Math.abs(fault.jump)
    default:
      return 0
  }
}

/** Returns the time that processes on shared cores need for a full backlog each. */
function computeBacklogTime(processes: number, cores: number, step: Millis): Millis {
  return (step * MAX_SOCKET_BACKLOG * processes) / cores
}
