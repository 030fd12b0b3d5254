/**
 * Lets a protocol without joins run in a scenario that has some: the nodes that would join are
 * members from the start, except for extra ones.
 */
import type { Fault } from '../engine/fault.ts'
import type { Scenario } from '../engine/scenario.ts'

/** Returns the scenario itself if no node joins a formed cluster. */
export function removeJoins(scenario: Scenario): Scenario {
  if (scenario.settled !== true || scenario.nodes.every(({ startAt }) => startAt === 0))
    return scenario
  const unstarted = new Set(
    scenario.nodes.flatMap(({ name, startAt }) => (startAt === null ? [name] : [])),
  )
  const removeFirstStarts = (fault: Fault): Fault =>
    fault.kind === 'start'
      ? { ...fault, nodes: fault.nodes.filter((name) => !unstarted.delete(name)) }
      : fault
  return {
    ...scenario,
    nodes: scenario.nodes.flatMap((node) => (node.isExtra ? [] : { ...node, startAt: 0 })),
    steps: scenario.steps
      .toSorted((one, other) => one.at - other.at)
      .map(({ at, fault }) => ({ at, fault: removeFirstStarts(fault) })),
  }
}
