/**
 * Persists members, and retries writes that fail or are never confirmed. This node does not
 * acknowledge a tombstone until it is on disk, because after a crash it would otherwise consider
 * the departed member alive.
 *
 * A large table changes often, and a sync for each change would cost more than the protocol.
 * So changes other than tombstones are written in batches. Losing the last batch in a crash is like
 * having missed those rumors.
 */
import { assert } from '../../base/assert.ts'
import { NEVER, type Millis, type Ticket } from '../../base/machine.ts'
import { GOSSIP_STORAGE_KEYS, encodeStoredMember } from './persisted-state.ts'
import type { HostId } from '../identity.ts'
import type { KnownMember } from './members.ts'
import type { Outbox } from '../outbox.ts'
import { isGone, isPresent } from '../precedence.ts'

/**
 * Delay before retrying a failed write. It doubles with each consecutive failure, up to the
 * maximum.
 */
const RETRY_DELAY_MS: Millis = 1000
const MAX_RETRY_DELAY_MS: Millis = 60_000

/** An unconfirmed write is presumed lost and retried after this long. */
const WRITE_TIMEOUT_MS: Millis = 10_000

/** The interval between batches: 0 below 20 members, and one second from 200 on. */
function getBatchInterval(tableSize: number): Millis {
  return Math.min(1000, 100 * Math.floor(tableSize / 20))
}

interface PendingWrite {
  /** Identifies the latest attempt. Results of earlier attempts are ignored. */
  readonly ticket: Ticket
  /** Null for a deletion. */
  readonly bytes: Uint8Array | null
  readonly isTombstone: boolean
  /** When to retry unless the latest attempt succeeds. */
  readonly retryAt: Millis
}

export class MemberStore {
  private readonly outbox: Outbox
  private readonly table: { readonly size: number }
  /** The next batch, with null for a deletion; bounded by the current and dropped members. */
  private readonly batch = new Map<HostId, Uint8Array | null>()
  private nextBatchAt: Millis = -Infinity
  /** Pending writes by host ID, in attempt order; bounded by the current and dropped members. */
  private readonly writes = new Map<HostId, PendingWrite>()
  /** Bounded by the pending writes. */
  private readonly hostByTicket = new Map<Ticket, HostId>()
  /** The number of tombstones that are not on disk yet. */
  private pendingTombstones = 0
  private earliestRetryAt: Millis = NEVER
  private retryDelay = RETRY_DELAY_MS
  /** Whether a failure was reported, and no write has succeeded since. */
  private isFailing = false

  constructor(outbox: Outbox, table: { readonly size: number }) {
    this.outbox = outbox
    this.table = table
  }

  get areTombstonesPersisted(): boolean {
    return this.pendingTombstones === 0
  }

  get size(): number {
    return this.writes.size + this.batch.size
  }

  /** @param since the wall clock time of the last state change */
  save(member: KnownMember, since: number, now: Millis): void {
    const state = isPresent(member.state) ? 'alive' : member.state
    const bytes = encodeStoredMember({ ...member, state }, since)
    const { hostId } = member.identity
    if (!isGone(state)) return this.addToBatch(hostId, bytes, now)
    this.batch.delete(hostId)
    this.write(hostId, bytes, true, now)
  }

  remove(hostId: HostId, now: Millis): void {
    this.addToBatch(hostId, null, now)
  }

  handleWriteResult(ticket: Ticket, ok: boolean, now: Millis): void {
    // Report only the first of consecutive failures.
    if (!ok && !this.isFailing) this.outbox.event({ kind: 'store.failed', key: 'member' })
    this.isFailing = !ok
    if (ok) this.retryDelay = RETRY_DELAY_MS
    const hostId = this.hostByTicket.get(ticket)
    const write = hostId === undefined ? undefined : this.writes.get(hostId)
    if (hostId === undefined || write === undefined) return
    if (ok) return this.removePending(hostId, write)
    this.writes.set(hostId, { ...write, retryAt: now + this.retryDelay })
    this.earliestRetryAt = Math.min(this.earliestRetryAt, now + this.retryDelay)
  }

  wake(now: Millis): void {
    this.writeBatchIfDue(now)
    if (now < this.earliestRetryAt) return
    const due = [...this.writes].filter(([, write]) => write.retryAt <= now)
    if (due.length > 0) this.retryDelay = Math.min(MAX_RETRY_DELAY_MS, this.retryDelay * 2)
    for (const [hostId, { bytes, isTombstone }] of due) this.write(hostId, bytes, isTombstone, now)
    this.earliestRetryAt = NEVER
    for (const { retryAt } of this.writes.values())
      this.earliestRetryAt = Math.min(this.earliestRetryAt, retryAt)
  }

  get wakeAt(): Millis {
    return Math.min(this.earliestRetryAt, this.batch.size > 0 ? this.nextBatchAt : NEVER)
  }

  private addToBatch(hostId: HostId, bytes: Uint8Array | null, now: Millis): void {
    this.batch.set(hostId, bytes)
    this.writeBatchIfDue(now)
  }

  private writeBatchIfDue(now: Millis): void {
    if (now >= this.nextBatchAt) this.writeBatch(now)
  }

  /** Writes the next batch without waiting for its time, as a node must before it stops. */
  writeBatch(now: Millis): void {
    if (this.batch.size === 0) return
    for (const [hostId, bytes] of this.batch) this.write(hostId, bytes, false, now)
    this.batch.clear()
    this.nextBatchAt = now + getBatchInterval(this.table.size)
  }

  private write(hostId: HostId, bytes: Uint8Array | null, isTombstone: boolean, now: Millis): void {
    const previous = this.writes.get(hostId)
    if (previous !== undefined) this.removePending(hostId, previous)
    const ticket = this.outbox.persist(GOSSIP_STORAGE_KEYS.member(hostId), bytes)
    const retryAt = now + Math.max(WRITE_TIMEOUT_MS, this.retryDelay)
    this.writes.set(hostId, { ticket, bytes, isTombstone, retryAt })
    this.hostByTicket.set(ticket, hostId)
    if (isTombstone) this.pendingTombstones++
    this.earliestRetryAt = Math.min(this.earliestRetryAt, retryAt)
  }

  private removePending(hostId: HostId, write: PendingWrite): void {
    assert(!write.isTombstone || this.pendingTombstones > 0, 'a pending tombstone was counted')
    this.writes.delete(hostId)
    this.hostByTicket.delete(write.ticket)
    if (write.isTombstone) this.pendingTombstones--
    if (this.writes.size === 0) this.earliestRetryAt = NEVER
  }
}
