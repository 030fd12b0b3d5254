/**
 * Persists members, and retries writes that fail or are never confirmed. This node does not
 * acknowledge a tombstone until it is on disk, because after a crash it would otherwise consider
 * the departed member alive.
 */
import { NEVER, type Millis, type Ticket } from '../../base/machine.js'
import { keys, rememberedBytes } from './durable.js'
import type { HostId } from '../identity.js'
import type { KnownMember } from './members.js'
import type { Outbox } from '../outbox.js'
import { isGone, isPresent } from '../precedence.js'

/**
 * Delay before retrying a failed write. It doubles with each consecutive failure, up to the
 * maximum.
 */
const AGAIN: Millis = 1000
const AGAIN_MAX: Millis = 60_000

/** An unconfirmed write is presumed lost and retried after this long. */
const SILENCE: Millis = 10_000

interface Write {
  /** Identifies the latest attempt. Results of earlier attempts are ignored. */
  readonly ticket: Ticket
  /** Null for a deletion. */
  readonly bytes: Uint8Array | null
  readonly grave: boolean
  /** When to retry unless the latest attempt succeeds. */
  readonly dueAt: Millis
}

export class MemberStore {
  private readonly outbox: Outbox
  /** Pending writes by host ID, in attempt order; bounded by the current and dropped members. */
  private readonly writes = new Map<HostId, Write>()
  /** Bounded by the pending writes. */
  private readonly owners = new Map<Ticket, HostId>()
  /** The number of tombstones that are not on disk yet. */
  private graves = 0
  private earliest: Millis = NEVER
  private wait = AGAIN
  /** Whether a failure was reported, and no write has succeeded since. */
  private failing = false

  constructor(outbox: Outbox) {
    this.outbox = outbox
  }

  get settled(): boolean {
    return this.graves === 0
  }

  get size(): number {
    return this.writes.size
  }

  /** @param since the wall clock time of the last state change */
  remember(member: KnownMember, since: number, now: Millis): void {
    const state = isPresent(member.state) ? 'alive' : member.state
    const bytes = rememberedBytes({ ...member, state }, since)
    this.write(member.identity.hostId, bytes, isGone(state), now)
  }

  forget(hostId: HostId, now: Millis): void {
    this.write(hostId, null, false, now)
  }

  stored(ticket: Ticket, ok: boolean, now: Millis): void {
    // Report only the first of consecutive failures.
    if (!ok && !this.failing) this.outbox.event({ kind: 'store.failed', key: 'member' })
    this.failing = !ok
    if (ok) this.wait = AGAIN
    const hostId = this.owners.get(ticket)
    const write = hostId === undefined ? undefined : this.writes.get(hostId)
    if (hostId === undefined || write === undefined) return
    if (ok) return this.settle(hostId, write)
    this.writes.set(hostId, { ...write, dueAt: now + this.wait })
    this.earliest = Math.min(this.earliest, now + this.wait)
  }

  wake(now: Millis): void {
    if (now < this.earliest) return
    const due = [...this.writes].filter(([, write]) => write.dueAt <= now)
    if (due.length > 0) this.wait = Math.min(AGAIN_MAX, this.wait * 2)
    for (const [hostId, { bytes, grave }] of due) this.write(hostId, bytes, grave, now)
    this.earliest = NEVER
    for (const { dueAt } of this.writes.values()) this.earliest = Math.min(this.earliest, dueAt)
  }

  get wakeAt(): Millis {
    return this.earliest
  }

  private write(hostId: HostId, bytes: Uint8Array | null, grave: boolean, now: Millis): void {
    const former = this.writes.get(hostId)
    if (former !== undefined) this.settle(hostId, former)
    const ticket = this.outbox.persist(keys.member(hostId), bytes)
    const dueAt = now + Math.max(SILENCE, this.wait)
    this.writes.set(hostId, { ticket, bytes, grave, dueAt })
    this.owners.set(ticket, hostId)
    if (grave) this.graves++
    this.earliest = Math.min(this.earliest, dueAt)
  }

  private settle(hostId: HostId, write: Write): void {
    this.writes.delete(hostId)
    this.owners.delete(write.ticket)
    if (write.grave) this.graves--
    if (this.writes.size === 0) this.earliest = NEVER
  }
}
