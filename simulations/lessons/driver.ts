/**
 * Lesson on placement driver failover: a driver fills an empty store and crashes, and its successor
 * must first learn the stores' loads.
 */
import { at } from '../../src/base/assert.ts'
import type { Address, Millis } from '../../src/base/machine.ts'
import type { KernelEvent } from '../engine/kernel.ts'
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
import { DrivenStore, PlacementDriver, type PlacementEvent } from './toys/driver.ts'
import { scheduleFault, toyCluster } from './toys/toy.ts'

const options = {
  stores,
  news: {
    kind: 'number',
    unit: 'ms',
    default: 10_000,
    min: 100,
    max: 30_000,
    why: 'interval at which a store reports its load to the driver',
  },
  seed,
} as const

const RANGES_PER_STORE = 40
const DECISION_INTERVAL_MS: Millis = 1000
const CRASH_AT_MS: Millis = 60_000
/** The time until another driver is elected. */
const ELECTION_MS: Millis = 3000
const END_MS: Millis = 120_000
const SAMPLE_INTERVAL_MS: Millis = 1000

const DRIVER_ADDRESS = hostAddress(0)
/** The fraction of the stores whose reports the first driver waits for. */
const FIRST_REPORT_FRACTION = 1
/** The compared fractions of the stores whose reports the second driver waits for. */
const REPORT_FRACTIONS = [0, 0.5, 1] as const
const FRACTION_LABELS = ['none', 'half of them', 'all'] as const

interface FailoverResult {
  /** The cumulative number of ranges moved, for each second. */
  readonly cumulativeMoves: readonly number[]
  /** The moves before the first driver crashed. */
  readonly movesBeforeCrash: number
  readonly movesAfterCrash: number
  /** The time from the crash to the second driver's first decision. */
  readonly timeWithoutDecisions: Millis
}

const RUNS = 20

export const driverLesson = defineLesson(
  'driver',
  'the ranges that a driver moves, and those that its successor moves with incomplete load reports',
  options,
  ({ stores, news, seed }) => {
    const runs = REPORT_FRACTIONS.map((wait) =>
      listSeeds(seed, RUNS).map((each) => simulateFailover({ stores, news, seed: each }, wait)),
    )
    const means = runs.map((results) => ({
      before: meanOf(results, ({ movesBeforeCrash }) => movesBeforeCrash),
      after: meanOf(results, ({ movesAfterCrash }) => movesAfterCrash),
      idleSeconds: meanOf(results, ({ timeWithoutDecisions }) => timeWithoutDecisions / 1000),
    }))
    const neededMoves = (RANGES_PER_STORE * (stores - 1)) / stores
    const rows = means.map(({ before, after, idleSeconds }, i) => [
      at(FRACTION_LABELS, i),
      before,
      after,
      `${idleSeconds} s`,
    ])
    return {
      text: formatLessonText(
        [
          `${stores} stores with ${RANGES_PER_STORE} ranges each but the last, which is empty;`,
          `each reports its load every ${news / 1000} s. The driver dies after ${CRASH_AT_MS / 1000} s,`,
          `and ${ELECTION_MS / 1000} s later its successor starts.`,
          `Means of ${RUNS} runs; the figure shows the first.`,
        ],
        [['the next one waits for', 'moves before', 'after', 'no decisions for'], ...rows],
        `Moves that were needed: ${formatFixed(neededMoves, 0)} before, and none after.`,
      ),
      measures: Object.fromEntries(
        ['none', 'half', 'all'].flatMap((name, i) => [
          [`${name}Before`, at(means, i).before],
          [`${name}After`, at(means, i).after],
          [`${name}Still`, at(means, i).idleSeconds],
        ]),
      ),
      figure: plotMoves(runs.map((results) => at(results, 0))),
    }
  },
)

interface LessonValues {
  readonly stores: number
  readonly news: Millis
  readonly seed: number
}

function simulateFailover({ stores, news, seed }: LessonValues, wait: number): FailoverResult {
  const emptyStore = hostAddress(stores)
  const kernel = toyCluster<PlacementDriver | DrivenStore, PlacementEvent>(
    stores + 1,
    { seed },
    (context) =>
      context.self === DRIVER_ADDRESS
        ? new PlacementDriver(
            {
              pace: DECISION_INTERVAL_MS,
              wait: context.now < CRASH_AT_MS ? FIRST_REPORT_FRACTION : wait,
            },
            context,
          )
        : new DrivenStore(context.self === emptyStore ? 0 : RANGES_PER_STORE, news, context),
  )
  const nodes = [at(kernel.hosts, 0).name]
  scheduleFault(kernel, CRASH_AT_MS, { kind: 'crash', nodes })
  // The successor reuses the address, so that the stores need not discover it.
  scheduleFault(kernel, CRASH_AT_MS + ELECTION_MS, { kind: 'start', nodes })
  const moved: number[] = []
  for (let time = 0; time <= END_MS; time += SAMPLE_INTERVAL_MS) {
    moved.push(countMoves(kernel.events))
    kernel.run(SAMPLE_INTERVAL_MS)
  }
  const before = at(moved, CRASH_AT_MS / SAMPLE_INTERVAL_MS)
  const next = kernel.events.find(
    ({ at: time, event }) => time > CRASH_AT_MS && event.kind === 'decides',
  )
  return {
    cumulativeMoves: moved,
    movesBeforeCrash: before,
    movesAfterCrash: countMoves(kernel.events) - before,
    timeWithoutDecisions: (next?.at ?? END_MS) - CRASH_AT_MS,
  }
}

function hostAddress(host: number): Address {
  return `10.0.0.${host}:7946`
}

function countMoves(events: readonly KernelEvent<PlacementEvent>[]): number {
  return events.filter(({ event }) => event.kind === 'moved').length
}

function plotMoves(runs: readonly FailoverResult[]): string {
  const most = Math.max(...runs.flatMap(({ cumulativeMoves }) => cumulativeMoves))
  const top = Math.ceil(most / 40) * 40
  return renderLessonPlot({
    title: 'Ranges moved so far, by how many stores the second driver waits for',
    x: { label: 'seconds', from: 0, to: 120, ticks: [0, 30, 60, 90, 120] },
    y: {
      label: 'ranges moved so far',
      from: 0,
      to: top,
      ticks: [0, top / 4, top / 2, (3 * top) / 4, top],
    },
    series: runs.map(({ cumulativeMoves }, i) => ({
      name: `waits for ${at(FRACTION_LABELS, i)}`,
      points: cumulativeMoves.map((moves, second) => [second, moves] as const),
    })),
    marks: [{ x: CRASH_AT_MS / 1000, label: 'the driver dies' }],
  })
}
