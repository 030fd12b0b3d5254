/**
 * Records how an update propagates: how long each node took to receive it. Nodes are excluded if
 * they stop before receiving it.
 */
import type { Millis } from '../../../src/base/machine.ts'

/**
 * `fall`: a crash or drain; `departure`: a leave; `arrival`: a start; `fact`: a metadata update;
 * `partition`: that the nodes behind a partition are down; `deadHost`: the `fall` of a scenario's
 * second run (`dead-host.ts`).
 */
export type UpdateKind = 'fall' | 'departure' | 'arrival' | 'fact' | 'partition' | 'deadHost'

export interface Receipt {
  readonly receiver: string
  readonly delay: Millis
  /** The node that told it; null if it found out by itself. */
  readonly sender: string | null
}

/** The propagation of one update, as plain data. */
export interface Propagation {
  readonly kind: UpdateKind
  /** The name of the node that the update is about. */
  readonly about: string
  /** The key of a metadata update. */
  readonly key?: string | undefined
  /** When the update happened. */
  readonly since: Millis
  /** The number of nodes that it concerned at first. For a metadata update, all that ran. */
  readonly running: number
  /** The number of nodes that should receive the update. */
  readonly audience: number
  /** The number of further nodes, which still lacked the update when a newer one superseded it. */
  readonly superseded: number
  /** The delay of each node that received the update, ascending. */
  readonly delays: readonly Millis[]
  /** The names of the receiving nodes, in the order of `delays`. */
  readonly receivers: readonly string[]
  /** The node that told each receiver; null if it found out by itself. */
  readonly senders: readonly (string | null)[]
  /** The names of the nodes that lack the update, the superseded ones included. */
  readonly missed: readonly string[]
  /** The names of the nodes that stopped before they had it, and so do not count. */
  readonly excluded: readonly string[]
  /** The receipts that no measure counts, such as those of nodes that have started since, ascending. */
  readonly otherReceipts: readonly Receipt[]
  /** The length of the longest chain of messages that carried the update; 0 if there was none. */
  readonly hops: number
}

export class PropagationTracker {
  readonly kind: UpdateKind
  readonly about: string
  readonly since: Millis
  /** The nodes that lacked the update when it was superseded; bounded by the nodes of the world. */
  private superseded: readonly string[] = []
  /** Names of the nodes that have not received the update; bounded by the nodes of the world. */
  private readonly waiting: Set<string>
  /** Bounded by the nodes of the world. */
  private readonly delays: Millis[] = []
  /** The node of each delay; bounded by the nodes of the world. */
  private readonly receivers: string[] = []
  /** The node that told each receiver; bounded by the nodes of the world. */
  private readonly senders: (string | null)[] = []
  /**
   * The number of messages between the origin and each node that has the update; NaN if no chain of
   * messages leads there. Bounded by the nodes of the world.
   */
  private readonly hopsByNode = new Map<string, number>()
  private maxHops = 0
  /** Bounded by the nodes of the world. */
  private readonly excluded: string[] = []
  /** Bounded by the starts of the nodes. */
  private readonly otherReceipts: Receipt[] = []
  private readonly running: number
  private readonly key: string | undefined

  constructor(
    kind: UpdateKind,
    about: string,
    since: Millis,
    audience: readonly string[],
    key?: string,
  ) {
    this.key = key
    this.running = audience.length
    this.kind = kind
    this.about = about
    this.since = since
    this.waiting = new Set(audience)
    this.waiting.delete(about)
    this.hopsByNode.set(about, 0)
  }

  /**
   * Records that a node received the update. A metadata update must be new to the node's process.
   * @param sender the node whose message carried it, if any
   */
  recordReceipt(receiver: string, now: Millis, sender: string | undefined): void {
    const isDue = this.waiting.delete(receiver)
    if (!isDue && this.kind !== 'fact' && this.hopsByNode.has(receiver)) return
    const senderHops = sender === undefined ? undefined : this.hopsByNode.get(sender)
    // A message from a node that lacks the update, such as a suspicion, has not carried it.
    const isCarried = senderHops !== undefined && (sender !== this.about || this.kind !== 'fall')
    const carrier = isCarried ? (sender ?? null) : null
    const delay = now - this.since
    const hops = (senderHops ?? NaN) + 1
    this.hopsByNode.set(receiver, hops)
    if (!isDue) return void this.otherReceipts.push({ receiver, delay, sender: carrier })
    this.delays.push(delay)
    this.receivers.push(receiver)
    this.senders.push(carrier)
    if (hops > this.maxHops) this.maxHops = hops
  }

  /** The time of the update itself, if no node has received it. */
  get lastReceiptAt(): Millis {
    return this.since + (this.delays.at(-1) ?? 0)
  }

  /** Whether a node should receive the update, and has not yet. */
  awaits(name: string): boolean {
    return this.waiting.has(name)
  }

  get awaited(): ReadonlySet<string> {
    return this.waiting
  }

  get isComplete(): boolean {
    return this.waiting.size === 0
  }

  /** Excludes a node that has stopped, and so will never receive the update. */
  removeNode(name: string): void {
    if (this.waiting.delete(name)) this.excluded.push(name)
  }

  /** Stops tracking, because a newer update has superseded this one. */
  supersede(): void {
    this.superseded = [...this.superseded, ...this.waiting]
    this.waiting.clear()
  }

  get result(): Propagation {
    const { kind, about, since, delays, receivers, waiting, superseded, maxHops: hops } = this
    return {
      kind,
      about,
      key: this.key,
      since,
      running: this.running,
      audience: delays.length + waiting.size,
      superseded: superseded.length,
      missed: [...superseded, ...waiting],
      delays,
      receivers,
      senders: this.senders,
      excluded: this.excluded,
      otherReceipts: this.otherReceipts,
      hops,
    }
  }
}
