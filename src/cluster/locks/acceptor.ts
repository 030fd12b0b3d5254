/**
 * The lock acceptor. It keeps one register per lock name, which records the holder, and updates it
 * as a Paxos acceptor does (CASPaxos, Rystsov 2018). Four rules go beyond the paper:
 *
 * - Promises are kept in memory. The disk stores a ceiling above all of them, and after a restart
 *   every ballot up to the ceiling counts as promised. For example, with a ceiling of 8192, ballots
 *   5 and 6 are promised without a write, and a restarted acceptor rejects both.
 * - A held lock is promised only to its holder until this acceptor has revoked the holder's
 *   session. For example, while A holds a lock, B's `prepare` returns the value but no promise, so
 *   it cannot disrupt A's release. A session is revoked only after a full TTL without renewal by
 *   this acceptor's clock, never because gossip considers the host down.
 * - A reply on which a grant or a revocation depends is sent only once the change is durable.
 * - The acceptors of a new configuration fetch the registers from a majority of the previous ones,
 *   which have stopped voting by then.
 *
 * The class covers, in order: reconfiguration, state transfer, Paxos requests, sessions, stale
 * disks and persistence. The in-memory registers, sessions and queues follow at the end of the
 * file.
 *
 * A configuration is a set of lock voters (`LockVoters`). Its `since` is the epoch that installed
 * it, and `before` lists the previous voters while a state transfer is in progress. A disk is stale
 * if it was rolled back, for example to a backup.
 */
import { BoundedMap } from '../../base/bounded-map.js'
import { assert, assertDefined } from '../../base/assert.js'
import { flag, decodeBytes, struct, varint, type Infer } from '../../base/codec.js'
import { LinkedQueue } from '../../base/linked-queue.js'
import { NEVER, type Millis, type Ticket } from '../../base/machine.js'
import { partitionPoint } from '../../base/binary-search.js'
import { utf8Length } from '../../base/utf8.js'
import type { HostId } from '../../gossip/identity.js'
import { encodeOrThrow } from '../record/fields.js'
import { majority, type LockVoters } from '../record/record.js'
import { ConfigurationProbe } from './configuration-probe.js'
import type { ListedLock, VoterLockReport } from './lock-event.js'
import type {
  LockReply,
  LockRequest,
  LockRequestByKind,
  LockBodyByKind,
  TransferredRegister,
} from './lock-message.js'
import type { LockGrant, LockMessage } from './lock-message.js'
import type { Requester, LockOutbox, LockTransport } from './lock-outbox.js'
import {
  FIRST_LOCK_NAME,
  FREE_LOCK,
  isEarlierSession,
  mustRetain,
  isSameId,
  LockValue,
  SessionId,
  estimateValueSize,
} from './lock.js'
import { MAX_CLOCK_DRIFT, type LockWallClock } from './timing.js'

/** After a recovery, new voters wait this long so that all earlier sessions have expired. */
export const MAX_SESSION_TTL_MS: Millis = 60_000
/**
 * Each recovery starts its ballots at a higher multiple of this, above all that may have been used
 * before.
 */
const BALLOTS_PER_RESET = 2 ** 40
/**
 * Ballots reserved for each millisecond of wall time since 2020. If all registers start empty,
 * ballots start above the current time's share. That is above the ballots of any earlier, forgotten
 * ring, because no cluster uses ballots this fast. Tokens stay below 2 ** 48 until 2089.
 */
const BALLOTS_PER_MS = 128
const YEAR_2020_EPOCH_MS = 1_577_836_800_000
/** This many lock registers fit in a frame even with the longest names and notes. */
const MAX_REGISTERS_PER_PAGE = 1500
/** Maximum number of value registers in one message, which then contains no lock registers. */
const MAX_VALUES_PER_PAGE = 3
/** Delay before a missing page of a state transfer is requested again. */
const TRANSFER_RETRY_MS: Millis = 500
/** Delay before a failed write of the voting status or of a transferred page is retried. */
const PERSIST_RETRY_MS: Millis = 1000
/**
 * Number of ballots that can be promised in memory after one write of the ceiling. A restart skips
 * them, and ballots must not outrun the wall clock (`BALLOTS_PER_MS`). This is 64 ms of that
 * clock, and a restarted acceptor reveals its ceiling only after a startup grace period of over 3
 * s, so even five acceptors in a crash loop fall behind the clock.
 */
const CEILING_STEP_BALLOTS = 2 ** 13
/**
 * Delay before more waiters are notified of a free lock. Longer than the first ones need to acquire
 * it.
 */
const OFFER_RETRY_MS: Millis = 200
/** How long a deletion waits to be batched with another write. */
const DELETE_DELAY_MS: Millis = 1000

// ---- Persistent state ----

const STATUS_KEY = 'lock/voter'
/** Followed by the name of a lock or value register. */
const REGISTER_KEY_PREFIX = 'lock/held/'
/** Followed by a host ID. The value is the last session of that host that this acceptor revoked. */
const REVOKED_KEY_PREFIX = 'lock/refused/'

const AcceptorStatus = struct({
  /** The epoch of the last configuration in which this acceptor took part, or 0 if none. */
  configurationEpoch: varint,
  /** The number of lock state resets that this acceptor knows of. */
  resets: varint,
  /** Above every ballot that was promised in memory. */
  ceiling: varint,
  /** Number of disk writes. Peers remember this count, which is how a stale disk is detected. */
  writeCount: varint,
  /** Whether the disk has the complete initial state of the configuration. */
  hasCompleteState: flag,
  /** Whether the disk was found to be stale. The node then votes only in a later configuration. */
  hasStaleDisk: flag,
})
type AcceptorStatus = Infer<typeof AcceptorStatus>

/**
 * A register on disk. The promise is not stored, because the ceiling replaces it after a restart.
 */
const StoredRegister = struct({ acceptedBallot: varint, value: LockValue })

export interface RestoredLocks {
  readonly status: AcceptorStatus
  readonly registers: readonly TransferredRegister[]
  /** The last revoked session of each host. */
  readonly revokedSessions: readonly SessionId[]
}

const INITIAL_STATUS = {
  configurationEpoch: 0,
  resets: 0,
  ceiling: 0,
  writeCount: 0,
  hasCompleteState: false,
  hasStaleDisk: false,
}
export const EMPTY_LOCK_STATE: RestoredLocks = {
  status: INITIAL_STATUS,
  registers: [],
  revokedSessions: [],
}

/**
 * Decodes the acceptor's state from disk.
 * @returns the state, or the key of the first value that cannot be decoded
 */
export function restoreLocks(stored: ReadonlyMap<string, Uint8Array>): RestoredLocks | string {
  const bytes = stored.get(STATUS_KEY)
  const status = bytes === undefined ? INITIAL_STATUS : decodeBytes(AcceptorStatus, bytes)
  if (status === undefined) return STATUS_KEY
  const registers: TransferredRegister[] = []
  const rejected: SessionId[] = []
  for (const [key, bytes] of stored) {
    if (key.startsWith(REGISTER_KEY_PREFIX)) {
      const register = decodeBytes(StoredRegister, bytes)
      if (register === undefined) return key
      registers.push({
        name: key.slice(REGISTER_KEY_PREFIX.length),
        promised: register.acceptedBallot,
        ...register,
      })
    } else if (key.startsWith(REVOKED_KEY_PREFIX)) {
      const session = decodeBytes(SessionId, bytes)
      if (session === undefined) return key
      rejected.push(session)
    }
  }
  return { status, registers, revokedSessions: rejected }
}

/** A key and its bytes. Null deletes the key. */
type DiskWrite = readonly [key: string, bytes: Uint8Array | null]

export function createStatusWrite(status: AcceptorStatus): [string, Uint8Array] {
  return [STATUS_KEY, encodeOrThrow(AcceptorStatus, status)]
}

/** The register of a free lock is deleted instead of stored. */
export function createRegisterWrite(
  name: string,
  { acceptedBallot, value }: Omit<Register, 'promised'>,
): DiskWrite {
  return [
    REGISTER_KEY_PREFIX + name,
    mustRetain(value)
      ? encodeOrThrow(StoredRegister, { acceptedBallot, value }, estimateValueSize(value))
      : null,
  ]
}

export function createRevocationWrite(session: SessionId): [string, Uint8Array] {
  return [REVOKED_KEY_PREFIX + session.host, encodeOrThrow(SessionId, session)]
}

/**
 * What to do once a write is durable: send the replies, complete the revocation of a session, or
 * request the next page of a state transfer.
 */
type AfterPersist =
  | { readonly kind: 'reply'; readonly to: Requester; readonly replies: readonly LockReply[] }
  | { readonly kind: 'revoke'; readonly to: HostId; readonly session: SessionId }
  | {
      readonly kind: 'page'
      readonly from: HostId
      readonly source: TransferSource
      readonly page: TransferPage
    }

/** A write of several keys that the disk has not yet fully acknowledged. */
interface PendingPersist {
  /**
   * The epoch of the configuration at the time of the write. The follow-up is dropped if the
   * configuration has changed.
   */
  readonly configurationEpoch: number
  readonly status: AcceptorStatus
  readonly afterPersist: AfterPersist | undefined
  remainingKeys: number
  failed: boolean
}

/**
 * The replies to one message: some can be sent immediately, the others once `writes` are durable.
 */
interface Replies {
  readonly immediate: LockReply[]
  readonly afterPersist: LockReply[]
  readonly writes: DiskWrite[]
}

/** The progress of fetching registers from one other acceptor. */
interface TransferSource {
  /** The last register name of the last page that has been persisted. */
  after: string
  /**
   * Whether the source was already voting in the new configuration when it sent every page so far.
   */
  isVoting: boolean
  done: boolean
  /** When to request the next page; `NEVER` while a page is being persisted. */
  requestAt: Millis
}

type TransferPage = Pick<TransferSource, 'after' | 'isVoting' | 'done'>

type AcceptorPhase =
  /** This node is not a voter of the current configuration. */
  | 'non-voter'
  /** State transfer from the previous configuration is in progress. */
  | 'transferring'
  /**
   * The lease grace period: all registers are empty, and the acceptor waits until every earlier
   * session has expired.
   */
  | 'lease-grace'
  /** The acceptor has the complete state and is persisting its status. */
  | 'persisting'
  | 'voting'

export interface AcceptorMembers extends LockWallClock {
  /**
   * Whether any member is ephemeral, so that the cluster may have forgotten an earlier ring. If all
   * members have a disk, one of them would remember it.
   */
  isForgetful(): boolean
}

export interface LockAcceptorOptions {
  readonly self: HostId
  readonly members: AcceptorMembers
  readonly restored: RestoredLocks
  /** Whether the disk was empty at startup, and so cannot be stale. */
  readonly isNew: boolean
  /** How long sessions may remain valid from an earlier ring that all its voters have forgotten. */
  readonly lostRingLeaseMs: Millis
}

export class LockAcceptor {
  private readonly self: HostId
  private readonly isNew: boolean
  private readonly lostRingLeaseMs: Millis
  private readonly members: AcceptorMembers
  private readonly outbox: LockOutbox
  private configuration: LockVoters | undefined
  private phase: AcceptorPhase = 'non-voter'
  /**
   * When to call `persistVotingStatus`: at the end of the lease grace period, and again if its
   * write failed.
   */
  private persistStatusAt: Millis = NEVER
  /**
   * Until this time, agents may still rely on sessions from before the registers were reset. A
   * later configuration that fetches state from this acceptor must wait too.
   */
  private leaseGraceEnd: Millis = 0
  /**
   * The end of the startup grace period, in which only renewals are acknowledged. Their senders
   * remember this acceptor's write count, so a stale disk is detected before it does harm. State
   * transfers wait too: sending would spread stale state, and receiving would raise the write
   * count.
   */
  private readonly startupGraceEnd: Millis

  private registers: LockRegisters
  private sessions: SessionTable
  private readonly waiters = new WaitQueues()
  /**
   * Free locks that have been offered to waiters, oldest offer first; bounded by the locks with
   * waiters.
   */
  private readonly offers = new Map<string, FreeLockOffer>()
  /**
   * Reads that wait for a change or for the disk, keyed by register name; bounded by the value
   * registers.
   */
  private readonly deferredReads = new Map<string, DeferredReads>()
  private readonly writerQueues = new WriterQueues()
  /**
   * Value registers that may not be durable yet, with the ballot being written, or 0 if the write
   * failed; bounded by the value registers.
   */
  private readonly unpersistedValues = new Map<string, number>()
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
  private readonly sources = new Map<HostId, TransferSource>()
  private nextTransferAt: Millis = NEVER
  /** Runs only while the disk is known to be stale. */
  private readonly probe: ConfigurationProbe

  private status: AcceptorStatus
  /** The newest status that is known to be durable. */
  private persistedStatus: AcceptorStatus
  /** Writes in flight, keyed by ticket; bounded by the requests that arrive during a disk write. */
  private readonly pending = new Map<Ticket, PendingPersist>()
  /** Keys to delete with the next write; bounded by the locks released within `DELETE_DELAY_MS`. */
  private readonly pendingDeletes = new Set<string>()
  private deleteAt: Millis = NEVER

  /**
   * @param startupGraceMs the startup grace period, in which only renewals are acknowledged; 0 for
   *   a new disk
   */
  constructor(
    { self, members, restored, isNew, lostRingLeaseMs }: LockAcceptorOptions,
    outbox: LockOutbox,
    startupGraceMs: Millis,
    now: Millis,
  ) {
    this.self = self
    this.isNew = isNew
    this.lostRingLeaseMs = lostRingLeaseMs
    this.members = members
    this.outbox = outbox
    this.probe = new ConfigurationProbe(self, outbox)
    this.status = restored.status
    this.persistedStatus = restored.status
    this.registers = new LockRegisters(restored.status.ceiling)
    for (const register of restored.registers) this.registers.merge(register)
    this.sessions = new SessionTable(members, now, restored.revokedSessions)
    this.startupGraceEnd = now + startupGraceMs
  }

  /**
   * The epoch of the configuration for which this acceptor has completed state transfer. 0 if there
   * is none, or if the disk is stale.
   */
  get transferredEpoch(): number {
    const { configuration, isVoting } = this
    return isVoting && configuration !== undefined && configuration.since > configuration.began
      ? configuration.since
      : 0
  }

  get isVoting(): boolean {
    return this.phase === 'voting' && !this.hasStaleDisk
  }

  /** Whether this acceptor has just restarted and does not respond to requests yet. */
  isInStartupGrace(now: Millis): boolean {
    return now < this.startupGraceEnd && this.status.hasCompleteState && !this.hasStaleDisk
  }

  get hasStaleDisk(): boolean {
    return this.status.hasStaleDisk
  }

  /** Whether the ring should reconfigure without this acceptor, because its disk is stale. */
  get needsReplacement(): boolean {
    return this.hasStaleDisk && !this.probe.isPending
  }

  get writeCount(): number {
    return this.persistedStatus.writeCount
  }

  get wakeAt(): Millis {
    const [offer] = this.offers.values()
    const { persistStatusAt, nextTransferAt, deleteAt, writerQueues, probe } = this
    return Math.min(
      persistStatusAt,
      nextTransferAt,
      deleteAt,
      writerQueues.wakeAt,
      probe.wakeAt,
      offer?.retryAt ?? NEVER,
    )
  }

  tick(now: Millis): void {
    if (now >= this.persistStatusAt) {
      if (this.phase === 'lease-grace') this.raiseFloorToClock(now)
      this.endLeaseGrace()
      this.persistVotingStatus()
    }
    if (now >= this.nextTransferAt) this.requestPages(now)
    this.probe.tick(now)
    this.retryOffers(now)
    for (const [requester, request] of this.writerQueues.listDue(now))
      this.handleRequests(requester, [request], now)
    if (now >= this.deleteAt)
      for (const [key] of this.takePendingDeletes()) this.outbox.persist(key, null)
  }

  handleMessage({ head, body }: LockMessage, via: LockTransport, now: Millis): void {
    if (this.hasStaleDisk) return
    const isStarting = now < this.startupGraceEnd
    if (body.kind === 'registerPage')
      return isStarting ? undefined : this.handlePage(head.sender, body)
    // If this node is not an acceptor, the request is meant for a previous node at this address,
    // and its write count says nothing about this disk. Agents of older releases keep sending such
    // requests even if this node votes too.
    const { voters = [], before = [] } = this.configuration ?? {}
    const acceptors =
      body.kind === 'fetchRegisters' || body.kind === 'renew' ? [...voters, ...before] : voters
    if (!acceptors.includes(this.self)) return
    if (head.writeCount > this.writeCount) return this.isNew ? undefined : this.markDiskStale(now)
    if (body.kind === 'fetchRegisters')
      return isStarting ? undefined : this.sendPage(head.sender, body.after, now)
    if (this.phase !== 'voting') return
    if (body.kind === 'renew') return this.handleRenew(body, now)
    // `end` has no reply. Other agents learn of the revocation when they query the lease.
    if (body.kind === 'end') return this.startRevocation(body.session, body.session.host, now)
    if (isStarting) return
    switch (body.kind) {
      case 'requests':
        return this.handleRequests(
          { host: head.sender, generation: body.generation, via },
          body.requests,
          now,
        )
      case 'leaseQuery':
        return this.handleLeaseQuery(head.sender, body, now)
      case 'list':
        return this.handleList(head.sender, body, now)
      case 'inspect':
        return this.handleInspect(head.sender, body, now)
      case 'read':
        return this.handleRead({ from: head.sender, request: body, receivedAt: now })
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
   */
  reconfigure(configuration: LockVoters, now: Millis): void {
    const { configuration: previous, status } = this
    const isSameConfiguration = previous?.since === configuration.since
    if (isSameConfiguration && previous.before.length === configuration.before.length) return
    this.configuration = configuration
    // Do this before applying a reset: it persists the status, which must not record a recovery
    // before the grace period is over.
    if (this.hasStaleDisk && this.canResumeVoting(configuration)) this.clearStaleDisk()
    if (configuration.resets > status.resets) this.resetState(configuration.resets, now)
    const isVoter = configuration.voters.includes(this.self)
    const isPreviousVoter = configuration.before.includes(this.self)
    if (this.hasStaleDisk) this.probe.start(configuration, now)
    // An acceptor that leaves keeps its registers until the new configuration has them.
    else if (!isVoter && configuration.before.length === 0) this.dropAllRegisters()
    if (isSameConfiguration) {
      // A majority of the new voters has the state, so a transfer from any one of them is now
      // sufficient.
      if (this.phase === 'transferring') this.startStateTransfer(configuration, now)
      return
    }
    this.endStateTransfer()
    this.offers.clear()
    this.writerQueues.clear()
    this.endLeaseGrace()
    // This node may have missed the first configuration, or restarted during its lease grace
    // period.
    if (
      previous === undefined &&
      isPreviousVoter &&
      !status.hasCompleteState &&
      this.members.isForgetful()
    )
      this.guardAgainstLostRing(now)
    if (!isVoter) this.phase = 'non-voter'
    else if (status.configurationEpoch === configuration.since && status.hasCompleteState)
      this.startVoting(now)
    else if (configuration.began < configuration.since) {
      this.phase = 'transferring'
      this.clearRevokedSessions()
      this.startStateTransfer(configuration, now)
    } else if (configuration.resets > 0) {
      this.startLeaseGrace(MAX_SESSION_TTL_MS, now)
    } else {
      if (!this.members.isForgetful()) return this.persistVotingStatus()
      this.guardAgainstLostRing(now)
      this.startLeaseGrace(this.lostRingLeaseMs, now)
    }
  }

  /**
   * Allows for an earlier, forgotten ring, which may have used ballots and whose sessions may still
   * be valid.
   */
  private guardAgainstLostRing(now: Millis): void {
    this.raiseFloorToClock(now)
    this.leaseGraceEnd = Math.max(this.leaseGraceEnd, now + this.lostRingLeaseMs)
  }

  /**
   * Counts all ballots up to the wall clock as promised. This is repeated at the end of a lease
   * grace period, which makes that period a margin for earlier ballots that ran ahead of the clock.
   */
  private raiseFloorToClock(now: Millis): void {
    this.registers.raiseFloor(this.computeClockBallot(now))
  }

  private startLeaseGrace(durationMs: Millis, now: Millis): void {
    this.phase = 'lease-grace'
    this.persistStatusAt = now + durationMs
    this.outbox.event({ kind: 'lock.resting', left: durationMs })
  }

  private endLeaseGrace(): void {
    this.persistStatusAt = NEVER
    if (this.phase === 'lease-grace') this.outbox.event({ kind: 'lock.resting', left: 0 })
  }

  /**
   * Returns a ballot above all those of earlier rings, provided that wall clocks are not set back.
   */
  private computeClockBallot(now: Millis): number {
    return Math.max(0, Math.floor(this.members.time(now) - YEAR_2020_EPOCH_MS)) * BALLOTS_PER_MS
  }

  /** Empties all registers after a recovery from the loss of a majority. */
  private resetState(resets: number, now: Millis): void {
    this.dropAllRegisters()
    this.leaseGraceEnd = now + MAX_SESSION_TTL_MS
    // An acceptor that survives the recovery knows how far the earlier ballots went.
    const used = Math.max(this.status.ceiling, this.registers.highest)
    const ceiling = Math.max(used, resets * BALLOTS_PER_RESET, this.computeClockBallot(now))
    this.registers = new LockRegisters(ceiling)
    this.status = { ...this.status, resets, hasCompleteState: false, ceiling }
  }

  /**
   * Deletes all registers, in memory and on disk. Ballots up to the highest one still count as
   * promised.
   */
  private dropAllRegisters(): void {
    this.unpersistedValues.clear()
    this.deferredReads.clear()
    for (const name of this.registers.retainedNames())
      this.outbox.persist(REGISTER_KEY_PREFIX + name, null)
    this.registers = new LockRegisters(this.registers.highest)
    this.waiters.forgetHolders()
    this.clearRevokedSessions()
  }

  /** Revocations apply only within one configuration. */
  private clearRevokedSessions(): void {
    for (const { host } of this.sessions.rejectedSessions)
      this.outbox.persist(REVOKED_KEY_PREFIX + host, null)
    this.sessions = new SessionTable(this.members, 0, [])
  }

  /** Persists that this acceptor has the complete state. It starts voting once that is durable. */
  private persistVotingStatus(): void {
    const { since, voters } = assertDefined(this.configuration, 'the configuration of an acceptor')
    assert(voters.includes(this.self), 'only an acceptor prepares to vote')
    this.phase = 'persisting'
    this.status = { ...this.status, configurationEpoch: since, hasCompleteState: true }
    this.raiseCeiling(this.registers.highest)
    this.persist([])
  }

  /** Starts voting. Renewal times are not transferred, so every session counts as renewed now. */
  private startVoting(now: Millis): void {
    assert(this.status.hasCompleteState, 'an acceptor votes only with the complete state')
    this.phase = 'voting'
    this.leaseGraceEnd = 0
    this.endStateTransfer()
    this.sessions = new SessionTable(this.members, now, this.sessions.rejectedSessions)
    const { began = 0, since = 0 } = this.configuration ?? {}
    const names = began < since ? this.registers.retainedNames() : []
    this.inherited = new Set(names.filter((name) => name < FIRST_LOCK_NAME))
  }

  // ---- State transfer between configurations ----

  /**
   * Starts fetching state from the previous acceptors, and from the new ones, which reply once they
   * are voting.
   */
  private startStateTransfer({ since, before, voters }: LockVoters, now: Millis): void {
    const requestAt = Math.max(now, this.startupGraceEnd)
    this.sources.clear()
    for (const host of [...before, ...voters])
      if (host !== this.self)
        this.sources.set(host, { after: '', isVoting: true, done: false, requestAt })
    this.nextTransferAt = requestAt
    // The only voter has reported a completed transfer to the ring, but its disk has no record of
    // that, so the disk is stale.
    if (this.sources.size === 0 && this.status.configurationEpoch < since) this.markDiskStale(now)
  }

  private endStateTransfer(): void {
    this.sources.clear()
    this.nextTransferAt = NEVER
  }

  /** Requests the next page from every source that is due. */
  private requestPages(now: Millis): void {
    this.nextTransferAt = NEVER
    for (const [host, source] of this.sources) {
      if (source.done) continue
      if (now >= source.requestAt) {
        source.requestAt = now + TRANSFER_RETRY_MS
        this.outbox.sendMessage(host, { kind: 'fetchRegisters', after: source.after })
      }
      this.nextTransferAt = Math.min(this.nextTransferAt, source.requestAt)
    }
  }

  /** Sends the page of registers that follows the name `after`. */
  private sendPage(to: HostId, after: string, now: Millis): void {
    assert(!this.hasStaleDisk, 'the state of a stale disk is never transferred')
    const { registers } = this
    const isVoting = this.phase === 'voting'
    if (
      now < this.leaseGraceEnd ||
      (!isVoting && this.configuration?.before.includes(this.self) !== true)
    )
      return
    if (this.leaseGraceEnd > 0) this.raiseFloorToClock(now)
    const names = limitPage(registers.listNames(after, '', MAX_REGISTERS_PER_PAGE))
    this.outbox.sendMessage(to, {
      kind: 'registerPage',
      after,
      isVoting,
      minPromised: registers.highest,
      registers: names.map((name) => ({ name, ...registers.get(name) })),
      hasMore:
        names.length === MAX_REGISTERS_PER_PAGE ||
        (names.at(-1) ?? FIRST_LOCK_NAME) < FIRST_LOCK_NAME,
    })
  }

  /** Merges a page of another acceptor's registers into the local ones. */
  private handlePage(
    from: HostId,
    { after, isVoting, minPromised, registers, hasMore }: LockBodyByKind<'registerPage'>,
  ): void {
    const source = this.sources.get(from)
    if (this.phase !== 'transferring' || source?.done !== false || source.after !== after) return
    // This is a duplicate of the page that is being persisted.
    if (source.requestAt === NEVER) return
    source.requestAt = NEVER
    this.registers.raiseFloor(minPromised)
    for (const register of registers) this.registers.merge(register)
    const page = { after: registers.at(-1)?.name ?? after, isVoting, done: !hasMore }
    const writes = registers.map(({ name }) => createRegisterWrite(name, this.registers.get(name)))
    this.persist(writes, { kind: 'page', from, source, page })
  }

  /** Advances the state transfer once a page is durable. */
  private handlePagePersisted(
    from: HostId,
    source: TransferSource,
    { after, isVoting, done }: TransferPage,
    now: Millis,
  ): void {
    // If the transfer has restarted in the meantime, this page does not count.
    if (this.sources.get(from) === source) {
      source.after = after
      source.requestAt = now
      this.nextTransferAt = now
      source.isVoting &&= isVoting
      source.done = done
      // The source started voting during the transfer and may have newer registers, so fetch them
      // again.
      if (done && !source.isVoting && this.configuration?.before.length === 0)
        this.sources.set(from, { after: '', isVoting: true, done: false, requestAt: now })
    }
    if (this.isTransferComplete()) this.persistVotingStatus()
  }

  /**
   * Whether the state is complete: fetched from one new acceptor that is voting, or from a majority
   * of the previous ones.
   */
  private isTransferComplete(): boolean {
    const before = this.configuration?.before ?? []
    const done = [...this.sources].filter(([, source]) => source.done)
    if (done.some(([, { isVoting }]) => isVoting)) return true
    const previousVoterCount = done.filter(([host]) => before.includes(host)).length
    const localCount = before.includes(this.self) ? 1 : 0
    return before.length > 0 && previousVoterCount + localCount >= majority(before.length)
  }

  // ---- Registers: prepare, accept, wait, read ----

  private handleRequests(from: Requester, requests: readonly LockRequest[], now: Millis): void {
    assert(this.isVoting, 'only a voting acceptor promises or accepts')
    assert(now >= this.startupGraceEnd, 'no promise or acceptance in the startup grace period')
    const replies: Replies = { immediate: [], afterPersist: [], writes: [] }
    for (const request of requests) {
      if (request.kind === 'prepare') this.handlePrepare(from, request, replies, now)
      else if (request.kind === 'accept') this.handleAccept(from.host, request, replies, now)
      else if (request.kind === 'wait') this.handleWait(from.host, request, now)
      else {
        this.waiters.leave(request.name, from.host)
        this.writerQueues.leave(request.name, from.host)
      }
    }
    const { immediate, afterPersist, writes } = replies
    this.outbox.sendReplies(from, immediate)
    if (afterPersist.length > 0)
      this.persist(writes, { kind: 'reply', to: from, replies: afterPersist })
  }

  /**
   * CASPaxos phase 1. Replies with the accepted value, and promises the ballot if it is the highest
   * so far and the lock is available (or the proposer sets `force`). A writer of a value register
   * that arrives during another agent's turn gets a nack, and is queued for a later reply.
   */
  private handlePrepare(
    from: Requester,
    request: LockRequestByKind<'prepare'>,
    replies: Replies,
    now: Millis,
  ): void {
    const { name, ballot, force } = request
    const { promised: highest, promisedTo: last, acceptedBallot, value } = this.registers.get(name)
    if (name < FIRST_LOCK_NAME && !this.writerQueues.tryAcquire(from, request, now)) {
      replies.immediate.push({ kind: 'nack', name, ballot, highestPromised: highest })
      return
    }
    const session = value.holder?.session
    const isHolderRevoked = session !== undefined && this.sessions.isOver(session, now)
    const isAvailable = session === undefined || session.host === from.host || isHolderRevoked
    // Ballot numbers are not unique per proposer, so an equal ballot is promised again only to the
    // same process. A restarted agent may have proposed another value under it before the restart.
    const isRetry =
      ballot === highest && last?.host === from.host && last.generation === from.generation
    const promised = (ballot > highest || isRetry) && (force || isAvailable)
    if (promised) this.registers.promise(name, ballot, from)
    const highestPromised = promised ? ballot : highest
    const reply = {
      kind: 'promise',
      name,
      ballot,
      promised,
      highestPromised,
      acceptedBallot,
      value,
      isHolderRevoked,
    } as const
    if (promised && !this.reserveBallot(ballot)) replies.afterPersist.push(reply)
    else replies.immediate.push(reply)
  }

  /** CASPaxos phase 2. Accepts the value unless a higher ballot has been promised. */
  private handleAccept(
    from: HostId,
    request: LockRequestByKind<'accept'>,
    replies: Replies,
    now: Millis,
  ): void {
    const { name, ballot, value } = request
    const { promised: highestPromised, acceptedBallot } = this.registers.get(name)
    // A repeated `accept` succeeds again, in case the first write failed. It is ignored while a
    // value register's write is still in flight.
    const isRetry = ballot === acceptedBallot
    if (isRetry && this.unpersistedValues.get(name) === ballot) return
    if (ballot < highestPromised && !isRetry) {
      replies.immediate.push({ kind: 'nack', name, ballot, highestPromised })
      return
    }
    if (!isRetry) this.registers.accept(name, ballot, value)
    const hasWaiters = this.waiters.length(name) > 0 || this.writerQueues.completeWrite(name)
    const reply = { kind: 'accepted', name, ballot, hasWaiters } as const
    const isBelowCeiling = this.reserveBallot(ballot + 1)
    if (mustRetain(value)) {
      if (value.kept !== undefined) this.unpersistedValues.set(name, ballot)
      this.inherited.delete(name)
      this.waiters.leave(name, from)
      this.offers.delete(name)
      replies.writes.push(createRegisterWrite(name, this.registers.get(name)))
      replies.afterPersist.push(reply)
      return
    }
    // The deletion need not be durable. If it is lost, the voters ask the last holder for the lock,
    // and it releases the lock again.
    this.scheduleDelete(REGISTER_KEY_PREFIX + name, now)
    if (isBelowCeiling) replies.immediate.push(reply)
    else replies.afterPersist.push(reply)
    this.offerFreeLock(name, now)
  }

  private handleWait(
    from: HostId,
    { name, token, session }: LockRequestByKind<'wait'>,
    now: Millis,
  ): void {
    const hasRoom = this.waiters.join(name, from, now)
    const { value } = this.registers.get(name)
    // The other acceptors have granted the lock again, and this one missed that.
    if (token > value.token) this.offers.delete(name)
    if (value.holder === null && value.token >= token)
      return this.outbox.sendMessage(from, { kind: 'free', locks: [{ name, position: 0 }] })
    if (hasRoom) this.waiters.markWanted(session.host, { name, token })
  }

  private handleRead(read: ReceivedRead): void {
    const { from, request } = read
    const { generation, query, name, knownToken, longPoll } = request
    const { acceptedBallot: ballot, value } = this.registers.get(name)
    const acceptedBallot = this.inherited.has(name) ? 0 : ballot
    // A restart could undo a value that is not durable yet, so the reply must wait.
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

  /**
   * Responds to the deferred reads of values that have become durable.
   *
   * @param writer the writer, if it was sent the acceptance. Its long polls need no reply.
   */
  private handleValuesPersisted(replies: readonly LockReply[], writer: HostId | undefined): void {
    for (const reply of replies) {
      if (reply.kind !== 'accepted' || this.unpersistedValues.get(reply.name) !== reply.ballot)
        continue
      this.unpersistedValues.delete(reply.name)
      if (this.phase !== 'voting') continue
      const readers = this.deferredReads.get(reply.name)
      this.deferredReads.delete(reply.name)
      for (const read of readers?.all() ?? [])
        if (read.from !== writer || !read.request.longPoll) this.handleRead(read)
    }
  }

  /** Handles a failed write of value registers. Their reads stay deferred until the next write. */
  private handleValuesNotPersisted(replies: readonly LockReply[]): void {
    for (const { kind, name, ballot } of replies)
      if (kind === 'accepted' && this.unpersistedValues.get(name) === ballot)
        this.unpersistedValues.set(name, 0)
  }

  /**
   * Notifies the first waiters that a lock is free. They may be dead, so twice as many are notified
   * a little later if the lock is still free.
   */
  private offerFreeLock(name: string, now: Millis, offerCount = INITIAL_OFFER_COUNT): void {
    const first = this.waiters.pickWaitersToNotify(name, offerCount)
    first.forEach((host, position) => {
      this.outbox.sendMessage(host, { kind: 'free', locks: [{ name, position }] })
    })
    this.offers.delete(name)
    if (first.length > 0) this.offers.set(name, { offerCount, retryAt: now + OFFER_RETRY_MS })
  }

  private retryOffers(now: Millis): void {
    for (const [name, { offerCount, retryAt }] of this.offers) {
      if (now < retryAt) return
      this.offerFreeLock(name, now, offerCount * 2)
    }
  }

  // ---- Sessions ----

  /**
   * Acknowledges a renewal. A revoked or superseded session gets no reply, so it expires at its
   * holder too.
   */
  private handleRenew({ session, sentAt }: LockBodyByKind<'renew'>, now: Millis): void {
    const { host } = session
    if (!this.sessions.renew(session, now)) return
    if (this.sessions.clearSupersededRevocation(session, now))
      this.outbox.persist(REVOKED_KEY_PREFIX + host, null)
    const wanted = this.waiters.takeWanted(host)
    this.outbox.sendMessage(
      host,
      { kind: 'renewed', session, sentAt, wantedGrants: wanted },
      'datagram',
    )
  }

  /**
   * Replies with the time left on a lease, or revokes the session if that is requested and the
   * lease has expired.
   */
  private handleLeaseQuery(
    from: HostId,
    { session, revoke }: LockBodyByKind<'leaseQuery'>,
    now: Millis,
  ): void {
    const remainingMs = this.sessions.remainingMs(session, now)
    if (!revoke || remainingMs > 0 || this.sessions.isOver(session, now))
      return this.outbox.sendMessage(from, { kind: 'leaseStatus', session, revoke, remainingMs })
    this.startRevocation(session, from, now)
  }

  /**
   * Stops acknowledging a session's renewals. The revocation takes effect only once it is durable,
   * because an acceptor that forgot it in a restart would renew the session while other agents hold
   * its locks.
   *
   * @param to the requester, which is the session's own host if that host ended the session
   */
  private startRevocation(session: SessionId, to: HostId, now: Millis): void {
    const last = this.sessions.rejectRenewals(session, now)
    this.persist([createRevocationWrite(last)], { kind: 'revoke', session, to })
  }

  /**
   * Called once a revocation is durable, so that other agents may take over the session's locks.
   */
  private completeRevocation(session: SessionId, to: HostId, now: Millis): void {
    this.sessions.markRevoked(session, now)
    this.waiters.forgetHolder(session.host)
    if (to !== session.host)
      return this.outbox.sendMessage(to, {
        kind: 'leaseStatus',
        session,
        revoke: true,
        remainingMs: 0,
      })
    for (const name of this.waiters.names()) {
      const holder = this.registers.get(name).value.holder?.session
      if (
        holder?.host === session.host &&
        !isEarlierSession(session, holder, this.members.time(now))
      )
        this.offerFreeLock(name, now)
    }
  }

  // ---- Inspection ----

  private handleList(
    from: HostId,
    { query, after, prefix, limit }: LockBodyByKind<'list'>,
    now: Millis,
  ): void {
    const start = after < FIRST_LOCK_NAME ? FIRST_LOCK_NAME : after
    // A holder whose lease has expired has lost its locks, even if no other agent has requested
    // them since.
    const hasLiveHolder = ({ holder }: LockValue): boolean =>
      holder !== null && this.sessions.remainingMs(holder.session, now) > 0
    const names = this.registers.listNames(start, prefix, limit, hasLiveHolder)
    const locks = names.flatMap((name): ListedLock[] => {
      const { token, holder } = this.registers.get(name).value
      const waiting = this.listLiveWaiters(name, now).length
      return holder === null ? [] : [{ name, token, holder, waiting }]
    })
    this.outbox.sendMessage(from, { kind: 'listed', query, locks, hasMore: names.length === limit })
  }

  private handleInspect(
    from: HostId,
    { query, name }: LockBodyByKind<'inspect'>,
    now: Millis,
  ): void {
    const { value } = this.registers.get(name)
    const silence = value.holder && this.sessions.timeSinceRenewal(value.holder.session, now)
    const report: VoterLockReport = {
      voter: this.self,
      value,
      silence,
      waiting: this.listLiveWaiters(name, now),
    }
    this.outbox.sendMessage(from, { kind: 'inspected', query, report })
  }

  /**
   * A waiter repeats its request within each TTL of the holder, so one that has not done so for two
   * TTLs is gone.
   */
  private listLiveWaiters(name: string, now: Millis): readonly HostId[] {
    const ttl = this.registers.get(name).value.holder?.session.ttl ?? MAX_SESSION_TTL_MS
    return this.waiters.listHostsSince(name, now - 2 * ttl)
  }

  // ---- Stale disks ----

  /**
   * Stops voting because the disk was rolled back and may lack promises, for example because peers
   * remember a higher write count.
   */
  private markDiskStale(now: Millis): void {
    const configuration = assertDefined(this.configuration, 'the configuration of an acceptor')
    this.writerQueues.clear()
    this.status = {
      ...this.status,
      configurationEpoch: configuration.since,
      hasCompleteState: true,
      hasStaleDisk: true,
    }
    this.persist([])
    this.probe.start(configuration, now)
    this.outbox.event({ kind: 'lock.muted' })
  }

  /** Handles the reply of an agent that is in the same configuration as this one. */
  handleProbeReply(from: HostId): void {
    this.probe.handleReply(from)
    if (
      this.hasStaleDisk &&
      this.configuration !== undefined &&
      this.canResumeVoting(this.configuration)
    )
      this.clearStaleDisk()
  }

  /**
   * Whether the state that the stale disk has lost is irrelevant to this configuration and all
   * later ones.
   */
  private canResumeVoting(configuration: LockVoters): boolean {
    const { since, began, resets, voters, before } = configuration
    if (before.includes(this.self)) return false
    // The sole acceptor after a recovery has no peers to probe. It waits until all leases have
    // expired.
    const isAlone = began === since && voters.every((host) => host === this.self)
    return (isAlone && resets > this.status.resets) || this.probe.cannotHaveVotedIn(configuration)
  }

  private clearStaleDisk(): void {
    this.dropAllRegisters()
    this.probe.reset()
    this.status = { ...this.status, hasStaleDisk: false }
    this.persist([])
  }

  // ---- Persistence ----

  /** Makes the next write put the ceiling above this ballot. */
  private raiseCeiling(ballot: number): void {
    if (ballot >= this.status.ceiling)
      this.status = { ...this.status, ceiling: ballot + CEILING_STEP_BALLOTS }
  }

  /**
   * Raises the ceiling above a ballot with the next write, if necessary.
   * @returns whether the durable ceiling already covers the ballot, so that a promise would survive
   *   a restart
   */
  private reserveBallot(ballot: number): boolean {
    this.raiseCeiling(ballot)
    return ballot < this.persistedStatus.ceiling
  }

  /**
   * Deletes a key with the next write. No reply depends on the deletion, and a separate write would
   * cost an fsync.
   */
  private scheduleDelete(key: string, now: Millis): void {
    this.pendingDeletes.add(key)
    this.deleteAt = Math.min(this.deleteAt, now + DELETE_DELAY_MS)
  }

  private takePendingDeletes(): readonly DiskWrite[] {
    const taken = [...this.pendingDeletes].map((key) => [key, null] as const)
    this.pendingDeletes.clear()
    this.deleteAt = NEVER
    return taken
  }

  /** Writes keys together with the status, which holds the write count and the ceiling. */
  private persist(writes: readonly DiskWrite[], afterPersist?: AfterPersist): void {
    this.status = { ...this.status, writeCount: this.status.writeCount + 1 }
    const { status } = this
    assert(status.ceiling >= this.persistedStatus.ceiling, 'the ballot ceiling on disk never falls')
    for (const [key] of writes) this.pendingDeletes.delete(key)
    const all = [...writes, ...this.takePendingDeletes(), createStatusWrite(status)]
    const since = this.configuration?.since ?? 0
    const pending = {
      configurationEpoch: since,
      status,
      afterPersist,
      remainingKeys: all.length,
      failed: false,
    }
    for (const [key, bytes] of all) this.pending.set(this.outbox.persist(key, bytes), pending)
  }

  /** Handles the success or failure of writing one key. */
  handleWriteResult(ticket: Ticket, ok: boolean, now: Millis): void {
    const pending = this.pending.get(ticket)
    if (pending === undefined) return
    this.pending.delete(ticket)
    pending.failed ||= !ok
    if (--pending.remainingKeys > 0) return
    const { failed, status, configurationEpoch, afterPersist } = pending
    if (failed) {
      if (afterPersist?.kind === 'reply') this.handleValuesNotPersisted(afterPersist.replies)
      // Send no reply, so that the requester retries. Only writes without a requester are retried
      // here.
      if (this.phase === 'persisting') this.persistStatusAt = now + PERSIST_RETRY_MS
      if (afterPersist?.kind === 'page') {
        afterPersist.source.requestAt = now + PERSIST_RETRY_MS
        this.nextTransferAt = Math.min(this.nextTransferAt, afterPersist.source.requestAt)
      }
      return
    }
    if (status.writeCount > this.persistedStatus.writeCount) this.persistedStatus = status
    if (configurationEpoch !== this.configuration?.since) {
      // Requests of the previous configuration get no reply, but reads may be waiting for the
      // values that they wrote.
      if (afterPersist?.kind === 'reply')
        this.handleValuesPersisted(afterPersist.replies, undefined)
      return
    }
    if (
      this.phase === 'persisting' &&
      status.hasCompleteState &&
      status.configurationEpoch === configurationEpoch
    )
      this.startVoting(now)
    if (afterPersist?.kind === 'reply') {
      const isDurable = afterPersist.replies.every(
        ({ ballot }) => ballot < this.persistedStatus.ceiling,
      )
      assert(isDurable, 'a promise is sent only if it survives a restart')
      // Reply to the writer before the readers that wait for its value.
      this.outbox.sendReplies(afterPersist.to, afterPersist.replies)
      this.handleValuesPersisted(afterPersist.replies, afterPersist.to.host)
    } else if (afterPersist?.kind === 'revoke')
      this.completeRevocation(afterPersist.session, afterPersist.to, now)
    else if (afterPersist?.kind === 'page' && this.phase === 'transferring')
      this.handlePagePersisted(afterPersist.from, afterPersist.source, afterPersist.page, now)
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
  promisedTo?: Requester | undefined
  /** The ballot in which the value was accepted. */
  acceptedBallot: number
  value: LockValue
}

/** Maximum number of free lock registers in memory. The least recently used is evicted. */
export const MAX_IDLE_REGISTERS = 4096

/** The registers of one acceptor by name, and an upper bound on the ballots of evicted ones. */
export class LockRegisters {
  /** Value registers and the registers of held locks; bounded by what each member may hold. */
  private readonly retained = new Map<string, Register>()
  /** Registers of free locks, least recently used first; bounded by `MAX_IDLE_REGISTERS`. */
  private readonly idle = new Map<string, Register>()
  /** All ballots up to this one count as promised, for every name. */
  private globalFloor: number
  /** All ballots up to this one count as promised for names that have no register in memory. */
  private evictedFloor: number
  /**
   * The highest ballot promised for any name. A state transfer sends this instead of the free
   * registers.
   */
  highest: number

  /** @param floor the ceiling on disk, above all ballots promised before a restart */
  constructor(floor: number) {
    this.globalFloor = floor
    this.evictedFloor = floor
    this.highest = floor
  }

  get(name: string): Register {
    const found = this.find(name)
    if (found === undefined)
      return { promised: this.evictedFloor, acceptedBallot: 0, value: FREE_LOCK }
    const { promised } = found
    return promised < this.globalFloor
      ? { ...found, promised: this.globalFloor, promisedTo: undefined }
      : { ...found }
  }

  promise(name: string, ballot: number, to: Requester): void {
    assert(ballot >= this.promisedBallot(name), 'a promise never falls')
    this.highest = Math.max(this.highest, ballot)
    const found = this.find(name)
    if (found === undefined)
      return this.storeIdle(name, {
        promised: ballot,
        promisedTo: to,
        acceptedBallot: 0,
        value: FREE_LOCK,
      })
    found.promised = ballot
    found.promisedTo = to
  }

  /**
   * Accepts a value and promises the next ballot to its proposer, which can then release the lock
   * in one round trip.
   */
  accept(name: string, ballot: number, value: LockValue): void {
    assert(ballot >= this.promisedBallot(name), 'no value is accepted below a promise')
    this.highest = Math.max(this.highest, ballot + 1)
    this.store(name, { promised: ballot + 1, acceptedBallot: ballot, value })
  }

  /**
   * Merges a register from another acceptor or from disk. Keeps the later value and the higher
   * promise, including the promise of an evicted register.
   */
  merge({ name, promised, acceptedBallot, value }: TransferredRegister): void {
    this.highest = Math.max(this.highest, promised)
    const found = this.find(name)
    const later =
      found !== undefined && acceptedBallot <= found.acceptedBallot
        ? found
        : { acceptedBallot, value }
    // The recipient of the promise is dropped, because the other acceptor may have promised that
    // ballot to a different proposer.
    const highestPromised = Math.max(promised, found?.promised ?? this.evictedFloor)
    this.store(name, {
      promised: highestPromised,
      acceptedBallot: later.acceptedBallot,
      value: later.value,
    })
  }

  /**
   * Counts all ballots up to this one as promised, because other acceptors may have promised them.
   */
  raiseFloor(floor: number): void {
    this.globalFloor = Math.max(this.globalFloor, floor)
    this.evictedFloor = Math.max(this.evictedFloor, floor)
    this.highest = Math.max(this.highest, floor)
  }

  retainedNames(): readonly string[] {
    return [...this.retained.keys()]
  }

  /**
   * Returns the first retained names, in order, that sort after `after`, begin with `prefix` and
   * pass the filter.
   */
  listNames(
    after: string,
    prefix: string,
    limit: number,
    isWanted: (value: LockValue) => boolean = () => true,
  ): readonly string[] {
    const first: string[] = []
    for (const [name, { value }] of this.retained) {
      if (name <= after || !name.startsWith(prefix)) continue
      const last = first[limit - 1]
      if ((last !== undefined && name >= last) || !isWanted(value)) continue
      const position = partitionPoint(first, (other) => other < name)
      first.splice(position, 0, name)
      if (first.length > limit) first.pop()
    }
    return first
  }

  private promisedBallot(name: string): number {
    return Math.max(this.globalFloor, this.find(name)?.promised ?? this.evictedFloor)
  }

  private find(name: string): Register | undefined {
    return this.retained.get(name) ?? this.idle.get(name)
  }

  private store(name: string, register: Register): void {
    if (!mustRetain(register.value)) {
      this.retained.delete(name)
      this.storeIdle(name, register)
      return
    }
    this.idle.delete(name)
    this.retained.set(name, register)
  }

  /**
   * Stores the register of a free lock. The oldest may be evicted, because `evictedFloor` then
   * covers its promise.
   */
  private storeIdle(name: string, register: Register): void {
    this.idle.delete(name)
    this.idle.set(name, register)
    if (this.idle.size <= MAX_IDLE_REGISTERS) return
    const [oldest] = this.idle
    if (oldest === undefined) return
    this.idle.delete(oldest[0])
    this.evictedFloor = Math.max(this.evictedFloor, oldest[1].promised)
  }
}

/**
 * Cuts a list of register names to what fits in one message. Value registers sort first and are
 * large.
 */
function limitPage(names: readonly string[]): readonly string[] {
  const valueCount = names.filter((name) => name < FIRST_LOCK_NAME).length
  return valueCount === 0 ? names : names.slice(0, Math.min(valueCount, MAX_VALUES_PER_PAGE))
}

interface Renewal {
  readonly session: SessionId
  readonly renewedAt: Millis
}

/** One acceptor's view of the sessions of all agents, timed by its own clock alone. */
export class SessionTable {
  private readonly members: LockWallClock
  /** When this acceptor started or began to vote. Every session counts as renewed at that time. */
  private readonly since: Millis
  /**
   * The last renewal of each host; bounded by the hosts that renewed within twice the longest TTL.
   */
  private readonly renewals = new Map<HostId, Renewal>()
  /** The last session of each host whose renewals are rejected; bounded by the hosts. */
  private readonly rejected: Map<HostId, SessionId>
  /** Rejected sessions whose revocation is durable and so may be reported; bounded by the hosts. */
  private readonly revoked = new Map<HostId, SessionId>()

  constructor(members: LockWallClock, since: Millis, rejected: readonly SessionId[]) {
    this.members = members
    this.since = since
    this.rejected = new Map(rejected.map((session) => [session.host, session]))
  }

  /**
   * Records a renewal.
   * @returns false if the session was revoked or superseded
   */
  renew(session: SessionId, now: Millis): boolean {
    if (this.isRejected(session, now)) return false
    const previous = this.renewals.get(session.host)
    if (previous !== undefined && this.isBefore(session, previous.session, now)) return false
    if (previous === undefined) this.prune(now)
    this.renewals.set(session.host, { session, renewedAt: now })
    return true
  }

  /**
   * Drops the revocation of an earlier session of the same host. The host has moved on to `session`
   * and ignores replies to the earlier one.
   * @returns whether a revocation was dropped
   */
  clearSupersededRevocation(session: SessionId, now: Millis): boolean {
    const rejected = this.rejected.get(session.host)
    if (rejected === undefined || !this.isBefore(rejected, session, now)) return false
    // Drop it now: a session from a clock that was far ahead would count as the later one once that
    // time is reached.
    this.revoked.delete(session.host)
    return this.rejected.delete(session.host)
  }

  get rejectedSessions(): readonly SessionId[] {
    return [...this.rejected.values()]
  }

  // ANCHOR: left
  /** Returns the time until this acceptor may revoke the session, or 0 if it may do so now. */
  remainingMs(session: SessionId, now: Millis): Millis {
    if (this.isOver(session, now)) return 0
    return Math.max(0, this.lastRenewalAt(session) + session.ttl * (1 + MAX_CLOCK_DRIFT) - now)
  }
  // ANCHOR_END: left

  timeSinceRenewal(session: SessionId, now: Millis): Millis {
    return now - this.lastRenewalAt(session)
  }

  /**
   * Whether this acceptor has revoked the session, or its host has superseded it with a later one.
   */
  isOver(session: SessionId, now: Millis): boolean {
    const revoked = this.revoked.get(session.host)
    if (revoked !== undefined && !this.isBefore(revoked, session, now)) return true
    const renewal = this.renewals.get(session.host)
    return renewal !== undefined && this.isBefore(session, renewal.session, now)
  }

  /**
   * @returns the host's last rejected session, which covers all earlier ones and may be later than
   *   `session`
   */
  rejectRenewals(session: SessionId, now: Millis): SessionId {
    if (!this.isRejected(session, now)) this.rejected.set(session.host, session)
    return this.rejected.get(session.host) ?? session
  }

  markRevoked(session: SessionId, now: Millis): void {
    if (!this.isOver(session, now)) this.revoked.set(session.host, session)
  }

  private isRejected(session: SessionId, now: Millis): boolean {
    const rejected = this.rejected.get(session.host)
    return rejected !== undefined && !this.isBefore(rejected, session, now)
  }

  private isBefore(one: SessionId, other: SessionId, now: Millis): boolean {
    return isEarlierSession(one, other, this.members.time(now))
  }

  private lastRenewalAt(session: SessionId): Millis {
    const renewal = this.renewals.get(session.host)
    return renewal !== undefined && isSameId(renewal.session, session)
      ? Math.max(renewal.renewedAt, this.since)
      : this.since
  }

  /**
   * Drops sessions that have not been renewed for twice their TTL, and so have certainly expired.
   */
  private prune(now: Millis): void {
    for (const [host, { session, renewedAt }] of this.renewals)
      if (now - renewedAt > session.ttl * 2) this.renewals.delete(host)
  }
}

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

interface FreeLockOffer {
  readonly offerCount: number
  readonly retryAt: Millis
}

interface Waiter {
  /** How often the agent was notified that the lock is free since its last request. */
  ignoredOffers: number
  lastRequestAt: Millis
}

/**
 * Maximum number of waiters across all locks. Further waiters are not notified of a free lock, and
 * rely on their own retries.
 */
const MAX_WAITERS = 100_000
/**
 * Number of waiters that are first notified of a free lock. More than one, because the first may be
 * gone; their attempts are staggered.
 */
const INITIAL_OFFER_COUNT = 3
/** A waiter that was notified or skipped this often without a new request is considered gone. */
const MAX_IGNORED_OFFERS = 3
/**
 * Maximum number of wanted locks reported to a holder per renewal. The rest follow with the next
 * renewal.
 */
const MAX_WANTED_PER_RENEWAL = 16
/** Space for the wanted locks in the smallest datagram. */
const MAX_WANTED_BYTES = 380
/** How many holders can have a pending notification that their locks are wanted. */
const MAX_NOTIFIED_HOLDERS = 4096
const GRANT_OVERHEAD_BYTES = 10

/**
 * The agents that wait for each lock, in order of arrival. Kept only in memory: waiters repeat
 * their requests, so a restarted acceptor soon rebuilds the queues.
 */
export class WaitQueues {
  /** Keyed by lock name; bounded by `MAX_WAITERS`. */
  private readonly queues = new Map<string, LinkedQueue<HostId, Waiter>>()
  private count = 0
  /**
   * For each holder, the tokens of its grants that have waiters, by lock name. A dead holder never
   * collects its entry. Evicting one is harmless, because waiters repeat their requests.
   */
  private readonly wanted = new BoundedMap<HostId, Map<string, number>>(MAX_NOTIFIED_HOLDERS)

  /** @returns false if the limit on waiters is reached */
  join(name: string, host: HostId, now: Millis): boolean {
    const queue = this.queues.get(name) ?? new LinkedQueue<HostId, Waiter>()
    const waiter = queue.get(host)
    if (waiter !== undefined) {
      waiter.ignoredOffers = 0
      waiter.lastRequestAt = now
    } else if (this.count === MAX_WAITERS) return false
    else {
      queue.add(host, { ignoredOffers: 0, lastRequestAt: now })
      this.queues.set(name, queue)
      this.count++
    }
    return true
  }

  leave(name: string, host: HostId): void {
    const queue = this.queues.get(name)
    if (queue?.remove(host) !== true) return
    this.count--
    if (queue.size === 0) this.queues.delete(name)
  }

  length(name: string): number {
    return this.queues.get(name)?.size ?? 0
  }

  /** Returns the waiters whose last request was at or after `since`. */
  listHostsSince(name: string, since: Millis): readonly HostId[] {
    const queue = [...(this.queues.get(name) ?? [])]
    return queue.filter(([, { lastRequestAt }]) => lastRequestAt >= since).map(([host]) => host)
  }

  names(): IterableIterator<string> {
    return this.queues.keys()
  }

  /**
   * Picks the waiters to notify of a free lock, in queue order, with those that ignored an earlier
   * offer last. Removes waiters that have ignored too many.
   */
  pickWaitersToNotify(name: string, limit: number): readonly HostId[] {
    const fresh: HostId[] = []
    const ignoring: HostId[] = []
    for (const [host, waiter] of this.queues.get(name) ?? []) {
      if (fresh.length === limit) break
      if (waiter.ignoredOffers >= MAX_IGNORED_OFFERS) this.leave(name, host)
      else (waiter.ignoredOffers++ === 0 ? fresh : ignoring).push(host)
    }
    return [...fresh, ...ignoring].slice(0, limit)
  }

  /** Records that the holder should be notified that this grant has waiters. */
  markWanted(holder: HostId, { name, token }: LockGrant): void {
    const wanted = this.wanted.get(holder) ?? new Map<string, number>()
    this.wanted.set(holder, wanted.set(name, token))
  }

  /** Removes and returns the wanted grants to report in the reply to a holder's renewal. */
  takeWanted(holder: HostId): readonly LockGrant[] {
    const wanted = this.wanted.get(holder)
    if (wanted === undefined) return []
    const grants: LockGrant[] = []
    let remainingBytes = MAX_WANTED_BYTES
    for (const [name, token] of wanted) {
      remainingBytes -= utf8Length(name) + GRANT_OVERHEAD_BYTES
      if (remainingBytes < 0 || grants.length === MAX_WANTED_PER_RENEWAL) break
      grants.push({ name, token })
      wanted.delete(name)
    }
    if (wanted.size === 0) this.wanted.delete(holder)
    return grants
  }

  forgetHolder(holder: HostId): void {
    this.wanted.delete(holder)
  }

  forgetHolders(): void {
    this.wanted.clear()
  }
}

/** How long one writer has a value register to itself. A write takes only a few round trips. */
const WRITER_TURN_MS: Millis = 1000

type QueuedPrepare = readonly [requester: Requester, request: LockRequestByKind<'prepare'>]

interface WriterTurn {
  readonly host: HostId
  until: Millis
  /**
   * The writers waiting for a turn, with their latest request, in order of arrival; bounded by the
   * members.
   */
  readonly queue: Map<HostId, QueuedPrepare>
}

/**
 * Makes the writers of a value register take turns. Concurrent ballots would preempt each other,
 * and on slow links none would ever succeed. A turn ends with the write, or when the writer has
 * nothing to write.
 */
export class WriterQueues {
  /** Keyed by register name; bounded by the value registers. */
  private readonly turns = new Map<string, WriterTurn>()

  get wakeAt(): Millis {
    let at = NEVER
    for (const { until, queue } of this.turns.values()) if (queue.size > 0) at = Math.min(at, until)
    return at
  }

  /** @returns whether the requester now has the turn. If not, it is queued. */
  tryAcquire(requester: Requester, request: LockRequestByKind<'prepare'>, now: Millis): boolean {
    const { host } = requester
    const turn = this.turns.get(request.name)
    const queue = turn?.queue ?? new Map<HostId, QueuedPrepare>()
    if (turn !== undefined && turn.host !== host && now < turn.until && !request.force) {
      queue.set(host, [requester, request])
      return false
    }
    queue.delete(host)
    this.turns.set(request.name, { host, until: now + WRITER_TURN_MS, queue })
    return true
  }

  leave(name: string, host: HostId): void {
    const turn = this.turns.get(name)
    turn?.queue.delete(host)
    if (turn?.host === host) turn.until = 0
    if (turn?.until === 0 && turn.queue.size === 0) this.turns.delete(name)
  }

  /**
   * Clears the queue after a write, because the queued compare-and-sets can no longer match.
   * @returns whether any writer was queued
   */
  completeWrite(name: string): boolean {
    const turn = this.turns.get(name)
    this.turns.delete(name)
    return turn !== undefined && turn.queue.size > 0
  }

  /** Returns the first writer of each queue whose current turn has ended. */
  listDue(now: Millis): readonly QueuedPrepare[] {
    const due: QueuedPrepare[] = []
    for (const { until, queue } of this.turns.values()) {
      const [first] = queue.values()
      if (first !== undefined && now >= until) due.push(first)
    }
    return due
  }

  clear(): void {
    this.turns.clear()
  }
}
