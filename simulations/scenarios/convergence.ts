/**
 * Convergence: one node joins an idle cluster, and then a node publishes a metadata value. Only the
 * value spreads by gossip, because a joining node contacts every member itself.
 */
import type { FaultStep } from '../fault.js'
import { nodeName, createNodes, WARM_UP_MS, createScenario } from './cluster.js'
import { defineScenario, nodesOption } from './named.js'

export const convergenceScenario = defineScenario({
  name: 'convergence',
  question: 'how fast does gossip carry a metadata update to every node?',
  figure: 'infection',
  measures: ['factLastMs', 'factRounds', 'factHops'],
  settings: ['gossipFanout', 'gossipPeriod', 'retransmits', 'syncWait'],
  options: { nodes: nodesOption(100, 3) },
  make: ({ nodes: count }) => {
    const [publishAt, end] = [WARM_UP_MS + 5000, WARM_UP_MS + 10_000]
    const steps: FaultStep[] = [
      { at: WARM_UP_MS, fault: { kind: 'start', nodes: [nodeName(count - 1)] } },
      { at: publishAt, fault: { kind: 'publish', node: 'n2', key: 'answer', value: '42' } },
    ]
    const nodes = createNodes(count, { startAt: (index) => (index === count - 1 ? null : 0) })
    return createScenario('convergence', {
      nodes,
      steps,
      trouble: publishAt,
      calm: end - publishAt,
    })
  },
})
