/** Chapter 11: measures three designs against the reader's six objectives. */
import type * as solution from '../solution/slos.ts'
import { chapterOf, type Check, type Subject } from '../chapter.ts'
import { clusterOf, type Cluster, type MakeCluster } from '../given/cluster.ts'
import { shipped } from '../given/shipped.ts'
import { Heartbeat } from '../solution/heartbeat.ts'
import { Swim } from '../solution/swim.ts'
import { allocateTokensForAll } from '../../../src/ring/allocate.ts'
import { getImbalance } from '../../../src/ring/imbalance.ts'
import { getPlacement } from '../../../src/ring/placement.ts'
import { simpleStrategy } from '../../../src/ring/replication.ts'
import { Ring } from '../../../src/ring/ring.ts'
import { tokenOf } from '../../../src/ring/token.ts'

type Name = keyof solution.Slos

interface Design {
  readonly name: string
  readonly cluster: MakeCluster
  readonly ring: () => Ring
}

const SEED = 7
const NODES = 20
const nodes = Array.from({ length: NODES }, (_, i) => ({ id: `n${i + 1}`, dc: 'dc1', rack: 'r1' }))

/** A design that knows only the members' names can only hash them to tokens. */
const hashed = (): Ring =>
  Ring.of(
    nodes.map((node) => ({
      ...node,
      tokens: Array.from({ length: 16 }, (_, i) => tokenOf(`${node.id}/${i}`)),
    })),
  )

const chosen = (): Ring =>
  Ring.of(
    allocateTokensForAll(
      Ring.of([]),
      simpleStrategy(3),
      nodes.map((joiner) => ({ joiner })),
    ),
  )

export const designs: readonly Design[] = [
  {
    name: 'heartbeats',
    cluster: clusterOf((start) => ({ heartbeat: new Heartbeat(start) })),
    ring: hashed,
  },
  { name: 'SWIM', cluster: clusterOf((start) => ({ swim: new Swim(start) })), ring: hashed },
  { name: 'reference', cluster: shipped, ring: chosen },
]

/** Seconds from `from` until the last other node emitted the event; Infinity if one never did. */
function secondsUntilAll(cluster: Cluster, kind: 'up' | 'down', of: string, from: number): number {
  const peer = cluster.addressOf(of)
  const last = new Map<string, { kind: string; at: number }>()
  for (const { at, by, event } of cluster.told)
    if (at >= from && 'peer' in event && event.peer === peer && by !== of)
      last.set(by, { kind: event.kind, at })
  const missing = kind === 'down' && last.size < cluster.names.length - 1
  const times = [...last.values()].map((each) => (each.kind === kind ? each.at : Infinity))
  return missing ? Infinity : Math.max(0, ...times.map((at) => (at - from) / 1000))
}

function notice(cluster: MakeCluster, seed: number): number {
  const run = cluster(NODES, seed)
  run.run(10_000)
  run.fault({ kind: 'crash', nodes: ['n7'] })
  run.run(20_000)
  return secondsUntilAll(run, 'down', 'n7', 10_000)
}

function alarms(cluster: MakeCluster, seed: number): number {
  const run = cluster(NODES, seed, { link: { loss: 0.1 } })
  run.run(60_000)
  return run.told.filter(({ event }) => event.kind === 'down').length
}

function back(cluster: MakeCluster, seed: number): number {
  const run = cluster(NODES, seed)
  run.run(10_000)
  run.fault({ kind: 'stall', nodes: ['n4'], span: 12_000 })
  run.run(42_000)
  return Math.max(0, secondsUntilAll(run, 'up', 'n4', 10_000) - 12)
}

export function bytes(cluster: MakeCluster, seed: number, count: number): number {
  const run = cluster(count, seed)
  run.run(5000)
  const before = run.bytes()
  run.run(5000)
  return (run.bytes() - before) / count / 5
}

const measures: Readonly<Record<Name, (design: Design) => number>> = {
  notice: ({ cluster }) => notice(cluster, SEED),
  alarms: ({ cluster }) => alarms(cluster, SEED),
  back: ({ cluster }) => back(cluster, SEED),
  bytes: ({ cluster }) => bytes(cluster, SEED, 64),
  growth: (design) => measured(design, 'bytes') / bytes(design.cluster, SEED, 8),
  balance: ({ ring }) => getImbalance(getPlacement(ring(), simpleStrategy(3))),
}

/** Caches the measurements, which do not depend on the reader's code. */
const known = new Map<string, number>()

function measured(design: Design, name: Name): number {
  const key = `${design.name} ${name}`
  const value = known.get(key) ?? measures[name](design)
  known.set(key, value)
  return value
}

const promisesOf = ({ file }: Subject): solution.Slos => (file('slos') as typeof solution).slos

const shown = (value: number, digits: number): string =>
  value === Infinity ? 'never' : value.toFixed(digits)

function createObjectiveCheck(name: Name, what: string, digits: number): Check {
  return {
    promise: `${name} (${what})`,
    question: 'No design meets this objective. Does the application really need it?',
    shipped: false,
    run: (subject) => {
      const most = promisesOf(subject)[name]
      if (!(most >= 0 && most < Infinity)) return { ok: false, saw: 'there is no number yet' }
      const values = designs.map((design) => measured(design, name))
      const row = designs.map((design, i) => {
        const value = values[i] ?? Infinity
        return `${design.name} ${shown(value, digits)}${value <= most ? '' : ' (missed)'}`
      })
      return {
        ok: values.some((value) => value <= most),
        saw: `at most ${most}; ${row.join(', ')}`,
      }
    },
  }
}

const separatesDesigns: Check = {
  promise: 'the objectives separate the designs, so that one meets all six and another does not',
  question: 'Objectives that every design meets, or that none meets, cannot guide a choice.',
  shipped: false,
  run: (subject) => {
    const slos = promisesOf(subject)
    if (Object.values(slos).some(Number.isNaN)) return { ok: false, saw: 'a number is missing' }
    const names = Object.keys(measures) as Name[]
    const broken = designs.map(
      (design) => names.filter((name) => !(measured(design, name) <= slos[name])).length,
    )
    const saw = designs.map(({ name }, i) => `${name} ${6 - (broken[i] ?? 6)} of 6`).join(', ')
    return { ok: broken.includes(0) && broken.some((count) => count > 0), saw }
  },
}

export const chapter = chapterOf<typeof solution>({
  number: 11,
  title: 'Requirements and SLOs',
  file: 'slos',
  checks: [
    createObjectiveCheck('notice', 'seconds until every node has detected a crash', 1),
    createObjectiveCheck('alarms', 'false positives per minute at 10 % loss', 0),
    createObjectiveCheck('back', 'seconds until a paused node is marked up again', 1),
    createObjectiveCheck('bytes', 'per second and node, in a cluster of 64', 0),
    createObjectiveCheck('growth', 'traffic at 64 nodes relative to 8 nodes', 1),
    createObjectiveCheck('balance', 'data on the fullest node relative to the mean', 2),
    separatesDesigns,
  ],
  omission: {
    idea: 'objectives must tell designs apart',
    section: 'Service level objectives',
    bug: 'every objective is trivially met',
    violates: 'Selective',
    breaks: 'the objectives separate',
    plant: () => ({
      slos: { notice: 1e6, alarms: 1e6, back: 1e6, bytes: 1e6, growth: 1e6, balance: 1e6 },
    }),
  },
  planted: [
    {
      bug: 'no node may have more data than the mean',
      violates: 'Achievable',
      breaks: 'balance',
      plant: ({ slos }) => ({ slos: { ...slos, balance: 1 } }),
    },
    {
      bug: 'a crash must be detected instantly',
      breaks: 'notice',
      plant: ({ slos }) => ({ slos: { ...slos, notice: 0 } }),
    },
  ],
})
