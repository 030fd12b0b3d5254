/**
 * Flip-flop: some nodes receive nothing for 20 s, then everything for 20 s, and so on, or they lose
 * most of what they send. These are the asymmetric failures in the evaluation of Rapid (Suresh et
 * al., ATC 2018, section 7).
 */
import type { Fault, FaultStep } from '../../engine/fault.ts'
import { listNodeNames, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption, percentOption } from './named.ts'

const FAULT_DURATION_MS = 120_000
const HALF_PERIOD_MS = 20_000
const EGRESS_LOSS_RATE = 0.8

export const flipflopScenario = defineScenario({
  name: 'flipflop',
  question: 'do one-way network faults cause healthy nodes to be marked down?',
  figure: 'alarms',
  measures: ['falseAlarms', 'falseAlarmsAtHealthy', 'troubledCalledDown'],
  compare: ['swim', 'lifeguard'],
  settings: ['phiThreshold', 'indirectProbes', 'maxHealthScore', 'confirmations'],
  options: {
    nodes: nodesOption(100),
    fault: {
      kind: 'choice',
      default: 'ingress',
      choices: ['ingress', 'egress'],
      why:
        'ingress: all incoming traffic is dropped for 20 s of every 40 s. egress: 80 % of ' +
        'outgoing packets are lost.',
    },
    faulty: percentOption({
      default: 1,
      min: 0,
      max: 50,
      why: 'Share of nodes with the fault; at least one node.',
    }),
  },
  make: ({ nodes: count, fault, faulty }) => {
    const nodes = createNodes(count)
    const faultyNodes = listNodeNames(nodes).slice(-Math.max(1, Math.round((count * faulty) / 100)))
    const steps: FaultStep[] = [
      { at: WARM_UP_MS, fault: createFault(fault, listNodeNames(nodes), faultyNodes) },
    ]
    return createScenario('flipflop', {
      nodes,
      steps,
      faultPhase: WARM_UP_MS + FAULT_DURATION_MS,
      recoveryPhase: 30_000,
    })
  },
})

function createFault(
  kind: 'ingress' | 'egress',
  all: readonly string[],
  faultyNodes: readonly string[],
): Fault {
  return kind === 'ingress'
    ? {
        kind: 'flipflop',
        from: all,
        to: faultyNodes,
        on: HALF_PERIOD_MS,
        off: HALF_PERIOD_MS,
        span: FAULT_DURATION_MS,
      }
    : {
        kind: 'lossy',
        nodes: faultyNodes,
        way: 'out',
        share: EGRESS_LOSS_RATE,
        span: FAULT_DURATION_MS,
      }
}
