/**
 * One voter of the locks. It keeps a register for each name, which says who holds that lock, and
 * changes the register as an acceptor of Paxos does (CASPaxos, Rystsov 2018). Four rules come on top:
 *
 * - A promise costs no write. The disk holds a ceiling above all promises that were made in memory,
 *   and after a restart every ballot below the ceiling counts as promised.
 * - Only the holder is promised a ballot for a lock that is held, until this voter has closed the
 *   holder's session. A session is closed after a silence of its whole ttl, by the clock of this
 *   voter; what gossip believes of a host closes none.
 * - An answer that a grant or the end of a session depends on waits until the disk has what it says.
 * - The voters of a new committee copy the registers from a majority of those before them, which
 *   have stopped answering by then.
 *
 * The file follows the life of a voter: how it takes a seat, what it answers, when it ends a session,
 * how it writes. The registers, sessions and queues that it keeps in memory stand at the end.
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

/** The longest ttl of a session. After a recovery new voters wait this long: old sessions are over then. */
export const TTL_MAX: Millis = 60_000
/** Ballots between two recoveries: those after one begin above all that may have been used before. */
const RESET = 2 ** 40
/**
 * Ballots for each millisecond of wall time since 2020. Where all registers begin empty, the first ballot is above as many, and
 * so above those of an earlier ring of which nobody knows any more: no cluster uses ballots that fast. Tokens stay below 2 ** 48
 * until 2089.
 */
const BALLOTS_A_MILLI = 128
const YEAR_2020 = 1_577_836_800_000
/** Most registers in one message: with the longest names and notes they fit in a frame. */
const PIECE = 1500
/** Most registers with a text in one message, which then has no others. */
const TEXTS_IN_PIECE = 3
/** The wait before a missing piece of the registers is asked for again. */
const COPY_AGAIN: Millis = 500
/** The wait before a voter repeats its first write, if the disk refused that. */
const STORE_AGAIN: Millis = 1000
/**
 * Ballots that can be promised in memory after one write of the ceiling. A restart skips them, and
 * ballots must not outrun the wall clock (BALLOTS_A_MILLI). This is 64 ms of that clock, and a
 * restarted acceptor reveals its ceiling only after a startup grace period of over 3 s, so even
 * five acceptors in a crash loop fall behind the clock.
 */
const STRIDE = 2 ** 13
/** The wait before further agents are told of a free lock: longer than the first ones need to take it. */
const OFFER_AGAIN: Millis = 200
/** How long an erasure waits for another write that takes it along. */
const ERASE_AFTER: Millis = 1000

// ---- What is on the disk ----

const STATUS = 'lock/voter'
/** Before the name of a lock or text: its register. */
const HELD = 'lock/held/'
/** Before a host id: the last session of that host that this voter refused. */
const REFUSED = 'lock/refused/'

const VoterStatus = struct({
  /** The epoch that seated the committee in which this voter took part last; 0 before any. */
  since: varint,
  /** How often all registers began empty, as this voter last knew. */
  resets: varint,
  /** Above every ballot that was promised in memory. */
  ceiling: varint,
  /** Counts the writes. Other nodes remember the count, and so notice an old copy of the disk. */
  writes: varint,
  /** Whether the disk has all registers that the committee began with. */
  votes: flag,
  /** Whether the disk was found to be stale. The node then votes only in a later configuration. */
  muted: flag,
})
type VoterStatus = Infer<typeof VoterStatus>

/** A register on disk. It has no promise: after a restart the ceiling stands for all of them. */
const StoredRegister = struct({ at: varint, value: LockValue })

export interface RestoredLocks {
  readonly status: VoterStatus
  readonly held: readonly CopiedRegister[]
  /** The last session of each host that was refused. */
  readonly refused: readonly SessionId[]
}

const NO_STATUS = { since: 0, resets: 0, ceiling: 0, writes: 0, votes: false, muted: false }
export const NO_LOCKS: RestoredLocks = { status: NO_STATUS, held: [], refused: [] }

/** @returns the key of the first value that cannot be read, where there is one */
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

/** A key with its bytes; null erases it. */
type Write = readonly [key: string, bytes: Uint8Array | null]

export function statusWrite(status: VoterStatus): [string, Uint8Array] {
  return [STATUS, bytesOf(VoterStatus, status)]
}

/** The write of a register; that of a free lock is erased. */
export function registerWrite(name: string, { at, value }: Omit<Register, 'promised'>): Write {
  return [HELD + name, isKept(value) ? bytesOf(StoredRegister, { at, value }, sizeOf(value)) : null]
}

export function refusedWrite(session: SessionId): [string, Uint8Array] {
  return [REFUSED + session.host, bytesOf(SessionId, session)]
}

/** What follows once a write is on the disk. */
type Then =
  | { readonly kind: 'answer'; readonly to: Asker; readonly answers: readonly LockAnswer[] }
  | { readonly kind: 'close'; readonly to: HostId; readonly session: SessionId }
  | {
      readonly kind: 'copied'
      readonly from: HostId
      readonly source: Source
      readonly piece: Piece
    }

/** A write of several keys that the disk has not answered completely. */
interface Pending {
  /** The epoch that seated the committee at the time: under another committee nothing follows. */
  readonly since: number
  readonly status: VoterStatus
  readonly then: Then | undefined
  left: number
  failed: boolean
}

/** Answers to one message: some can be said at once, the others once the writes are on the disk. */
interface Replies {
  readonly atOnce: LockAnswer[]
  readonly onceStored: LockAnswer[]
  readonly writes: Write[]
}

interface Source {
  /** The last name of the last piece that is on this disk. */
  after: string
  /** Whether the other voter voted already when it sent each of the pieces. */
  votes: boolean
  done: boolean
  /** When the next piece is asked for again; NEVER while one is being written. */
  askAt: Millis
}

type Piece = Pick<Source, 'after' | 'votes' | 'done'>

type Phase =
  | 'away'
  /** The voter copies the registers of the committee before. */
  | 'copying'
  /** All registers are empty; the voter waits until no agent can still trust in an earlier session. */
  | 'resting'
  /** The voter writes its first registers and status. */
  | 'storing'
  | 'voting'

export interface VoterMembers extends Clock {
  /** Whether a member keeps nothing: where all have a disk, one of them would know of an earlier ring. */
  isForgetful(): boolean
}

export interface VoterOptions {
  readonly self: HostId
  readonly members: VoterMembers
  readonly restored: RestoredLocks
  /** Whether the disk was new at the start, and so cannot be an old copy. */
  readonly isNew: boolean
  /** How long sessions of an earlier ring may last that all its voters have forgotten. */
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
  /** When `settle` is due: at the end of the phase 'resting', and again after a refused first write. */
  private settleAt: Millis = NEVER
  /**
   * Until then agents may trust in sessions from before the registers began empty. A later committee that copies
   * from this voter has to wait as well.
   */
  private restsUntil: Millis = 0
  /**
   * The end of the startup grace period, in which only renewals are answered. Their senders remember
   * this acceptor's write count, so a stale disk is detected before it does harm. State transfers
   * wait too: sending would spread stale state, and receiving would raise the write count.
   */
  private readonly quietUntil: Millis

  private registers: Registers
  private sessions: Sessions
  private readonly queues = new Queues()
  /** Free locks that agents wait for, the oldest offer first; bounded by the names that are waited for. */
  private readonly offers = new Map<string, Offer>()
  /** Questions about a text that wait for a change of it, or for the disk, by name; bounded by the texts. */
  private readonly readers = new Map<string, Readers>()
  private readonly turns = new TextTurns()
  /** Texts that the disk may not have yet, with the ballot that it writes, or 0; bounded by the texts. */
  private readonly unstored = new Map<string, number>()
  /**
   * Texts that may be from a ballot of an earlier committee; bounded by the texts. Most voters may have copied one that was never
   * chosen, while another voter has that of a later ballot: so readers are not told its ballot, and let a new one decide.
   */
  private inherited = new Set<string>()

  /** How far each other voter is copied; bounded by the voters of two committees. */
  private readonly sources = new Map<HostId, Source>()
  private copyAt: Millis = NEVER
  /** Runs only while the disk is known to be stale. */
  private readonly probe: ConfigurationProbe

  private status: VoterStatus
  /** The status that the disk is known to have. */
  private stored: VoterStatus
  /** Writes under way, by ticket; bounded by what came while the disk wrote. */
  private readonly pending = new Map<Ticket, Pending>()
  /** Keys to be erased with the next write; bounded by the locks given back within ERASE_AFTER. */
  private readonly erasures = new Set<string>()
  private eraseAt: Millis = NEVER

  /** @param quiet for how long only renewals are answered: nothing for a disk that was new */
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

  /** The committee for which this voter has copied the registers of the one before; 0 for none, or if its disk is an old copy. */
  get copied(): number {
    const { seats, votes } = this
    return votes && seats !== undefined && seats.since > seats.began ? seats.since : 0
  }

  get votes(): boolean {
    return this.phase === 'voting' && !this.muted
  }

  /** Whether this voter, which has started a moment ago, does not yet answer what others ask. */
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
    // Else the question is for a voter that lived at this address before, and whose writes others remember. Agents of
    // earlier releases go on asking it when the one here votes too.
    const { voters = [], before = [] } = this.seats ?? {}
    const asked = body.kind === 'copy' || body.kind === 'renew' ? [...voters, ...before] : voters
    if (!asked.includes(this.self)) return
    if (head.writes > this.writes) return this.isNew ? undefined : this.mute(now)
    if (body.kind === 'copy')
      return isStarting ? undefined : this.sendCopy(head.sender, body.after, now)
    if (this.phase !== 'voting') return
    if (body.kind === 'renew') return this.renew(body, now)
    // An end gets no answer: whoever asks later learns of it.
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
      // The other kinds are answers of voters: `Locks` gives them to whoever has asked.
    }
  }

  // ---- Taking a seat ----

  /**
   * Follows a new record. If that names another committee, this voter answers no question to the former one any more, and
   * begins anew in the new one: with the registers on its disk if it has voted there before, else with copies from the
   * committee before, or, if there was none, with empty registers.
   *
   * @param features the ring's feature level
   */
  seat(seats: LockVoters, features: number, now: Millis): void {
    this.features = features
    const { seats: former, status } = this
    const isSameCommittee = former?.since === seats.since
    if (isSameCommittee && former.before.length === seats.before.length) return
    this.seats = seats
    // Unmuting writes the status, which must not name a recovery before its grace period is over.
    if (this.muted && this.mayUnmute(seats)) this.unmute()
    if (seats.resets > status.resets) this.beginEmpty(seats.resets, now)
    const sits = seats.voters.includes(this.self)
    const isCopied = seats.before.includes(this.self)
    if (this.muted) this.probe.start(seats, now)
    // An acceptor that leaves keeps its registers until the new configuration has them.
    else if (!sits && seats.before.length === 0) this.dropAll()
    if (isSameCommittee) {
      // A majority of the new voters has copied: from now on it is enough to copy from one of them.
      if (this.phase === 'copying') this.beginCopying(seats, now)
      return
    }
    this.endCopying()
    this.offers.clear()
    this.turns.clear()
    this.endRest()
    // This node may have missed the first committee, or have been restarted while that rested.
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

  /** An earlier ring, of which nobody knows any more, may have used ballots, and its sessions may still last. */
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
   * Above all ballots of earlier rings, as long as wall clocks are not set back. Not while programs may vote that go by
   * RESET alone: after the next recovery their ballots would be lower.
   */
  private ballotsBefore(now: Millis): number {
    if (!hasFeature(this.features, 'ephemeralMembers')) return 0
    return Math.max(0, Math.floor(this.members.time(now) - YEAR_2020)) * BALLOTS_A_MILLI
  }

  /** All registers begin empty again, after a recovery from the loss of a majority. */
  private beginEmpty(resets: number, now: Millis): void {
    this.dropAll()
    this.restsUntil = now + TTL_MAX
    // An acceptor that survives the recovery knows how far the earlier ballots went.
    const used = Math.max(this.status.ceiling, this.registers.highest)
    const ceiling = Math.max(used, resets * RESET, this.ballotsBefore(now))
    this.registers = new Registers(ceiling)
    this.status = { ...this.status, resets, votes: false, ceiling }
  }

  /** Forgets all registers, also on the disk. Ballots up to the highest one still count as promised. */
  private dropAll(): void {
    this.unstored.clear()
    this.readers.clear()
    for (const name of this.registers.heldNames()) this.outbox.persist(HELD + name, null)
    this.registers = new Registers(this.registers.highest)
    this.queues.forgetHolders()
    this.forgive()
  }

  /** A session that one committee refused is not refused by the next. */
  private forgive(): void {
    for (const { host } of this.sessions.refusals) this.outbox.persist(REFUSED + host, null)
    this.sessions = new Sessions(this.members, 0, [])
  }

  /** The voter has all registers, and writes that. It votes once the disk has it. */
  private settle(): void {
    const { since, voters } = known(this.seats, 'the configuration of an acceptor')
    assert(voters.includes(this.self), 'only an acceptor prepares to vote')
    this.phase = 'storing'
    this.status = { ...this.status, since, votes: true }
    this.raiseCeiling(this.registers.highest)
    this.write([])
  }

  /** Begins to vote. The last renewal of a session is not copied, so each counts as heard now. */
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

  // ---- Copying the registers from one committee to the next ----

  /** Begins to copy from the committee before, and from the new voters, which answer once they vote. */
  private beginCopying({ since, before, voters }: LockVoters, now: Millis): void {
    const askAt = Math.max(now, this.quietUntil)
    this.sources.clear()
    for (const host of [...before, ...voters])
      if (host !== this.self) this.sources.set(host, { after: '', votes: true, done: false, askAt })
    this.copyAt = askAt
    // The only voter has told the ring that it has copied, and its disk does not know of that.
    if (this.sources.size === 0 && this.status.since < since) this.mute(now)
  }

  private endCopying(): void {
    this.sources.clear()
    this.copyAt = NEVER
  }

  /** Asks for the next piece wherever that is due. */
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

  /** Answers with the next registers behind the name `after`. */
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

  /** Merges some registers of another voter into those of this one. */
  private takeCopy(from: HostId, { after, votes, floor, registers, more }: BodyOf<'copied'>): void {
    const source = this.sources.get(from)
    if (this.phase !== 'copying' || source?.done !== false || source.after !== after) return
    // The same piece came before, and is being written.
    if (source.askAt === NEVER) return
    source.askAt = NEVER
    this.registers.raise(floor)
    for (const register of registers) this.registers.merge(register)
    const piece = { after: registers.at(-1)?.name ?? after, votes, done: !more }
    const writes = registers.map(({ name }) => registerWrite(name, this.registers.get(name)))
    this.write(writes, { kind: 'copied', from, source, piece })
  }

  /** Registers that came as a copy are on the disk. */
  private copyStored(
    from: HostId,
    source: Source,
    { after, votes, done }: Piece,
    now: Millis,
  ): void {
    // Where copying has begun anew meanwhile, the piece was for nothing.
    if (this.sources.get(from) === source) {
      source.after = after
      source.askAt = now
      this.copyAt = now
      source.votes &&= votes
      source.done = done
      // The other voter began to vote while it was copied, and may have newer registers: once more.
      if (done && !source.votes && this.seats?.before.length === 0)
        this.sources.set(from, { after: '', votes: true, done: false, askAt: now })
    }
    if (this.hasCopied()) this.settle()
  }

  /** Whether the copy is complete: from one new voter that votes, or from a majority of those before. */
  private hasCopied(): boolean {
    const before = this.seats?.before ?? []
    const done = [...this.sources].filter(([, source]) => source.done)
    if (done.some(([, { votes }]) => votes)) return true
    const stopped = done.filter(([host]) => before.includes(host)).length
    const own = before.includes(this.self) ? 1 : 0
    return before.length > 0 && stopped + own >= majority(before.length)
  }

  // ---- Registers: promise, accept, wait ----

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
   * Phase 1: answers with the value of the register, and promises the ballot if the lock may be taken. Whoever wants to
   * change a text while it is another agent's turn is told so, and answered later.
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
    // Two agents may choose the same number: only the first of them is promised it, however often it asks. An agent
    // that was started again counts as another one, for its earlier life may have proposed something else in this ballot.
    const isAgain = ballot === highest && last?.host === to.host && last.life === to.life
    const promised = (ballot > highest || isAgain) && (insists || isFree)
    if (promised) this.registers.promise(name, ballot, to)
    const top = promised ? ballot : highest
    const answer = { kind: 'state', name, ballot, promised, top, at, value, closed } as const
    if (promised && !this.isBelowCeiling(ballot)) replies.onceStored.push(answer)
    else replies.atOnce.push(answer)
  }

  /** Phase 2: accepts the value, unless a higher ballot was promised meanwhile. */
  private accept(to: HostId, ask: AskOf<'accept'>, replies: Replies, now: Millis): void {
    const { name, ballot, value } = ask
    const { promised: top, at } = this.registers.get(name)
    // What this voter has accepted before, it accepts again. It is being written, or that has failed.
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
    // Should the erasure be lost, voters ask the last holder for the lock, and it gives that back again.
    this.erase(HELD + name, now)
    if (isBelowCeiling) replies.atOnce.push(answer)
    else replies.onceStored.push(answer)
    this.tellFree(name, now)
  }

  private wait(from: HostId, { name, token, session }: AskOf<'wait'>, now: Millis): void {
    const hasRoom = this.queues.join(name, from, now)
    const { value } = this.registers.get(name)
    // The others have granted it again, and this voter has missed that.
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
    // A text that is not on disk yet could be undone by a restart: the answer waits.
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
   * The disk has texts: answers their readers.
   *
   * @param told the agent that has changed them and was told so: its readers that wait for a change know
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

  /** The disk has refused texts. Their readers wait for the next write of them. */
  private textsRefused(answers: readonly LockAnswer[]): void {
    for (const { kind, name, ballot } of answers)
      if (kind === 'accepted' && this.unstored.get(name) === ballot) this.unstored.set(name, 0)
  }

  /** Tells the first in line, and twice as many a little later if nobody has taken the lock: the first may be dead. */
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

  /** Answers a renewal. A session that is over gets no answer, and so runs out at its own agent too. */
  private renew({ session, sent }: BodyOf<'renew'>, now: Millis): void {
    const { host } = session
    if (!this.sessions.renew(session, now)) return
    if (this.sessions.forgives(session, now)) this.outbox.persist(REFUSED + host, null)
    const wanted = this.queues.takeWanted(host)
    this.outbox.say(host, { kind: 'renewed', session, sent, wanted }, 'datagram')
  }

  /** Answers how long a session may still last, or closes it if that is wanted and its time is over. */
  private tellSilence(to: HostId, { session, close }: BodyOf<'silent'>, now: Millis): void {
    const left = this.sessions.left(session, now)
    if (!close || left > 0 || this.sessions.isOver(session, now))
      return this.outbox.say(to, { kind: 'silence', session, close, left })
    this.refuse(session, to, now)
  }

  /**
   * Answers no renewal of a session any more, and closes it once that is on disk: a voter that forgot it in
   * a restart would renew the session while other agents have its locks.
   *
   * @param to the agent that asked for it: the session's own host where that ended its session
   */
  private refuse(session: SessionId, to: HostId, now: Millis): void {
    const last = this.sessions.refuse(session, now)
    this.write([refusedWrite(last)], { kind: 'close', session, to })
  }

  /** The refusal of a session is on the disk, so others may take its locks. */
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

  // ---- Reports for people ----

  private list(to: HostId, { query, after, prefix, most }: BodyOf<'list'>, now: Millis): void {
    const behind = after < FIRST_LOCK_NAME ? FIRST_LOCK_NAME : after
    // A silent holder has lost its locks, whether or not anybody has asked for them since.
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

  /** An agent that waits asks again within each ttl of the holder: one that has not for two has ended. */
  private waiting(name: string, now: Millis): readonly HostId[] {
    const ttl = this.registers.get(name).value.holder?.session.ttl ?? TTL_MAX
    return this.queues.hosts(name, now - 2 * ttl)
  }

  // ---- A stale disk ----

  /** Others remember more writes than this disk has, so the disk is an old copy and lacks promises. */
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

  /** Whether nothing that the stale disk has lost matters in this configuration or a later one. */
  private mayUnmute(seats: LockVoters): boolean {
    const { since, began, resets, voters, before } = seats
    if (before.includes(this.self)) return false
    // The only acceptor after a recovery has nobody to ask. It waits until all leases have expired.
    const isAlone = began === since && voters.every((host) => host === this.self)
    return (isAlone && resets > this.status.resets) || this.probe.isUntouched(seats)
  }

  private unmute(): void {
    this.dropAll()
    this.probe.reset()
    this.status = { ...this.status, muted: false }
    this.write([])
  }

  // ---- The disk ----

  /** Has the next write put the ceiling above this ballot. */
  private raiseCeiling(ballot: number): void {
    if (ballot >= this.status.ceiling) this.status = { ...this.status, ceiling: ballot + STRIDE }
  }

  /** Whether a promise of the ballot would outlive a restart; if not, the next write raises the ceiling. */
  private isBelowCeiling(ballot: number): boolean {
    this.raiseCeiling(ballot)
    return ballot < this.stored.ceiling
  }

  /** Erases a key with the next write. No answer depends on it, and a write of its own would cost an fsync. */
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

  /** Writes some keys together with the status, which has the count of writes and the ceiling. */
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

  /** The disk has taken a key, or refused it. */
  wrote(ticket: Ticket, ok: boolean, now: Millis): void {
    const pending = this.pending.get(ticket)
    if (pending === undefined) return
    this.pending.delete(ticket)
    pending.failed ||= !ok
    if (--pending.left > 0) return
    const { failed, status, since, then } = pending
    if (failed) {
      if (then?.kind === 'answer') this.textsRefused(then.answers)
      // No answer: the agent asks again. Only what no agent waits for is repeated here.
      if (this.phase === 'storing') this.settleAt = now + STORE_AGAIN
      if (then?.kind === 'copied') {
        then.source.askAt = now + STORE_AGAIN
        this.copyAt = Math.min(this.copyAt, then.source.askAt)
      }
      return
    }
    if (status.writes > this.stored.writes) this.stored = status
    if (since !== this.seats?.since) {
      // The former committee gets no answer, but readers may wait for the text that it has changed.
      if (then?.kind === 'answer') this.textsStored(then.answers, undefined)
      return
    }
    if (this.phase === 'storing' && status.votes && status.since === since) this.vote(now)
    if (then?.kind === 'answer') {
      const isDurable = then.answers.every(({ ballot }) => ballot < this.stored.ceiling)
      assert(isDurable, 'a promise is sent only if it survives a restart')
      // The agent that made a change is answered before the readers that wait for it.
      this.outbox.answer(then.to, then.answers)
      this.textsStored(then.answers, then.to.host)
    } else if (then?.kind === 'close') this.close(then.session, then.to, now)
    else if (then?.kind === 'copied' && this.phase === 'copying')
      this.copyStored(then.from, then.source, then.piece, now)
  }
}

// ---- What a voter keeps: registers, sessions, queues ----

interface Register {
  /** The highest ballot that was promised. */
  promised: number
  /** Who asked for it; undefined after a restart, and where it came with an acceptance or a copy. */
  to?: Asker | undefined
  /** The ballot in which the value was accepted. */
  at: number
  value: LockValue
}

/** Most registers of free locks in memory; the one longest unused is forgotten first. */
export const IDLE_MAX = 4096

/** The registers of one voter by name, with the highest ballots of those that it forgot. */
export class Registers {
  /** Registers of texts and of held locks; bounded by what each member may hold. */
  private readonly held = new Map<string, Register>()
  /** Registers of free locks, the longest unused first; bounded by IDLE_MAX. */
  private readonly idle = new Map<string, Register>()
  /** All ballots up to this one count as promised, for every name. */
  private base: number
  /** The same, for names without a register here. */
  private floor: number
  /** The highest ballot promised for any name: a copy names it in place of the free registers. */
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

  /** Accepts a value, and promises its proposer the next ballot: it can then give the lock back in one round. */
  accept(name: string, ballot: number, value: LockValue): void {
    assert(ballot >= this.promisedBallot(name), 'no value is accepted below a promise')
    this.highest = Math.max(this.highest, ballot + 1)
    this.keep(name, { promised: ballot + 1, at: ballot, value })
  }

  /** Takes a register of another voter or of the disk: the later value and the higher promise count, also a forgotten one. */
  merge({ name, promised, at, value }: CopiedRegister): void {
    this.highest = Math.max(this.highest, promised)
    const found = this.find(name)
    const later = found !== undefined && at <= found.at ? found : { at, value }
    // Whom this voter has promised a ballot is dropped: the other one may have promised its own to somebody else.
    const higher = Math.max(promised, found?.promised ?? this.floor)
    this.keep(name, { promised: higher, at: later.at, value: later.value })
  }

  /** Counts all ballots up to this one as promised: other voters may have promised them. */
  raise(base: number): void {
    this.base = Math.max(this.base, base)
    this.floor = Math.max(this.floor, base)
    this.highest = Math.max(this.highest, base)
  }

  heldNames(): readonly string[] {
    return [...this.held.keys()]
  }

  /** The first names of held locks behind `after` that begin with the prefix, in order, as far as their values are wanted. */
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

  /** Keeps a register of a free lock. The oldest may be forgotten, as long as `floor` has its ballots. */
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

/** As many of these registers as one message holds. Texts come first in the order, and are large. */
function pieceOf(names: readonly string[]): readonly string[] {
  const texts = names.filter((name) => name < FIRST_LOCK_NAME).length
  return texts === 0 ? names : names.slice(0, Math.min(texts, TEXTS_IN_PIECE))
}

interface Renewal {
  readonly session: SessionId
  readonly at: Millis
}

/** The sessions of all agents as one voter hears them, by its own clock alone. */
export class Sessions {
  private readonly members: Clock
  /** When this voter started or began to vote: every session counts as heard at that moment. */
  private readonly since: Millis
  /** The last renewal of each host; bounded by the hosts heard within two of the longest ttls. */
  private readonly renewals = new Map<HostId, Renewal>()
  /** The last session of each host that gets no answer any more; bounded by the hosts. */
  private readonly refused: Map<HostId, SessionId>
  /** Refused sessions of which the disk has the refusal, so that agents may be told; bounded likewise. */
  private readonly closed = new Map<HostId, SessionId>()

  constructor(members: Clock, since: Millis, refused: readonly SessionId[]) {
    this.members = members
    this.since = since
    this.refused = new Map(refused.map((session) => [session.host, session]))
  }

  /** @returns whether the session may go on */
  renew(session: SessionId, now: Millis): boolean {
    if (this.isRefused(session, now)) return false
    const before = this.renewals.get(session.host)
    if (before !== undefined && this.isBefore(session, before.session, now)) return false
    if (before === undefined) this.prune(now)
    this.renewals.set(session.host, { session, at: now })
    return true
  }

  /**
   * Whether this session ends the refusal of an earlier one: its host has gone on to it, and takes no
   * answer to the earlier one any more.
   */
  forgives(session: SessionId, now: Millis): boolean {
    const refused = this.refused.get(session.host)
    if (refused === undefined || !this.isBefore(refused, session, now)) return false
    // The host has gone on. A session of a clock far ahead would count as the later one once that time has come.
    this.closed.delete(session.host)
    return this.refused.delete(session.host)
  }

  get refusals(): readonly SessionId[] {
    return [...this.refused.values()]
  }

  // ANCHOR: left
  /** How long until this voter may call the session over; 0 when it may. */
  left(session: SessionId, now: Millis): Millis {
    if (this.isOver(session, now)) return 0
    return Math.max(0, this.heardAt(session) + session.ttl * (1 + DRIFT) - now)
  }
  // ANCHOR_END: left

  silence(session: SessionId, now: Millis): Millis {
    return now - this.heardAt(session)
  }

  /** Whether this voter has closed the session, or the host gave it up by beginning a later one. */
  isOver(session: SessionId, now: Millis): boolean {
    const closed = this.closed.get(session.host)
    if (closed !== undefined && !this.isBefore(closed, session, now)) return true
    const renewal = this.renewals.get(session.host)
    return renewal !== undefined && this.isBefore(session, renewal.session, now)
  }

  /** @returns the last refused session of its host, which stands for all before it: a later one may be refused already */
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

  /** Forgets sessions that have been silent for twice their ttl, and so are over in any case. */
  private prune(now: Millis): void {
    for (const [host, { session, at }] of this.renewals)
      if (now - at > session.ttl * 2) this.renewals.delete(host)
  }
}

/** Most questions about one text that wait for the disk; further ones get no answer, and come again. */
const READERS_MAX = 1000

/** The questions about one text that wait for the disk, or for a change. */
export class Readers {
  /** The last question of each agent that waits for a change; bounded by the members. */
  private readonly following = new Map<HostId, BodyOf<'read'>>()
  /** Questions that only wait for the disk, by agent and query; at most READERS_MAX. */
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
  /** How often the agent was told that the lock is free, since it last asked for it. */
  told: number
  askedAt: Millis
}

/** Most waiting agents, over all locks. A further one is not told of a free lock, and asks again by itself. */
const WAITING_MAX = 100_000
/** Agents that are told of a free lock, each to try a little later: the first may be gone. */
const TOLD = 3
/** An agent that was told or passed over this often, and said nothing, counts as gone. */
const TOLD_IN_VAIN = 3
/** Most locks that a holder is asked for with one renewal; the rest follow with the next. */
const WANTED = 16
/** Bytes that the smallest datagram has for them, and those of one beside its name. */
const WANTED_BYTES = 380
const GRANT_BYTES = 10

/**
 * The agents that wait for locks, in the order in which they came. It is kept in memory alone: waiting
 * agents ask again, so a restarted voter soon knows them.
 */
export class Queues {
  /** Waiting agents by name of the lock; bounded by WAITING_MAX. */
  private readonly lines = new Map<string, LinkedQueue<HostId, Waiter>>()
  private count = 0
  /** By holder, the token of each of its locks that somebody waits for; bounded by WAITING_MAX. */
  private readonly wanted = new Map<HostId, Map<string, number>>()

  /** @returns whether there is room for the agent */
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

  /** Those in line that have asked since this time. */
  hosts(name: string, since: Millis): readonly HostId[] {
    const line = [...(this.lines.get(name) ?? [])]
    return line.filter(([, { askedAt }]) => askedAt >= since).map(([host]) => host)
  }

  names(): IterableIterator<string> {
    return this.lines.keys()
  }

  /** The agents to be told that a lock is free, the first in line first, and last who was told before and said nothing. */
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

  /** Notes that the holder is to hear of agents that wait for this grant. */
  want(holder: HostId, { name, token }: LockGrant): void {
    const wanted = this.wanted.get(holder) ?? new Map<string, number>()
    this.wanted.set(holder, wanted.set(name, token))
  }

  /** The grants that a holder is asked for with the answer to its renewal. */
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

/** How long the others leave a text to the agent whose turn it is. Its change is made within a few round trips. */
const TURN: Millis = 1000

type Waiting = readonly [asker: Asker, ask: AskOf<'prepare'>]

interface Turn {
  readonly host: HostId
  until: Millis
  /** Agents that wait for theirs, with their last question, in the order in which they came; bounded by the members. */
  readonly line: Map<HostId, Waiting>
}

/**
 * Whose turn it is to change a text. Ballots that begin side by side would outrank each other, and on slow links none
 * would ever succeed. A turn ends with the change, or when its agent has nothing to change.
 */
export class TextTurns {
  /** By name; bounded by the texts. */
  private readonly turns = new Map<string, Turn>()

  get wakeAt(): Millis {
    let at = NEVER
    for (const { until, line } of this.turns.values()) if (line.size > 0) at = Math.min(at, until)
    return at
  }

  /** @returns whether it is this agent's turn now; else it waits in line */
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

  /** The text has changed, and those in line have nothing left to replace. @returns whether there were some */
  end(name: string): boolean {
    const turn = this.turns.get(name)
    this.turns.delete(name)
    return turn !== undefined && turn.line.size > 0
  }

  /** The first in each line whose turn has come. */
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
