/** What the dead missed: a copy was away, and has all rows again soon after it is back. */
import type { Address } from '../../../src/base/machine.js'
import type * as solution from '../solution/repair.js'
import type { Rows } from '../solution/rows.js'
import { chapterOf, type Check, type Verdict } from '../chapter.js'
import type { Cluster, MakeCluster } from '../given/cluster.js'

/** It might be an hour: nothing that is remembered ends before. */
const AWAY = 10_000
const ALL = ['n1', 'n2', 'n3']

/** Three copies, and what a client has written to them. */
class Copies {
  readonly nodes: Cluster
  /** The last value of each key; '' where it was deleted. */
  private readonly written = new Map<string, string>()
  private count = 0
  private orders = 0

  constructor(cluster: MakeCluster, seed: number) {
    this.nodes = cluster(ALL.length, seed)
    this.nodes.run(1000)
  }

  /** Rows `first` to `last`, each by another of these nodes. */
  write(by: readonly string[], first: number, last: number): void {
    for (let i = first; i <= last; i++) {
      const value = `${'long-'.repeat(8)}${this.count++}`
      this.order(by, i, value)
    }
  }

  delete(by: readonly string[], first: number, last: number): void {
    for (let i = first; i <= last; i++) this.order(by, i, '')
  }

  /** Ends the process of one, does this, and starts it again. */
  without(name: string, then: () => void): void {
    const { nodes } = this
    nodes.fault({ kind: 'crash', nodes: [name] })
    then()
    nodes.run(AWAY)
    nodes.fault({ kind: 'start', nodes: [name] })
  }

  /** Looks at what one copy has of all rows that there ever were. @returns how many are not as they were written */
  wrongAt(name: string): number {
    const { nodes, written } = this
    const heard = nodes.told.length
    for (const key of written.keys()) nodes.ask(name, 'repair', 'look', key, key)
    nodes.run(1)
    const found = new Map<string, string>()
    for (const { by, event } of nodes.told.slice(heard))
      if (by === name && event.kind === 'read') found.set(event.id, event.value)
    return [...written].filter(([key, value]) => found.get(key) !== value).length
  }

  /** A row without a value is deleted. */
  private order(by: readonly string[], i: number, value: string): void {
    const key = `k${i}`
    this.nodes.ask(by[i % by.length] ?? '', 'rows', 'write', `w${this.orders++}`, key, value)
    this.nodes.run(2)
    this.written.set(key, value)
  }
}

const OTHERS = ['n1', 'n2']

const hinted: Check = {
  promise: 'a copy that was down has the 40 rows that it missed 5 s after its start',
  question: 'Somebody wrote these rows, and heard nothing from one copy. What could it remember?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const copies = new Copies(cluster, seed)
    copies.write(ALL, 1, 40)
    copies.without('n3', () => copies.write(OTHERS, 21, 60))
    copies.nodes.run(5000)
    return missing(copies, 'n3')
  },
}

const forgotten: Check = {
  promise: 'also 400 rows, when all who knew of it have restarted, within 20 s',
  question:
    'Nobody remembers what it missed. How do two copies find out that they differ, and where?',
  shipped: false,
  isSlow: true,
  run: ({ cluster }, seed) => {
    const copies = new Copies(cluster, seed)
    copies.write(ALL, 1, 200)
    copies.without('n3', () => {
      copies.write(OTHERS, 101, 500)
      copies.nodes.run(1000)
      copies.nodes.fault({ kind: 'restart', nodes: OTHERS, disk: 'kept' })
    })
    copies.nodes.run(20_000)
    return missing(copies, 'n3')
  },
}

/** Characters of a row, with its key and time, about. */
const ROW = 80
const ROWS = 500
const CHANGED = 5

const cheap: Check = {
  promise: 'to find 5 of 500 rows takes less than a quarter of the bytes of all',
  question: 'Two branches of the tree are equal. What do you still send of them?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const copies = new Copies(cluster, seed)
    const { nodes } = copies
    copies.write(ALL, 1, ROWS - 50)
    // These come to n3 later, and in another order.
    copies.without('n3', () => copies.write(OTHERS, ROWS - 49, ROWS))
    nodes.run(5000)
    copies.without('n3', () => {
      copies.write(OTHERS, 1, CHANGED)
      nodes.fault({ kind: 'restart', nodes: OTHERS, disk: 'kept' })
    })
    const before = sentFor(nodes)
    nodes.run(5000)
    const kilobytes = (sentFor(nodes) - before) / 1000
    const whole = (ROWS * ROW) / 1000
    const wrong = copies.wrongAt('n3')
    const saw = `${kilobytes.toFixed(0)} kB sent, all rows have ${whole.toFixed(0)}; ${wrong} are missing`
    return { ok: wrong === 0 && kilobytes < whole / 4, saw, at: nodes.now, node: 'n3' }
  },
}

const deleted: Check = {
  promise: 'a row that was deleted while a copy was down never returns',
  question: 'One copy has the row, two have not. Was it written or deleted last, and who can tell?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const copies = new Copies(cluster, seed)
    copies.write(ALL, 1, 60)
    copies.without('n3', () => {
      copies.delete(OTHERS, 1, 30)
      copies.nodes.run(1000)
      copies.nodes.fault({ kind: 'restart', nodes: OTHERS, disk: 'kept' })
    })
    copies.nodes.run(20_000)
    const wrong = ALL.map((name) => copies.wrongAt(name))
    const saw = `${wrong.join(', ')} of 60 rows are wrong on n1, n2 and n3`
    return { ok: wrong.every((each) => each === 0), saw, at: copies.nodes.now, node: 'n3' }
  },
}

function missing(copies: Copies, name: string): Verdict {
  const wrong = copies.wrongAt(name)
  const saw = wrong === 0 ? 'all are there' : `${wrong} are missing or old`
  return { ok: wrong === 0, saw, at: copies.nodes.now, node: name }
}

/** Bytes that were sent for this part alone: others have something to say too. */
function sentFor({ messages }: Cluster): number {
  return messages.reduce((sum, { text }) => sum + (text.startsWith('repair ') ? text.length : 0), 0)
}

export const chapter = chapterOf<typeof solution>({
  number: 28,
  title: 'Repair: hinted handoff, Merkle trees, tombstones',
  file: 'repair',
  part: {
    name: 'repair',
    line: 'repair: new Repair(start, rows)',
    make: ({ Repair }, start, { rows }) => new Repair(start, rows as Rows),
  },
  checks: [hinted, forgotten, cheap, deleted],
  planted: [
    {
      bug: 'copies remember, and never compare',
      breaks: 'also 400 rows',
      isSlow: true,
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          protected override compare(): void {
            // Hints are thought to be enough.
          }
        },
      }),
    },
    {
      bug: 'the number of a branch depends on the order in which its rows came',
      breaks: 'to find 5',
      isSlow: true,
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          protected override sumsOf(other: Address, way: string): number[] {
            const order = this.behind(other, way).reduce(
              (sum, { time }) => (sum * 31 + time) % 997,
              0,
            )
            return super.sumsOf(other, way).map((sum) => sum ^ order)
          }
        },
      }),
    },
    {
      bug: 'the first branches are opened, equal or not',
      breaks: 'to find 5',
      isSlow: true,
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          protected override compare(from: Address, way: string, theirs: readonly number[]): void {
            super.compare(from, way, way.length < 2 ? [] : theirs)
          }
        },
      }),
    },
    {
      bug: 'a deleted row leaves no mark',
      breaks: 'a row that was deleted',
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          override due(now: number): void {
            for (const { key, value } of this.rows.rows.values())
              if (value === '') this.rows.rows.delete(key)
            super.due(now)
          }
        },
      }),
    },
  ],
})
