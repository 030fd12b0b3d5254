/**
 * Partition: the cluster is split in two for long enough that each side declares the other down.
 */
import type { FaultStep } from '../../engine/fault.ts'
import { listNodeNames, createNodes, WARM_UP_MS, createScenario } from './cluster.ts'
import { defineScenario, nodesOption, percentOption } from './named.ts'

export const partitionScenario = defineScenario({
  name: 'partition',
  question: 'how fast does membership converge after a partition heals?',
  figure: 'tables',
  measures: ['agreedMs', 'partitionLastMs', 'mostTables', 'troubledCalledDown', 'falseAlarms'],
  compare: ['swim', 'lifeguard'],
  settings: ['reconnectRate', 'syncDelay', 'gossipFanout'],
  options: {
    nodes: nodesOption(50),
    span: {
      kind: 'number',
      unit: 'ms',
      default: 60_000,
      min: 100,
      max: 3_600_000,
      why: 'Duration of the partition.',
    },
    minority: percentOption({
      default: 50,
      min: 1,
      max: 50,
      why: 'Share of nodes on the smaller side; at least one node.',
    }),
  },
  make: ({ nodes: count, span, minority }) => {
    const nodes = createNodes(count)
    const side = listNodeNames(nodes).slice(-Math.max(1, Math.floor((count * minority) / 100)))
    const steps: FaultStep[] = [
      { at: WARM_UP_MS, fault: { kind: 'partition', sides: [side], span } },
    ]
    return createScenario('partition', {
      nodes,
      steps,
      faultPhase: WARM_UP_MS + span,
      recoveryPhase: 30_000,
    })
  },
})
