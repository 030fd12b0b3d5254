/** A configuration service with watches on the Raft log, and a client that routes by the ring. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { ringFrom, type Ring } from '../given/agreed.ts'
import { decodeChanges, decodePut, encode, type Change, type Put } from '../given/config.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import { replicasOf, ringOf, tokenOf } from './ring.ts'

// ANCHOR: server
const MAX_CHANGES_PER_MESSAGE = 20

type Outcome = 'applied' | 'conflict'

export class ConfigServer extends Part {
  /** Every change so far. Revision r is at index r - 1. */
  protected readonly history: Change[] = []
  /** The revision of the last change of each key. */
  private readonly revisions = new Map<string, number>()
  /** The outcome of each put in the log, by idempotency key. */
  protected readonly outcomes = new Map<string, Outcome>()
  /** The idempotency keys of the puts whose clients are waiting for this server. */
  private readonly waiting = new Set<string>()
  /** The clients that are up to date, each with the last revision that it has. */
  protected readonly watchers = new Map<Address, number>()

  override receive(from: Address, [kind, argument = '']: readonly string[], now: Millis): void {
    if (kind === 'watch') return this.handleWatch(from, Number(argument))
    const put = decodePut(argument)
    const outcome = this.outcomes.get(getIdempotencyKey(put))
    if (outcome !== undefined) return this.send(from, outcome, put.id)
    this.waiting.add(getIdempotencyKey(put))
    // Only the leader appends it. The client has sent it to every server.
    this.pass('log', ['put', argument], now)
  }

  override noticed(event: NodeEvent): void {
    if (event.kind !== 'entry' || event.command === '-') return
    const put = decodePut(event.command)
    const key = getIdempotencyKey(put)
    // A retry can put the same command into the log twice.
    const outcome = this.outcomes.get(key) ?? this.apply(put)
    this.outcomes.set(key, outcome)
    if (this.waiting.delete(key)) this.send(put.client, outcome, put.id)
  }

  // ANCHOR: watch
  /** Compare-and-set. It runs on every server in log order, so all reach the same outcome. */
  protected apply({ key, value, expected }: Put): Outcome {
    if (expected !== this.getRevision(key)) return 'conflict'
    const revision = this.history.length + 1
    this.history.push({ revision, key, value })
    this.revisions.set(key, revision)
    for (const [client, after] of [...this.watchers]) this.handleWatch(client, after)
    return 'applied'
  }

  /** A long poll: responds with the changes after a revision as soon as there are any. */
  protected handleWatch(client: Address, after: number): void {
    const changes = this.history.slice(after, after + MAX_CHANGES_PER_MESSAGE)
    if (changes.length === 0) return void this.watchers.set(client, after)
    this.watchers.delete(client)
    this.send(client, 'changes', encode(changes))
  }
  // ANCHOR_END: watch

  protected getRevision(key: string): number {
    return this.revisions.get(key) ?? 0
  }
}

function getIdempotencyKey({ client, id }: Put): string {
  return `${client} ${id}`
}
// ANCHOR_END: server

// ANCHOR: client
const POLL_INTERVAL_MS = 1000

export class ConfigClient extends Part {
  private readonly self: Address
  private readonly servers: readonly Address[]
  /** The last revision that was delivered to the application. */
  protected revision = 0
  /** The puts without an outcome, by ID. */
  private readonly pending = new Map<string, Put>()
  protected pollCount = 0

  constructor({ self, now }: Start, servers: readonly Address[]) {
    super()
    this.self = self
    this.servers = servers
    this.wakeAt = now
  }

  override command([, id = '', key = '', value = '', expected]: readonly string[]): void {
    const put = { client: this.self, id, key, value, expected: Number(expected) }
    this.pending.set(id, put)
    this.sendPut(put)
  }

  override due(now: Millis): void {
    this.wakeAt = now + POLL_INTERVAL_MS
    for (const put of this.pending.values()) this.sendPut(put)
    // A server that has crashed or lost its quorum is silent, just like one without news.
    const server = this.servers[this.pollCount++ % this.servers.length] ?? ''
    this.send(server, 'watch', this.revision)
  }

  override receive(from: Address, [kind, argument = '']: readonly string[]): void {
    if (kind === 'changes') return this.handleChanges(from, decodeChanges(argument))
    if (this.pending.delete(argument))
      this.tell({ kind: kind === 'applied' ? 'acked' : 'failed', id: argument })
  }

  protected handleChanges(server: Address, changes: readonly Change[]): void {
    const before = this.revision
    for (const change of changes) {
      // Responses can be duplicated, and two servers can send the same change.
      if (change.revision !== this.revision + 1) continue
      this.revision = change.revision
      this.tell({ kind: 'config', ...change })
    }
    if (this.revision > before) this.send(server, 'watch', this.revision)
  }

  private sendPut(put: Put): void {
    for (const server of this.servers) this.send(server, 'put', encode(put))
  }
}
// ANCHOR_END: client

// ANCHOR: router
const REPLICATION_FACTOR = 3
const ATTEMPT_TIMEOUT_MS = 300

interface Read {
  readonly key: string
  attempts: number
  retryAt: Millis
}

export class Router extends Part {
  private readonly seeds: readonly Address[]
  /** A cache, which may be outdated. Undefined until a server has sent a ring. */
  protected ring: Ring | undefined
  private readonly reads = new Map<string, Read>()
  private refreshCount = 0

  constructor(_start: Start, seeds: readonly Address[]) {
    super()
    this.seeds = seeds
  }

  override command([, id = '', key = '']: readonly string[], now: Millis): void {
    const read = { key, attempts: 0, retryAt: now }
    this.reads.set(id, read)
    this.attempt(id, read, now)
  }

  override due(now: Millis): void {
    this.wakeAt = NEVER
    for (const [id, read] of this.reads)
      if (now >= read.retryAt) this.attempt(id, read, now)
      else this.wakeAt = Math.min(this.wakeAt, read.retryAt)
  }

  override receive(_from: Address, words: readonly string[], now: Millis): void {
    const [kind, first = '', ...value] = words
    if (kind === 'ring') this.handleRing(ringFrom(first), now)
    if (kind === 'value' && this.reads.delete(first))
      this.tell({ kind: 'read', id: first, value: value.join(' ') })
  }

  protected handleRing(ring: Ring, now: Millis): void {
    // A server can be behind the client.
    if (this.ring !== undefined && ring.epoch <= this.ring.epoch) return
    this.ring = ring
    for (const [id, read] of this.reads) {
      read.attempts = 0
      this.attempt(id, read, now)
    }
  }

  // ANCHOR: attempt
  /** Sends a read to the next replica of its key. */
  private attempt(id: string, read: Read, now: Millis): void {
    const { ring } = this
    // After a timeout the cache is suspect: all the replicas that it names may be gone.
    if (ring === undefined || read.attempts > 0) this.refreshRing()
    if (ring !== undefined) {
      const replicas = replicasOf(ringOf(ring.members), tokenOf(read.key), REPLICATION_FACTOR)
      this.send(this.pickReplica(replicas, read.attempts), 'read', ring.epoch, id, read.key)
    }
    read.attempts++
    read.retryAt = now + ATTEMPT_TIMEOUT_MS
    this.wakeAt = Math.min(this.wakeAt, read.retryAt)
  }
  // ANCHOR_END: attempt

  protected pickReplica(replicas: readonly Address[], attempts: number): Address {
    return replicas[attempts % replicas.length] ?? ''
  }

  protected refreshRing(): void {
    this.send(this.seeds[this.refreshCount++ % this.seeds.length] ?? '', 'ring?')
  }
}
// ANCHOR_END: router
