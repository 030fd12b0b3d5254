/**
 * Lessons on how a rumor spreads by push, pull or both, with message loss and a limit on
 * retransmission.
 */
import { at } from '../../src/base/assert.js'
import { log10 } from '../../src/base/math.js'
import { formatFixed, defineLesson, seed, formatLessonText } from './lesson.js'
import { renderLessonPlot } from './plot.js'
import { Gossiper, type RumorSettings } from './toys/gossiper.js'
import { toyCluster } from './toys/toy.js'

const options = {
  nodes: {
    kind: 'number',
    unit: 'nodes',
    default: 100,
    min: 2,
    max: 1000,
    why: 'number of nodes; one of them starts the rumor',
  },
  fanOut: {
    kind: 'number',
    unit: 'peers',
    default: 1,
    min: 1,
    max: 10,
    why: 'peers that a node talks to in a round',
  },
  loss: {
    kind: 'number',
    unit: '',
    default: 0,
    min: 0,
    max: 0.95,
    fraction: true,
    why: 'share of messages that are lost',
  },
  rounds: {
    kind: 'number',
    unit: 'rounds',
    default: 0,
    min: 0,
    max: 100,
    why: 'rounds for which a node pushes the rumor; 0 means no limit',
  },
  seed,
} as const

const ROUND_MS = 1000
const MAX_ROUNDS = 60
const GOSSIP_MODES = ['push', 'pull', 'both'] as const

export interface RumorResult {
  /** The round in which each node received the rumor, ascending; the first is 0. */
  readonly receiptRounds: readonly number[]
  readonly messages: number
}

/** Spreads a rumor until all nodes have it or the time limit is reached. */
export function simulateRumor(
  nodes: number,
  settings: RumorSettings,
  world: { seed: number; loss: number },
): RumorResult {
  const link = { loss: world.loss }
  const kernel = toyCluster(
    nodes,
    { seed: world.seed, link },
    (context) => new Gossiper(settings, context),
  )
  kernel.tell(at(kernel.hosts, 0), ['learn'])
  kernel.until(() => kernel.told.length === nodes, MAX_ROUNDS * ROUND_MS, ROUND_MS)
  const messages = kernel.hosts.reduce((sum, { packetsSent }) => sum + packetsSent, 0)
  return { receiptRounds: kernel.told.map(({ at: time }) => time / ROUND_MS), messages }
}

export const epidemicLesson = defineLesson(
  'epidemic',
  'how a rumor spreads by push, pull, or both',
  options,
  ({ nodes, fanOut, loss, rounds, seed }) => {
    const world = { seed, loss }
    const runs = GOSSIP_MODES.map((way) =>
      simulateRumor(nodes, { period: ROUND_MS, fanOut, way, rounds }, world),
    )
    const rows = runs.map(({ receiptRounds, messages }, i) => [
      at(GOSSIP_MODES, i),
      formatRound(receiptRounds[Math.ceil(nodes / 2) - 1]),
      formatRound(receiptRounds[nodes - 1]),
      nodes - receiptRounds.length,
      formatFixed(messages / nodes),
    ])
    return {
      text: formatLessonText(
        [
          `${nodes} nodes, fan-out ${fanOut}, ${formatFixed(loss * 100, 0)} % lost,`,
          `told ${rounds === 0 ? 'for ever' : `for ${rounds} rounds`}. Times in rounds.`,
        ],
        [['way', 'half know', 'all know', 'never', 'messages per node'], ...rows],
      ),
      measures: Object.fromEntries(
        runs.flatMap(({ receiptRounds, messages }, i) => {
          const way = at(GOSSIP_MODES, i)
          return [
            [`${way}Half`, roundToTenth(receiptRounds[Math.ceil(nodes / 2) - 1])],
            [`${way}All`, roundToTenth(receiptRounds[nodes - 1])],
            [`${way}Never`, nodes - receiptRounds.length],
            [`${way}Messages`, roundToTenth(messages / nodes)],
          ]
        }),
      ),
      figure: plotCoverage(nodes, runs),
    }
  },
)

function formatRound(round: number | undefined): string {
  return round === undefined ? 'not all' : formatFixed(round)
}

function roundToTenth(value: number | undefined): number {
  return Number(formatFixed(value ?? Infinity))
}

const PLOTTED_ROUNDS = 12

function plotCoverage(nodes: number, runs: readonly RumorResult[]): string {
  return renderLessonPlot({
    title: `How many of ${nodes} nodes know a rumor, round by round`,
    x: { label: 'rounds', from: 0, to: PLOTTED_ROUNDS, ticks: [0, 3, 6, 9, 12] },
    y: { label: 'nodes that know, %', from: 0, to: 100, ticks: [0, 25, 50, 75, 100] },
    series: runs.map(({ receiptRounds }, i) => ({
      name: at(GOSSIP_MODES, i),
      points: computeCoverageCurve(receiptRounds, nodes),
    })),
  })
}

function computeCoverageCurve(receiptRounds: readonly number[], nodes: number): [number, number][] {
  const points: [number, number][] = []
  for (let round = 0; round <= PLOTTED_ROUNDS; round += 0.25) {
    const known = receiptRounds.filter((time) => time <= round).length
    points.push([round, Number(((100 * known) / nodes).toFixed(1))])
  }
  return points
}

const CLUSTER_SIZES = [10, 30, 100, 300, 1000]
const RUNS_PER_SIZE = 5

/** Measures the propagation time for several cluster sizes. */
export const growthLesson = defineLesson(
  'growth',
  'how long a rumor takes in larger and larger clusters',
  { fanOut: options.fanOut, loss: options.loss, seed },
  ({ fanOut, loss, seed }) => {
    const times = CLUSTER_SIZES.map((nodes) => measureMeanRounds(nodes, fanOut, loss, seed))
    const rows = CLUSTER_SIZES.map((nodes, i) => [
      String(nodes),
      formatFixed(at(times, i)),
      i === 0 ? '' : formatFixed(at(times, i) - at(times, i - 1)),
    ])
    return {
      text: formatLessonText(
        [
          `Push and pull, fan-out ${fanOut}, ${formatFixed(loss * 100, 0)} % lost,`,
          `${RUNS_PER_SIZE} runs each.`,
        ],
        [['nodes', 'rounds until all know', 'more'], ...rows],
      ),
      measures: Object.fromEntries(
        CLUSTER_SIZES.map((nodes, i) => [`all${nodes}`, roundToTenth(at(times, i))]),
      ),
      figure: renderLessonPlot({
        title:
          'Rounds until all know, by the number of nodes: a straight line on a logarithmic axis',
        x: { label: 'nodes', from: 10, to: 1000, ticks: CLUSTER_SIZES, log: true },
        y: { label: 'rounds until all know', from: 0, to: 12, ticks: [0, 3, 6, 9, 12] },
        series: [
          {
            name: 'measured',
            points: CLUSTER_SIZES.map((nodes, i) => [nodes, at(times, i)] as const),
          },
          {
            name: '2 log10 of the nodes',
            points: CLUSTER_SIZES.map((nodes) => [nodes, 2 * log10(nodes)] as const),
          },
        ],
      }),
    }
  },
)

function measureMeanRounds(nodes: number, fanOut: number, loss: number, seed: number): number {
  const settings = { period: ROUND_MS, fanOut, way: 'both', rounds: 0 } as const
  const times = Array.from({ length: RUNS_PER_SIZE }, (_, i) =>
    simulateRumor(nodes, settings, { seed: seed + i, loss }),
  ).map(({ receiptRounds }) => receiptRounds[nodes - 1] ?? MAX_ROUNDS)
  return times.reduce((sum, time) => sum + time, 0) / RUNS_PER_SIZE
}
