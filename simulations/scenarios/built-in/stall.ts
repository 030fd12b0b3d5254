/**
 * Stall: some nodes alternately pause and run, as on an overloaded machine. This is the interval
 * experiment of the Lifeguard paper (Dadgar, Phillips and Currey, DSN 2018, section V).
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { Fault, FaultStep } from '../../engine/fault.ts'
import { listNodeNames, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption } from './named.ts'

/** The time for the stalled nodes to refute their suspicions, and for all nodes to converge. */
const RECOVERY_MS: Millis = 20_000

export const stallScenario = defineScenario({
  name: 'stall',
  question: 'are healthy nodes marked down while other nodes pause repeatedly?',
  figure: 'alarms',
  measures: ['falseAlarms', 'falseAlarmsAtHealthy', 'troubledCalledDown', 'agreedMs'],
  compare: ['swim', 'lifeguard'],
  settings: ['phiThreshold', 'suspicionMaxFactor', 'maxHealthScore', 'confirmations'],
  options: {
    nodes: nodesOption(128),
    stalled: {
      kind: 'number',
      unit: 'nodes',
      default: 16,
      min: 1,
      max: 1000,
      why: 'Number of nodes that pause together (C in the Lifeguard paper).',
    },
    stop: {
      kind: 'number',
      unit: 'ms',
      default: 8192,
      min: 1,
      max: 600_000,
      why: 'Length of each pause (D in the paper).',
    },
    run: {
      kind: 'number',
      unit: 'ms',
      default: 64,
      min: 1,
      max: 600_000,
      why: 'Running time between pauses (I in the paper).',
    },
    span: {
      kind: 'number',
      unit: 'ms',
      default: 120_000,
      min: 1000,
      max: 3_600_000,
      why: 'Duration of the fault.',
    },
    what: {
      kind: 'choice',
      default: 'sockets',
      choices: ['sockets', 'process'],
      why:
        'sockets blocks network I/O while timers keep running, as in the paper. process pauses ' +
        'everything, like SIGSTOP.',
    },
  },
  limit: ({ nodes, stalled }) => (stalled < nodes ? {} : { stalled: nodes - 1 }),
  make: ({ nodes: count, stalled, stop, run, span, what }) => {
    const nodes = createNodes(count)
    const slow = listNodeNames(nodes).slice(-stalled)
    const stalls: Fault = { kind: 'intermittent stall', nodes: slow, stop, run, span, scope: what }
    const steps: FaultStep[] = [{ at: WARM_UP_MS, fault: stalls }]
    return createScenario('stall', {
      nodes,
      steps,
      faultPhase: WARM_UP_MS + span,
      recoveryPhase: RECOVERY_MS,
    })
  },
})
