/**
 * Reproduces the only failure detector figure in the Cassandra paper (section 6): the detection
 * time in a cluster of 100 nodes.
 */
import { mean } from '../../engine/statistics.ts'
import { computeMeanInterval } from '../measures/interval.ts'
import { nodeName, createNodes, createScenario } from '../built-in/cluster.ts'
import { requireProtocol, createPaperRun, type Paper } from './paper.ts'

/** By threshold; 8 is Cassandra's default. */
const PUBLISHED = [
  ['5', '15 s (about)'],
  ['8', '-'],
] as const

const NODE_COUNT = 100
const RUNS_PER_THRESHOLD = 3
/** Late enough for the sampling windows to fill, so that their initial value no longer matters. */
const CRASH_AT_MS = 60_000

const scenario = createScenario('detection', {
  nodes: createNodes(NODE_COUNT),
  steps: [{ at: CRASH_AT_MS, fault: { kind: 'crash', nodes: [nodeName(NODE_COUNT - 1)] } }],
  faultPhase: CRASH_AT_MS,
  recoveryPhase: 35_000,
})

export const cassandraPaper: Paper = {
  name: 'cassandra',
  source:
    'Lakshman and Malik, "Cassandra - A Decentralized Structured Storage System", LADIS 2009, ' +
    'section 6',
  claim: 'With a threshold of 5, a hundred nodes detect a failure in about 15 s.',
  setup: `${NODE_COUNT} nodes, as in the paper, of which one crashes after a minute; ${RUNS_PER_THRESHOLD} runs of each threshold.`,
  runs: PUBLISHED.flatMap(([phi]) =>
    Array.from({ length: RUNS_PER_THRESHOLD }, (_, i) =>
      createPaperRun(scenario, requireProtocol('cassandra', { phi_convict_threshold: phi }), i + 1),
    ),
  ),
  table: (summaries) => ({
    head: ['', 'median detection, mean of runs', '95 % interval', 'paper'],
    rows: PUBLISHED.map(([phi, published], i) => {
      const group = summaries.slice(i * RUNS_PER_THRESHOLD, (i + 1) * RUNS_PER_THRESHOLD)
      const times = group.flatMap(({ detectionMedianMs }) => detectionMedianMs ?? [])
      const { meanLow, meanHigh } = computeMeanInterval(times)
      const interval = `${formatSeconds(meanLow)} to ${formatSeconds(meanHigh)}`
      return [`PHI ${phi}`, formatSeconds(mean(times)), interval, published]
    }),
  }),
  plot: {
    title: 'Cassandra: time to detect a crash',
    unit: 'seconds',
    measuredColumn: 1,
    publishedColumn: 3,
  },
  differences:
    'The paper gives only a rounded mean and does not describe the experiment. This run ' +
    'measures the median node, with the detector of Cassandra 3.x. That detector discards ' +
    'intervals above 2 s, which makes it faster than one that keeps them.',
}

function formatSeconds(ms: number | null): string {
  return ms === null ? '-' : `${(ms / 1000).toFixed(1)} s`
}
