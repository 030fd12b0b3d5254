/**
 * Determines which nodes a scenario's faults impair. Declaring any other running node down is a
 * false alarm.
 */
import type { Fault } from '../fault.js'
import type { Scenario } from '../scenario.js'

/** Returns the nodes that may legitimately be suspected while running. */
export function findImpairedNodes({ nodes, steps }: Scenario): ReadonlySet<string> {
  const all = nodes.map(({ name }) => name)
  return new Set(
    steps.flatMap(({ fault }) => (fault.kind === 'partition' ? all : listImpairedByFault(fault))),
  )
}

/**
 * Returns the nodes that a fault impairs while they run. Crashes, starts and commands do not count.
 * Neither do faults of all links or of whole datacenters, because no node is then healthier than
 * the others.
 */
function listImpairedByFault(fault: Fault): readonly string[] {
  switch (fault.kind) {
    case 'stall':
    case 'intermittent stall':
    case 'slow':
    case 'cpu contention':
    case 'clock jump':
    case 'drift':
    case 'lossy':
    case 'disk':
    case 'readdress':
    case 'swap':
      return fault.nodes
    case 'cut':
    case 'flipflop':
      return pickSmallerSide(fault.from, fault.to)
    case 'link':
      return pickSmallerSide(fault.from ?? [], fault.to ?? [])
    case 'partition':
      return fault.sides.flat()
    default:
      return []
  }
}

/**
 * The smaller side of a cut counts as the faulty one. Returns both if they are equal, or the only
 * one that is specified.
 */
function pickSmallerSide(one: readonly string[], other: readonly string[]): readonly string[] {
  if (one.length === 0 || other.length === 0) return [...one, ...other]
  if (one.length === other.length) return [...one, ...other]
  return one.length < other.length ? one : other
}

/**
 * Returns the node whose phi is recorded: the first target of a fault or command, or else the last
 * node.
 */
export function pickPhiSubject({ nodes, steps }: Scenario): string | undefined {
  for (const { fault } of steps) {
    const [name] =
      'nodes' in fault && fault.kind !== 'start' ? fault.nodes : listImpairedByFault(fault)
    if (name !== undefined) return name
  }
  return nodes.at(-1)?.name
}
