/** Quorum reads and writes on three replicas. Each node is both a coordinator and a replica. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import { ringAt, ringIn, stageOf, type Ring } from '../given/agreed.ts'
import { isNewer, packed, unpacked, type Row } from '../given/row.ts'
import { replicasOf, ringOf, tokenOf, type RingEntry } from '../solution/ring.ts'
import { stages, type Replicas } from '../solution/stages.ts'

const REPLICATION_FACTOR = 3

/** Given: the rows that this node stores, and the replicas of each key. */
abstract class RowStore extends Part {
  /** The rows that this node stores as a replica, by key. */
  readonly rows = new Map<string, Row>()
  /** The latest ring that this node knows. Later modules read it too. */
  ring: Ring
  private tokens: Record<keyof Replicas, readonly RingEntry[]> | undefined
  private readonly replicaCache = new Map<string, Replicas>()

  constructor(start: Start) {
    super()
    this.ring = ringAt(start)
    for (const [name, text] of start.disk)
      if (name.startsWith('row ')) this.rows.set(name.slice(4), unpacked(text))
  }

  /** Stores a row unless a newer version is stored. Calls `then` once the result is durable. */
  keep(row: Row, then?: () => void): void {
    if (isNewer(row, this.rows.get(row.key))) this.rows.set(row.key, row)
    this.save(`row ${row.key}`, packed(this.rows.get(row.key)), then)
  }

  /** Returns the replicas of a key in the previous ring and in the current one. */
  keepersOf(key: string): Replicas {
    const cached = this.replicaCache.get(key)
    if (cached !== undefined) return cached
    this.tokens ??= { old: ringOf(this.ring.old), new: ringOf(this.ring.members) }
    const token = tokenOf(key)
    const replicas = {
      old: replicasOf(this.tokens.old, token, REPLICATION_FACTOR),
      new: replicasOf(this.tokens.new, token, REPLICATION_FACTOR),
    }
    this.replicaCache.set(key, replicas)
    return replicas
  }

  /** Returns the sets of replicas for a `read` or a `write`: one, or two while the key moves. */
  listReplicaSets(operation: string, key: string): (readonly Address[])[] {
    const { reads, writes } = stageOf(this.ring, stages)
    const replicas = this.keepersOf(key)
    return (operation === 'read' ? [reads] : writes).map((side) => replicas[side])
  }

  /** Returns all replicas that a `read` or a `write` of a key goes to. */
  copiesFor(operation: string, key: string): ReadonlySet<Address> {
    return new Set(this.listReplicaSets(operation, key).flat())
  }

  override noticed(event: NodeEvent): void {
    const ring = ringIn(event)
    if (ring === undefined) return
    this.ring = ring
    this.tokens = undefined
    this.replicaCache.clear()
    this.onNewRing()
  }

  /** Sends this node's ring to another node, which adopts it if it is newer than its own. */
  protected showRing(to: Address, now: Millis): void {
    this.pass('ballot', ['show', to], now)
  }

  protected abstract onNewRing(): void
}

// ANCHOR: rows
export class Rows extends RowStore {
  /** Returns whether these replicas are enough to complete a `read` or a `write` of a key. */
  isEnough(_operation: string, _key: string, responded: ReadonlySet<Address>): boolean {
    // The checks will show what this first version lacks.
    return responded.size > 0
  }

  /** A client's request: `write ID KEY VALUE...` or `read ID KEY`. */
  override command([, id = '']: readonly string[], _now: Millis): void {
    // 1. Record the request, and send it to the replicas.
    this.tell({ kind: 'failed', id })
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 2. As a replica: return the stored version, or store a row and acknowledge it.
    // 3. As the coordinator: record the response, and complete the request if that is enough.
  }

  override due(_now: Millis): void {
    // 4. Retry, or give up after 3 s.
  }

  /** Called after `this.ring` has changed. */
  protected override onNewRing(): void {
    // The first version does nothing here.
  }
}
// ANCHOR_END: rows
