/** Finds out in small runs what a user's protocol does, because its module does not declare that. */
import type { Scenario } from '../engine/scenario.ts'
import type { ProtocolRole } from '../protocols/built-in.ts'
import { ProtocolError } from '../protocols/custom/custom-node.ts'
import { createNodes, createScenario } from './built-in/cluster.ts'
import { CustomProtocolRun, type ConfiguredProtocol } from './custom-run.ts'
import { listShownRoles } from './measures/participation.ts'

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

/** The size of the formed cluster in which `keepsAllMembers` tries a protocol. */
export const FORMED_TRIAL_NODES = 256
const MAX_FORMED_TRIAL_STEPS = 200_000

/** The update comes last, because it ends the run of a protocol without `publish`. */
const FORMED_TRIAL = createScenario('formed', {
  nodes: createNodes(FORMED_TRIAL_NODES),
  steps: [
    { at: 1000, fault: { kind: 'crash', nodes: ['n5'] } },
    { at: 30_000, fault: { kind: 'publish', node: 'n1', key: 'key', value: 'value' } },
  ],
  faultPhase: 30_000,
  recoveryPhase: 5000,
})

/** Whether each node of a protocol lists or judges all others, so that its memory is quadratic. */
export function keepsAllMembers(configured: ConfiguredProtocol, hasGraph: boolean): boolean {
  const trial: Scenario = hasGraph ? { ...FORMED_TRIAL, graph: { kind: 'ring' } } : FORMED_TRIAL
  try {
    const run = new CustomProtocolRun(trial, 1, configured, { isTrial: true })
    while (run.steps < MAX_FORMED_TRIAL_STEPS) {
      if (run.roster.hasListedAll || listShownRoles(run.recorded).length > 0) return true
      if (run.now >= run.end) break
      run.step(1000, 10_000)
    }
  } catch (thrown) {
    if (!(thrown instanceof ProtocolError)) throw thrown
  }
  return false
}

/** Returns the role if the protocol shows it. */
function runTrial(
  role: ProtocolRole,
  trial: Scenario,
  configured: ConfiguredProtocol,
): ProtocolRole[] {
  try {
    const run = new CustomProtocolRun(trial, 1, configured, { isTrial: true })
    while (run.step(1000) && run.now < run.end)
      if (listShownRoles(run.recorded).includes(role)) return [role]
  } catch (thrown) {
    // Without joins, a protocol may fail on an empty member list. Its real run reports other faults.
    if (!(thrown instanceof ProtocolError)) throw thrown
  }
  return []
}
