/**
 * Lets a protocol without joins run in a scenario that has some: the nodes that would join are
 * members from the start, except for extra ones.
 */
import type { Fault } from '../engine/fault.js'
import type { Scenario } from '../engine/scenario.js'
import { createNodes, createScenario } from './built-in/cluster.js'
import { ProtocolError } from '../protocols/custom/custom-node.js'
import { CustomProtocolRun, type ConfiguredProtocol } from './custom-run.js'

/** One node joins two others, and has a minute to be noticed. */
const JOIN_TRIAL = createScenario('join', {
  nodes: createNodes(3, { startAt: (index) => (index < 2 ? 0 : null) }),
  steps: [{ at: 1000, fault: { kind: 'start', nodes: ['n3'] } }],
  faultPhase: 1000,
  recoveryPhase: 60_000,
})

/** Returns the scenario itself, unless it has joins and the protocol does not implement them. */
export function adaptToProtocol(scenario: Scenario, configured: ConfiguredProtocol): Scenario {
  const hasJoins = scenario.settled === true && scenario.nodes.some(({ startAt }) => startAt !== 0)
  return hasJoins && !implementsJoins(configured) ? removeJoins(scenario) : scenario
}

function implementsJoins(configured: ConfiguredProtocol): boolean {
  try {
    const run = new CustomProtocolRun(JOIN_TRIAL, 1, configured)
    while (run.step(1000) && run.now < run.end)
      if (run.measured.recorded.propagations.some(({ delays }) => delays.length > 0)) return true
  } catch (thrown) {
    // Without joins, a protocol may fail on an empty member list. Its real run reports other faults.
    if (!(thrown instanceof ProtocolError)) throw thrown
  }
  return false
}

function removeJoins(scenario: Scenario): Scenario {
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
