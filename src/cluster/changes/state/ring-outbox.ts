/**
 * Collects the messages, disk writes and events produced by ring consensus, for the node to perform
 * at the end of a step. A message to the local node is fed back as input, so a proposer treats its
 * own acceptor like any other.
 *
 * A failed write is retried until it succeeds (only the newest write per key). The ring's
 * components therefore need no failure handling: a failing disk looks like a slow one.
 */
import { NEVER, type Address, type Millis, type Ticket } from '../../../base/machine.ts'
import type { GossipCommand } from '../../../gossip/command.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { RingMessageBody } from '../wire/message.ts'
import type { RingEvent } from '../../ring-event.ts'

/**
 * Delay before a failed write is retried. Doubles with each consecutive failure, up to the maximum.
 */
const MIN_WRITE_RETRY_MS: Millis = 1000
const MAX_WRITE_RETRY_MS: Millis = 10_000

/** A recipient that is reached only at the fallback address. */
export const UNKNOWN_HOST: HostId = ''

interface Write {
  readonly ticket: Ticket
  readonly key: string
  /** null deletes the key. */
  readonly bytes: Uint8Array | null
}

/** An action that the node performs on behalf of ring consensus. */
export type RingTask =
  | {
      readonly kind: 'send'
      readonly to: HostId
      readonly fallbackAddress: Address
      readonly body: RingMessageBody
    }
  | (Write & { readonly kind: 'persist' })
  | { readonly kind: 'event'; readonly event: RingEvent }
  | { readonly kind: 'store.failed'; readonly key: string }
  /** Publishes a gossip metadata entry; null deletes it. */
  | { readonly kind: 'publish'; readonly key: string; readonly value: Uint8Array | null }
  /** Notifies gossip that the record bans a host ID. */
  | Extract<GossipCommand, { readonly kind: 'ban' }>
  /** Makes gossip forget a node that it holds down. */
  | { readonly kind: 'forget'; readonly hostId: HostId }
  /** A recovery has removed this node, which must stop. */
  | { readonly kind: 'removed' }

/** A successful write, which also completes all earlier writes of the same key. */
export interface CompletedWrite {
  readonly key: string
  readonly upTo: Ticket
  /** Whether no newer write of the key is in flight. */
  readonly isLatest: boolean
}

/** The writes of one key that have not succeeded yet. */
interface PendingWrites {
  readonly newest: Write
  /** The tickets of all these writes, including the newest, in ascending order. */
  readonly tickets: readonly Ticket[]
  /** Whether a write of the key has failed, and none has succeeded since. */
  readonly hasFailed: boolean
  /** When the newest write is retried; NEVER while it is in flight. */
  readonly retryAt: Millis
}

export class RingOutbox {
  /** Drained after each step, so bounded by what one step produces. */
  private tasks: RingTask[] = []
  private lastTicket: Ticket = 0
  /** Bounded by the node's storage keys: a handful, plus one per record in the history. */
  private readonly pendingWrites = new Map<string, PendingWrites>()
  /** Bounded by the number of pending writes. */
  private readonly keyByTicket = new Map<Ticket, string>()
  private retryDelayMs = MIN_WRITE_RETRY_MS
  private isFailing = false

  /** @param fallbackAddress the recipient's address, used if gossip does not know it yet */
  send(to: HostId, body: RingMessageBody, fallbackAddress: Address = ''): void {
    this.tasks.push({ kind: 'send', to, fallbackAddress, body })
  }

  /** Sends to a node of another ring, whose current address gossip does not know. */
  sendToAddress(address: Address, body: RingMessageBody): void {
    this.send(UNKNOWN_HOST, body, address)
  }

  reportRemoval(): void {
    this.tasks.push({ kind: 'removed' })
  }

  emit(event: RingEvent): void {
    this.tasks.push({ kind: 'event', event })
  }

  publish(key: string, value: Uint8Array | null): void {
    this.tasks.push({ kind: 'publish', key, value })
  }

  ban(hostId: HostId, as: 'removed' | 'replaced'): void {
    this.tasks.push({ kind: 'ban', hostId, as })
  }

  forget(hostId: HostId): void {
    this.tasks.push({ kind: 'forget', hostId })
  }

  persist(key: string, bytes: Uint8Array | null): Ticket {
    const newest = { ticket: ++this.lastTicket, key, bytes }
    const { tickets = [], hasFailed = false } = this.pendingWrites.get(key) ?? {}
    const all = [...tickets, newest.ticket]
    this.pendingWrites.set(key, { newest, tickets: all, hasFailed, retryAt: NEVER })
    this.keyByTicket.set(newest.ticket, key)
    this.tasks.push({ kind: 'persist', ...newest })
    return newest.ticket
  }

  /**
   * Handles the result of a disk write.
   * @returns the completed write, unless it failed or was already completed
   */
  handleWriteResult(ticket: Ticket, ok: boolean, now: Millis): CompletedWrite | undefined {
    const key = this.keyByTicket.get(ticket)
    // Emit only one event per run of failures.
    if (!ok && !this.isFailing && key !== undefined) this.tasks.push({ kind: 'store.failed', key })
    this.isFailing = !ok
    if (ok) this.retryDelayMs = MIN_WRITE_RETRY_MS
    const write = key === undefined ? undefined : this.pendingWrites.get(key)
    if (key === undefined || write === undefined) return undefined
    if (ok) return this.completeWrites(key, write, ticket)
    if (write.newest.ticket === ticket)
      this.pendingWrites.set(key, { ...write, hasFailed: true, retryAt: now + this.retryDelayMs })
    return undefined
  }

  retryFailedWrites(now: Millis): void {
    const due = [...this.pendingWrites].filter(([, { retryAt }]) => retryAt <= now)
    if (due.length > 0) this.retryDelayMs = Math.min(MAX_WRITE_RETRY_MS, this.retryDelayMs * 2)
    for (const [key, write] of due) {
      this.pendingWrites.set(key, { ...write, retryAt: NEVER })
      this.tasks.push({ kind: 'persist', ...write.newest })
    }
  }

  /** Whether a write of this key has failed, and none has succeeded since. */
  hasWriteFailed(key: string): boolean {
    return this.pendingWrites.get(key)?.hasFailed === true
  }

  get wakeAt(): Millis {
    let earliest = NEVER
    for (const { retryAt } of this.pendingWrites.values()) earliest = Math.min(earliest, retryAt)
    return earliest
  }

  get isEmpty(): boolean {
    return this.tasks.length === 0
  }

  drain(): readonly RingTask[] {
    const drained = this.tasks
    this.tasks = []
    return drained
  }

  private completeWrites(key: string, write: PendingWrites, upTo: Ticket): CompletedWrite {
    for (const ticket of write.tickets) if (ticket <= upTo) this.keyByTicket.delete(ticket)
    const tickets = write.tickets.filter((ticket) => ticket > upTo)
    const isLatest = tickets.length === 0
    if (isLatest) this.pendingWrites.delete(key)
    else this.pendingWrites.set(key, { ...write, tickets, hasFailed: false })
    return { key, upTo, isLatest }
  }
}

export type MetadataPublisher = Pick<RingOutbox, 'publish'>

/**
 * A metadata entry that is gossiped only after it has been persisted, because whatever peers rely
 * on must survive a crash. If newer values arrive during a write, only the last is published.
 */
export class DurableMetadata<T> {
  private readonly outbox: RingOutbox
  private readonly publisher: MetadataPublisher
  /** The storage key and the gossip metadata key. */
  private readonly keys: { readonly disk: string; readonly gossip: string }
  /** The newest value, which may not be persisted or published yet. */
  value: T
  published: T
  /** The newest value as encoded for gossip; null to delete the entry. */
  private gossipBytes: Uint8Array | null

  /** @param restored the value read from disk, which is published immediately */
  constructor(
    outbox: RingOutbox,
    keys: { readonly disk: string; readonly gossip: string },
    restored: T,
    bytes: Uint8Array | null,
    publisher: MetadataPublisher = outbox,
  ) {
    this.outbox = outbox
    this.publisher = publisher
    this.keys = keys
    this.value = restored
    this.published = restored
    this.gossipBytes = bytes
    if (bytes !== null) publisher.publish(keys.gossip, bytes)
  }

  /**
   * Persists a value, to be published once the write completes.
   * @param diskBytes the bytes for the disk, if they differ from those gossiped
   */
  persist(value: T, bytes: Uint8Array | null, diskBytes: Uint8Array | null = bytes): void {
    this.value = value
    this.gossipBytes = bytes
    this.outbox.persist(this.keys.disk, diskBytes)
  }

  handlePersisted(): void {
    this.publish(this.value, this.gossipBytes)
  }

  /**
   * Publishes a value immediately. The value must be persisted already, or be harmless to lose in a
   * crash.
   */
  publish(value: T, bytes: Uint8Array | null): void {
    this.published = value
    this.publisher.publish(this.keys.gossip, bytes)
  }
}
