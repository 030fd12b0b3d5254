/**
 * An acceptor's handling of reads of value registers. A read gets only a durable value, because a
 * restart could undo any other. A long poll also waits until the value has changed.
 */
import { assert } from '../base/assert.ts'
import type { Millis } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { LockBodyByKind } from './lock-message.ts'
import type { LockOutbox } from './lock-outbox.ts'
import type { LockRegisters } from './lock-registers.ts'
import type { LockValue } from './lock.ts'
import { isValueRegisterName } from './lock.ts'

/**
 * Maximum number of reads of one register that wait for the disk. Further reads get no reply and
 * are retried.
 */
const MAX_DEFERRED_READS = 1000
/** An agent waits only a few seconds for the reply to a long poll, so an older one is obsolete. */
const LONG_POLL_EXPIRY_MS: Millis = 60_000

interface ReceivedRead {
  readonly from: HostId
  readonly request: LockBodyByKind<'read'>
  readonly receivedAt: Millis
}

/** The last write of a value register, unless that write is durable. */
type UnpersistedWrite =
  | { readonly kind: 'in-flight'; readonly ballot: number }
  | { readonly kind: 'failed' }

export class ValueReads {
  private readonly registers: LockRegisters
  private readonly outbox: LockOutbox
  /**
   * Reads that wait for a change or for the disk, keyed by register name; bounded by the value
   * registers.
   */
  private readonly deferredReads = new Map<string, DeferredReads>()
  /** Keyed by register name; bounded by the value registers. */
  private readonly unpersistedValues = new Map<string, UnpersistedWrite>()
  /**
   * Value registers whose value may come from a ballot of an earlier configuration; bounded by the
   * value registers. A majority may have inherited a value that was never chosen, while another
   * acceptor has one from a later ballot. Readers are therefore not given its ballot, and run a new
   * one to decide.
   */
  private inherited = new Set<string>()

  constructor(registers: LockRegisters, outbox: LockOutbox) {
    this.registers = registers
    this.outbox = outbox
  }

  handleRead(read: ReceivedRead): void {
    const { from, request } = read
    const { generation, query, name, knownToken, longPoll } = request
    const { acceptedBallot: ballot, value } = this.registers.get(name)
    const acceptedBallot = this.inherited.has(name) ? 0 : ballot
    const isDurable = !this.unpersistedValues.has(name)
    if (isDurable && (!longPoll || value.token > knownToken)) {
      const changedValue = value.token === knownToken ? null : value
      this.outbox.sendMessage(
        from,
        { kind: 'readResult', generation, query, acceptedBallot, value: changedValue },
        'fragments',
      )
      return
    }
    const readers = this.deferredReads.get(name) ?? new DeferredReads()
    this.deferredReads.set(name, readers)
    readers.add(read)
  }

  /** Notes which registers the acceptor had before it began to vote in this configuration. */
  markInherited(names: readonly string[]): void {
    this.inherited = new Set(names.filter(isValueRegisterName))
  }

  /** Notes that a value was accepted in this configuration, and that its write has started. */
  handleAccepted(name: string, ballot: number, value: LockValue): void {
    if (value.kept !== undefined) this.unpersistedValues.set(name, { kind: 'in-flight', ballot })
    this.inherited.delete(name)
  }

  isBeingWritten(name: string, ballot: number): boolean {
    const write = this.unpersistedValues.get(name)
    return write?.kind === 'in-flight' && write.ballot === ballot
  }

  /** The register's reads stay deferred until its next write. */
  handleWriteFailed(name: string, ballot: number): void {
    if (this.isBeingWritten(name, ballot)) this.unpersistedValues.set(name, { kind: 'failed' })
  }

  /** @returns whether the register's current value has become durable */
  handleWritePersisted(name: string, ballot: number): boolean {
    return this.isBeingWritten(name, ballot) && this.unpersistedValues.delete(name)
  }

  /** @param writer the writer, if it was sent the acceptance. Its long polls need no reply. */
  resumeReads(name: string, writer: HostId | undefined): void {
    assert(!this.unpersistedValues.has(name), 'reads resume only once the value is durable')
    const readers = this.deferredReads.get(name)
    this.deferredReads.delete(name)
    for (const read of readers?.all() ?? [])
      if (read.from !== writer || !read.request.longPoll) this.handleRead(read)
  }

  /** Drops the pending reads and writes, because the registers are discarded. */
  clear(): void {
    this.unpersistedValues.clear()
    this.deferredReads.clear()
  }
}

/** The reads of one value register that wait for the disk or for a change. */
export class DeferredReads {
  /** The latest long poll of each agent; bounded by the agents that have polled recently. */
  private readonly longPolls = new Map<HostId, ReceivedRead>()
  private nextSweepAt: Millis = 0
  /** Keyed by agent and query ID; at most `MAX_DEFERRED_READS`. */
  private readonly awaitingDisk = new Map<string, ReceivedRead>()

  add(read: ReceivedRead): void {
    const { from, request, receivedAt } = read
    if (receivedAt >= this.nextSweepAt) this.dropExpiredPolls(receivedAt)
    if (request.longPoll) this.longPolls.set(from, read)
    else if (this.awaitingDisk.size < MAX_DEFERRED_READS)
      this.awaitingDisk.set(`${from} ${request.generation} ${request.query}`, read)
  }

  *all(): Iterable<ReceivedRead> {
    yield* this.awaitingDisk.values()
    yield* this.longPolls.values()
  }

  /** Without this, a register that is never written would keep a poll of every former member. */
  private dropExpiredPolls(now: Millis): void {
    for (const { from, receivedAt } of this.longPolls.values())
      if (now - receivedAt >= LONG_POLL_EXPIRY_MS) this.longPolls.delete(from)
    this.nextSweepAt = now + LONG_POLL_EXPIRY_MS
  }
}
