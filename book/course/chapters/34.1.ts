/** Who is woken? Nights of the reader's cluster, measured minute by minute, and the promises of chapter 11. */
import type { Millis } from '../../../src/base/machine.js'
import type { Disturbance } from '../../../simulations/disturbance.js'
import { chapterOf, type Check } from '../chapter.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'
import type { Minute } from '../given/minute.js'
import type * as solution from '../solution/alerts.js'
import type { Promises } from '../solution/promises.js'

const MINUTE: Millis = 60_000
const WRITES = 120
const NAMES = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6']

/** What begins with each minute. */
type Night = readonly (readonly Disturbance[])[]

/** All that n3 sends comes late. Writes that others take need no answer of it. */
const slow: Disturbance = { kind: 'lag', from: ['n3'], to: NAMES, by: 400, span: MINUTE }
export const SLOW_NIGHT: Night = [[], [slow], [slow], [slow], [slow]]

export function minutesOf(cluster: MakeCluster, seed: number, night: Night): Minute[] {
  const nodes = cluster(NAMES.length, seed)
  nodes.run(10_000)
  const dead = new Map<string, Millis>()
  return night.map((faults, minute) => {
    const [from, heard, sent] = [nodes.now, nodes.told.length, nodes.bytes()]
    for (const fault of faults) {
      nodes.fault(fault)
      if (fault.kind === 'crash')
        for (const name of fault.nodes) dead.set(nodes.addressOf(name), from)
    }
    // Buyers are sent to the living only.
    const living = NAMES.filter((name) => !dead.has(nodes.addressOf(name)))
    const asked = Array.from({ length: WRITES }, (_, n) => {
      const write = { id: `w${minute}-${n}`, at: nodes.now }
      nodes.ask(living[n % living.length] ?? '', 'rows', 'write', write.id, `k${n % 7}`, write.id)
      nodes.run(MINUTE / WRITES)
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
      bytes: ownBytes(nodes, from, nodes.bytes() - sent) / living.length / 60,
    }
  })
}

/** Of all bytes since a time, with their headers: what the rows of buyers take is no cost of the cluster manager. */
function ownBytes({ messages }: Cluster, from: Millis, bytes: number): number {
  const all = messages.filter(({ at }) => at >= from)
  const own = all.filter(({ text }) => !/^(rows|repair|copying) /.test(text))
  const lengthOf = (some: typeof all): number =>
    some.reduce((sum, { text }) => sum + text.length, 0)
  return lengthOf(own) + (own.length * (bytes - lengthOf(all))) / all.length
}

/** After which minute somebody is woken first; 0: nobody is. */
function wokenAfter({ wakes }: typeof solution, minutes: readonly Minute[]): number {
  return minutes.findIndex((_, i) => wakes(minutes.slice(0, i + 1))) + 1
}

const HUNDRED = Array.from({ length: 100 }, (_, i) => ((i * 37) % 100) + 1)
const CASES: readonly [what: string, writes: readonly Millis[], share: number, wanted: Millis][] = [
  ['half of 1 to 100 ms', HUNDRED, 0.5, 50],
  ['99 % of 1 to 100 ms', HUNDRED, 0.99, 99],
  ['99 % of three writes', [9, 200, 10], 0.99, 200],
  ['99 % where two of a hundred failed', [Infinity, ...HUNDRED.slice(2), Infinity], 0.99, Infinity],
  ['no writes', [], 0.99, 0],
]

const percentiles: Check = {
  promise: 'a percentile is the time of a real write, and a failed write is the slowest',
  question: 'Sort them. At which place stands the one that just completes the share?',
  shipped: false,
  run: ({ file }) => {
    const { percentile } = file('alerts') as typeof solution
    for (const [what, writes, share, wanted] of CASES) {
      const found = percentile([...writes], share)
      if (found !== wanted) return { ok: false, saw: `${what}: ${found}, not ${wanted}` }
    }
    return { ok: true, saw: `${CASES.length} cases` }
  },
}

const wakesInTime: Check = {
  promise: 'one node of six is slow from minute 2 on, and somebody is woken by minute 4',
  question: 'Five writes of six are as quick as ever. Which number shows the sixth?',
  shipped: false,
  isSlow: true,
  run: ({ cluster, file }, seed) => {
    const minutes = minutesOf(cluster, seed, SLOW_NIGHT.slice(0, 4))
    const after = wokenAfter(file('alerts') as typeof solution, minutes)
    const writes = minutes.at(-1)?.writes ?? []
    const mean = writes.reduce((a, b) => a + b, 0) / writes.length
    const woken = after === 0 ? 'nobody is' : `after minute ${after}`
    return { ok: after >= 2, saw: `${woken}; the mean is ${mean.toFixed(0)} ms` }
  },
}

const stall: Disturbance = { kind: 'stall', nodes: ['n4'], span: 12_000 }
/** It mends itself: a node stands still, twice, and between the two another one dies. */
const RESTLESS: Night = [[stall], [{ kind: 'crash', nodes: ['n2'] }], [stall], []]
const NOTED = ['notice', 'alarms', 'bytes'] as const

const sleeps: Check = {
  promise: 'a node stands still twice and one dies: nobody is woken, and broken promises are noted',
  question: 'What could somebody do at night that the cluster has not done by then?',
  shipped: false,
  isSlow: true,
  run: ({ cluster, file }, seed) => {
    const alerts = file('alerts') as typeof solution
    const { promises } = file('promises') as { promises: Promises }
    const minutes = minutesOf(cluster, seed, RESTLESS)
    const after = wokenAfter(alerts, minutes)
    if (after > 0) return { ok: false, saw: `somebody is woken after minute ${after}` }
    const worst = (name: (typeof NOTED)[number]): number =>
      Math.max(...minutes.map((each) => each[name]))
    // By the reader's own numbers, and by some that no night keeps.
    for (const held of [promises, { ...promises, notice: 0, alarms: 0, bytes: 0 }]) {
      const wanted = NOTED.filter((name) => worst(name) > held[name])
        .sort()
        .join()
      const found = alerts.notes(minutes, held).toSorted().join()
      if (found !== wanted) return { ok: false, saw: `the notes are "${found}", not "${wanted}"` }
    }
    const lines = NOTED.map(
      (name) =>
        `${name} ${worst(name).toFixed(0)} of ${promises[name]}${worst(name) > promises[name] ? ' (noted)' : ''}`,
    )
    return { ok: true, saw: lines.join(', ') }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 34.1,
  title: 'Latency and alerting',
  file: 'alerts',
  checks: [percentiles, wakesInTime, sleeps],
  planted: [
    {
      bug: 'failed writes are left out',
      breaks: 'a percentile is',
      plant: (file) => ({
        ...file,
        percentile: (writes: readonly Millis[], share: number) =>
          file.percentile(writes.filter(Number.isFinite), share),
      }),
    },
    {
      bug: 'the mean is looked at',
      breaks: 'one node of six',
      plant: (file) => ({
        ...file,
        wakes: (minutes: readonly Minute[]) =>
          file.wakes(
            minutes.map(({ writes, ...rest }) => ({
              ...rest,
              writes: [writes.reduce((a, b) => a + b) / writes.length],
            })),
          ),
      }),
    },
    {
      bug: 'one bad minute wakes somebody',
      breaks: 'a node stands still twice',
      plant: (file) => ({
        ...file,
        wakes: (minutes: readonly Minute[]) =>
          file.percentile(minutes.at(-1)?.writes ?? [], 0.99) > 250,
      }),
    },
  ],
})
