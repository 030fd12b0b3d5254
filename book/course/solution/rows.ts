/** Quorum reads and writes on three replicas. Each node is both a coordinator and a replica. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import { ringAt, ringIn, stageOf, type Ring } from '../given/agreed.ts'
import { isNewer, packed, unpacked, unwritten, type Row } from '../given/row.ts'
import { replicasOf, ringOf, tokenOf, type RingEntry } from './ring.ts'
import { stages, type Replicas } from './stages.ts'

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
const RETRY_INTERVAL_MS = 200
const REQUEST_TIMEOUT_MS = 3000

/** The coordinator's state for one client request. */
export interface Request {
  readonly isWrite: boolean
  /** Every request starts with a read phase. A write then goes on to its write phase. */
  phase: 'read' | 'write'
  row: Row
  readonly deadline: Millis
  /** The response of each replica, in this phase and epoch. */
  readonly responses: Map<Address, Row>
  isCompleted: boolean
}

export class Rows extends RowStore {
  protected readonly requests = new Map<string, Request>()

  /** Returns whether these replicas are a quorum for a `read` or a `write` of a key. */
  isEnough(operation: string, key: string, responded: ReadonlySet<Address>): boolean {
    return this.listReplicaSets(operation, key).every(
      (replicas) => replicas.filter((it) => responded.has(it)).length > replicas.length / 2,
    )
  }

  /** A quorum must be formed within one epoch. */
  protected override onNewRing(): void {
    for (const { responses } of this.requests.values()) responses.clear()
  }

  override command([operation, id = '', key = '', ...value]: readonly string[], now: Millis): void {
    const request: Request = {
      isWrite: operation === 'write',
      phase: 'read',
      row: { key, value: value.join(' '), time: 0 },
      deadline: now + REQUEST_TIMEOUT_MS,
      responses: new Map(),
      isCompleted: false,
    }
    this.begin(id, request, now)
    this.wakeAt = Math.min(this.wakeAt, now + RETRY_INTERVAL_MS)
  }

  override due(now: Millis): void {
    for (const [id, request] of this.requests)
      if (now >= request.deadline) this.expire(id, request)
      else if (!request.isCompleted) this.sendToReplicas(id, request)
    this.wakeAt = this.requests.size > 0 ? now + RETRY_INTERVAL_MS : NEVER
  }

  // ANCHOR: receive
  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [kind, epoch = '', id = '', encoded = ''] = words
    if (this.isOtherEpoch(Number(epoch))) return this.showRing(from, now)
    const row = unpacked(encoded)
    if (kind === 'read')
      this.send(from, 'version', epoch, id, packed(this.rows.get(row.key) ?? unwritten(row.key)))
    if (kind === 'write') this.keep(row, () => this.send(from, 'ack', epoch, id, encoded))
    if (kind === 'version') this.handleResponse(from, id, 'read', row)
    if (kind === 'ack') this.handleResponse(from, id, 'write', row)
  }

  protected isOtherEpoch(epoch: number): boolean {
    return epoch !== this.ring.epoch
  }
  // ANCHOR_END: receive

  protected begin(id: string, request: Request, _now: Millis): void {
    this.requests.set(id, request)
    this.sendToReplicas(id, request)
  }

  protected handleResponse(from: Address, id: string, phase: Request['phase'], version: Row): void {
    const request = this.requests.get(id)
    // A late response to the read phase does not acknowledge the write.
    if (request?.phase !== phase) return
    const { row, responses } = request
    responses.set(from, version)
    if (request.isCompleted || !this.isEnough(phase, row.key, new Set(responses.keys()))) return
    const newest = this.pickNewest([...responses.values()])
    if (request.isWrite && phase === 'read') {
      request.phase = 'write'
      // This is above every acknowledged write of the key. No clock is involved.
      request.row = { ...row, time: Math.max(newest.time, 0) + 1 }
      responses.clear()
      return this.sendToReplicas(id, request)
    }
    request.isCompleted = true
    this.tell(request.isWrite ? { kind: 'acked', id } : { kind: 'read', id, value: newest.value })
  }

  protected pickNewest(versions: readonly Row[]): Row {
    return versions.reduce((a, b) => (isNewer(b, a) ? b : a))
  }

  private sendToReplicas(id: string, { phase, row, responses }: Request): void {
    for (const replica of this.copiesFor(phase, row.key))
      if (!responses.has(replica)) this.send(replica, phase, this.ring.epoch, id, packed(row))
  }

  /** Fails an incomplete request, or reports the replicas that missed a completed write. */
  protected expire(id: string, { isWrite, row, responses, isCompleted }: Request): void {
    this.requests.delete(id)
    if (!isCompleted) return this.tell({ kind: 'failed', id })
    if (!isWrite) return
    for (const replica of this.copiesFor('write', row.key))
      if (!responses.has(replica)) this.tell({ kind: 'missed', copy: replica, key: row.key })
  }
}
// ANCHOR_END: rows
