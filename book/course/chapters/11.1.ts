/** Two customers: the reader chooses a design for each, and the parts of later chapters run it. */
import type { Millis } from '../../../src/base/machine.js'
import { chapterOf, type Check } from '../chapter.js'
import { firstRing } from '../given/agreed.js'
import { clusterOf, type Cluster } from '../given/cluster.js'
import type * as solution from '../solution/choices.js'
import { Replica } from '../solution/replica.js'
import { replicasOf, ringOf, tokenOf } from '../solution/ring.js'
import { Rows } from '../solution/rows.js'

type Design = solution.Design
type Writes = Design['writes']

const SEATS = 20
const NODES = 10

/** Three nodes. Where one leads, it is n1. */
function begun(writes: Writes, seed: number): Cluster {
  const nodes = clusterOf((start) =>
    writes === 'leader' ? { log: new Replica(start) } : { rows: new Rows(start) },
  )(3, seed)
  nodes.ask('n1', 'log', 'stand')
  nodes.run(500)
  return nodes
}

/** When writes were done, of one each 50 ms for five seconds. n1 dies after the first second. */
export function throughDeath(writes: Writes, seed: number): Millis[] {
  const nodes = begun(writes, seed)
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

/** Two buyers want each seat in the same moment. Each looks whether it is free, and takes it if so. */
function soldTwice(writes: Writes, seed: number): number {
  const nodes = begun(writes, seed)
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
    // By a log the seat goes to the first entry that wants it. Each node finds that out for itself.
    const firsts = nodes.names.flatMap((name) => {
      const event = told().find(({ by, event }) => by === name && event.kind === 'entry')?.event
      return event?.kind === 'entry' ? [event.command] : []
    })
    const takers = told().flatMap(({ by, event }) => (event.kind === 'acked' ? [by] : []))
    if (new Set([...firsts, ...takers]).size > 1) twice++
  }
  return twice
}

/** Who has each of these keys, where 10,000 keys that were numbered as they came lie level on ten nodes. */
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
      return { ok: found <= most, saw: `with \`${choice}\` ${found} ${unit}` }
    },
  }
}

export const chapter = chapterOf<typeof solution>({
  number: 11.1,
  title: 'Design choices: leader or leaderless, hash or range',
  file: 'choices',
  checks: [
    need(
      'the shop: a node dies, and writes pause for at most 500 ms',
      'Whom do all writes wait for, and how long until somebody misses it?',
      { of: 'shop', field: 'writes', most: 500, unit: 'ms', measure: longestPause },
    ),
    need(
      'the shop: the busiest of ten nodes gets at most 20 % of the new baskets',
      'Each new basket has the next number. Where do such keys lie?',
      { of: 'shop', field: 'keys', most: 20, unit: '%', measure: busiest },
    ),
    need(
      'the theatre: two buyers want each seat, and none is sold twice',
      'Both have read that the seat is free. Who tells one of them that it was second?',
      { of: 'theatre', field: 'writes', most: 0, unit: `of ${SEATS} are`, measure: soldTwice },
    ),
    need(
      'the theatre: the 400 seats of an evening lie on at most two nodes',
      'Their keys follow each other. What does a hash do to neighbours?',
      {
        of: 'theatre',
        field: 'keys',
        most: 2,
        unit: `of ${NODES}`,
        measure: (keys) => new Set(ownersOf(keys, 4800, 400)).size,
      },
    ),
  ],
  planted: [
    {
      bug: 'the shop has a leader',
      breaks: 'the shop: a node dies',
      plant: (file) => ({ ...file, shop: file.theatre }),
    },
    {
      bug: 'the shop has a table',
      breaks: 'the shop: the busiest',
      plant: (file) => ({ ...file, shop: file.theatre }),
    },
    {
      bug: 'the theatre has no leader',
      breaks: 'the theatre: two buyers',
      plant: (file) => ({ ...file, theatre: file.shop }),
    },
    {
      bug: 'the theatre has a ring',
      breaks: 'the theatre: the 400',
      plant: (file) => ({ ...file, theatre: file.shop }),
    },
  ],
})
