/**
 * Bootstrap: a whole cluster starts, at once or over a period, and each node knows three seeds. As
 * in Rapid's evaluation, it counts the cluster sizes that applications see until the cluster has
 * formed (Suresh et al., ATC 2018, table 1).
 */
import { createNodes, createScenario } from './cluster.ts'
import { defineScenario, nodesOption } from './named.ts'

export const bootstrapScenario = defineScenario({
  name: 'bootstrap',
  question: 'how fast does a cluster form when all nodes start at once, and in how many steps?',
  figure: 'tables',
  measures: ['wholeMs', 'viewSizes', 'mostBytesPerSecond'],
  compare: ['swim'],
  settings: ['gossipFanout', 'gossipPeriod', 'retransmitFactor', 'viewDebounce'],
  options: {
    nodes: nodesOption(100),
    spread: {
      kind: 'number',
      unit: 'ms',
      default: 0,
      min: 0,
      max: 600_000,
      why: 'Nodes start at random times within this period; 0 starts all at once.',
    },
  },
  make: ({ nodes: count, spread }, random) => {
    const starts = random.fork('starts')
    const startAt = (index: number): number =>
      index === 0 || spread === 0 ? 0 : starts.int(spread + 1)
    const nodes = createNodes(count, { startAt })
    return createScenario('bootstrap', {
      settled: false,
      nodes,
      steps: [],
      faultPhase: spread,
      recoveryPhase: 30_000,
    })
  },
})
