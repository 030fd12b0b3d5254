/** Finds out in small runs what a user's protocol does, because its module does not declare that. */
import type { Scenario } from '../engine/scenario.js'
import type { ProtocolRole } from '../protocols/built-in.js'
import { ProtocolError } from '../protocols/custom/custom-node.js'
import { createNodes, createScenario } from './built-in/cluster.js'
import { CustomProtocolRun, type ConfiguredProtocol } from './custom-run.js'
import { listShownRoles } from './measures/participation.js'

/** One node joins two others, and has a minute to be noticed. */
const JOIN_TRIAL = createScenario('join', {
  nodes: createNodes(3, { startAt: (index) => (index < 2 ? 0 : null) }),
  steps: [{ at: 1000, fault: { kind: 'start', nodes: ['n3'] } }],
  faultPhase: 1000,
  recoveryPhase: 60_000,
})

/** One of five nodes crashes, which leaves enough for a quorum, and has two minutes to be missed. */
const CRASH_TRIAL = createScenario('crash', {
  nodes: createNodes(5),
  steps: [{ at: 10_000, fault: { kind: 'crash', nodes: ['n5'] } }],
  faultPhase: 10_000,
  recoveryPhase: 120_000,
})

/** Updates need no trial: it is an error if a scenario has one, and the protocol no `publish`. */
export function findRolesByTrial(configured: ConfiguredProtocol): ProtocolRole[] {
  return [
    ...runTrial('joins', JOIN_TRIAL, configured),
    ...runTrial('failures', CRASH_TRIAL, configured),
    'updates',
  ]
}

/** Returns the role if the protocol shows it. */
function runTrial(
  role: ProtocolRole,
  trial: Scenario,
  configured: ConfiguredProtocol,
): ProtocolRole[] {
  try {
    const run = new CustomProtocolRun(trial, 1, configured)
    while (run.step(1000) && run.now < run.end)
      if (listShownRoles(run.recorded).includes(role)) return [role]
  } catch (thrown) {
    // Without joins, a protocol may fail on an empty member list. Its real run reports other faults.
    if (!(thrown instanceof ProtocolError)) throw thrown
  }
  return []
}
