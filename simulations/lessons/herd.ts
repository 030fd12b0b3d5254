/**
 * Lesson on herding: many stores fill an empty one, each deciding independently from stale load
 * reports.
 */
import { at } from '../../src/base/assert.ts'
import type { Millis } from '../../src/base/machine.ts'
import {
  formatFixed,
  defineLesson,
  listSeeds,
  meanOf,
  formatLessonText,
  seed,
  stores,
} from './lesson.ts'
import { renderLessonPlot } from './plot.ts'
import { Store, type StoreSettings } from './toys/store.ts'
import { toyCluster } from './toys/toy.ts'

const options = {
  stores,
  news: {
    kind: 'number',
    unit: 'ms',
    default: 10_000,
    min: 100,
    max: 60_000,
    why: 'interval at which a store reports its load',
  },
  slack: {
    kind: 'number',
    unit: '',
    default: 0,
    min: 0,
    max: 1,
    fraction: true,
    why: 'tolerated load above the mean, as a fraction',
  },
  seed,
} as const

const RANGES_PER_STORE = 40
const END_MS: Millis = 120_000
const SAMPLE_INTERVAL_MS: Millis = 1000

interface RebalanceResult {
  /** The load of the new store, for each second. */
  readonly newStoreLoads: readonly number[]
  readonly moves: number
  /** The largest load divided by the mean, at the end. */
  readonly imbalance: number
}

const RUNS = 20

export const herdLesson = defineLesson(
  'herd',
  'how many stores fill an empty one when each decides for itself',
  options,
  ({ stores, news, slack, seed }) => {
    const base = { news, pace: 1000, load: RANGES_PER_STORE }
    const strategies: [name: string, settings: StoreSettings][] = [
      ['emptiest', { ...base, slack, choice: 'emptiest' }],
      ['emptiest, 5 % slack', { ...base, slack: Math.max(slack, 0.05), choice: 'emptiest' }],
      ['any below the mean', { ...base, slack: Math.max(slack, 0.05), choice: 'any' }],
    ]
    const runs = strategies.map(([, settings]) =>
      listSeeds(seed, RUNS).map((each) => simulateRebalance(stores, settings, each)),
    )
    const means = runs.map((results) => ({
      peak: meanOf(results, ({ newStoreLoads }) => Math.max(...newStoreLoads)),
      last: meanOf(results, ({ newStoreLoads }) => newStoreLoads.at(-1) ?? 0),
      moves: meanOf(results, ({ moves }) => moves),
      imbalance: meanOf(results, ({ imbalance }) => imbalance, 2),
    }))
    const mean = (RANGES_PER_STORE * (stores - 1)) / stores
    const names = strategies.map(([name]) => name)
    const rows = means.map(({ peak, last, moves, imbalance }, i) => [
      at(names, i),
      peak,
      last,
      moves,
      formatFixed(imbalance, 2),
    ])
    return {
      text: formatLessonText(
        [
          `${stores} stores with ${RANGES_PER_STORE} ranges each but the last, which is empty;`,
          `loads are reported every ${news / 1000} s. A fair share is ${formatFixed(mean, 0)}.`,
          'Peak: the highest load of the new store. Fullest: over the mean, at the end.',
          `Means of ${RUNS} runs; the figure shows the first.`,
        ],
        [['gives to', 'peak', 'at 120 s', 'moves', 'fullest'], ...rows],
        `Moves that were needed: ${formatFixed(mean, 0)}.`,
      ),
      measures: Object.fromEntries(
        ['plain', 'slack', 'any'].flatMap((name, i) => [
          [`${name}Most`, at(means, i).peak],
          [`${name}Moves`, at(means, i).moves],
          [`${name}End`, at(means, i).imbalance],
        ]),
      ),
      figure: plotNewStoreLoad(
        names,
        runs.map((results) => at(results, 0)),
        mean,
      ),
    }
  },
)

function simulateRebalance(stores: number, settings: StoreSettings, seed: number): RebalanceResult {
  const kernel = toyCluster(stores, { seed }, (context) => new Store(settings, context))
  const emptyStore = at(kernel.hosts, stores - 1)
  kernel.sendCommand(emptyStore, ['hold', '0'])
  const newStoreLoads: number[] = []
  for (let time = 0; time <= END_MS; time += SAMPLE_INTERVAL_MS) {
    newStoreLoads.push(emptyStore.node?.load ?? 0)
    kernel.run(SAMPLE_INTERVAL_MS)
  }
  const loads = kernel.hosts.map(({ node }) => node?.load ?? 0)
  const mean = loads.reduce((sum, load) => sum + load, 0) / stores
  return { newStoreLoads, moves: kernel.events.length, imbalance: Math.max(...loads) / mean }
}

function plotNewStoreLoad(
  names: readonly string[],
  runs: readonly RebalanceResult[],
  mean: number,
): string {
  const most = Math.max(...runs.flatMap(({ newStoreLoads }) => newStoreLoads))
  const top = Math.ceil(most / 40) * 40
  return renderLessonPlot({
    title: 'Ranges on the new store, second by second, for three ways of deciding',
    x: { label: 'seconds', from: 0, to: 120, ticks: [0, 30, 60, 90, 120] },
    y: {
      label: 'ranges on the new store',
      from: 0,
      to: top,
      ticks: [0, top / 4, top / 2, (3 * top) / 4, top],
    },
    series: [
      ...runs.map(({ newStoreLoads }, i) => ({
        name: at(names, i),
        points: newStoreLoads.map((load, second) => [second, load] as const),
      })),
      {
        name: 'fair share',
        points: [
          [0, mean],
          [120, mean],
        ] as const,
      },
    ],
  })
}
