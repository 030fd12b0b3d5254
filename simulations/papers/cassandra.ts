/**
 * Reproduces the only failure detector figure in the Cassandra paper (section 6): the detection
 * time in a cluster of 100 nodes.
 */
import { mean } from '../measures/figures.js'
import { intervalOf } from '../measures/interval.js'
import { nodeName, nodesOf, scenarioOf } from '../scenarios/cluster.js'
import { protocol, runOf, type Paper } from './paper.js'

/** By threshold; 8 is Cassandra's default. */
const PUBLISHED = [
  ['5', '15 s (about)'],
  ['8', '-'],
] as const

const NODES = 100
const SEEDS = 3
/** Late enough for the sampling windows to fill, so that their initial value no longer matters. */
const CRASH_AT = 60_000

const scenario = scenarioOf('detection', {
  nodes: nodesOf(NODES),
  steps: [{ at: CRASH_AT, fault: { kind: 'crash', nodes: [nodeName(NODES - 1)] } }],
  trouble: CRASH_AT,
  calm: 35_000,
})

export const cassandra: Paper = {
  name: 'cassandra',
  source:
    'Lakshman and Malik, "Cassandra - A Decentralized Structured Storage System", LADIS 2009, ' +
    'section 6',
  shows: 'With a threshold of 5, a hundred nodes detect a failure in about 15 s.',
  setting: `${NODES} nodes, as in the paper, of which one crashes after a minute; ${SEEDS} runs of each threshold.`,
  runs: PUBLISHED.flatMap(([phi]) =>
    Array.from({ length: SEEDS }, (_, i) =>
      runOf(scenario, protocol('cassandra', { phi_convict_threshold: phi }), i + 1),
    ),
  ),
  table: (of) => ({
    head: ['', 'median detection, mean of runs', '95 % interval', 'paper'],
    rows: PUBLISHED.map(([phi, published], i) => {
      const some = of.slice(i * SEEDS, (i + 1) * SEEDS)
      const times = some.flatMap(({ detectionMedianMs }) => detectionMedianMs ?? [])
      const { meanLow, meanHigh } = intervalOf(times)
      const interval = `${seconds(meanLow)} to ${seconds(meanHigh)}`
      return [`PHI ${phi}`, seconds(mean(times)), interval, published]
    }),
  }),
  plot: { title: 'Cassandra: time to detect a crash', unit: 'seconds', here: 1, published: 3 },
  differs:
    'The paper gives only a rounded mean and does not describe the experiment. This run ' +
    'measures the median node, with the detector of Cassandra 3.x. That detector discards ' +
    'intervals above 2 s, which makes it faster than one that keeps them.',
}

function seconds(ms: number | null): string {
  return ms === null ? '-' : `${(ms / 1000).toFixed(1)} s`
}
