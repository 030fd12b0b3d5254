/**
 * Lesson on quorums: how often a read misses the preceding write, for several read and write quorum
 * sizes.
 */
import { formatPercent } from '../../src/base/text/format-percent.ts'
import { at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import { formatFixed, defineLesson, quantile, seed, formatLessonText } from './lesson.ts'
import { renderLessonPlot } from './plot.ts'
import { QuorumNode } from './toys/keeper.ts'
import { toyCluster } from './toys/toy.ts'

const options = {
  replicas: {
    kind: 'number',
    unit: 'replicas',
    default: 3,
    min: 2,
    max: 7,
    why: 'replication factor',
  },
  slow: {
    kind: 'number',
    unit: 'ms',
    default: 10,
    min: 0,
    max: 200,
    why: 'mean of the random part of a delay',
  },
  loss: {
    kind: 'number',
    unit: '',
    default: 0,
    min: 0,
    max: 0.5,
    fraction: true,
    why: 'share of messages that are lost',
  },
  writes: {
    kind: 'number',
    unit: 'writes',
    default: 400,
    min: 10,
    max: 5000,
    why: 'writes, each followed by a read',
  },
  seed,
} as const

const READ_DELAYS_MS: readonly Millis[] = [0, 5, 10, 20, 30, 40, 60]
const WRITE_INTERVAL_MS: Millis = 2000

interface ReadStats {
  readonly stale: number
  readonly median: Millis
  readonly answered: number
}

export const quorumLesson = defineLesson(
  'quorum',
  'how often a read misses the write just before it',
  options,
  (values) => {
    const majority = Math.floor(values.replicas / 2) + 1
    const quorumSizes: [write: number, read: number][] = [
      [1, 1],
      [1, majority],
      [majority, 1],
      [majority, majority],
    ]
    const stats = quorumSizes.map(([write, read]) =>
      READ_DELAYS_MS.map((gap) => measureReads(values, write, read, gap)),
    )
    const rows = quorumSizes.map(([write, read], i) => {
      const first = at(at(stats, i), 0)
      return [
        `W=${write} R=${read}`,
        formatPercent(first.stale),
        formatPercent(at(at(stats, i), 3).stale),
        `${formatFixed(first.median)} ms`,
        formatPercent(first.answered),
      ]
    })
    return {
      text: formatLessonText(
        [
          `${values.replicas} replicas, delays of 1 ms and ${values.slow} ms more on average,`,
          `${formatPercent(values.loss)} lost. Stale: reads that follow the write at once.`,
        ],
        [['', 'stale', '20 ms later', 'median read', 'answered'], ...rows],
      ),
      measures: Object.fromEntries(
        quorumSizes.flatMap(([write, read], i) => [
          [`stale${write}${read}`, Number(at(at(stats, i), 0).stale.toFixed(3))],
          [`later${write}${read}`, Number(at(at(stats, i), 3).stale.toFixed(3))],
          [`read${write}${read}`, Number(formatFixed(at(at(stats, i), 0).median))],
        ]),
      ),
      figure: renderLessonPlot({
        title: 'Share of stale reads, by the time between the acknowledged write and the read',
        x: {
          label: 'milliseconds from the write to the read',
          from: 0,
          to: 60,
          ticks: [0, 10, 20, 30, 40, 50, 60],
        },
        y: { label: 'stale reads, %', from: 0, to: 60, ticks: [0, 15, 30, 45, 60] },
        series: quorumSizes.map(([write, read], i) => ({
          name: `W=${write} R=${read}`,
          points: READ_DELAYS_MS.map((gap, k) => [gap, at(at(stats, i), k).stale * 100] as const),
        })),
      }),
    }
  },
)

interface LessonValues {
  readonly replicas: number
  readonly slow: Millis
  readonly loss: number
  readonly writes: number
  readonly seed: number
}

function measureReads(
  { replicas, slow, loss, writes, seed }: LessonValues,
  write: number,
  read: number,
  gap: Millis,
): ReadStats {
  const link = { loss, delay: { kind: 'exponential', from: 1, mean: slow } } as const
  const kernel = toyCluster(
    replicas + 1,
    { seed, link },
    (context) => new QuorumNode({ write, read, gap }, context),
  )
  const client = at(kernel.hosts, replicas)
  for (let i = 0; i < writes; i++) {
    kernel.sendCommand(client, ['write'])
    kernel.run(WRITE_INTERVAL_MS)
  }
  const reads = kernel.events.map(({ event }) => event)
  return {
    stale: reads.filter(({ stale }) => stale).length / reads.length,
    median: quantile(
      reads.map(({ took }) => took),
      0.5,
    ),
    answered: reads.length / writes,
  }
}
