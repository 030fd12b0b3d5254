/**
 * Small: clusters of one to three nodes, which have few or no relays and no majority to consult.
 */
import type { FaultStep } from '../../engine/fault.ts'
import { nodeName, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption } from './named.ts'

export const smallClusterScenario = defineScenario({
  name: 'small',
  question: 'do clusters of one to three nodes handle a crash, a restart and a leave?',
  figure: 'detection',
  measures: ['detectionLastMs', 'arrivalLastMs', 'departureLastMs', 'falseAlarms'],
  compare: ['swim', 'no-liveness-connections'],
  settings: ['crashTimeout', 'probePeriod'],
  options: { nodes: nodesOption(3, 1, 3) },
  make: ({ nodes: count }) => {
    const nodes = [nodeName(count - 1)]
    const steps: FaultStep[] = [
      { at: WARM_UP_MS, fault: { kind: 'crash', nodes } },
      { at: WARM_UP_MS + 20_000, fault: { kind: 'restart', nodes, disk: 'kept' } },
      { at: WARM_UP_MS + 40_000, fault: { kind: 'leave', nodes } },
    ]
    const faultPhase = WARM_UP_MS + 40_000
    return createScenario('small', {
      settled: false,
      nodes: createNodes(count),
      steps,
      faultPhase,
      recoveryPhase: 10_000,
    })
  },
})
