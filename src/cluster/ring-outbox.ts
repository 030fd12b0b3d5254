/**
 * Collects the messages, disk writes and events produced by ring consensus, for the node to perform
 * at the end of a step. A message to the local node is fed back as input, so a proposer treats its
 * own acceptor like any other.
 *
 * A failed write is retried until it succeeds (only the newest write per key). The ring's
 * components therefore need no failure handling: a failing disk looks like a slow one.
 */
import { NEVER, type Address, type Millis, type Ticket } from '../base/machine.js'
import type { HostId } from '../gossip/identity.js'
import type { ChainBody } from './changes/message.js'
import type { RingEvent } from './ring-event.js'

/**
 * Delay before a failed write is retried. Doubles with each consecutive failure, up to the maximum.
 */
const AGAIN: Millis = 1000
const AGAIN_MAX: Millis = 10_000

interface Write {
  readonly ticket: Ticket
  readonly key: string
  /** null deletes the key. */
  readonly bytes: Uint8Array | null
}

export type RingTask =
  | { readonly kind: 'say'; readonly to: HostId; readonly by: Address; readonly body: ChainBody }
  | (Write & { readonly kind: 'persist' })
  | { readonly kind: 'event'; readonly event: RingEvent }
  | { readonly kind: 'store.failed'; readonly key: string }
  /** Publishes a gossip metadata entry; null deletes it. */
  | { readonly kind: 'publish'; readonly key: string; readonly value: Uint8Array | null }
  /** Notifies gossip that the record bans a host ID. */
  | { readonly kind: 'ban'; readonly hostId: HostId; readonly as: 'removed' | 'replaced' }

/** A successful write, which also completes all earlier writes of the same key. */
export interface Written {
  readonly key: string
  readonly upTo: Ticket
  /** Whether no newer write of the key is in flight. */
  readonly isLatest: boolean
}

/** The writes of one key that have not succeeded yet. */
interface Unwritten {
  readonly newest: Write
  /** The tickets of all these writes, including the newest, in ascending order. */
  readonly tickets: readonly Ticket[]
  /** Whether a write of the key has failed, and none has succeeded since. */
  readonly refused: boolean
  /** When the newest write is retried; NEVER while it is in flight. */
  readonly dueAt: Millis
}

export class RingOutbox {
  /** Drained after each step, so bounded by what one step produces. */
  private tasks: RingTask[] = []
  private tickets: Ticket = 0
  /** Bounded by the node's storage keys: a handful, plus one per record in the history. */
  private readonly unwritten = new Map<string, Unwritten>()
  /** Bounded by the number of pending writes. */
  private readonly keys = new Map<Ticket, string>()
  private pause = AGAIN
  private isFailing = false

  /** @param by the recipient's address, used if gossip does not know it yet */
  say(to: HostId, body: ChainBody, by: Address = ''): void {
    this.tasks.push({ kind: 'say', to, by, body })
  }

  event(event: RingEvent): void {
    this.tasks.push({ kind: 'event', event })
  }

  publish(key: string, value: Uint8Array | null): void {
    this.tasks.push({ kind: 'publish', key, value })
  }

  ban(hostId: HostId, as: 'removed' | 'replaced'): void {
    this.tasks.push({ kind: 'ban', hostId, as })
  }

  persist(key: string, bytes: Uint8Array | null): Ticket {
    const newest = { ticket: ++this.tickets, key, bytes }
    const { tickets = [], refused = false } = this.unwritten.get(key) ?? {}
    const all = [...tickets, newest.ticket]
    this.unwritten.set(key, { newest, tickets: all, refused, dueAt: NEVER })
    this.keys.set(newest.ticket, key)
    this.tasks.push({ kind: 'persist', ...newest })
    return newest.ticket
  }

  /**
   * Handles the result of a disk write.
   * @returns the completed write, unless it failed or was already completed
   */
  stored(ticket: Ticket, ok: boolean, now: Millis): Written | undefined {
    const key = this.keys.get(ticket)
    // Emit only one event per run of failures.
    if (!ok && !this.isFailing && key !== undefined) this.tasks.push({ kind: 'store.failed', key })
    this.isFailing = !ok
    if (ok) this.pause = AGAIN
    const write = key === undefined ? undefined : this.unwritten.get(key)
    if (key === undefined || write === undefined) return undefined
    if (ok) return this.settle(key, write, ticket)
    if (write.newest.ticket === ticket)
      this.unwritten.set(key, { ...write, refused: true, dueAt: now + this.pause })
    return undefined
  }

  persistAgain(now: Millis): void {
    const due = [...this.unwritten].filter(([, { dueAt }]) => dueAt <= now)
    if (due.length > 0) this.pause = Math.min(AGAIN_MAX, this.pause * 2)
    for (const [key, write] of due) {
      this.unwritten.set(key, { ...write, dueAt: NEVER })
      this.tasks.push({ kind: 'persist', ...write.newest })
    }
  }

  /** Whether a write of this key has failed, and none has succeeded since. */
  refuses(key: string): boolean {
    return this.unwritten.get(key)?.refused === true
  }

  get wakeAt(): Millis {
    let earliest = NEVER
    for (const { dueAt } of this.unwritten.values()) earliest = Math.min(earliest, dueAt)
    return earliest
  }

  get empty(): boolean {
    return this.tasks.length === 0
  }

  drain(): readonly RingTask[] {
    const drained = this.tasks
    this.tasks = []
    return drained
  }

  private settle(key: string, write: Unwritten, upTo: Ticket): Written {
    for (const ticket of write.tickets) if (ticket <= upTo) this.keys.delete(ticket)
    const tickets = write.tickets.filter((ticket) => ticket > upTo)
    const isLatest = tickets.length === 0
    if (isLatest) this.unwritten.delete(key)
    else this.unwritten.set(key, { ...write, tickets, refused: false })
    return { key, upTo, isLatest }
  }
}

/**
 * A metadata entry that is gossiped only after it has been persisted, because whatever peers rely
 * on must survive a crash. If newer values arrive during a write, only the last is published.
 */
export class StoredFact<T> {
  private readonly outbox: RingOutbox
  /** The storage key and the gossip metadata key. */
  private readonly keys: { readonly disk: string; readonly gossip: string }
  /** The newest value, which may not be persisted or published yet. */
  value: T
  told: T
  /** The newest value as encoded for gossip; null to delete the entry. */
  private bytes: Uint8Array | null

  /** @param restored the value read from disk, which is published immediately */
  constructor(
    outbox: RingOutbox,
    keys: { readonly disk: string; readonly gossip: string },
    restored: T,
    bytes: Uint8Array | null,
  ) {
    this.outbox = outbox
    this.keys = keys
    this.value = restored
    this.told = restored
    this.bytes = bytes
    if (bytes !== null) outbox.publish(keys.gossip, bytes)
  }

  /**
   * Persists a value, to be published once the write completes.
   * @param stored the bytes for the disk, if they differ from those gossiped
   */
  keep(value: T, bytes: Uint8Array | null, stored: Uint8Array | null = bytes): void {
    this.value = value
    this.bytes = bytes
    this.outbox.persist(this.keys.disk, stored)
  }

  stored(): void {
    this.tell(this.value, this.bytes)
  }

  /**
   * Publishes a value immediately. The value must be persisted already, or be harmless to lose in a
   * crash.
   */
  tell(value: T, bytes: Uint8Array | null): void {
    this.told = value
    this.outbox.publish(this.keys.gossip, bytes)
  }
}
