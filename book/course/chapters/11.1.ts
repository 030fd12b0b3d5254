/** Chapter 11.1: runs the reader's design for each workload on the modules of later chapters. */
import type { Millis } from '../../../src/base/machine.ts'
import { chapterOf, type Check } from '../chapter.ts'
import { firstRing } from '../given/agreed.ts'
import { clusterOf, type Cluster } from '../given/cluster.ts'
import type * as solution from '../solution/choices.ts'
import { Replica } from '../solution/replica.ts'
import { replicasOf, ringOf, tokenOf } from '../solution/ring.ts'
import { Rows } from '../solution/rows.ts'

type Design = solution.Design
type Writes = Design['writes']

const SEATS = 20
const NODES = 10

/** Starts three nodes. If the design has a leader, it is n1. */
function startCluster(writes: Writes, seed: number): Cluster {
  const nodes = clusterOf((start) =>
    writes === 'leader' ? { log: new Replica(start) } : { rows: new Rows(start) },
  )(3, seed)
  nodes.ask('n1', 'log', 'stand')
  nodes.run(500)
  return nodes
}

/** Writes every 50 ms for five seconds, crashes n1 after one, and returns the completion times. */
export function throughDeath(writes: Writes, seed: number): Millis[] {
  const nodes = startCluster(writes, seed)
  const from = nodes.now
  for (let n = 0; n < 100; n++) {
    if (n === 20) nodes.fault({ kind: 'crash', nodes: ['n1'] })
    for (const name of nodes.names) nodes.ask(name, 'log', 'put', `w${n}`)
    nodes.ask('n2', 'rows', 'write', `w${n}`, `basket-${n}`, 'tea')
    nodes.run(50)
  }
  const done = new Map<string, Millis>()
  for (const { at, event } of nodes.told) {
    const id = event.kind === 'acked' ? event.id : event.kind === 'entry' ? event.command : '-'
    if (id !== '-' && !done.has(id)) done.set(id, at - from)
  }
  return [...done.values()]
}

function longestPause(writes: Writes, seed: number): number {
  const times = [0, ...throughDeath(writes, seed), 5000]
  return Math.round(Math.max(...times.slice(1).map((at, i) => at - (times[i] ?? 0))))
}

/** Two buyers request each seat at once. Each reads the seat, and takes it if it is free. */
function soldTwice(writes: Writes, seed: number): number {
  const nodes = startCluster(writes, seed)
  let twice = 0
  for (let seat = 0; seat < SEATS; seat++) {
    const from = nodes.told.length
    const told = (): Cluster['told'] => nodes.told.slice(from)
    for (const buyer of ['n2', 'n3']) {
      nodes.ask('n1', 'log', 'put', `${seat}:${buyer}`)
      nodes.ask(buyer, 'rows', 'read', `look-${seat}`, `seat-${seat}`)
    }
    nodes.run(200)
    for (const { by, event } of told())
      if (event.kind === 'read' && event.value === '')
        nodes.ask(by, 'rows', 'write', `take-${seat}`, `seat-${seat}`, by)
    nodes.run(200)
    // With a log, the first entry for a seat wins. Each node determines that independently.
    const firsts = nodes.names.flatMap((name) => {
      const event = told().find(({ by, event }) => by === name && event.kind === 'entry')?.event
      return event?.kind === 'entry' ? [event.command] : []
    })
    const takers = told().flatMap(({ by, event }) => (event.kind === 'acked' ? [by] : []))
    if (new Set([...firsts, ...takers]).size > 1) twice++
  }
  return twice
}

/** Returns the owners of consecutive keys, if 10,000 such keys are spread evenly over ten nodes. */
function ownersOf(keys: Design['keys'], from: number, count: number): string[] {
  const names = Array.from({ length: NODES }, (_, i) => `n${i + 1}`)
  const ring = ringOf(firstRing(names).members)
  return Array.from({ length: count }, (_, i) => {
    const inOrder = names[Math.min(NODES - 1, Math.floor((from + i) / 1000))]
    return (keys === 'table' ? inOrder : replicasOf(ring, tokenOf(`key-${from + i}`), 1)[0]) ?? ''
  })
}

function busiest(keys: Design['keys']): number {
  const owners = ownersOf(keys, 10_000, 1000)
  const counts = [...new Set(owners)].map((name) => owners.filter((each) => each === name).length)
  return Math.round(Math.max(...counts) / 10)
}

interface Need<Field extends keyof Design> {
  readonly of: 'shop' | 'theatre'
  readonly field: Field
  readonly most: number
  readonly unit: string
  readonly measure: (choice: Design[Field], seed: number) => number
}

function need<Field extends keyof Design>(
  promise: string,
  question: string,
  { of, field, most, unit, measure }: Need<Field>,
): Check {
  return {
    promise,
    question,
    shipped: false,
    run: ({ file }, seed) => {
      const choice = (file('choices') as typeof solution)[of]?.[field]
      if (choice === undefined) return { ok: false, saw: 'nothing is chosen yet' }
      const found = measure(choice, seed)
      return { ok: found <= most, saw: `with \`${choice}\`, ${found} ${unit}` }
    },
  }
}

export const chapter = chapterOf<typeof solution>({
  number: 11.1,
  title: 'Design choices: leader or leaderless, hash or range',
  file: 'choices',
  checks: [
    need(
      'the shop: when a node crashes, writes pause for at most 500 ms',
      'Which node do all writes depend on, and how long does it take to replace it?',
      { of: 'shop', field: 'writes', most: 500, unit: 'ms', measure: longestPause },
    ),
    need(
      'the shop: the busiest of ten nodes gets at most 20 % of the new baskets',
      'Basket IDs are sequential. Which nodes store the newest ones?',
      { of: 'shop', field: 'keys', most: 20, unit: '%', measure: busiest },
    ),
    need(
      'the theatre: two buyers want each seat, and none is sold twice',
      'Both buyers read that the seat is free. What decides which of them came second?',
      {
        of: 'theatre',
        field: 'writes',
        most: 0,
        unit: `of ${SEATS} sold twice`,
        measure: soldTwice,
      },
    ),
    need(
      'the theatre: the 400 seats of an evening are on at most two nodes',
      'Their keys are adjacent. What does hashing do to adjacent keys?',
      {
        of: 'theatre',
        field: 'keys',
        most: 2,
        unit: `of ${NODES}`,
        measure: (keys) => new Set(ownersOf(keys, 4800, 400)).size,
      },
    ),
  ],
  omission: {
    idea: 'the workload decides the design',
    section: 'Two workloads',
    bug: 'one design serves both applications',
    violates: 'The theatre stays consistent',
    breaks: 'the theatre: two buyers',
    plant: (file) => ({ ...file, theatre: file.shop }),
  },
  planted: [
    {
      bug: 'the shop has a leader',
      violates: 'The shop stays available',
      breaks: 'the shop: when a node crashes',
      plant: (file) => ({ ...file, shop: file.theatre }),
    },
    {
      bug: 'the shop has a table',
      violates: 'The shop stays available',
      breaks: 'the shop: the busiest',
      plant: (file) => ({ ...file, shop: file.theatre }),
    },
    {
      bug: 'the theatre has a ring',
      violates: 'The theatre stays consistent',
      breaks: 'the theatre: the 400',
      plant: (file) => ({ ...file, theatre: file.shop }),
    },
  ],
})
