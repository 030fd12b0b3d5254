/**
 * The measures of one run: a flat record whose keys include the unit and are the same for every
 * scenario.
 */
import type { Millis } from '../../src/base/machine.js'
import { endOfTrouble, type Scenario } from '../scenario.js'
import { ascending, mean, most, quantile } from './figures.js'
import type { Recorded } from './recorder.js'
import type { SpreadNews } from './spread.js'

/** A measure is null if the run had nothing to measure. */
export type Summary = Readonly<Record<string, number | null>>

const NEWS: readonly (readonly [news: SpreadNews, measure: string])[] = [
  ['fall', 'detection'],
  ['departure', 'departure'],
  ['arrival', 'arrival'],
  ['fact', 'fact'],
]

export function summaryOf(recorded: Recorded, scenario: Scenario): Summary {
  const calmFrom = endOfTrouble(scenario)
  const settled = scenario.settled === true
  const { alarms, traffic } = recorded
  return {
    ...Object.fromEntries(
      NEWS.flatMap(([news, name]) => Object.entries(spreadFigures(recorded, news, name))),
    ),
    ...(settled ? {} : { wholeMs: recorded.wholeAt }),
    agreedMs: rounded(agreedAfter(recorded, calmFrom)),
    falseAlarms: alarms.falseAlarms,
    falseAlarmsAtHealthy: alarms.falseAtHealthy,
    troubledCalledDown: alarms.aboutTroubled,
    suspicions: alarms.suspicions,
    refutations: alarms.refutations,
    viewSizes: recorded.viewSizes,
    mostTables: most(recorded.tables.map(({ value }) => value)),
    steadyBytesPerSecond: rounded(quantile(ascending(traffic.map((w) => w.mean)), 0.5)),
    bytesPerSecond: rounded(mean(traffic.map((window) => window.mean))),
    mostBytesPerSecond: rounded(most(traffic.map((window) => window.most))),
  }
}

/**
 * Summarizes the delays of all updates of one kind. `First` is the median, over the updates, of the
 * first receiver's delay.
 */
function spreadFigures(recorded: Recorded, news: SpreadNews, name: string): Summary {
  const spreads = recorded.spreads.filter((each) => each.news === news && each.audience > 0)
  if (spreads.length === 0) return {}
  const firsts = ascending(spreads.flatMap(({ took }) => took[0] ?? []))
  const all = ascending(spreads.flatMap(({ took }) => took))
  const missed = spreads.reduce((sum, { audience, took }) => sum + audience - took.length, 0)
  return {
    [`${name}FirstMs`]: rounded(quantile(firsts, 0.5)),
    [`${name}MedianMs`]: rounded(quantile(all, 0.5)),
    [`${name}P99Ms`]: rounded(quantile(all, 0.99)),
    [`${name}LastMs`]: rounded(all.at(-1) ?? null),
    [`${name}Missed`]: missed,
  }
}

/** The updates that change membership. Metadata updates do not. */
const MEMBERSHIP: ReadonlySet<SpreadNews> = new Set(['fall', 'departure', 'arrival'])

/**
 * The time from the last fault until all tables were permanently equal and correct; null if they
 * never were. Propagation times count too, because all tables may change between two samples.
 */
function agreedAfter({ tables, spreads }: Recorded, calmFrom: Millis): Millis | null {
  const lastDiffering = tables.findLastIndex(({ value }) => value > 1)
  const agreed = tables[lastDiffering + 1]
  const news = spreads.filter((each) => MEMBERSHIP.has(each.news))
  if (agreed === undefined || news.some(({ took, audience }) => took.length < audience)) return null
  const known = news.map(({ since, took }) => since + (took.at(-1) ?? 0))
  return Math.max(0, agreed.at - calmFrom, (most(known) ?? 0) - calmFrom)
}

function rounded(value: number | null): number | null {
  return value === null ? null : Math.round(value)
}
