/** Rolling restart: one node after another is drained and started again, as in an upgrade. */
import type { FaultStep } from '../../engine/fault.ts'
import { listNodeNames, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption } from './named.ts'

export const rollingRestartScenario = defineScenario({
  name: 'rolling',
  question: 'does a rolling restart cause false alarms?',
  figure: 'tables',
  measures: ['falseAlarms', 'arrivalLastMs', 'agreedMs'],
  compare: ['swim'],
  settings: ['crashTimeout', 'leaveTimeout'],
  options: {
    nodes: nodesOption(20),
    down: {
      kind: 'number',
      unit: 'ms',
      default: 2000,
      min: 500,
      max: 600_000,
      why: 'Downtime of each node.',
    },
    gap: {
      kind: 'number',
      unit: 'ms',
      default: 2000,
      min: 0,
      max: 600_000,
      why: 'Delay between restarting one node and draining the next.',
    },
  },
  make: ({ nodes: count, down, gap }) => {
    const nodes = createNodes(count)
    const steps = listNodeNames(nodes).flatMap((name, index): FaultStep[] => {
      const at = WARM_UP_MS + index * (down + gap)
      return [
        { at, fault: { kind: 'drain', nodes: [name] } },
        { at: at + down, fault: { kind: 'restart', nodes: [name], disk: 'kept' } },
      ]
    })
    const faultPhase = WARM_UP_MS + count * (down + gap)
    return createScenario('rolling', { nodes, steps, faultPhase, recoveryPhase: 20_000 })
  },
})
