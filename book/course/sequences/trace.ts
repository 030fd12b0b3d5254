/** Runs the book's solution, and selects the rows of a sequence diagram from the run's record. */
import type { Millis } from '../../../src/base/machine.ts'
import { clusterOf, type Cluster } from '../given/cluster.ts'
import type { Parts, Start } from '../given/node.ts'
import type { Entry, Message } from '../given/record.ts'
import { getNode, listRows, type Sequence } from './rows.ts'
import { withNames } from './words.ts'

/** Which parts of a run a diagram shows. A function returns undefined to omit its argument. */
interface Selection {
  readonly title: string
  readonly since: Millis
  /** @param words the module's name and the message, with node names in place of addresses */
  labelMessage(words: readonly string[], message: Message): string | undefined
  labelEvent?(entry: Cluster['told'][number]): string | undefined
  labelCommand?(node: string): string
  /** What a fault does to the one node that it strikes. */
  readonly faultLabel?: string
}

const DELAY_MS = 10
const MAX_WAIT_MS = 20_000

export class Trace {
  readonly cluster: Cluster

  /** @param seeds how many of the nodes form the first ring */
  constructor(count: number, seed: number, partsOf: (start: Start) => Parts, seeds = count) {
    const link = { delay: { kind: 'uniform', from: DELAY_MS, to: DELAY_MS } } as const
    this.cluster = clusterOf(partsOf)(count, seed, { link, seeds })
  }

  /** Runs until a node emits an event that satisfies the condition, and returns that node. */
  runUntil(condition: (entry: Cluster['told'][number]) => boolean): string {
    const { cluster } = this
    const earlier = cluster.told.length
    for (let waited = 0; waited < MAX_WAIT_MS; waited++) {
      cluster.run(1)
      const found = cluster.told.slice(earlier).find(condition)
      if (found !== undefined) return found.by
    }
    throw new Error('the event that the sequence diagram waits for did not occur')
  }

  /** Ends the run and returns its diagram. Messages from a node to itself are omitted. */
  finish(selection: Selection): Sequence {
    const { cluster } = this
    const entries = cluster.record.entries.filter(({ at }) => at >= selection.since)
    // The last messages arrive, so that the diagram can show them as delivered.
    cluster.run(2 * DELAY_MS)
    const rows = listRows(cluster.record, entries, (entry) => this.label(entry, selection))
    return { title: selection.title, nodes: cluster.names, rows }
  }

  private label(entry: Entry, selection: Selection): string | undefined {
    if (entry.kind === 'message' && entry.from !== entry.to)
      return selection.labelMessage(withNames(entry.text, this.cluster).split(' '), entry)
    const node = getNode(entry)
    let label: string | undefined
    if (entry.kind === 'event') label = selection.labelEvent?.(entry)
    if (entry.kind === 'command') label = selection.labelCommand?.(entry.node)
    if (entry.kind === 'fault') label = selection.faultLabel
    return node === undefined || label === undefined ? undefined : `${node} ${label}`
  }
}
