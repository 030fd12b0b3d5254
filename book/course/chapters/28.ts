/** Checks for chapter 28: a replica that was down converges with the others, at a small cost. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type * as solution from '../solution/repair.ts'
import type { Rows } from '../solution/rows.ts'
import { chapterOf, type Check, type Draft, type Verdict } from '../chapter.ts'
import { CompareOneHash, SendAllRows, SendSharedRows } from '../drafts/repair.ts'
import type { Cluster, MakeCluster } from '../given/cluster.ts'
import { packed, type Row } from '../given/row.ts'

/** Longer than a request lives, so that no retry of a write reaches the restarted replica. */
const DOWNTIME_MS = 10_000
const ALL = ['n1', 'n2', 'n3']
const SURVIVORS = ['n1', 'n2']

/** A cluster, and the values that its replicas should hold. */
class Workload {
  readonly nodes: Cluster
  /** The last value written to each key; '' after a delete. */
  private readonly expected = new Map<string, string>()
  private writeCount = 0

  constructor(cluster: MakeCluster, seed: number, size = ALL.length) {
    this.nodes = cluster(size, seed)
    this.nodes.run(1000)
  }

  /** Writes the rows `first` to `last` through each of the coordinators in turn. */
  write(coordinators: readonly string[], first: number, last: number): void {
    this.submit(coordinators, first, last, () => `${'long-'.repeat(8)}${this.writeCount}`)
  }

  delete(coordinators: readonly string[], first: number, last: number): void {
    this.submit(coordinators, first, last, () => '')
  }

  /** Crashes a node, runs `action`, and starts the node again after the downtime. */
  whileDown(name: string, action: () => void): void {
    const { nodes } = this
    nodes.fault({ kind: 'crash', nodes: [name] })
    action()
    nodes.run(DOWNTIME_MS)
    nodes.fault({ kind: 'start', nodes: [name] })
  }

  /** Restarts the coordinators, which discards their hints. */
  dropHints(coordinators: readonly string[]): void {
    this.nodes.fault({ kind: 'restart', nodes: coordinators, disk: 'kept' })
  }

  /** Returns the keys for which a node's local value is not the last one written. */
  findStaleKeys(name: string): string[] {
    const { nodes, expected } = this
    const from = nodes.told.length
    for (const key of expected.keys()) nodes.ask(name, 'repair', 'look', key, key)
    nodes.run(1)
    const found = new Map<string, string>()
    for (const { by, event } of nodes.told.slice(from))
      if (by === name && event.kind === 'read') found.set(event.id, event.value)
    return [...expected].flatMap(([key, value]) => (found.get(key) === value ? [] : [key]))
  }

  verifyReplica(name: string): Verdict {
    const stale = this.findStaleKeys(name).length
    const saw = `${stale} of ${this.expected.size} rows are missing or stale`
    return { ok: stale === 0, saw, at: this.nodes.now, node: name }
  }

  private submit(by: readonly string[], first: number, last: number, getValue: () => string): void {
    for (let i = first; i <= last; i++) {
      const key = `k${i}`
      const value = getValue()
      this.nodes.ask(by[i % by.length] ?? '', 'rows', 'write', `w${this.writeCount++}`, key, value)
      this.nodes.run(2)
      this.expected.set(key, value)
    }
    // Let the last writes complete.
    this.nodes.run(100)
  }
}

/** Allows each node one message of 100 bytes a second, for five seconds. */
const MAX_IDLE_BYTES = 1500

const catchesUp: Check = {
  promise:
    'a replica that missed 40 writes has them 5 s after its restart, and then repair is idle',
  question: 'Who sends the missing rows? And what is left to send once the replicas are equal?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const workload = new Workload(cluster, seed)
    workload.write(ALL, 1, 40)
    workload.whileDown('n3', () => workload.write(SURVIVORS, 21, 60))
    workload.nodes.run(5000)
    const verdict = workload.verifyReplica('n3')
    const before = countRepairBytes(workload.nodes)
    workload.nodes.run(5000)
    const idleBytes = countRepairBytes(workload.nodes) - before
    const saw = `${verdict.saw}, then ${idleBytes} bytes in 5 s`
    return { ...verdict, ok: verdict.ok && idleBytes <= MAX_IDLE_BYTES, saw }
  },
}

/** Comparing trees takes messages in both directions. Delivering a hint takes only one. */
const deliversHints: Check = {
  promise: 'a hint reaches a replica within 3 s, even if all its own messages are lost',
  question: 'No tree comparison can finish here. Who sends the row without being asked?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const workload = new Workload(cluster, seed)
    const { nodes } = workload
    nodes.fault({ kind: 'cut', from: ['n3'], to: SURVIVORS, span: 2 * DOWNTIME_MS })
    // One write for each coordinator: a second hint waits until the first is acknowledged.
    workload.whileDown('n3', () => workload.write(SURVIVORS, 1, 2))
    nodes.run(3000)
    return workload.verifyReplica('n3')
  },
}

const convergesWithoutHints: Check = {
  promise: 'without hints, a replica that missed 400 writes has them within 20 s',
  question: 'The coordinators have restarted. How do two replicas find out where they differ?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const workload = new Workload(cluster, seed)
    workload.write(ALL, 1, 200)
    workload.whileDown('n3', () => {
      workload.write(SURVIVORS, 101, 500)
      workload.dropHints(SURVIVORS)
    })
    workload.nodes.run(20_000)
    return workload.verifyReplica('n3')
  },
}

/** The approximate size of a row, with its key and timestamp. */
const ROW_BYTES = 80
const ROW_COUNT = 500
const STALE_ROW_COUNT = 5

const sendsLittle: Check = {
  promise: 'repairing 5 of 500 rows costs less than a quarter of sending them all',
  question: 'Nearly all rows are equal. How can two replicas rule out many of them at once?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const workload = new Workload(cluster, seed)
    const { nodes } = workload
    workload.write(ALL, 1, ROW_COUNT - 50)
    // These rows reach n3 later, and in a different order.
    workload.whileDown('n3', () => workload.write(SURVIVORS, ROW_COUNT - 49, ROW_COUNT))
    nodes.run(5000)
    workload.whileDown('n3', () => {
      workload.write(SURVIVORS, 1, STALE_ROW_COUNT)
      workload.dropHints(SURVIVORS)
    })
    const before = countRepairBytes(nodes)
    nodes.run(5000)
    const sentKb = (countRepairBytes(nodes) - before) / 1000
    const totalKb = (ROW_COUNT * ROW_BYTES) / 1000
    const stale = workload.findStaleKeys('n3').length
    const saw = `${sentKb.toFixed(0)} kB sent for ${totalKb} kB of rows, ${stale} still stale`
    return { ok: stale === 0 && sentKb < totalKb / 4, saw, at: nodes.now, node: 'n3' }
  },
}

const keepsDeletes: Check = {
  promise: 'a row that was deleted while a replica was down stays deleted',
  question: 'One replica has the row and two do not. How can they tell a delete from a lost write?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const workload = new Workload(cluster, seed)
    workload.write(ALL, 1, 60)
    workload.whileDown('n3', () => {
      workload.delete(SURVIVORS, 1, 30)
      workload.dropHints(SURVIVORS)
    })
    workload.nodes.run(20_000)
    const stale = ALL.map((name) => workload.findStaleKeys(name).length)
    const saw = `${stale.join(', ')} of 60 rows are wrong on n1, n2 and n3`
    return { ok: stale.every((count) => count === 0), saw, at: workload.nodes.now, node: 'n3' }
  },
}

const respectsPlacement: Check = {
  promise: 'in a ring of five, repair leaves each row on exactly three nodes',
  question: 'Two nodes share only some of their ranges. Which rows concern both?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const workload = new Workload(cluster, seed, 5)
    const { nodes } = workload
    const coordinators = nodes.names.filter((name) => name !== 'n3')
    const keys = Array.from({ length: 30 }, (_, i) => `k${i + 1}`)
    workload.whileDown('n3', () => {
      workload.write(coordinators, 1, keys.length)
      workload.dropHints(coordinators)
    })
    nodes.run(10_000)
    const absences = nodes.names.flatMap((name) => workload.findStaleKeys(name))
    const counts = keys.map((key) => 5 - absences.filter((absent) => absent === key).length)
    const tooFew = counts.filter((count) => count < 3).length
    const tooMany = counts.filter((count) => count > 3).length
    const saw = `${tooFew} of ${keys.length} rows are on fewer, ${tooMany} on more`
    return { ok: tooFew + tooMany === 0, saw, at: nodes.now, node: 'n3' }
  },
}

const resolvesTies: Check = {
  promise: 'replicas converge when two versions of a row have the same timestamp',
  question: 'Both replicas have the same key and timestamp. What else must the hash cover?',
  shipped: false,
  run: ({ cluster }, seed) => {
    const nodes = cluster(3, seed, { link: { delay: { kind: 'uniform', from: 10, to: 10 } } })
    // The read phase of n1 succeeds, but its write reaches only n1. n2 picks the same timestamp.
    nodes.ask('n1', 'rows', 'write', 'first', 'breakfast', 'tea')
    nodes.run(15)
    nodes.fault({ kind: 'cut', from: ['n1'], to: ['n2', 'n3'], span: 4000 })
    nodes.ask('n2', 'rows', 'write', 'second', 'breakfast', 'coffee')
    nodes.run(3500)
    nodes.fault({ kind: 'restart', nodes: ALL, disk: 'kept' })
    nodes.run(6000)
    const from = nodes.told.length
    for (const name of ALL) nodes.ask(name, 'repair', 'look', name, 'breakfast')
    nodes.run(1)
    const values = nodes.told
      .slice(from)
      .flatMap(({ event }) => (event.kind === 'read' ? [event.value] : []))
    const ok = values.length === ALL.length && new Set(values).size === 1 && values[0] !== ''
    return { ok, saw: values.join(', '), node: 'n1' }
  },
}

function countRepairBytes({ messages }: Cluster): number {
  return messages.reduce((sum, { text }) => sum + (text.startsWith('repair ') ? text.length : 0), 0)
}

const drafts: readonly Draft<typeof solution>[] = [
  {
    bug: 'every row is sent to every member',
    section: 'Whose rows are they?',
    breaks: respectsPlacement.promise,
    sees: /0 of 30 rows are on fewer, 30 on more/,
    plant: () => ({ Repair: SendAllRows }),
  },
  {
    bug: 'equal replicas exchange their rows',
    section: 'When there is nothing to repair',
    breaks: catchesUp.promise,
    sees: /then 107715 bytes in 5 s/,
    plant: () => ({ Repair: SendSharedRows }),
  },
  {
    bug: 'one hash covers all shared rows',
    section: 'Anti-entropy with a Merkle tree',
    breaks: sendsLittle.promise,
    sees: /61 kB sent for 40 kB of rows/,
    plant: () => ({ Repair: CompareOneHash }),
  },
  {
    bug: 'no hints are recorded',
    section: 'Hinted handoff',
    breaks: deliversHints.promise,
    sees: /2 of 2 rows are missing or stale/,
    plant: ({ Repair }) => ({
      Repair: class extends Repair {
        override noticed(): void {
          // The `missed` events are dropped.
        }
      },
    }),
  },
]

export const chapter = chapterOf<typeof solution>({
  number: 28,
  title: 'Repair: hinted handoff, Merkle trees, tombstones',
  file: 'repair',
  part: {
    name: 'repair',
    line: 'repair: new Repair(start, rows)',
    make: ({ Repair }, start, { rows }) => new Repair(start, rows as Rows),
  },
  checks: [
    catchesUp,
    deliversHints,
    convergesWithoutHints,
    sendsLittle,
    keepsDeletes,
    respectsPlacement,
    resolvesTies,
  ],
  omission: {
    idea: 'replicas find their differences by comparing hashes',
    section: 'Anti-entropy with a Merkle tree',
    bug: 'replicas whose rows differ exchange all of them',
    breaks: 'repairing 5',
    plant: ({ Repair }) => ({
      Repair: class extends Repair {
        protected override compareChildren(peer: Address): void {
          const rows = this.getSharedRows(peer, '')
          for (const row of rows) this.send(peer, 'row', packed(row))
        }
      },
    }),
  },
  drafts,
  planted: [
    {
      bug: 'there are hints, but no anti-entropy',
      violates: 'Convergence',
      breaks: 'without hints',
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          protected override compareChildren(): void {
            // The comparison stops at the root.
          }
        },
      }),
    },
    {
      bug: 'the hash of a subtree depends on the order in which its rows arrived',
      breaks: 'repairing 5',
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          protected override getChildHashes(peer: Address, prefix: string): number[] {
            const orderHash = this.getSharedRows(peer, prefix).reduce(
              (hash, { key }) => (hash * 31 + Number(key.slice(1))) % 997,
              0,
            )
            return super.getChildHashes(peer, prefix).map((hash) => hash ^ orderHash)
          }
        },
      }),
    },
    {
      bug: 'the comparison descends into subtrees with equal hashes',
      breaks: 'repairing 5',
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          protected override compareChildren(
            peer: Address,
            prefix: string,
            theirs: number[],
          ): void {
            super.compareChildren(peer, prefix, prefix.length < 2 ? [] : theirs)
          }
        },
      }),
    },
    {
      bug: 'tombstones are dropped',
      violates: 'Monotonicity',
      breaks: 'a row that was deleted',
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          override due(now: Millis): void {
            for (const { key, value } of this.rows.rows.values())
              if (value === '') this.rows.rows.delete(key)
            super.due(now)
          }
        },
      }),
    },
    {
      bug: 'the tree covers rows for which the peer is not a replica',
      violates: 'Placement',
      breaks: 'in a ring of five',
      plant: ({ Repair }) => ({
        Repair: class extends Repair {
          protected override getSharedRows(_peer: Address, prefix: string): Row[] {
            const { members } = this.rows.ring
            return [...new Set(members.flatMap(({ name }) => super.getSharedRows(name, prefix)))]
          }
        },
      }),
    },
  ],
})
