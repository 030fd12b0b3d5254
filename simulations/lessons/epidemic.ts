/**
 * Lessons on how a rumor spreads by push, pull or both, with message loss and a limit on
 * retransmission.
 */
import { at } from '../../src/base/assert.ts'
import { computeExpectedRounds } from '../scenarios/measures/synchronous-gossip.ts'
import { EPIDEMIC_MODES, type EpidemicMode } from '../protocols/epidemic.ts'
import { formatFixed, defineLesson, listSeeds, meanOf, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'
import {
  createRumorCluster,
  ROUND_MS,
  startRumor,
  type RumorOptions,
} from './toys/rumor-cluster.ts'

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
    why: 'rounds for which a node passes the rumor on; 0 means no limit',
  },
  seed,
} as const

const MAX_ROUNDS = 100
const RUNS = 20

/** The prefix of each protocol's measures. */
const MEASURE_PREFIXES: Readonly<Record<EpidemicMode, string>> = {
  push: 'push',
  pull: 'pull',
  'push-pull': 'both',
}

interface RumorResult {
  /** The round in which each node received the rumor, ascending; the first is 0. */
  readonly receiptRounds: readonly number[]
  readonly messages: number
}

/** Spreads a rumor until all nodes have it or the time limit is reached. */
function simulateRumor(rumor: RumorOptions): RumorResult {
  const kernel = createRumorCluster(rumor)
  startRumor(kernel)
  // Stop in the middle of a round, when its messages have arrived and the next has not begun.
  kernel.run(ROUND_MS / 2)
  kernel.until(() => kernel.events.length === rumor.nodes - 1, MAX_ROUNDS * ROUND_MS, ROUND_MS)
  return {
    receiptRounds: [0, ...kernel.events.map(({ at: time }) => Math.ceil(time / ROUND_MS))],
    messages: kernel.hosts.reduce((sum, { packetsSent }) => sum + packetsSent, 0),
  }
}

function simulateRumors(rumor: RumorOptions, count: number): RumorResult[] {
  return listSeeds(rumor.seed, count).map((seed) => simulateRumor({ ...rumor, seed }))
}

/** The mean rounds until `count` nodes have the rumor; Infinity if that fails in any run. */
function computeMeanRounds(runs: readonly RumorResult[], count: number): number {
  return meanOf(runs, ({ receiptRounds }) => receiptRounds[count - 1] ?? Infinity, 1)
}

function formatRounds(rounds: number): string {
  return rounds === Infinity ? '-' : formatFixed(rounds)
}

export const epidemicLesson = defineLesson(
  'epidemic',
  'how a rumor spreads by push, pull, or both',
  options,
  ({ nodes, fanOut: fanout, loss, rounds, seed }) => {
    const results = EPIDEMIC_MODES.map((mode) => {
      const runs = simulateRumors({ mode, nodes, fanout, loss, rounds, seed }, RUNS)
      return {
        mode,
        runs,
        half: computeMeanRounds(runs, Math.ceil(nodes / 2)),
        all: computeMeanRounds(runs, nodes),
        // The theory does not cover a limit on the rounds.
        theory: rounds === 0 ? computeExpectedRounds({ mode, nodes, fanout, loss }) : Infinity,
        never: meanOf(runs, ({ receiptRounds }) => nodes - receiptRounds.length, 1),
        messages: meanOf(runs, ({ messages }) => messages / nodes, 1),
      }
    })
    const rows = results.map(({ mode, half, all, theory, never, messages }) => [
      mode,
      ...[half, all, theory].map(formatRounds),
      formatFixed(never),
      formatFixed(messages),
    ])
    return {
      text: formatLessonText(
        [
          `${nodes} nodes, fan-out ${fanout}, ${formatFixed(loss * 100, 0)} % lost,`,
          `passed on ${rounds === 0 ? 'without limit' : `for ${rounds} rounds`}.`,
          `Means of ${RUNS} runs. Times in rounds, messages per node.`,
        ],
        [['', 'half know', 'all know', 'theory', 'never', 'messages'], ...rows],
      ),
      measures: Object.fromEntries(
        results.flatMap(({ mode, half, all, theory, never, messages }) => {
          const prefix = MEASURE_PREFIXES[mode]
          return [
            [`${prefix}Half`, half],
            [`${prefix}All`, all],
            [`${prefix}Theory`, Number(formatFixed(theory))],
            [`${prefix}Never`, never],
            [`${prefix}Messages`, messages],
          ]
        }),
      ),
      figure: renderLessonPlot({
        title: `How many of ${nodes} nodes know a rumor, round by round`,
        x: { label: 'rounds', from: 0, to: PLOTTED_ROUNDS, ticks: [0, 5, 10, 15] },
        y: { label: 'nodes that know, %', from: 0, to: 100, ticks: [0, 25, 50, 75, 100] },
        series: results.map(({ mode, runs }) => ({
          name: mode,
          points: computeCoverageCurve(runs, nodes),
        })),
      }),
    }
  },
)

const PLOTTED_ROUNDS = 15

function computeCoverageCurve(runs: readonly RumorResult[], nodes: number): [number, number][] {
  return Array.from({ length: PLOTTED_ROUNDS + 1 }, (_, round) => {
    const computePercent = ({ receiptRounds }: RumorResult): number =>
      (100 * receiptRounds.filter((each) => each <= round).length) / nodes
    return [round, meanOf(runs, computePercent, 1)]
  })
}

const CLUSTER_SIZES = [10, 30, 100, 300, 1000]
const RUNS_PER_SIZE = 10

/** Measures the propagation time for several cluster sizes. */
export const growthLesson = defineLesson(
  'growth',
  'how long a rumor takes in larger and larger clusters',
  { fanOut: options.fanOut, loss: options.loss, seed },
  ({ fanOut: fanout, loss, seed }) => {
    const curves = EPIDEMIC_MODES.map((mode) => ({
      mode,
      points: CLUSTER_SIZES.map((nodes) => {
        const runs = simulateRumors({ mode, nodes, fanout, loss, rounds: 0, seed }, RUNS_PER_SIZE)
        return [nodes, computeMeanRounds(runs, nodes)] as const
      }),
    }))
    const rows = CLUSTER_SIZES.map((nodes, i) => [
      nodes,
      ...curves.map(({ mode, points }) => {
        const theory = computeExpectedRounds({ mode, nodes, fanout, loss })
        return `${formatRounds(at(points, i)[1])} (${formatFixed(theory)})`
      }),
    ])
    return {
      text: formatLessonText(
        [
          `Rounds until all know, with fan-out ${fanout} and ${formatFixed(loss * 100, 0)} % lost.`,
          `Means of ${RUNS_PER_SIZE} runs, and the theory in brackets.`,
        ],
        [['nodes', ...EPIDEMIC_MODES], ...rows],
      ),
      measures: Object.fromEntries(
        curves.flatMap(({ mode, points }) =>
          points.map(([nodes, rounds]) => [
            `${mode === 'push-pull' ? 'all' : mode}${nodes}`,
            rounds,
          ]),
        ),
      ),
      figure: renderLessonPlot({
        title:
          'Rounds until all know, by the number of nodes: a straight line on a logarithmic axis',
        x: { label: 'nodes', from: 10, to: 1000, ticks: CLUSTER_SIZES, log: true },
        y: { label: 'rounds until all know', from: 0, to: 20, ticks: [0, 5, 10, 15, 20] },
        series: curves.map(({ mode, points }) => ({ name: mode, points })),
      }),
    }
  },
)
