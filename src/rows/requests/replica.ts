/**
 * The replica side of reads and writes: passes requests to the local store and sends the responses.
 *
 * The epoch fence is checked twice for each request: before the store handles it, and before the
 * response. A write that reached the disk after its range changed is not acknowledged, because the
 * new replica may have streamed the range without it. A request with a newer epoch waits until this
 * node has fetched that ring record.
 *
 * After a start, the disk may be a stale one that lacks acknowledged writes. Requests wait until it
 * is confirmed to be current. Writes are stored immediately, but acknowledged only after that
 * confirmation.
 */
import { NEVER, type Millis, type Ticket } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { hasFeature } from '../../cluster/record/features.js'
import type { RingRecord } from '../../cluster/record/record.js'
import type { Origin, WriteResult } from '../store/write-rules.js'
import { rule, type Ruling } from './fence.js'
import { refusal, shownBy } from '../store/guard.js'
import type { Moment } from '../hybrid-clock.js'
import { DAMAGED, type Answer, type Ask, type Behind, type Request } from './request.js'
import type { Entry } from '../storage.js'
import { hasGuard, millisIn, type FenceToken, type Guard } from '../version.js'

/** The replica's view of the ring. */
export interface RingAccess {
  /** The node's ring records, newest last. */
  readonly history: readonly RingRecord[]
  /**
   * Whether the disk is confirmed to be current, rather than a stale one that lacks acknowledged
   * writes.
   */
  readonly trusted: boolean
  /** Overrides the epoch fence. */
  rule?(request: Request): Ruling
}

/**
 * The result of a store read: the encoded version, null if the row does not exist, `damaged` if it
 * is corrupt, `full` if the disk is full, or undefined for any other failure.
 */
export type Found = Uint8Array | null | 'damaged' | 'full' | undefined

/** The host must merge the entry into the store like `VersionedStore.put`, then call `stored`. */
export interface StoreWrite {
  readonly kind: 'write'
  readonly ticket: Ticket
  readonly entry: Entry
  readonly origin: Origin
}

/** A store operation other than a write. */
export type StoreQuestion =
  /** The host must read the row, then call `found`. */
  | { readonly kind: 'read'; readonly ticket: Ticket; readonly key: Uint8Array }
  /**
   * The host must record the fencing token like `VersionedStore.bid`, then call `found` with the
   * resulting row.
   */
  | {
      readonly kind: 'bid'
      readonly ticket: Ticket
      readonly key: Uint8Array
      readonly bid: FenceToken
    }
  /** The host must read the store's latest timestamp, then call `timed`. */
  | { readonly kind: 'moment'; readonly ticket: Ticket }

export type ReplicaEffect<Caller> =
  | (StoreWrite & { readonly by: Caller })
  | StoreQuestion
  | { readonly kind: 'reply'; readonly to: Caller; readonly answer: Answer }
  | Behind

/**
 * Limits the requests waiting for a ring record or disk confirmation. Further ones are rejected, to
 * bound memory.
 */
const HELD_MAX = 4096
/** Limits the requests in flight in the store. Further ones are rejected, to bound memory. */
const BUSY_MAX = 16_384
/** How long a request may be held. Fetching a ring record from its coordinator takes far less. */
const HELD_FOR: Millis = 2000

/**
 * No write stays in flight this long. A stored version that is later than the write by more than
 * this was not written concurrently: it came from a fast clock that the coordinator has not
 * observed.
 */
const LONGEST: Millis = 60_000

interface Waiting<Caller> {
  readonly caller: Caller
  readonly request: Request
  readonly until: Millis
  /** The write was stored while the disk was still unconfirmed. */
  readonly isStored?: true
}

/** A request that has passed the epoch fence and is in the store. */
interface Working<Caller> extends Waiting<Caller> {
  /** The newest ring record when the request was admitted. */
  readonly under: RingRecord | undefined
}

export class Replica<Caller> {
  private readonly self: HostId
  private readonly ring: RingAccess
  /** Requests waiting for a ring record or for disk confirmation; bounded by `HELD_MAX`. */
  private held: Waiting<Caller>[] = []
  /** Bounded by `BUSY_MAX`. */
  private readonly busy = new Map<Ticket, Working<Caller>>()
  private tickets: Ticket = 0
  /** Bounded by the effects of one step. */
  private effects: ReplicaEffect<Caller>[] = []

  constructor(self: HostId, ring: RingAccess) {
    this.self = self
    this.ring = ring
  }

  get wakeAt(): Millis {
    return this.held.reduce((earliest, { until }) => Math.min(earliest, until), NEVER)
  }

  /** If true, the caller must call `work` for each new ring record. */
  get waits(): boolean {
    return this.held.length > 0
  }

  /** Whether the disk is confirmed and the request passes the epoch fence. */
  serves(request: Request): boolean {
    return this.ring.trusted && this.rule(request).kind === 'serve'
  }

  asked(caller: Caller, request: Request, now: Millis): readonly ReplicaEffect<Caller>[] {
    this.take({ caller, request, until: now + HELD_FOR })
    return this.drain()
  }

  /**
   * Handles the result of a store write.
   *
   * @param ahead the timestamp of the newer version that the store kept instead, if it is too far
   *   ahead for clocks to follow
   */
  written(ticket: Ticket, taken: WriteResult, ahead?: Moment): readonly ReplicaEffect<Caller>[] {
    if (taken.kind !== 'written') return this.done(ticket, taken)
    const { instead } = taken
    const refusal =
      instead &&
      (this.guarded(ticket, instead) ?? (ahead ? undefined : this.hidden(ticket, instead)))
    return this.done(ticket, refusal ?? { kind: 'written', ...(ahead && { ahead }) })
  }

  /**
   * Handles a failed store write.
   * @param why the reason shown to the client
   */
  failed(ticket: Ticket, why = STORE_FAILED): readonly ReplicaEffect<Caller>[] {
    return this.done(ticket, refused(why))
  }

  found(ticket: Ticket, value: Found): readonly ReplicaEffect<Caller>[] {
    if (value === undefined) return this.done(ticket, refused(STORE_FAILED))
    if (value === 'full') return this.done(ticket, refused('disk is full'))
    if (value === 'damaged') return this.done(ticket, refused(DAMAGED))
    const guarded = value === null ? undefined : this.guarded(ticket, value)
    // A library host handles a lock holder's write as a token presentation, so its result arrives
    // here.
    const isWrite = this.busy.get(ticket)?.request.ask.kind === 'write'
    return this.done(ticket, guarded ?? (isWrite ? { kind: 'open' } : { kind: 'row', value }))
  }

  timed(ticket: Ticket, latest: Moment): readonly ReplicaEffect<Caller>[] {
    return this.done(ticket, { kind: 'moment', latest })
  }

  work(now: Millis): readonly ReplicaEffect<Caller>[] {
    const { held } = this
    this.held = []
    for (const waiting of held) {
      if (waiting.until > now) this.take(waiting)
      else
        this.answer(
          waiting,
          refused(this.ring.trusted ? 'timed out waiting for a newer ring epoch' : DISTRUST),
        )
    }
    return this.drain()
  }

  private take(waiting: Waiting<Caller>): void {
    const { caller, request, until, isStored = request.ask.kind !== 'write' } = waiting
    const { trusted } = this.ring
    const ruling = this.rule(request)
    if (ruling.kind === 'behind') this.catchUp(request)
    if (ruling.kind === 'behind' || (!trusted && isStored)) return this.hold(waiting)
    if (ruling.kind !== 'serve') return this.answer(waiting, answerOf(ruling))
    if (this.busy.size >= BUSY_MAX)
      return this.answer(waiting, refused('too many requests in flight'))
    const ticket = ++this.tickets
    this.busy.set(ticket, { caller, request, until, under: this.newest })
    this.effects.push(taskOf(request.ask, ticket, caller))
  }

  private get newest(): RingRecord | undefined {
    return this.ring.history.at(-1)
  }

  private rule(request: Request): Ruling {
    const { ring } = this
    return ring.rule ? ring.rule(request) : rule(request, this.self, ring.history)
  }

  /** Returns the rejection if the row's fence blocks the request, and undefined otherwise. */
  private guarded(ticket: Ticket, held: Uint8Array): Answer | undefined {
    const ask = this.busy.get(ticket)?.request.ask
    const guard = ask && refusalOf(ask, held)
    return guard && { kind: 'guarded', guard }
  }

  /**
   * Rejects a new write as late if it is hidden by a version from a fast clock, so that it gets a
   * later timestamp. Returns undefined if the stored version is merely newer. From feature level 4
   * that is always so, because coordinators read the latest timestamp first.
   */
  private hidden(ticket: Ticket, held: Uint8Array): Answer | undefined {
    const { request, under } = this.busy.get(ticket) ?? {}
    const ask = request?.ask
    if (ask?.kind !== 'write' || ask.repairs === true || hasGuard(held)) return undefined
    const upTo = millisIn(held)
    const isNewer = upTo <= millisIn(ask.entry.value) + LONGEST
    const level = under?.features ?? 0
    const isJudged = hasFeature(level, 'repair') && !hasFeature(level, 'timestampReads')
    return isNewer || !isJudged ? undefined : { kind: 'late', upTo }
  }

  private done(ticket: Ticket, answer: Answer): readonly ReplicaEffect<Caller>[] {
    const waiting = this.busy.get(ticket)
    if (waiting === undefined) return []
    this.busy.delete(ticket)
    // Recheck the epoch fence: a newer ring record may have moved the range or banned the
    // coordinator.
    const isSame = this.ring.rule === undefined && waiting.under === this.newest
    const ruling = isSame ? SERVE : this.rule(waiting.request)
    const isServed = ruling.kind === 'serve' || ruling.kind === 'behind'
    if (isServed && !this.ring.trusted) this.hold({ ...waiting, isStored: true })
    else this.answer(waiting, isServed ? answer : answerOf(ruling))
    return this.drain()
  }

  private hold(waiting: Waiting<Caller>): void {
    if (this.held.length < HELD_MAX) this.held.push(waiting)
    else this.answer(waiting, refused('too many requests are waiting for it to catch up'))
  }

  private catchUp({ epoch, by }: Request): void {
    this.effects.push({ kind: 'behind', epoch, by })
  }

  private answer({ caller }: Waiting<Caller>, answer: Answer): void {
    this.effects.push({ kind: 'reply', to: caller, answer })
  }

  private drain(): readonly ReplicaEffect<Caller>[] {
    const { effects } = this
    this.effects = []
    return effects
  }
}

const SERVE: Ruling = { kind: 'serve' }

/** Creates the store effect for a command. Avoids object spread, which would dominate the cost. */
function taskOf<Caller>(
  ask: Ask,
  ticket: Ticket,
  by: Caller,
): Extract<ReplicaEffect<Caller>, { readonly ticket: Ticket }> {
  if (ask.kind === 'read') return { kind: 'read', ticket, key: ask.key }
  if (ask.kind === 'bid') return { kind: 'bid', ticket, key: ask.key, bid: ask.bid }
  if (ask.kind === 'moment') return { kind: 'moment', ticket }
  return { kind: 'write', ticket, entry: ask.entry, origin: originOf(ask), by }
}

function originOf({ repairs, follows }: Extract<Ask, { kind: 'write' }>): Origin {
  if (repairs === true) return 'copy'
  return follows === true ? 'holder' : 'client'
}

/**
 * Does not blame the disk, because an engine can also be unreachable or out of file descriptors.
 */
const STORE_FAILED = 'storage error'
const DISTRUST = 'a majority of the ring voters has not yet confirmed that its disk is current'

/** Returns the row fence that rejects a command, if any. Reads and repairs always pass. */
function refusalOf(ask: Ask, held: Uint8Array): Guard | undefined {
  if (ask.kind === 'bid') return refusal(held, ask.bid)
  const isFree = ask.kind !== 'write' || ask.repairs === true
  return isFree ? undefined : refusal(held, shownBy(ask.entry.value))
}

function refused(why: string): Answer {
  return { kind: 'refused', why }
}

function answerOf(ruling: Exclude<Ruling, { kind: 'serve' | 'behind' }>): Answer {
  return ruling.kind === 'stale' ? ruling : refused(ruling.why)
}
