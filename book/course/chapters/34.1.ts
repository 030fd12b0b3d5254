/** Checks for chapter 34.1: alert rules, applied to per-minute measurements of a cluster. */
import type { Millis } from '../../../src/base/machine.ts'
import type { Disturbance } from '../../../simulations/engine/disturbance.ts'
import { chapterOf, type Check } from '../chapter.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import type { Minute } from '../given/minute.ts'
import type * as solution from '../solution/alerts.ts'
import type { Slos } from '../solution/slos.ts'

const MINUTE_MS: Millis = 60_000
const WRITES = 120
const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']

/** The faults that start with each minute. */
type FaultSchedule = readonly (readonly Disturbance[])[]

/** Delays everything that n3 sends. Other coordinators reach a quorum without it. */
const slow: Disturbance = { kind: 'lag', from: ['n3'], to: NAMES, by: 400, span: MINUTE_MS }
export const SLOW_NODE_SCHEDULE: FaultSchedule = [[], [slow], [slow], [slow], [slow]]

export function measureMinutes(
  cluster: MakeCluster,
  seed: number,
  schedule: FaultSchedule,
): Minute[] {
  const nodes = cluster(NAMES.length, seed)
  nodes.run(10_000)
  const dead = new Map<string, Millis>()
  return schedule.map((faults, minute) => {
    const from = nodes.now
    const heard = nodes.told.length
    const sent = nodes.bytes()
    for (const fault of faults) {
      nodes.fault(fault)
      if (fault.kind === 'crash')
        for (const name of fault.nodes) dead.set(nodes.addressOf(name), from)
    }
    // Clients use only the nodes that have not crashed.
    const survivors = NAMES.filter((name) => !dead.has(nodes.addressOf(name)))
    const asked = Array.from({ length: WRITES }, (_, n) => {
      const write = { id: `w${minute}-${n}`, at: nodes.now }
      nodes.ask(
        survivors[n % survivors.length] ?? '',
        'rows',
        'write',
        write.id,
        `k${n % 7}`,
        write.id,
      )
      nodes.run(MINUTE_MS / WRITES)
      return write
    })
    const told = nodes.told.slice(heard)
    const acked = new Map(
      told.flatMap(({ at, event }) => (event.kind === 'acked' ? [[event.id, at]] : [])),
    )
    const downs = told.flatMap(({ at, event }) =>
      event.kind === 'down' ? [{ at, died: dead.get(event.peer) }] : [],
    )
    return {
      writes: asked.map(({ id, at }) => (acked.get(id) ?? Infinity) - at),
      notice: Math.max(0, ...downs.map(({ at, died = at }) => (at - died) / 1000)),
      alarms: downs.filter(({ died }) => died === undefined).length,
      bytes: countControlBytes(nodes, from, nodes.bytes() - sent) / survivors.length / 60,
    }
  })
}

/** Estimates the control plane's part of the bytes sent since `from`, headers included. */
function countControlBytes({ messages }: Cluster, from: Millis, bytes: number): number {
  const all = messages.filter(({ at }) => at >= from)
  const own = all.filter(({ text }) => !/^(rows|repair|streaming) /.test(text))
  const lengthOf = (some: typeof all): number =>
    some.reduce((sum, { text }) => sum + text.length, 0)
  return lengthOf(own) + (own.length * (bytes - lengthOf(all))) / all.length
}

/** Returns the minute after which the first page is sent, or 0 if there is none. */
function findFirstPage({ shouldPage }: typeof solution, minutes: readonly Minute[]): number {
  return minutes.findIndex((_, i) => shouldPage(minutes.slice(0, i + 1))) + 1
}

const HUNDRED = Array.from({ length: 100 }, (_, i) => ((i * 37) % 100) + 1)
const CASES: readonly [
  what: string,
  writes: readonly Millis[],
  fraction: number,
  wanted: Millis,
][] = [
  ['half of 1 to 100 ms', HUNDRED, 0.5, 50],
  ['99 % of 1 to 100 ms', HUNDRED, 0.99, 99],
  ['99 % of three writes', [9, 200, 10], 0.99, 200],
  ['99 % where two of a hundred failed', [Infinity, ...HUNDRED.slice(2), Infinity], 0.99, Infinity],
  ['no writes', [], 0.99, 0],
]

const percentiles: Check = {
  promise: 'a percentile is an observed latency, and failed writes count as slowest',
  question: 'In sorted order, which element is the first to cover the fraction?',
  shipped: false,
  run: ({ file }) => {
    const { percentile } = file('alerts') as typeof solution
    for (const [what, writes, fraction, wanted] of CASES) {
      const found = percentile([...writes], fraction)
      if (found !== wanted) return { ok: false, saw: `${what}: ${found}, not ${wanted}` }
    }
    return { ok: true, saw: `${CASES.length} cases` }
  },
}

const pagesInTime: Check = {
  promise: 'a node that is slow from minute 2 causes a page by minute 4',
  question: 'Five of six writes are as fast as before. Which statistic shows the sixth?',
  shipped: false,
  run: ({ cluster, file }, seed) => {
    const minutes = measureMinutes(cluster, seed, SLOW_NODE_SCHEDULE.slice(0, 4))
    const after = findFirstPage(file('alerts') as typeof solution, minutes)
    const writes = minutes.at(-1)?.writes ?? []
    const mean = writes.reduce((a, b) => a + b, 0) / writes.length
    const page = after === 0 ? 'no page' : `after minute ${after}`
    return { ok: after >= 2, saw: `${page}; the mean is ${mean.toFixed(0)} ms` }
  },
}

const stall: Disturbance = { kind: 'stall', nodes: ['n4'], span: 12_000 }
/** Faults that need no operator: a node pauses twice, and another crashes in between. */
const TRANSIENT_FAULTS: FaultSchedule = [[stall], [{ kind: 'crash', nodes: ['n2'] }], [stall], []]
const TICKET_SLOS = ['notice', 'alarms', 'bytes'] as const

const ignoresTransients: Check = {
  promise: 'two pauses and a crash cause no page, and violated SLOs get a ticket',
  question: 'What could an operator do that the cluster has not already done?',
  shipped: false,
  run: ({ cluster, file }, seed) => {
    const alerts = file('alerts') as typeof solution
    const { slos } = file('slos') as { slos: Slos }
    const minutes = measureMinutes(cluster, seed, TRANSIENT_FAULTS)
    const after = findFirstPage(alerts, minutes)
    if (after > 0) return { ok: false, saw: `a page after minute ${after}` }
    const worst = (name: (typeof TICKET_SLOS)[number]): number =>
      Math.max(...minutes.map((each) => each[name]))
    // Try the reader's own SLOs, and then SLOs that are always violated.
    for (const limits of [slos, { ...slos, notice: 0, alarms: 0, bytes: 0 }]) {
      const wanted = TICKET_SLOS.filter((name) => worst(name) > limits[name])
        .sort()
        .join()
      const found = alerts.listTickets(minutes, limits).toSorted().join()
      if (found !== wanted) return { ok: false, saw: `the tickets are "${found}", not "${wanted}"` }
    }
    const lines = TICKET_SLOS.map(
      (name) =>
        `${name} ${worst(name).toFixed(0)} of ${slos[name]}${worst(name) > slos[name] ? ' (ticket)' : ''}`,
    )
    return { ok: true, saw: lines.join(', ') }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 34.1,
  title: 'Latency and alerting',
  file: 'alerts',
  checks: [percentiles, pagesInTime, ignoresTransients],
  omission: {
    idea: 'a percentile shows the slow requests that a mean hides',
    section: 'Latency percentiles',
    bug: 'the alert uses the mean',
    violates: 'Page for lasting harm',
    breaks: 'a node that is slow',
    plant: (file) => ({
      ...file,
      shouldPage: (minutes: readonly Minute[]) =>
        file.shouldPage(
          minutes.map(({ writes, ...rest }) => ({
            ...rest,
            writes: [writes.reduce((a, b) => a + b) / writes.length],
          })),
        ),
    }),
  },
  planted: [
    {
      bug: 'failed writes are left out',
      breaks: 'a percentile is',
      plant: (file) => ({
        ...file,
        percentile: (writes: readonly Millis[], fraction: number) =>
          file.percentile(writes.filter(Number.isFinite), fraction),
      }),
    },
    {
      bug: 'one bad minute causes a page',
      violates: 'Do not page for anything else',
      breaks: 'two pauses',
      plant: (file) => ({
        ...file,
        shouldPage: (minutes: readonly Minute[]) =>
          file.percentile(minutes.at(-1)?.writes ?? [], 0.99) > 250,
      }),
    },
  ],
})
