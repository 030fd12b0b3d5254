/**
 * One node as a replica: it passes requests to its store and answers them.
 *
 * The replica asks the fence about each request twice: before the store works on it, and again
 * before the answer. A write that reached the disk after its range has changed is not acknowledged,
 * for the new replica may have copied the range without it. A request under a newer record waits
 * until this node has fetched that record.
 *
 * After a start nobody knows yet whether the disk is an old copy, which lacks acknowledged writes. Requests wait for that too:
 * a write reaches the disk at once, but is only answered, and so counted, when the disk has proved to be the latest.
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

/** The ring as a replica needs it. */
export interface RingAccess {
  /** The records held, newest last. */
  readonly history: readonly RingRecord[]
  /** Whether its disk is known to be the latest, and no old copy that lacks acknowledged writes. */
  readonly trusted: boolean
  /** Judges a request in place of the fence. */
  rule?(request: Request): Ruling
}

/** The answer of a store to a read; null: no such row; full: its disk has no room; undefined: it failed otherwise. */
export type Found = Uint8Array | null | 'damaged' | 'full' | undefined

/** To be merged into the store as `VersionedStore.put` does; `stored` follows. */
export interface StoreWrite {
  readonly kind: 'write'
  readonly ticket: Ticket
  readonly entry: Entry
  readonly origin: Origin
}

/** What a store is asked, besides to write. */
export type StoreQuestion =
  /** `found` follows. */
  | { readonly kind: 'read'; readonly ticket: Ticket; readonly key: Uint8Array }
  /** The token of a lock, to be kept with the row as `VersionedStore.bid` does; `found` follows with the row as it is then. */
  | {
      readonly kind: 'bid'
      readonly ticket: Ticket
      readonly key: Uint8Array
      readonly bid: FenceToken
    }
  /** `timed` follows. */
  | { readonly kind: 'moment'; readonly ticket: Ticket }

export type ReplicaEffect<Caller> =
  | (StoreWrite & { readonly by: Caller })
  | StoreQuestion
  | { readonly kind: 'reply'; readonly to: Caller; readonly answer: Answer }
  | Behind

/** Requests that wait for a record; further ones are refused, which bounds the memory. */
const HELD_MAX = 4096
/** Requests that the store works on; further ones are refused, which bounds the memory. */
const BUSY_MAX = 16_384
/** How long a request waits for a record; to fetch one from its coordinator takes far less. */
const HELD_FOR: Millis = 2000

/**
 * No write is under way for so long. Where the version in its place is later by more, that was not written meanwhile:
 * the clock that stamped it was ahead, and the coordinator has not heard of it.
 */
const LONGEST: Millis = 60_000

interface Waiting<Caller> {
  readonly caller: Caller
  readonly request: Request
  readonly until: Millis
  /** The store has taken the write while the disk could not be relied on yet. */
  readonly isStored?: true
}

/** A request that the fence has let through to the store. */
interface Working<Caller> extends Waiting<Caller> {
  /** The newest record by then. */
  readonly under: RingRecord | undefined
}

export class Replica<Caller> {
  private readonly self: HostId
  private readonly ring: RingAccess
  /** Requests that wait for a record, or for proof that the disk is the latest; bounded: HELD_MAX. */
  private held: Waiting<Caller>[] = []
  /** Requests that the store works on; bounded: BUSY_MAX. */
  private readonly busy = new Map<Ticket, Working<Caller>>()
  private tickets: Ticket = 0
  /** Bounded by what one step causes. */
  private effects: ReplicaEffect<Caller>[] = []

  constructor(self: HostId, ring: RingAccess) {
    this.self = self
    this.ring = ring
  }

  get wakeAt(): Millis {
    return this.held.reduce((earliest, { until }) => Math.min(earliest, until), NEVER)
  }

  /** Whether requests wait for a record: then `work` is to be called for each new one. */
  get waits(): boolean {
    return this.held.length > 0
  }

  /** Whether the fence lets a request through, and the store may be relied on. */
  serves(request: Request): boolean {
    return this.ring.trusted && this.rule(request).kind === 'serve'
  }

  asked(caller: Caller, request: Request, now: Millis): readonly ReplicaEffect<Caller>[] {
    this.take({ caller, request, until: now + HELD_FOR })
    return this.drain()
  }

  /**
   * The store has judged a version, and written what follows from that.
   *
   * @param ahead the stamp of the version that the store kept instead, if that is too far ahead, see `Answer`
   */
  written(ticket: Ticket, taken: WriteResult, ahead?: Moment): readonly ReplicaEffect<Caller>[] {
    if (taken.kind !== 'written') return this.done(ticket, taken)
    const { instead } = taken
    const refusal =
      instead &&
      (this.guarded(ticket, instead) ?? (ahead ? undefined : this.hidden(ticket, instead)))
    return this.done(ticket, refusal ?? { kind: 'written', ...(ahead && { ahead }) })
  }

  /** The store could not write. @param why in the words that the client reads */
  failed(ticket: Ticket, why = STORE_FAILED): readonly ReplicaEffect<Caller>[] {
    return this.done(ticket, refused(why))
  }

  found(ticket: Ticket, value: Found): readonly ReplicaEffect<Caller>[] {
    if (value === undefined) return this.done(ticket, refused(STORE_FAILED))
    if (value === 'full') return this.done(ticket, refused('disk is full'))
    if (value === 'damaged') return this.done(ticket, refused(DAMAGED))
    const guarded = value === null ? undefined : this.guarded(ticket, value)
    // A host of the library keeps the token of a holder's write as a bid.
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

  /** The answer to a request that the guard of the row refuses; undefined if the guard lets it pass. */
  private guarded(ticket: Ticket, held: Uint8Array): Answer | undefined {
    const ask = this.busy.get(ticket)?.request.ask
    const guard = ask && refusalOf(ask, held)
    return guard && { kind: 'guarded', guard }
  }

  /**
   * The answer to a new write that a version of the row hides, whose clock was ahead: the write needs a later stamp.
   * Undefined if the version is only newer. From level 4 on it always is, for coordinators ask before they stamp.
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
    // The fence may refuse the answer too: a newer record may have moved the range, or banned the coordinator.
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

/** What the store is to do for a request. Written out, for spreading costs more than all else here. */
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

/** An engine that is away or has too few descriptors fails too, with a disk that is well. */
const STORE_FAILED = 'storage error'
const DISTRUST = 'a majority of the ring voters has not yet confirmed that its disk is current'

/** The guard that refuses a request; reads and repairs pass every guard. */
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
