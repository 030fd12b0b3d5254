/**
 * Lesson on placement driver failover: a driver fills an empty store and crashes, and its successor
 * must first learn the stores' loads.
 */
import { at } from '../../src/base/assert.js'
import type { Address, Millis } from '../../src/base/machine.js'
import type { KernelEvent } from '../kernel.js'
import { fixed, lesson, page, seed, stores } from './lesson.js'
import { plot } from './plot.js'
import { DrivenStore, Driver, type Decided } from './toys/driver.js'
import { faultAfter, toyCluster } from './toys/toy.js'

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

const LOAD = 40
const PACE: Millis = 1000
const DEATH: Millis = 60_000
/** The time until another driver is elected. */
const ELECTION: Millis = 3000
const END: Millis = 120_000
const SAMPLE: Millis = 1000

const DRIVER = addressOf(0)
/** The fraction of the stores whose reports the first driver waits for. */
const FIRST_WAIT = 1
/** The compared fractions of the stores whose reports the second driver waits for. */
const WAITS = [0, 0.5, 1] as const
const NAMES = ['none', 'half of them', 'all'] as const

interface Driven {
  /** The cumulative number of ranges moved, for each second. */
  readonly moved: readonly number[]
  /** The moves before the first driver crashed. */
  readonly before: number
  readonly after: number
  /** The time from the crash to the second driver's first decision. */
  readonly standstill: Millis
}

export const driver = lesson(
  'driver',
  'the ranges that a driver moves, and those that its successor moves with incomplete load reports',
  options,
  ({ stores, news, seed }) => {
    const runs = WAITS.map((wait) => driven({ stores, news, seed }, wait))
    const fair = (LOAD * (stores - 1)) / stores
    const rows = runs.map(({ before, after, standstill }, i) => [
      at(NAMES, i),
      before,
      after,
      `${fixed(standstill / 1000, 0)} s`,
    ])
    return {
      text: page(
        [
          `${stores} stores with ${LOAD} ranges each but the last, which is empty;`,
          `each reports its load every ${news / 1000} s. The driver dies after ${DEATH / 1000} s,`,
          `and ${ELECTION / 1000} s later its successor starts.`,
        ],
        [['the next one waits for', 'moves before', 'after', 'no decisions for'], ...rows],
        `Moves that were needed: ${fixed(fair, 0)} before, and none after.`,
      ),
      measures: Object.fromEntries(
        ['none', 'half', 'all'].flatMap((name, i) => [
          [`${name}Before`, at(runs, i).before],
          [`${name}After`, at(runs, i).after],
          [`${name}Still`, Number(fixed(at(runs, i).standstill / 1000, 0))],
        ]),
      ),
      figure: drawn(runs),
    }
  },
)

interface Chosen {
  readonly stores: number
  readonly news: Millis
  readonly seed: number
}

function driven({ stores, news, seed }: Chosen, wait: number): Driven {
  const newcomer = addressOf(stores)
  const kernel = toyCluster<Driver | DrivenStore, Decided>(stores + 1, { seed }, (birth) =>
    birth.self === DRIVER
      ? new Driver({ pace: PACE, wait: birth.now < DEATH ? FIRST_WAIT : wait }, birth)
      : new DrivenStore(birth.self === newcomer ? 0 : LOAD, news, birth),
  )
  const nodes = [at(kernel.hosts, 0).name]
  faultAfter(kernel, DEATH, { kind: 'crash', nodes })
  // The successor reuses the address, so that the stores need not discover it.
  faultAfter(kernel, DEATH + ELECTION, { kind: 'start', nodes })
  const moved: number[] = []
  for (let time = 0; time <= END; time += SAMPLE) {
    moved.push(movesIn(kernel.told))
    kernel.run(SAMPLE)
  }
  const before = at(moved, DEATH / SAMPLE)
  const next = kernel.told.find(({ at: time, event }) => time > DEATH && event.kind === 'decides')
  return {
    moved,
    before,
    after: movesIn(kernel.told) - before,
    standstill: (next?.at ?? END) - DEATH,
  }
}

function addressOf(host: number): Address {
  return `10.0.0.${host}:7946`
}

function movesIn(told: readonly KernelEvent<Decided>[]): number {
  return told.filter(({ event }) => event.kind === 'moved').length
}

function drawn(runs: readonly Driven[]): string {
  const most = Math.max(...runs.flatMap(({ moved }) => moved))
  const top = Math.ceil(most / 40) * 40
  return plot({
    title: 'Ranges moved so far, by how many stores the second driver waits for',
    x: { label: 'seconds', from: 0, to: 120, ticks: [0, 30, 60, 90, 120] },
    y: {
      label: 'ranges moved so far',
      from: 0,
      to: top,
      ticks: [0, top / 4, top / 2, (3 * top) / 4, top],
    },
    series: runs.map(({ moved }, i) => ({
      name: `waits for ${at(NAMES, i)}`,
      points: moved.map((moves, second) => [second, moves] as const),
    })),
    marks: [{ x: DEATH / 1000, label: 'the driver dies' }],
  })
}
