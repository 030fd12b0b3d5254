/** Records a run of the book's solution, and selects the rows of a sequence diagram from it. */
import type { Millis } from '../../../src/base/machine.ts'
import { clusterOf, type Cluster, type Message } from '../given/cluster.ts'
import type { Parts, Start } from '../given/node.ts'

/** One message, or equal messages that a node sent to several others at once. */
export interface Arrow {
  readonly at: Millis
  readonly from: string
  readonly label: string
  readonly targets: { readonly to: string; readonly isLost: boolean }[]
}

/** An event on a node, or a fault or command that the scenario applied to it. */
export interface Note {
  readonly at: Millis
  readonly node: string
  readonly label: string
}

export interface Sequence {
  readonly title: string
  readonly nodes: readonly string[]
  readonly rows: readonly (Arrow | Note)[]
}

/** Which parts of a trace a diagram shows. A function returns undefined to omit its argument. */
interface Selection {
  readonly title: string
  readonly since: Millis
  /** @param words the module's name and the message, with node names in place of addresses */
  labelMessage(words: readonly string[], message: Message): string | undefined
  labelEvent?(entry: Cluster['told'][number]): string | undefined
}

const DELAY_MS = 10
const MAX_WAIT_MS = 20_000

export class Trace {
  readonly cluster: Cluster
  private readonly notes: Note[] = []
  private readonly received: Message[] = []

  /** @param seeds how many of the nodes form the first ring */
  constructor(count: number, seed: number, partsOf: (start: Start) => Parts, seeds = count) {
    const link = { delay: { kind: 'uniform', from: DELAY_MS, to: DELAY_MS } } as const
    const createCluster = clusterOf((start) => this.recordReceipts(start, partsOf(start)))
    this.cluster = createCluster(count, seed, { link, seeds })
  }

  note(node: string, label: string): void {
    this.notes.push({ at: this.cluster.now, node, label })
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

  /** Replaces the addresses in a text with the names of their nodes. */
  withNames(text: string): string {
    const { names, addressOf } = this.cluster
    return names.reduce((result, name) => result.replaceAll(addressOf(name), name), text)
  }

  /** Ends the run and returns its diagram. Messages from a node to itself are omitted. */
  finish(selection: Selection): Sequence {
    const { cluster } = this
    const { title, since } = selection
    const messages = cluster.messages.filter(({ at, from, to }) => at >= since && from !== to)
    const events = cluster.told.flatMap((entry) => {
      const label = entry.at >= since ? selection.labelEvent?.(entry) : undefined
      return label === undefined ? [] : [{ at: entry.at, node: entry.by, label }]
    })
    // Messages that are still in flight must not be drawn as lost.
    cluster.run(2 * DELAY_MS)
    const arrows = new Map<string, Arrow>()
    for (const message of messages) {
      const { at, from, to, text } = message
      const label = selection.labelMessage(this.withNames(text).split(' '), message)
      if (label === undefined) continue
      const key = `${at} ${from} ${label}`
      const arrow = arrows.get(key) ?? { at, from, label, targets: [] }
      arrow.targets.push({ to, isLost: !this.wasReceived(message) })
      arrows.set(key, arrow)
    }
    const rows = [...this.notes, ...events, ...arrows.values()].sort((a, b) => a.at - b.at)
    return { title, nodes: cluster.names, rows }
  }

  private wasReceived({ at, from, to, text }: Message): boolean {
    const { addressOf } = this.cluster
    return this.received.some(
      (receipt) =>
        receipt.from === addressOf(from) &&
        receipt.to === addressOf(to) &&
        receipt.text === text &&
        receipt.at > at &&
        receipt.at < at + 2 * DELAY_MS,
    )
  }

  private recordReceipts({ self }: Start, parts: Parts): Parts {
    for (const [name, part] of Object.entries(parts)) {
      const receive = part.receive.bind(part)
      part.receive = (from, words, now) => {
        const text = [name, ...words].join(' ')
        this.received.push({ at: this.cluster.now, from, to: self, text })
        receive(from, words, now)
      }
    }
    return parts
  }
}
