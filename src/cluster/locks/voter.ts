/**
 * The lock acceptor. It keeps one register per lock name, which records the holder, and updates it
 * as a Paxos acceptor does (CASPaxos, Rystsov 2018). Four rules go beyond the paper:
 *
 * - Promises are kept in memory. The disk stores a ceiling above all of them, and after a restart
 *   every ballot up to the ceiling counts as promised. For example, with a ceiling of 8192, ballots 5
 *   and 6 are promised without a write, and a restarted acceptor rejects both.
 * - A held lock is promised only to its holder until this acceptor has revoked the holder's
 *   session. For
 *   example, while A holds a lock, B's `prepare` returns the value but no promise, so it cannot disrupt A's
 *   release. A session is revoked only after a full TTL without renewal by this acceptor's clock,
 *   never because gossip considers the host down.
 * - A reply on which a grant or a revocation depends is sent only once the change is durable.
 * - The acceptors of a new configuration fetch the registers from a majority of the previous ones,
 *   which
 *   have stopped voting by then.
 *
 * The class covers, in order: reconfiguration, state transfer, Paxos requests, sessions, stale
 * disks and persistence. The in-memory registers, sessions and queues follow at the end of the
 * file.
 */
import { assert, known } from '../../base/assert.js'
import { flag, parse, struct, varint, type Infer } from '../../base/codec.js'
import { LinkedQueue } from '../../base/linked-queue.js'
import { NEVER, type Millis, type Ticket } from '../../base/machine.js'
import { countFirst } from '../../base/place.js'
import { utf8Length } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import { hasFeature } from '../record/features.js'
import { bytesOf } from '../record/fields.js'
import { majority, type LockVoters } from '../record/record.js'
import { ConfigurationProbe } from './configuration-probe.js'
import type { ListedLock, VoterSight } from './lock-event.js'
import type { LockAnswer, LockAsk, AskOf, BodyOf, CopiedRegister } from './lock-message.js'
import type { LockGrant, LockMessage } from './lock-message.js'
import type { Asker, LockOutbox, LetterWay } from './lock-outbox.js'
import {
  FIRST_LOCK_NAME,
  FREE,
  isBefore,
  isKept,
  isSame,
  LockValue,
  SessionId,
  sizeOf,
} from './lock.js'
import { DRIFT, type Clock } from './times.js'

/** After a recovery, new voters wait this long so that all earlier sessions have expired. */
export const TTL_MAX: Millis = 60_000
/**
 * Each recovery starts its ballots at a higher multiple of this, above all that may have been used
 * before.
 */
const RESET = 2 ** 40
/**
 * Ballots reserved for each millisecond of wall time since 2020. If all registers start empty,
 * ballots start above the current time's share. That is above the ballots of any earlier, forgotten
 * ring, because no cluster uses ballots this fast. Tokens stay below 2 ** 48 until 2089.
 */
const BALLOTS_A_MILLI = 128
const YEAR_2020 = 1_577_836_800_000
/** This many lock registers fit in a frame even with the longest names and notes. */
const PIECE = 1500
/** Maximum number of value registers in one message, which then contains no lock registers. */
const TEXTS_IN_PIECE = 3
/** Delay before a missing page of a state transfer is requested again. */
const COPY_AGAIN: Millis = 500
/** Delay before a failed write of the voting status or of a transferred page is retried. */
const STORE_AGAIN: Millis = 1000
/**
 * Number of ballots that can be promised in memory after one write of the ceiling. A restart skips
 * them, and ballots must not outrun the wall clock (`BALLOTS_A_MILLI`). This is 64 ms of that
 * clock, and a restarted acceptor reveals its ceiling only after a startup grace period of over 3
 * s, so even five acceptors in a crash loop fall behind the clock.
 */
const STRIDE = 2 ** 13
/**
 * Delay before more waiters are notified of a free lock. Longer than the first ones need to acquire
 * it.
 */
const OFFER_AGAIN: Millis = 200
/** How long a deletion waits to be batched with another write. */
const ERASE_AFTER: Millis = 1000

// ---- Persistent state ----

const STATUS = 'lock/voter'
/** Followed by the name of a lock or value register. */
const HELD = 'lock/held/'
/** Followed by a host ID. The value is the last session of that host that this acceptor revoked. */
const REFUSED = 'lock/refused/'

const VoterStatus = struct({
  /** The epoch of the last configuration in which this acceptor took part, or 0 if none. */
  since: varint,
  /** The number of lock state resets that this acceptor knows of. */
  resets: varint,
  /** Above every ballot that was promised in memory. */
  ceiling: varint,
  /** Number of disk writes. Peers remember this count, which is how a stale disk is detected. */
  writes: varint,
  /** Whether the disk has the complete initial state of the configuration. */
  votes: flag,
  /** Whether the disk was found to be stale. The node then votes only in a later configuration. */
  muted: flag,
})
type VoterStatus = Infer<typeof VoterStatus>

/**
 * A register on disk. The promise is not stored, because the ceiling replaces it after a restart.
 */
const StoredRegister = struct({ at: varint, value: LockValue })

export interface RestoredLocks {
  readonly status: VoterStatus
  readonly held: readonly CopiedRegister[]
  /** The last revoked session of each host. */
  readonly refused: readonly SessionId[]
}

const NO_STATUS = { since: 0, resets: 0, ceiling: 0, writes: 0, votes: false, muted: false }
export const NO_LOCKS: RestoredLocks = { status: NO_STATUS, held: [], refused: [] }

/**
 * Decodes the acceptor's state from disk.
 * @returns the state, or the key of the first value that cannot be decoded
 */
export function restoreLocks(stored: ReadonlyMap<string, Uint8Array>): RestoredLocks | string {
  const bytes = stored.get(STATUS)
  const status = bytes === undefined ? NO_STATUS : parse(VoterStatus, bytes)
  if (status === undefined) return STATUS
  const held: CopiedRegister[] = []
  const refused: SessionId[] = []
  for (const [key, bytes] of stored) {
    if (key.startsWith(HELD)) {
      const register = parse(StoredRegister, bytes)
      if (register === undefined) return key
      held.push({ name: key.slice(HELD.length), promised: register.at, ...register })
    } else if (key.startsWith(REFUSED)) {
      const session = parse(SessionId, bytes)
      if (session === undefined) return key
      refused.push(session)
    }
  }
  return { status, held, refused }
}

/** A key and its bytes. Null deletes the key. */
type Write = readonly [key: string, bytes: Uint8Array | null]

export function statusWrite(status: VoterStatus): [string, Uint8Array] {
  return [STATUS, bytesOf(VoterStatus, status)]
}

/** The register of a free lock is deleted instead of stored. */
export function registerWrite(name: string, { at, value }: Omit<Register, 'promised'>): Write {
  return [HELD + name, isKept(value) ? bytesOf(StoredRegister, { at, value }, sizeOf(value)) : null]
}

export function refusedWrite(session: SessionId): [string, Uint8Array] {
  return [REFUSED + session.host, bytesOf(SessionId, session)]
}

/** What to do once a write is durable. */
type Then =
  | { readonly kind: 'answer'; readonly to: Asker; readonly answers: readonly LockAnswer[] }
  | { readonly kind: 'close'; readonly to: HostId; readonly session: SessionId }
  | {
      readonly kind: 'copied'
      readonly from: HostId
      readonly source: Source
      readonly piece: Piece
    }

/** A write of several keys that the disk has not yet fully acknowledged. */
interface Pending {
  /**
   * The epoch of the configuration at the time of the write. The follow-up is dropped if the
   * configuration has changed.
   */
  readonly since: number
  readonly status: VoterStatus
  readonly then: Then | undefined
  left: number
  failed: boolean
}

/**
 * The replies to one message: some can be sent immediately, the others once `writes` are durable.
 */
interface Replies {
  readonly atOnce: LockAnswer[]
  readonly onceStored: LockAnswer[]
  readonly writes: Write[]
}

interface Source {
  /** The last register name of the last page that has been persisted. */
  after: string
  /**
   * Whether the source was already voting in the new configuration when it sent every page so far.
   */
  votes: boolean
  done: boolean
  /** When to request the next page; `NEVER` while a page is being persisted. */
  askAt: Millis
}

type Piece = Pick<Source, 'after' | 'votes' | 'done'>

type Phase =
  | 'away'
  /** State transfer from the previous configuration is in progress. */
  | 'copying'
  /**
   * The lease grace period: all registers are empty, and the acceptor waits until every earlier
   * session has expired.
   */
  | 'resting'
  /** The acceptor has the complete state and is persisting its status. */
  | 'storing'
  | 'voting'

export interface VoterMembers extends Clock {
  /**
   * Whether any member is ephemeral. If all members have a disk, one of them would remember an
   * earlier ring.
   */
  isForgetful(): boolean
}

export interface VoterOptions {
  readonly self: HostId
  readonly members: VoterMembers
  readonly restored: RestoredLocks
  /** Whether the disk was empty at startup, and so cannot be stale. */
  readonly isNew: boolean
  /** How long sessions may remain valid from an earlier ring that all its voters have forgotten. */
  readonly forgotten: Millis
}

export class Voter {
  private readonly self: HostId
  private readonly isNew: boolean
  private readonly forgotten: Millis
  private readonly members: VoterMembers
  private readonly outbox: LockOutbox
  private seats: LockVoters | undefined
  private features = 0
  private phase: Phase = 'away'
  /** When to call `settle`: at the end of the lease grace period, and again if its write failed. */
  private settleAt: Millis = NEVER
  /**
   * Until this time, agents may still rely on sessions from before the registers were reset. A
   * later configuration that fetches state from this acceptor must wait too.
   */
  private restsUntil: Millis = 0
  /**
   * The end of the startup grace period, in which only renewals are acknowledged. Their senders
   * remember this acceptor's write count, so a stale disk is detected before it does harm. State
   * transfers wait too: sending would spread stale state, and receiving would raise the write
   * count.
   */
  private readonly quietUntil: Millis

  private registers: Registers
  private sessions: Sessions
  private readonly queues = new Queues()
  /**
   * Free locks that have been offered to waiters, oldest offer first; bounded by the locks with
   * waiters.
   */
  private readonly offers = new Map<string, Offer>()
  /**
   * Reads that wait for a change or for the disk, keyed by register name; bounded by the value
   * registers.
   */
  private readonly readers = new Map<string, Readers>()
  private readonly turns = new TextTurns()
  /**
   * Value registers that may not be durable yet, with the ballot being written, or 0 if the write
   * failed; bounded by the value registers.
   */
  private readonly unstored = new Map<string, number>()
  /**
   * Value registers whose value may come from a ballot of an earlier configuration; bounded by the
   * value registers. A majority may have inherited a value that was never chosen, while another
   * acceptor has one from a later ballot. Readers are therefore not given its ballot, and run a new
   * one to decide.
   */
  private inherited = new Set<string>()

  /**
   * Progress of the state transfer from each other acceptor; bounded by the voters of two
   * configurations.
   */
  private readonly sources = new Map<HostId, Source>()
  private copyAt: Millis = NEVER
  /** Runs only while the disk is known to be stale. */
  private readonly probe: ConfigurationProbe

  private status: VoterStatus
  /** The newest status that is known to be durable. */
  private stored: VoterStatus
  /** Writes in flight, keyed by ticket; bounded by the requests that arrive during a disk write. */
  private readonly pending = new Map<Ticket, Pending>()
  /** Keys to delete with the next write; bounded by the locks released within `ERASE_AFTER`. */
  private readonly erasures = new Set<string>()
  private eraseAt: Millis = NEVER

  /**
   * @param quiet the startup grace period, in which only renewals are acknowledged; 0 for a new
   *   disk
   */
  constructor(
    { self, members, restored, isNew, forgotten }: VoterOptions,
    outbox: LockOutbox,
    quiet: Millis,
    now: Millis,
  ) {
    this.self = self
    this.isNew = isNew
    this.forgotten = forgotten
    this.members = members
    this.outbox = outbox
    this.probe = new ConfigurationProbe(self, outbox)
    this.status = restored.status
    this.stored = restored.status
    this.registers = new Registers(restored.status.ceiling)
    for (const register of restored.held) this.registers.merge(register)
    this.sessions = new Sessions(members, now, restored.refused)
    this.quietUntil = now + quiet
  }

  /**
   * The epoch of the configuration for which this acceptor has completed state transfer. 0 if there
   * is none, or if the disk is stale.
   */
  get copied(): number {
    const { seats, votes } = this
    return votes && seats !== undefined && seats.since > seats.began ? seats.since : 0
  }

  get votes(): boolean {
    return this.phase === 'voting' && !this.muted
  }

  /** Whether this acceptor has just restarted and does not respond to requests yet. */
  isQuiet(now: Millis): boolean {
    return now < this.quietUntil && this.status.votes && !this.muted
  }

  get muted(): boolean {
    return this.status.muted
  }

  /** Whether the ring should reconfigure without this acceptor, because its disk is stale. */
  get needsReplacement(): boolean {
    return this.muted && !this.probe.isPending
  }

  get writes(): number {
    return this.stored.writes
  }

  get wakeAt(): Millis {
    const [offer] = this.offers.values()
    const { settleAt, copyAt, eraseAt, turns, probe } = this
    return Math.min(settleAt, copyAt, eraseAt, turns.wakeAt, probe.wakeAt, offer?.againAt ?? NEVER)
  }

  work(now: Millis): void {
    if (now >= this.settleAt) {
      if (this.phase === 'resting') this.raiseFloorToClock(now)
      this.endRest()
      this.settle()
    }
    if (now >= this.copyAt) this.requestCopies(now)
    this.probe.work(now)
    this.offerAgain(now)
    for (const [asker, ask] of this.turns.due(now)) this.answer(asker, [ask], now)
    if (now >= this.eraseAt) for (const [key] of this.takeErasures()) this.outbox.persist(key, null)
  }

  hear({ head, body }: LockMessage, via: LetterWay, now: Millis): void {
    if (this.muted) return
    const isStarting = now < this.quietUntil
    if (body.kind === 'copied') return isStarting ? undefined : this.takeCopy(head.sender, body)
    // If this node is not an acceptor, the request is meant for a previous node at this address,
    // and its write count says nothing about this disk. Agents of older releases keep sending such
    // requests even if this node votes too.
    const { voters = [], before = [] } = this.seats ?? {}
    const asked = body.kind === 'copy' || body.kind === 'renew' ? [...voters, ...before] : voters
    if (!asked.includes(this.self)) return
    if (head.writes > this.writes) return this.isNew ? undefined : this.mute(now)
    if (body.kind === 'copy')
      return isStarting ? undefined : this.sendCopy(head.sender, body.after, now)
    if (this.phase !== 'voting') return
    if (body.kind === 'renew') return this.renew(body, now)
    // `end` has no reply. Other agents learn of the revocation when they query the lease.
    if (body.kind === 'end') return this.refuse(body.session, body.session.host, now)
    if (isStarting) return
    switch (body.kind) {
      case 'asks':
        return this.answer({ host: head.sender, life: body.life, via }, body.asks, now)
      case 'silent':
        return this.tellSilence(head.sender, body, now)
      case 'list':
        return this.list(head.sender, body, now)
      case 'look':
        return this.look(head.sender, body, now)
      case 'read':
        return this.read(head.sender, body)
      default:
      // The remaining kinds are replies from voters, which `Locks` routes to the requester.
    }
  }

  // ---- Reconfiguration ----

  /**
   * Applies a new ring record. If it names a new configuration, this acceptor stops responding in
   * the previous one. It starts in the new one with the registers on its disk if it has voted there
   * before, otherwise with a state transfer from the previous configuration, or with empty
   * registers if there was none.
   *
   * @param features the ring's feature level
   */
  seat(seats: LockVoters, features: number, now: Millis): void {
    this.features = features
    const { seats: former, status } = this
    const isSameCommittee = former?.since === seats.since
    if (isSameCommittee && former.before.length === seats.before.length) return
    this.seats = seats
    // Do this before applying a reset: it persists the status, which must not record a recovery
    // before the grace period is over.
    if (this.muted && this.mayUnmute(seats)) this.unmute()
    if (seats.resets > status.resets) this.beginEmpty(seats.resets, now)
    const sits = seats.voters.includes(this.self)
    const isCopied = seats.before.includes(this.self)
    if (this.muted) this.probe.start(seats, now)
    // An acceptor that leaves keeps its registers until the new configuration has them.
    else if (!sits && seats.before.length === 0) this.dropAll()
    if (isSameCommittee) {
      // A majority of the new voters has the state, so a transfer from any one of them is now
      // sufficient.
      if (this.phase === 'copying') this.beginCopying(seats, now)
      return
    }
    this.endCopying()
    this.offers.clear()
    this.turns.clear()
    this.endRest()
    // This node may have missed the first configuration, or restarted during its lease grace
    // period.
    if (former === undefined && isCopied && !status.votes && this.members.isForgetful())
      this.outlastForgotten(now)
    if (!sits) this.phase = 'away'
    else if (status.since === seats.since && status.votes) this.vote(now)
    else if (seats.began < seats.since) {
      this.phase = 'copying'
      this.forgive()
      this.beginCopying(seats, now)
    } else if (seats.resets > 0) {
      this.rest(TTL_MAX, now)
    } else {
      if (!this.members.isForgetful()) return this.settle()
      this.outlastForgotten(now)
      this.rest(this.forgotten, now)
    }
  }

  /**
   * Allows for an earlier, forgotten ring, which may have used ballots and whose sessions may still
   * be valid.
   */
  private outlastForgotten(now: Millis): void {
    this.raiseFloorToClock(now)
    this.restsUntil = Math.max(this.restsUntil, now + this.forgotten)
  }

  /**
   * Counts all ballots up to the wall clock as promised. This is repeated at the end of a lease
   * grace period, which makes that period a margin for earlier ballots that ran ahead of the clock.
   */
  private raiseFloorToClock(now: Millis): void {
    this.registers.raise(this.ballotsBefore(now))
  }

  private rest(left: Millis, now: Millis): void {
    this.phase = 'resting'
    this.settleAt = now + left
    this.outbox.event({ kind: 'lock.resting', left })
  }

  private endRest(): void {
    this.settleAt = NEVER
    if (this.phase === 'resting') this.outbox.event({ kind: 'lock.resting', left: 0 })
  }

  /**
   * Returns a ballot above all those of earlier rings, provided that wall clocks are not set back.
   * Returns 0 while the feature level admits agents that use only `RESET`, because their ballots
   * would be lower after the next recovery.
   */
  private ballotsBefore(now: Millis): number {
    if (!hasFeature(this.features, 'ephemeralMembers')) return 0
    return Math.max(0, Math.floor(this.members.time(now) - YEAR_2020)) * BALLOTS_A_MILLI
  }

  /** Empties all registers after a recovery from the loss of a majority. */
  private beginEmpty(resets: number, now: Millis): void {
    this.dropAll()
    this.restsUntil = now + TTL_MAX
    // An acceptor that survives the recovery knows how far the earlier ballots went.
    const used = Math.max(this.status.ceiling, this.registers.highest)
    const ceiling = Math.max(used, resets * RESET, this.ballotsBefore(now))
    this.registers = new Registers(ceiling)
    this.status = { ...this.status, resets, votes: false, ceiling }
  }

  /**
   * Deletes all registers, in memory and on disk. Ballots up to the highest one still count as
   * promised.
   */
  private dropAll(): void {
    this.unstored.clear()
    this.readers.clear()
    for (const name of this.registers.heldNames()) this.outbox.persist(HELD + name, null)
    this.registers = new Registers(this.registers.highest)
    this.queues.forgetHolders()
    this.forgive()
  }

  /** Revocations apply only within one configuration. */
  private forgive(): void {
    for (const { host } of this.sessions.refusals) this.outbox.persist(REFUSED + host, null)
    this.sessions = new Sessions(this.members, 0, [])
  }

  /** Persists that this acceptor has the complete state. It starts voting once that is durable. */
  private settle(): void {
    const { since, voters } = known(this.seats, 'the configuration of an acceptor')
    assert(voters.includes(this.self), 'only an acceptor prepares to vote')
    this.phase = 'storing'
    this.status = { ...this.status, since, votes: true }
    this.raiseCeiling(this.registers.highest)
    this.write([])
  }

  /** Starts voting. Renewal times are not transferred, so every session counts as renewed now. */
  private vote(now: Millis): void {
    assert(this.status.votes, 'an acceptor votes only with the complete state')
    this.phase = 'voting'
    this.restsUntil = 0
    this.endCopying()
    this.sessions = new Sessions(this.members, now, this.sessions.refusals)
    const { began = 0, since = 0 } = this.seats ?? {}
    const names = began < since ? this.registers.heldNames() : []
    this.inherited = new Set(names.filter((name) => name < FIRST_LOCK_NAME))
  }

  // ---- State transfer between configurations ----

  /**
   * Starts fetching state from the previous acceptors, and from the new ones, which reply once they
   * are voting.
   */
  private beginCopying({ since, before, voters }: LockVoters, now: Millis): void {
    const askAt = Math.max(now, this.quietUntil)
    this.sources.clear()
    for (const host of [...before, ...voters])
      if (host !== this.self) this.sources.set(host, { after: '', votes: true, done: false, askAt })
    this.copyAt = askAt
    // The only voter has reported a completed transfer to the ring, but its disk has no record of
    // that, so the disk is stale.
    if (this.sources.size === 0 && this.status.since < since) this.mute(now)
  }

  private endCopying(): void {
    this.sources.clear()
    this.copyAt = NEVER
  }

  /** Requests the next page from every source that is due. */
  private requestCopies(now: Millis): void {
    this.copyAt = NEVER
    for (const [host, source] of this.sources) {
      if (source.done) continue
      if (now >= source.askAt) {
        source.askAt = now + COPY_AGAIN
        this.outbox.say(host, { kind: 'copy', after: source.after })
      }
      this.copyAt = Math.min(this.copyAt, source.askAt)
    }
  }

  /** Sends the page of registers that follows the name `after`. */
  private sendCopy(to: HostId, after: string, now: Millis): void {
    assert(!this.muted, 'the state of a stale disk is never transferred')
    const { registers } = this
    const votes = this.phase === 'voting'
    if (now < this.restsUntil || (!votes && this.seats?.before.includes(this.self) !== true)) return
    if (this.restsUntil > 0) this.raiseFloorToClock(now)
    const names = pieceOf(registers.names(after, '', PIECE))
    this.outbox.say(to, {
      kind: 'copied',
      after,
      votes,
      floor: registers.highest,
      registers: names.map((name) => ({ name, ...registers.get(name) })),
      more: names.length === PIECE || (names.at(-1) ?? FIRST_LOCK_NAME) < FIRST_LOCK_NAME,
    })
  }

  /** Merges a page of another acceptor's registers into the local ones. */
  private takeCopy(from: HostId, { after, votes, floor, registers, more }: BodyOf<'copied'>): void {
    const source = this.sources.get(from)
    if (this.phase !== 'copying' || source?.done !== false || source.after !== after) return
    // This is a duplicate of the page that is being persisted.
    if (source.askAt === NEVER) return
    source.askAt = NEVER
    this.registers.raise(floor)
    for (const register of registers) this.registers.merge(register)
    const piece = { after: registers.at(-1)?.name ?? after, votes, done: !more }
    const writes = registers.map(({ name }) => registerWrite(name, this.registers.get(name)))
    this.write(writes, { kind: 'copied', from, source, piece })
  }

  /** Advances the state transfer once a page is durable. */
  private copyStored(
    from: HostId,
    source: Source,
    { after, votes, done }: Piece,
    now: Millis,
  ): void {
    // If the transfer has restarted in the meantime, this page does not count.
    if (this.sources.get(from) === source) {
      source.after = after
      source.askAt = now
      this.copyAt = now
      source.votes &&= votes
      source.done = done
      // The source started voting during the transfer and may have newer registers, so fetch them
      // again.
      if (done && !source.votes && this.seats?.before.length === 0)
        this.sources.set(from, { after: '', votes: true, done: false, askAt: now })
    }
    if (this.hasCopied()) this.settle()
  }

  /**
   * Whether the state is complete: fetched from one new acceptor that is voting, or from a majority
   * of the previous ones.
   */
  private hasCopied(): boolean {
    const before = this.seats?.before ?? []
    const done = [...this.sources].filter(([, source]) => source.done)
    if (done.some(([, { votes }]) => votes)) return true
    const stopped = done.filter(([host]) => before.includes(host)).length
    const own = before.includes(this.self) ? 1 : 0
    return before.length > 0 && stopped + own >= majority(before.length)
  }

  // ---- Registers: prepare, accept, wait, read ----

  private answer(to: Asker, asks: readonly LockAsk[], now: Millis): void {
    assert(this.votes, 'only a voting acceptor promises or accepts')
    assert(now >= this.quietUntil, 'no promise or acceptance in the startup grace period')
    const replies: Replies = { atOnce: [], onceStored: [], writes: [] }
    for (const ask of asks) {
      if (ask.kind === 'prepare') this.prepare(to, ask, replies, now)
      else if (ask.kind === 'accept') this.accept(to.host, ask, replies, now)
      else if (ask.kind === 'wait') this.wait(to.host, ask, now)
      else {
        this.queues.leave(ask.name, to.host)
        this.turns.leave(ask.name, to.host)
      }
    }
    const { atOnce, onceStored, writes } = replies
    this.outbox.answer(to, atOnce)
    if (onceStored.length > 0) this.write(writes, { kind: 'answer', to, answers: onceStored })
  }

  /**
   * CASPaxos phase 1. Replies with the accepted value, and promises the ballot if it is the highest
   * so far and the lock is available (or the proposer sets `insists`). A writer of a value register
   * that arrives during another agent's turn gets a nack, and is queued for a later reply.
   */
  private prepare(to: Asker, ask: AskOf<'prepare'>, replies: Replies, now: Millis): void {
    const { name, ballot, insists } = ask
    const { promised: highest, to: last, at, value } = this.registers.get(name)
    if (name < FIRST_LOCK_NAME && !this.turns.take(to, ask, now)) {
      replies.atOnce.push({ kind: 'outranked', name, ballot, top: highest })
      return
    }
    const session = value.holder?.session
    const closed = session !== undefined && this.sessions.isOver(session, now)
    const isFree = session === undefined || session.host === to.host || closed
    // Ballot numbers are not unique per proposer, so an equal ballot is promised again only to the
    // same process. A restarted agent may have proposed another value under it before the restart.
    const isAgain = ballot === highest && last?.host === to.host && last.life === to.life
    const promised = (ballot > highest || isAgain) && (insists || isFree)
    if (promised) this.registers.promise(name, ballot, to)
    const top = promised ? ballot : highest
    const answer = { kind: 'state', name, ballot, promised, top, at, value, closed } as const
    if (promised && !this.isBelowCeiling(ballot)) replies.onceStored.push(answer)
    else replies.atOnce.push(answer)
  }

  /** CASPaxos phase 2. Accepts the value unless a higher ballot has been promised. */
  private accept(to: HostId, ask: AskOf<'accept'>, replies: Replies, now: Millis): void {
    const { name, ballot, value } = ask
    const { promised: top, at } = this.registers.get(name)
    // A repeated `accept` succeeds again, in case the first write failed. It is ignored while a
    // value register's write is still in flight.
    const isAgain = ballot === at
    if (isAgain && this.unstored.get(name) === ballot) return
    if (ballot < top && !isAgain) {
      replies.atOnce.push({ kind: 'outranked', name, ballot, top })
      return
    }
    if (!isAgain) this.registers.accept(name, ballot, value)
    const wanted = this.queues.length(name) > 0 || this.turns.end(name)
    const answer = { kind: 'accepted', name, ballot, wanted } as const
    const isBelowCeiling = this.isBelowCeiling(ballot + 1)
    if (isKept(value)) {
      if (value.kept !== undefined) this.unstored.set(name, ballot)
      this.inherited.delete(name)
      this.queues.leave(name, to)
      this.offers.delete(name)
      replies.writes.push(registerWrite(name, this.registers.get(name)))
      replies.onceStored.push(answer)
      return
    }
    // The deletion need not be durable. If it is lost, the voters ask the last holder for the lock,
    // and it releases the lock again.
    this.erase(HELD + name, now)
    if (isBelowCeiling) replies.atOnce.push(answer)
    else replies.onceStored.push(answer)
    this.tellFree(name, now)
  }

  private wait(from: HostId, { name, token, session }: AskOf<'wait'>, now: Millis): void {
    const hasRoom = this.queues.join(name, from, now)
    const { value } = this.registers.get(name)
    // The other acceptors have granted the lock again, and this one missed that.
    if (token > value.token) this.offers.delete(name)
    if (value.holder === null && value.token >= token)
      return this.outbox.say(from, { kind: 'free', names: [{ name, place: 0 }] })
    if (hasRoom) this.queues.want(session.host, { name, token })
  }

  private read(to: HostId, asked: BodyOf<'read'>): void {
    const { life, query, name, seen, waits } = asked
    const { at: ballot, value } = this.registers.get(name)
    const at =
      hasFeature(this.features, 'inheritedRegisterBallot') && this.inherited.has(name) ? 0 : ballot
    // A restart could undo a value that is not durable yet, so the reply must wait.
    const stored = !this.unstored.has(name)
    if (stored && (!waits || value.token > seen)) {
      const news = value.token === seen ? null : value
      this.outbox.say(to, { kind: 'text', life, query, at, value: news }, 'fragments')
      return
    }
    const readers = this.readers.get(name) ?? new Readers()
    this.readers.set(name, readers)
    readers.add(to, asked)
  }

  /**
   * Responds to the deferred reads of values that have become durable.
   *
   * @param told the writer, if it was sent the acceptance. Its long polls need no reply.
   */
  private textsStored(answers: readonly LockAnswer[], told: HostId | undefined): void {
    for (const said of answers) {
      if (said.kind !== 'accepted' || this.unstored.get(said.name) !== said.ballot) continue
      this.unstored.delete(said.name)
      if (this.phase !== 'voting') continue
      const readers = this.readers.get(said.name)
      this.readers.delete(said.name)
      for (const [to, asked] of readers?.all() ?? [])
        if (to !== told || !asked.waits) this.read(to, asked)
    }
  }

  /** Handles a failed write of value registers. Their reads stay deferred until the next write. */
  private textsRefused(answers: readonly LockAnswer[]): void {
    for (const { kind, name, ballot } of answers)
      if (kind === 'accepted' && this.unstored.get(name) === ballot) this.unstored.set(name, 0)
  }

  /**
   * Notifies the first waiters that a lock is free. They may be dead, so twice as many are notified
   * a little later if the lock is still free.
   */
  private tellFree(name: string, now: Millis, told = TOLD): void {
    const first = this.queues.next(name, told)
    first.forEach((host, place) => {
      this.outbox.say(host, { kind: 'free', names: [{ name, place }] })
    })
    this.offers.delete(name)
    if (first.length > 0) this.offers.set(name, { told, againAt: now + OFFER_AGAIN })
  }

  private offerAgain(now: Millis): void {
    for (const [name, { told, againAt }] of this.offers) {
      if (now < againAt) return
      this.tellFree(name, now, told * 2)
    }
  }

  // ---- Sessions ----

  /**
   * Acknowledges a renewal. A revoked or superseded session gets no reply, so it expires at its
   * holder too.
   */
  private renew({ session, sent }: BodyOf<'renew'>, now: Millis): void {
    const { host } = session
    if (!this.sessions.renew(session, now)) return
    if (this.sessions.forgives(session, now)) this.outbox.persist(REFUSED + host, null)
    const wanted = this.queues.takeWanted(host)
    this.outbox.say(host, { kind: 'renewed', session, sent, wanted }, 'datagram')
  }

  /**
   * Replies with the time left on a lease, or revokes the session if that is requested and the
   * lease has expired.
   */
  private tellSilence(to: HostId, { session, close }: BodyOf<'silent'>, now: Millis): void {
    const left = this.sessions.left(session, now)
    if (!close || left > 0 || this.sessions.isOver(session, now))
      return this.outbox.say(to, { kind: 'silence', session, close, left })
    this.refuse(session, to, now)
  }

  /**
   * Stops acknowledging a session's renewals. The revocation takes effect only once it is durable,
   * because an acceptor that forgot it in a restart would renew the session while other agents hold
   * its locks.
   *
   * @param to the requester, which is the session's own host if that host ended the session
   */
  private refuse(session: SessionId, to: HostId, now: Millis): void {
    const last = this.sessions.refuse(session, now)
    this.write([refusedWrite(last)], { kind: 'close', session, to })
  }

  /**
   * Called once a revocation is durable, so that other agents may take over the session's locks.
   */
  private close(session: SessionId, to: HostId, now: Millis): void {
    this.sessions.close(session, now)
    this.queues.forgetHolder(session.host)
    if (to !== session.host)
      return this.outbox.say(to, { kind: 'silence', session, close: true, left: 0 })
    for (const name of this.queues.names()) {
      const holder = this.registers.get(name).value.holder?.session
      if (holder?.host === session.host && !isBefore(session, holder, this.members.time(now)))
        this.tellFree(name, now)
    }
  }

  // ---- Inspection ----

  private list(to: HostId, { query, after, prefix, most }: BodyOf<'list'>, now: Millis): void {
    const behind = after < FIRST_LOCK_NAME ? FIRST_LOCK_NAME : after
    // A holder whose lease has expired has lost its locks, even if no other agent has requested
    // them since.
    const lasts = ({ holder }: LockValue): boolean =>
      holder !== null && this.sessions.left(holder.session, now) > 0
    const names = this.registers.names(behind, prefix, most, lasts)
    const locks = names.flatMap((name): ListedLock[] => {
      const { token, holder } = this.registers.get(name).value
      const waiting = this.waiting(name, now).length
      return holder === null ? [] : [{ name, token, holder, waiting }]
    })
    this.outbox.say(to, { kind: 'listed', query, locks, more: names.length === most })
  }

  private look(to: HostId, { query, name }: BodyOf<'look'>, now: Millis): void {
    const { value } = this.registers.get(name)
    const silence = value.holder && this.sessions.silence(value.holder.session, now)
    const sight: VoterSight = { voter: this.self, value, silence, waiting: this.waiting(name, now) }
    this.outbox.say(to, { kind: 'looked', query, sight })
  }

  /**
   * A waiter repeats its request within each TTL of the holder, so one that has not done so for two
   * TTLs is gone.
   */
  private waiting(name: string, now: Millis): readonly HostId[] {
    const ttl = this.registers.get(name).value.holder?.session.ttl ?? TTL_MAX
    return this.queues.hosts(name, now - 2 * ttl)
  }

  // ---- Stale disks ----

  /**
   * Stops voting because the disk was rolled back and may lack promises, for example because peers
   * remember a higher write count.
   */
  private mute(now: Millis): void {
    const seats = known(this.seats, 'the configuration of an acceptor')
    this.turns.clear()
    this.status = { ...this.status, since: seats.since, votes: true, muted: true }
    this.write([])
    this.probe.start(seats, now)
    this.outbox.event({ kind: 'lock.muted' })
  }

  /** Handles the reply of an agent that is in the same configuration as this one. */
  handleProbeReply(from: HostId): void {
    this.probe.handleReply(from)
    if (this.muted && this.seats !== undefined && this.mayUnmute(this.seats)) this.unmute()
  }

  /**
   * Whether the state that the stale disk has lost is irrelevant to this configuration and all
   * later ones.
   */
  private mayUnmute(seats: LockVoters): boolean {
    const { since, began, resets, voters, before } = seats
    if (before.includes(this.self)) return false
    // The sole acceptor after a recovery has no peers to probe. It waits until all leases have
    // expired.
    const isAlone = began === since && voters.every((host) => host === this.self)
    return (isAlone && resets > this.status.resets) || this.probe.isUntouched(seats)
  }

  private unmute(): void {
    this.dropAll()
    this.probe.reset()
    this.status = { ...this.status, muted: false }
    this.write([])
  }

  // ---- Persistence ----

  /** Makes the next write put the ceiling above this ballot. */
  private raiseCeiling(ballot: number): void {
    if (ballot >= this.status.ceiling) this.status = { ...this.status, ceiling: ballot + STRIDE }
  }

  /**
   * Raises the ceiling above a ballot with the next write, if necessary.
   * @returns whether the durable ceiling already covers the ballot, so that a promise would survive
   *   a restart
   */
  private isBelowCeiling(ballot: number): boolean {
    this.raiseCeiling(ballot)
    return ballot < this.stored.ceiling
  }

  /**
   * Deletes a key with the next write. No reply depends on the deletion, and a separate write would
   * cost an fsync.
   */
  private erase(key: string, now: Millis): void {
    this.erasures.add(key)
    this.eraseAt = Math.min(this.eraseAt, now + ERASE_AFTER)
  }

  private takeErasures(): readonly Write[] {
    const taken = [...this.erasures].map((key) => [key, null] as const)
    this.erasures.clear()
    this.eraseAt = NEVER
    return taken
  }

  /** Writes keys together with the status, which holds the write count and the ceiling. */
  private write(writes: readonly Write[], then?: Then): void {
    this.status = { ...this.status, writes: this.status.writes + 1 }
    const { status } = this
    assert(status.ceiling >= this.stored.ceiling, 'the ballot ceiling on disk never falls')
    for (const [key] of writes) this.erasures.delete(key)
    const all = [...writes, ...this.takeErasures(), statusWrite(status)]
    const since = this.seats?.since ?? 0
    const pending = { since, status, then, left: all.length, failed: false }
    for (const [key, bytes] of all) this.pending.set(this.outbox.persist(key, bytes), pending)
  }

  /** Handles the success or failure of writing one key. */
  wrote(ticket: Ticket, ok: boolean, now: Millis): void {
    const pending = this.pending.get(ticket)
    if (pending === undefined) return
    this.pending.delete(ticket)
    pending.failed ||= !ok
    if (--pending.left > 0) return
    const { failed, status, since, then } = pending
    if (failed) {
      if (then?.kind === 'answer') this.textsRefused(then.answers)
      // Send no reply, so that the requester retries. Only writes without a requester are retried
      // here.
      if (this.phase === 'storing') this.settleAt = now + STORE_AGAIN
      if (then?.kind === 'copied') {
        then.source.askAt = now + STORE_AGAIN
        this.copyAt = Math.min(this.copyAt, then.source.askAt)
      }
      return
    }
    if (status.writes > this.stored.writes) this.stored = status
    if (since !== this.seats?.since) {
      // Requests of the previous configuration get no reply, but reads may be waiting for the
      // values that they wrote.
      if (then?.kind === 'answer') this.textsStored(then.answers, undefined)
      return
    }
    if (this.phase === 'storing' && status.votes && status.since === since) this.vote(now)
    if (then?.kind === 'answer') {
      const isDurable = then.answers.every(({ ballot }) => ballot < this.stored.ceiling)
      assert(isDurable, 'a promise is sent only if it survives a restart')
      // Reply to the writer before the readers that wait for its value.
      this.outbox.answer(then.to, then.answers)
      this.textsStored(then.answers, then.to.host)
    } else if (then?.kind === 'close') this.close(then.session, then.to, now)
    else if (then?.kind === 'copied' && this.phase === 'copying')
      this.copyStored(then.from, then.source, then.piece, now)
  }
}

// ---- In-memory state: registers, sessions, queues ----

interface Register {
  /** The highest ballot that was promised. */
  promised: number
  /**
   * The proposer that received the promise. Undefined after a restart, and if the promise came with
   * an acceptance or a state transfer.
   */
  to?: Asker | undefined
  /** The ballot in which the value was accepted. */
  at: number
  value: LockValue
}

/** Maximum number of free lock registers in memory. The least recently used is evicted. */
export const IDLE_MAX = 4096

/** The registers of one acceptor by name, and an upper bound on the ballots of evicted ones. */
export class Registers {
  /** Value registers and the registers of held locks; bounded by what each member may hold. */
  private readonly held = new Map<string, Register>()
  /** Registers of free locks, least recently used first; bounded by `IDLE_MAX`. */
  private readonly idle = new Map<string, Register>()
  /** All ballots up to this one count as promised, for every name. */
  private base: number
  /** All ballots up to this one count as promised for names that have no register in memory. */
  private floor: number
  /**
   * The highest ballot promised for any name. A state transfer sends this instead of the free
   * registers.
   */
  highest: number

  /** @param base the ceiling on disk, above all ballots promised before a restart */
  constructor(base: number) {
    this.base = base
    this.floor = base
    this.highest = base
  }

  get(name: string): Register {
    const found = this.find(name)
    if (found === undefined) return { promised: this.floor, at: 0, value: FREE }
    const { promised } = found
    return promised < this.base ? { ...found, promised: this.base, to: undefined } : { ...found }
  }

  promise(name: string, ballot: number, to: Asker): void {
    assert(ballot >= this.promisedBallot(name), 'a promise never falls')
    this.highest = Math.max(this.highest, ballot)
    const found = this.find(name)
    if (found === undefined)
      return this.keepIdle(name, { promised: ballot, to, at: 0, value: FREE })
    found.promised = ballot
    found.to = to
  }

  /**
   * Accepts a value and promises the next ballot to its proposer, which can then release the lock
   * in one round trip.
   */
  accept(name: string, ballot: number, value: LockValue): void {
    assert(ballot >= this.promisedBallot(name), 'no value is accepted below a promise')
    this.highest = Math.max(this.highest, ballot + 1)
    this.keep(name, { promised: ballot + 1, at: ballot, value })
  }

  /**
   * Merges a register from another acceptor or from disk. Keeps the later value and the higher
   * promise, including the promise of an evicted register.
   */
  merge({ name, promised, at, value }: CopiedRegister): void {
    this.highest = Math.max(this.highest, promised)
    const found = this.find(name)
    const later = found !== undefined && at <= found.at ? found : { at, value }
    // The recipient of the promise is dropped, because the other acceptor may have promised that
    // ballot to a different proposer.
    const higher = Math.max(promised, found?.promised ?? this.floor)
    this.keep(name, { promised: higher, at: later.at, value: later.value })
  }

  /**
   * Counts all ballots up to this one as promised, because other acceptors may have promised them.
   */
  raise(base: number): void {
    this.base = Math.max(this.base, base)
    this.floor = Math.max(this.floor, base)
    this.highest = Math.max(this.highest, base)
  }

  heldNames(): readonly string[] {
    return [...this.held.keys()]
  }

  /**
   * Returns the first retained names, in order, that sort after `after`, begin with `prefix` and
   * pass the filter.
   */
  names(
    after: string,
    prefix: string,
    most: number,
    isWanted: (value: LockValue) => boolean = () => true,
  ): readonly string[] {
    const first: string[] = []
    for (const [name, { value }] of this.held) {
      if (name <= after || !name.startsWith(prefix)) continue
      const last = first[most - 1]
      if ((last !== undefined && name >= last) || !isWanted(value)) continue
      const place = countFirst(first, (other) => other < name)
      first.splice(place, 0, name)
      if (first.length > most) first.pop()
    }
    return first
  }

  private promisedBallot(name: string): number {
    return Math.max(this.base, this.find(name)?.promised ?? this.floor)
  }

  private find(name: string): Register | undefined {
    return this.held.get(name) ?? this.idle.get(name)
  }

  private keep(name: string, register: Register): void {
    if (!isKept(register.value)) {
      this.held.delete(name)
      this.keepIdle(name, register)
      return
    }
    this.idle.delete(name)
    this.held.set(name, register)
  }

  /**
   * Stores the register of a free lock. The oldest may be evicted, as long as `floor` covers its
   * promise.
   */
  private keepIdle(name: string, register: Register): void {
    this.idle.delete(name)
    this.idle.set(name, register)
    if (this.idle.size <= IDLE_MAX) return
    const [oldest] = this.idle
    if (oldest === undefined) return
    this.idle.delete(oldest[0])
    this.floor = Math.max(this.floor, oldest[1].promised)
  }
}

/**
 * Cuts a list of register names to what fits in one message. Value registers sort first and are
 * large.
 */
function pieceOf(names: readonly string[]): readonly string[] {
  const texts = names.filter((name) => name < FIRST_LOCK_NAME).length
  return texts === 0 ? names : names.slice(0, Math.min(texts, TEXTS_IN_PIECE))
}

interface Renewal {
  readonly session: SessionId
  readonly at: Millis
}

/** One acceptor's view of the sessions of all agents, timed by its own clock alone. */
export class Sessions {
  private readonly members: Clock
  /** When this acceptor started or began to vote. Every session counts as renewed at that time. */
  private readonly since: Millis
  /**
   * The last renewal of each host; bounded by the hosts that renewed within twice the longest TTL.
   */
  private readonly renewals = new Map<HostId, Renewal>()
  /** The last session of each host whose renewals are rejected; bounded by the hosts. */
  private readonly refused: Map<HostId, SessionId>
  /** Rejected sessions whose revocation is durable and so may be reported; bounded by the hosts. */
  private readonly closed = new Map<HostId, SessionId>()

  constructor(members: Clock, since: Millis, refused: readonly SessionId[]) {
    this.members = members
    this.since = since
    this.refused = new Map(refused.map((session) => [session.host, session]))
  }

  /**
   * Records a renewal.
   * @returns false if the session was revoked or superseded
   */
  renew(session: SessionId, now: Millis): boolean {
    if (this.isRefused(session, now)) return false
    const before = this.renewals.get(session.host)
    if (before !== undefined && this.isBefore(session, before.session, now)) return false
    if (before === undefined) this.prune(now)
    this.renewals.set(session.host, { session, at: now })
    return true
  }

  /**
   * Drops the revocation of an earlier session of the same host. The host has moved on to `session`
   * and ignores replies to the earlier one.
   * @returns whether a revocation was dropped
   */
  forgives(session: SessionId, now: Millis): boolean {
    const refused = this.refused.get(session.host)
    if (refused === undefined || !this.isBefore(refused, session, now)) return false
    // Drop it now: a session from a clock that was far ahead would count as the later one once that
    // time is reached.
    this.closed.delete(session.host)
    return this.refused.delete(session.host)
  }

  get refusals(): readonly SessionId[] {
    return [...this.refused.values()]
  }

  // ANCHOR: left
  /** Returns the time until this acceptor may revoke the session, or 0 if it may do so now. */
  left(session: SessionId, now: Millis): Millis {
    if (this.isOver(session, now)) return 0
    return Math.max(0, this.heardAt(session) + session.ttl * (1 + DRIFT) - now)
  }
  // ANCHOR_END: left

  silence(session: SessionId, now: Millis): Millis {
    return now - this.heardAt(session)
  }

  /**
   * Whether this acceptor has revoked the session, or its host has superseded it with a later one.
   */
  isOver(session: SessionId, now: Millis): boolean {
    const closed = this.closed.get(session.host)
    if (closed !== undefined && !this.isBefore(closed, session, now)) return true
    const renewal = this.renewals.get(session.host)
    return renewal !== undefined && this.isBefore(session, renewal.session, now)
  }

  /**
   * @returns the host's last rejected session, which covers all earlier ones and may be later than
   *   `session`
   */
  refuse(session: SessionId, now: Millis): SessionId {
    if (!this.isRefused(session, now)) this.refused.set(session.host, session)
    return this.refused.get(session.host) ?? session
  }

  close(session: SessionId, now: Millis): void {
    if (!this.isOver(session, now)) this.closed.set(session.host, session)
  }

  private isRefused(session: SessionId, now: Millis): boolean {
    const refused = this.refused.get(session.host)
    return refused !== undefined && !this.isBefore(refused, session, now)
  }

  private isBefore(one: SessionId, other: SessionId, now: Millis): boolean {
    return isBefore(one, other, this.members.time(now))
  }

  private heardAt(session: SessionId): Millis {
    const renewal = this.renewals.get(session.host)
    return renewal !== undefined && isSame(renewal.session, session)
      ? Math.max(renewal.at, this.since)
      : this.since
  }

  /**
   * Drops sessions that have not been renewed for twice their TTL, and so have certainly expired.
   */
  private prune(now: Millis): void {
    for (const [host, { session, at }] of this.renewals)
      if (now - at > session.ttl * 2) this.renewals.delete(host)
  }
}

/**
 * Maximum number of reads of one register that wait for the disk. Further reads get no reply and
 * are retried.
 */
const READERS_MAX = 1000

/** The reads of one value register that wait for the disk or for a change. */
export class Readers {
  /** The latest long poll of each agent; bounded by the members. */
  private readonly following = new Map<HostId, BodyOf<'read'>>()
  /** Keyed by agent and query ID; at most `READERS_MAX`. */
  private readonly others = new Map<string, readonly [HostId, BodyOf<'read'>]>()

  add(host: HostId, asked: BodyOf<'read'>): void {
    if (asked.waits) this.following.set(host, asked)
    else if (this.others.size < READERS_MAX)
      this.others.set(`${host} ${asked.life} ${asked.query}`, [host, asked])
  }

  *all(): Iterable<readonly [HostId, BodyOf<'read'>]> {
    yield* this.others.values()
    yield* this.following
  }
}

interface Offer {
  readonly told: number
  readonly againAt: Millis
}

interface Waiter {
  /** How often the agent was notified that the lock is free since its last request. */
  told: number
  askedAt: Millis
}

/**
 * Maximum number of waiters across all locks. Further waiters are not notified of a free lock, and
 * rely on their own retries.
 */
const WAITING_MAX = 100_000
/**
 * Number of waiters that are first notified of a free lock. More than one, because the first may be
 * gone; their attempts are staggered.
 */
const TOLD = 3
/** A waiter that was notified or skipped this often without a new request is considered gone. */
const TOLD_IN_VAIN = 3
/**
 * Maximum number of wanted locks reported to a holder per renewal. The rest follow with the next
 * renewal.
 */
const WANTED = 16
/** Space for the wanted locks in the smallest datagram. */
const WANTED_BYTES = 380
const GRANT_BYTES = 10

/**
 * The agents that wait for each lock, in order of arrival. Kept only in memory: waiters repeat
 * their requests, so a restarted acceptor soon rebuilds the queues.
 */
export class Queues {
  /** Keyed by lock name; bounded by `WAITING_MAX`. */
  private readonly lines = new Map<string, LinkedQueue<HostId, Waiter>>()
  private count = 0
  /** For each holder, the tokens of its locks that have waiters; bounded by `WAITING_MAX`. */
  private readonly wanted = new Map<HostId, Map<string, number>>()

  /** @returns false if the limit on waiters is reached */
  join(name: string, host: HostId, now: Millis): boolean {
    const line = this.lines.get(name) ?? new LinkedQueue<HostId, Waiter>()
    const waiter = line.get(host)
    if (waiter !== undefined) {
      waiter.told = 0
      waiter.askedAt = now
    } else if (this.count === WAITING_MAX) return false
    else {
      line.add(host, { told: 0, askedAt: now })
      this.lines.set(name, line)
      this.count++
    }
    return true
  }

  leave(name: string, host: HostId): void {
    const line = this.lines.get(name)
    if (line?.leave(host) !== true) return
    this.count--
    if (line.size === 0) this.lines.delete(name)
  }

  length(name: string): number {
    return this.lines.get(name)?.size ?? 0
  }

  /** Returns the waiters whose last request was at or after `since`. */
  hosts(name: string, since: Millis): readonly HostId[] {
    const line = [...(this.lines.get(name) ?? [])]
    return line.filter(([, { askedAt }]) => askedAt >= since).map(([host]) => host)
  }

  names(): IterableIterator<string> {
    return this.lines.keys()
  }

  /**
   * Picks the waiters to notify of a free lock, in queue order, with those that ignored an earlier
   * offer last. Removes waiters that have ignored too many.
   */
  next(name: string, most: number): readonly HostId[] {
    const fresh: HostId[] = []
    const silent: HostId[] = []
    for (const [host, waiter] of this.lines.get(name) ?? []) {
      if (fresh.length === most) break
      if (waiter.told >= TOLD_IN_VAIN) this.leave(name, host)
      else (waiter.told++ === 0 ? fresh : silent).push(host)
    }
    return [...fresh, ...silent].slice(0, most)
  }

  /** Records that the holder should be notified that this grant has waiters. */
  want(holder: HostId, { name, token }: LockGrant): void {
    const wanted = this.wanted.get(holder) ?? new Map<string, number>()
    this.wanted.set(holder, wanted.set(name, token))
  }

  /** Removes and returns the wanted grants to report in the reply to a holder's renewal. */
  takeWanted(holder: HostId): readonly LockGrant[] {
    const wanted = this.wanted.get(holder)
    if (wanted === undefined) return []
    const told: LockGrant[] = []
    let room = WANTED_BYTES
    for (const [name, token] of wanted) {
      room -= utf8Length(name) + GRANT_BYTES
      if (room < 0 || told.length === WANTED) break
      told.push({ name, token })
      wanted.delete(name)
    }
    if (wanted.size === 0) this.wanted.delete(holder)
    return told
  }

  forgetHolder(holder: HostId): void {
    this.wanted.delete(holder)
  }

  forgetHolders(): void {
    this.wanted.clear()
  }
}

/** How long one writer has a value register to itself. A write takes only a few round trips. */
const TURN: Millis = 1000

type Waiting = readonly [asker: Asker, ask: AskOf<'prepare'>]

interface Turn {
  readonly host: HostId
  until: Millis
  /**
   * The writers waiting for a turn, with their latest request, in order of arrival; bounded by the
   * members.
   */
  readonly line: Map<HostId, Waiting>
}

/**
 * Makes the writers of a value register take turns. Concurrent ballots would preempt each other,
 * and on slow links none would ever succeed. A turn ends with the write, or when the writer has
 * nothing to write.
 */
export class TextTurns {
  /** Keyed by register name; bounded by the value registers. */
  private readonly turns = new Map<string, Turn>()

  get wakeAt(): Millis {
    let at = NEVER
    for (const { until, line } of this.turns.values()) if (line.size > 0) at = Math.min(at, until)
    return at
  }

  /** @returns whether the requester now has the turn. If not, it is queued. */
  take(asker: Asker, ask: AskOf<'prepare'>, now: Millis): boolean {
    const { host } = asker
    const turn = this.turns.get(ask.name)
    const line = turn?.line ?? new Map<HostId, Waiting>()
    if (turn !== undefined && turn.host !== host && now < turn.until && !ask.insists) {
      line.set(host, [asker, ask])
      return false
    }
    line.delete(host)
    this.turns.set(ask.name, { host, until: now + TURN, line })
    return true
  }

  leave(name: string, host: HostId): void {
    const turn = this.turns.get(name)
    turn?.line.delete(host)
    if (turn?.host === host) turn.until = 0
    if (turn?.until === 0 && turn.line.size === 0) this.turns.delete(name)
  }

  /**
   * Clears the queue after a write, because the queued compare-and-sets can no longer match.
   * @returns whether any writer was queued
   */
  end(name: string): boolean {
    const turn = this.turns.get(name)
    this.turns.delete(name)
    return turn !== undefined && turn.line.size > 0
  }

  /** Returns the first writer of each queue whose current turn has ended. */
  due(now: Millis): readonly Waiting[] {
    const due: Waiting[] = []
    for (const { until, line } of this.turns.values()) {
      const [first] = line.values()
      if (first !== undefined && now >= until) due.push(first)
    }
    return due
  }

  clear(): void {
    this.turns.clear()
  }
}
