/** Computes every measure by brute force from a trace, without any code of the recorder. */
import type { DrawnScenario, Update } from './drawn-scenario.ts'
import type { Trace } from './trace.ts'

const GRACE_MS = 2000
const CUT_OFF = ['n5', 'n6']

/** How one update, crash, join, leave or partition became known. */
interface Spread {
  readonly since: number
  /** When each node that should learn of it did; Infinity if it never did. */
  readonly arrivals: readonly number[]
  /** Whether it became obsolete, so that a node without it has missed nothing. */
  readonly isSuperseded: boolean
  /** When the last node learned of it or stopped. */
  readonly endsAt: number
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0)
/** The clock counts microseconds. */
const round = (value: number): number | null =>
  Number.isFinite(value) ? Math.round(1000 * value) / 1000 : null
const findRank = (values: readonly number[], share: number): number =>
  values.toSorted((a, b) => (a === b ? 0 : a - b))[Math.ceil(share * values.length) - 1] ?? NaN
const countMissed = ({ arrivals, isSuperseded }: Spread): number =>
  isSuperseded ? 0 : arrivals.filter((at) => at === Infinity).length

export class ExpectedMeasures {
  private readonly drawn: DrawnScenario
  private readonly trace: Trace
  private readonly spreads: Readonly<Record<string, readonly Spread[]>>

  constructor(drawn: DrawnScenario, trace: Trace) {
    this.drawn = drawn
    this.trace = trace
    const { crash, restart, split, heal, leave } = drawn.times
    this.spreads = {
      detection: [this.followEvents('down', ['n6'], crash, restart)],
      arrival: [this.followEvents('up', ['n6'], restart)],
      partition: [this.followEvents('down', CUT_OFF, split, heal)],
      departure: [this.followEvents('left', ['n4'], leave)],
      fact: drawn.updates.map((update) =>
        this.follow([update.node], update.at, (by) => this.findReceipt(by, update)?.at ?? Infinity),
      ),
    }
  }

  /** Returns all measures but the costs of an update. */
  compute(roundMs: number, end: number): Record<string, number | null> {
    const slowest = Math.max(...this.listDelays('fact').flat())
    const { names, updates } = this.drawn
    const hops = updates.flatMap((update) => names.map((name) => this.countHops(name, update)))
    return {
      ...Object.fromEntries(
        Object.keys(this.spreads).flatMap((prefix) => Object.entries(this.describeSpread(prefix))),
      ),
      factRounds: round(Math.floor(slowest / roundMs) + 1),
      factHops: Math.max(...hops) || null,
      ...this.computeTables(),
      ...this.computeCounts(),
      ...this.computeTraffic(end),
      simulatedMs: round(end),
    }
  }

  /**
   * The messages of the last receiver's step count in part, so a cost lies between two bounds.
   * If an update misses a node, the count runs from its publication to the last receipt of any update.
   */
  boundCost(name: 'factMessages' | 'factBytes'): { low: number; high: number } {
    const spreads = this.spreads['fact'] ?? []
    const missedFrom = Math.min(...spreads.filter(countMissed).map(({ since }) => since))
    const receipts = spreads.flatMap(({ since }, i) =>
      (this.listDelays('fact')[i] ?? []).filter(Number.isFinite).map((delay) => since + delay),
    )
    const lastReceiptAt = round(Math.max(0, ...receipts)) ?? 0
    const updates = spreads.map((spread) =>
      spread.endsAt < missedFrom ? spread : { ...spread, endsAt: lastReceiptAt },
    )
    const totals = new Map<string, number>()
    const cost = { low: 0, high: 0 }
    for (const { at, by, total } of this.trace.sends) {
      const amount = name === 'factBytes' ? total - (totals.get(by) ?? 0) : 1
      totals.set(by, total)
      if (updates.some(({ since, endsAt }) => since <= at && at < endsAt)) cost.low += amount
      if (updates.some(({ since, endsAt }) => since <= at && at <= endsAt)) cost.high += amount
    }
    const participants = sum(updates.map(({ arrivals }) => arrivals.length + 1))
    return { low: cost.low / participants, high: cost.high / participants }
  }

  /** A later value of the same key stands for the update that it overwrites. */
  private findReceipt(name: string, { node, key, at }: Update) {
    return this.trace.holdings.find(
      ({ by, update }) =>
        by === name && update.node === node && update.key === key && update.at >= at,
    )
  }

  /** A node that restarts after an update is not among those that should get it. */
  private countHops(name: string | undefined, update: Update): number {
    if (name === undefined || name === update.node) return 0
    const receipt = this.findReceipt(name, update)
    if (receipt === undefined || receipt.at > this.findStop(name, update.at)) return -Infinity
    return 1 + this.countHops(receipt.sender, update)
  }

  private isStopped(name: string, at: number): boolean {
    const { crash, restart, leave } = this.drawn.times
    return name === 'n6' ? at >= crash && at < restart : name === 'n4' && at >= leave
  }

  private findStop(name: string, since: number): number {
    const { crash, leave } = this.drawn.times
    return [crash, leave].find((at) => at > since && this.isStopped(name, at)) ?? Infinity
  }

  /** @param findArrival returns undefined if it is no news to that node */
  private follow(
    about: readonly string[],
    since: number,
    findArrival: (by: string) => number | undefined,
    until = Infinity,
  ): Spread {
    const observers = this.drawn.names
      .filter((name) => !about.includes(name) && !this.isStopped(name, since))
      .flatMap((name) => {
        const at = findArrival(name)
        const stop = this.findStop(name, since)
        return at === undefined
          ? []
          : { at: at > until ? Infinity : at, stop: stop > until ? Infinity : stop }
      })
    return {
      since,
      arrivals: observers.flatMap(({ at, stop }) => (at <= stop ? at : [])),
      isSuperseded: until < Infinity,
      endsAt: Math.max(...observers.map(({ at, stop }) => Math.min(at, stop))),
    }
  }

  private followEvents(
    kind: string,
    about: readonly string[],
    since: number,
    until?: number,
  ): Spread {
    const findArrival = (by: string): number | undefined => {
      const times = about.flatMap((member) => {
        const events = this.trace.events.filter((each) => each.by === by && each.member === member)
        const last = events.findLast(
          (each) => each.at < since && ['up', 'down', 'left'].includes(each.kind),
        )
        const wasUp = last === undefined ? this.drawn.scenario.settled : last.kind === 'up'
        if (kind !== 'up' && wasUp !== true) return []
        const first = events.find(
          (each) => each.at >= since && each.kind === kind && (kind !== 'up' || each.isCurrent),
        )
        return first?.at ?? Infinity
      })
      return times.length === 0 ? undefined : Math.max(...times)
    }
    return this.follow(about, since, findArrival, until)
  }

  private listDelays(prefix: string): number[][] {
    return (this.spreads[prefix] ?? []).map(({ since, arrivals }) =>
      arrivals.map((at) => at - since),
    )
  }

  private describeSpread(prefix: string): Record<string, number | null> {
    const byUpdate = this.listDelays(prefix)
    const all = byUpdate.flat()
    if (all.length === 0) return {}
    return {
      [`${prefix}FirstMs`]: round(
        findRank(
          byUpdate.map((delays) => Math.min(...delays)),
          0.5,
        ),
      ),
      [`${prefix}MedianMs`]: round(findRank(all, 0.5)),
      [`${prefix}P99Ms`]: round(findRank(all, 0.99)),
      [`${prefix}LastMs`]: round(Math.max(...all)),
      [`${prefix}Missed`]: sum((this.spreads[prefix] ?? []).map(countMissed)),
      [`${prefix}Coverage`]: (100 * all.filter(Number.isFinite).length) / all.length,
    }
  }

  private computeTables(): Record<string, number | null> {
    const { names, scenario, times, loss } = this.drawn
    const states = [...this.trace.states].map(([at, tables]) => ({
      at,
      distinct: new Set(tables.map(({ digest }) => digest)).size,
      formed: tables.filter(({ present }) => present === names.length).length / names.length,
    }))
    const spreads = Object.values(this.spreads).flat()
    const informedAt = Math.max(
      times.leave,
      ...spreads.flatMap(({ arrivals }) => arrivals.filter(Number.isFinite)),
    )
    // Under lasting loss, the tables need only be equal once.
    const agreed =
      loss > 0
        ? states
            .slice(states.findLastIndex(({ at }) => at <= informedAt))
            .find(({ distinct }) => distinct <= 1)
        : states[states.findLastIndex(({ distinct }) => distinct > 1) + 1]
    const agreedAt = spreads.some(countMissed)
      ? Infinity
      : Math.max(agreed?.at ?? Infinity, informedAt)
    const findMost = (field: 'distinct' | 'formed'): number =>
      states.reduce((most, state) => Math.max(most, state[field]), 0)
    return {
      agreedMs: round(agreedAt - times.leave),
      mostTables: findMost('distinct'),
      ...(scenario.settled !== true && {
        wholeMs: round(states.find(({ formed }) => formed === 1)?.at ?? Infinity),
        wholeCoverage: 100 * findMost('formed'),
      }),
    }
  }

  private computeCounts(): Record<string, number> {
    const { events, viewSizes } = this.trace
    const { split, heal } = this.drawn.times
    const verdicts = events.filter(
      ({ at, kind, member, isCurrent }) =>
        kind === 'down' && isCurrent && !this.isStopped(member, at),
    )
    const falseAlarms = verdicts.filter(
      ({ at, by, member }) =>
        CUT_OFF.includes(by) === CUT_OFF.includes(member) || at < split || at > heal + GRACE_MS,
    )
    return {
      falseAlarms: falseAlarms.length,
      falseAlarmsAtHealthy: falseAlarms.length,
      troubledCalledDown: verdicts.length - falseAlarms.length,
      suspicions: events.filter(({ kind }) => kind === 'suspect').length,
      refutations: events.filter(({ kind }) => kind === 'refuted').length,
      viewSizes: viewSizes.size,
    }
  }

  private computeTraffic(end: number): Record<string, number> {
    const { names } = this.drawn
    const states = [...this.trace.states]
    const sends = names.map((name) => this.trace.sends.filter(({ by }) => by === name))
    const seconds = Array.from({ length: Math.floor(end / 1000) }, (_, i) =>
      sends.map((own) => {
        const sentBefore = (time: number): number => own.findLast(({ at }) => at < time)?.total ?? 0
        return sentBefore(1000 * (i + 1)) - sentBefore(1000 * i)
      }),
    )
    const means = seconds.map((bytes, i) => {
      const [, running = []] = states.findLast(([at]) => at < 1000 * (i + 1)) ?? []
      return sum(bytes) / running.length
    })
    return {
      steadyBytesPerSecond: findRank(means, 0.5),
      bytesPerSecond: sum(means) / means.length,
      totalMessages: this.trace.sends.length / names.length,
      totalBytes: sum(sends.map((own) => own.at(-1)?.total ?? 0)) / names.length,
      mostBytesPerSecond: Math.max(...seconds.flat()),
    }
  }
}
