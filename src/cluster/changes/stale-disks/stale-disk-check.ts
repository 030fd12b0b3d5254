/**
 * Detects that this node's disk is stale: it was rolled back, and so has lost promises. Members
 * remember the highest epoch and vote count that they have seen from each voter
 * (`high-water-marks.ts`). A restarted node queries them before it votes or serves rows, and any
 * member that has seen it further ahead sends a notice, which stops its acceptor permanently.
 */
import { type Millis, NEVER } from '../../../base/machine.ts'
import { getBackoffFactor, RetryTimer } from '../../../base/timers.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { LocalHealth } from '../../../gossip/probes/local-health.ts'
import type { EncodedRecord } from '../../record/record-codec.ts'
import {
  findRingMember,
  getRingVoters,
  majority,
  type RecordMember,
  type RingRecord,
} from '../../record/record.ts'
import type { RingAcceptor } from '../paxos/ring-acceptor.ts'
import type { Peers } from '../state/peers.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import type { RestoredRing } from '../wire/durable-ring.ts'
import { hasDatacenterMajority, listDatacenterPeers } from './datacenter-check.ts'
import type { PersistedProgress } from './high-water-marks.ts'

/** Once a majority has replied, the other voters that are up have this many rounds to do so too. */
const MAX_STALE_CHECK_ROUNDS = 3
/**
 * A node turns to its datacenter after one timeout, and one more for this many members. After a power
 * cut, the voters then have time to reply to all of them before every member queries every other.
 */
const MEMBERS_PER_EXTRA_TIMEOUT = 16
const MAX_EXTRA_TIMEOUTS = 32
/** The members of a datacenter have this many rounds in which to report a stale disk. */
const DATACENTER_REPLY_ROUNDS = 2

/**
 * A stale-disk check is `answered` once enough members have replied, and `caught-up` once this node
 * has also had the latest known record on disk. It never goes back.
 */
type StaleCheckStage = 'waiting' | 'answered' | 'caught-up'

interface StaleDiskCheckDeps {
  readonly outbox: RingOutbox
  readonly peers: Peers
  readonly acceptor: RingAcceptor
  readonly localHealth: Pick<LocalHealth, 'multiplier'>
}

export class StaleDiskCheck {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  private readonly acceptor: RingAcceptor
  private readonly localHealth: StaleDiskCheckDeps['localHealth']

  private readonly voterTimer: RetryTimer
  /** The members that have answered the stale-disk check since startup. */
  private readonly responders = new Set<HostId>()
  private readonly timeout: Millis
  private voterRounds = 0
  /** The value of `voterRounds` when a majority had replied. */
  private majorityRound: number | undefined
  private firstTickAt: Millis = NEVER
  private lastTickAt: Millis = NEVER
  /** The stale-disk check among the ring voters. */
  private voterCheck: StaleCheckStage
  /** The check among the members of this datacenter; see `datacenter-check.ts`. */
  private datacenterCheck: StaleCheckStage = 'waiting'
  /** That check has its own rounds, because it may begin when those of the voters are long. */
  private readonly datacenterTimer: RetryTimer
  private datacenterRounds = 0
  private lastDatacenterTimeoutAt: Millis = 0

  constructor(
    self: HostId,
    deps: StaleDiskCheckDeps,
    timeout: Millis,
    { record }: Pick<RestoredRing, 'record'>,
  ) {
    this.self = self
    this.timeout = timeout
    this.outbox = deps.outbox
    this.peers = deps.peers
    this.acceptor = deps.acceptor
    this.localHealth = deps.localHealth
    // A node that never had a record cannot have lost a vote.
    this.voterCheck = record === null ? 'answered' : 'waiting'
    this.voterTimer = new RetryTimer(timeout, this.isDone ? NEVER : 0)
    this.datacenterTimer = new RetryTimer(timeout, this.voterTimer.wakeAt)
  }

  /** Whether enough voters have answered the stale-disk check at startup. */
  get isDone(): boolean {
    return this.voterCheck !== 'waiting'
  }

  /** Whether this node has had the latest known record on disk at some point since that check. */
  get hasCaughtUp(): boolean {
    return this.voterCheck === 'caught-up'
  }

  /** Like `hasCaughtUp`, but since the check in this datacenter. */
  get hasCaughtUpInDatacenter(): boolean {
    return this.datacenterCheck === 'caught-up'
  }

  /** Whether this node has run long enough to have heard from the voters that it can reach. */
  get hasWaitedForVoters(): boolean {
    return this.isDone || this.voterRounds > MAX_STALE_CHECK_ROUNDS
  }

  get wakeAt(): Millis {
    return Math.min(this.voterTimer.wakeAt, this.datacenterTimer.wakeAt)
  }

  /**
   * Stops voting if a peer has seen this node at a later epoch or higher vote count than its disk
   * has.
   */
  handleNotice(seenByPeer: PersistedProgress, localEpoch: number): void {
    const { persistedVoteCount } = this.acceptor
    if (seenByPeer.epoch <= localEpoch && seenByPeer.voteCount <= persistedVoteCount) return
    this.acceptor.stopVotingPermanently(
      `stale disk: peers have seen this node at epoch ${seenByPeer.epoch} with ${seenByPeer.voteCount} votes, ` +
        `but its disk has epoch ${localEpoch} and ${persistedVoteCount} votes; replace the node`,
    )
  }

  /**
   * Counts a voter's reply. The voter would also have sent a `stale` message if it had seen this
   * node further ahead.
   */
  handleReply(from: HostId): void {
    if (!this.isDone) this.responders.add(from)
  }

  /** Notes that this node knows of no record later than the one on its disk. */
  handleLatestRecordOnDisk(): void {
    if (this.voterCheck === 'answered') this.voterCheck = 'caught-up'
    if (this.datacenterCheck === 'answered') this.datacenterCheck = 'caught-up'
  }

  /**
   * After startup, queries the other voters until a majority (including this node) has replied.
   * Waits up to `MAX_STALE_CHECK_ROUNDS` rounds for the remaining voters that are up. Without such a
   * majority, it also queries the members of its datacenter. Later rounds last longer and longer,
   * but a member that comes up is queried at once.
   */
  tick({ record, digest }: EncodedRecord, now: Millis): void {
    if (this.isDone) return
    const { peers } = this
    this.firstTickAt = Math.min(this.firstTickAt, now)
    const others = getRingVoters(record).filter(({ hostId }) => hostId !== this.self)
    const silent = others.filter(({ hostId }) => !this.responders.has(hostId))
    const enough = others.length - silent.length + 1 >= majority(others.length + 1)
    const isAwaited = silent.some(({ hostId }) => peers.isPresent(hostId))
    if (enough && this.majorityRound === undefined) {
      this.majorityRound = this.voterRounds
      this.voterTimer.restart(now, this.computeRoundFactor(0))
    }
    const roundsWithMajority = this.voterRounds - (this.majorityRound ?? this.voterRounds)
    if (enough && (!isAwaited || roundsWithMajority >= MAX_STALE_CHECK_ROUNDS)) {
      this.voterCheck = 'answered'
      this.voterTimer.stop()
      this.datacenterTimer.stop()
      return
    }
    const isNewRound = this.voterTimer.isDue(now)
    if (isNewRound) {
      const lateRounds = Math.max(0, this.voterRounds++ - MAX_STALE_CHECK_ROUNDS)
      this.voterTimer.restart(now, this.computeRoundFactor(enough ? 0 : lateRounds))
    }
    const listDue = (members: readonly RecordMember[], isRound: boolean): RecordMember[] =>
      members.filter(({ hostId }) => isRound || peers.hasComeUpSince(hostId, this.lastTickAt))
    const isDatacenterRound = this.datacenterTimer.isDue(now)
    if (isDatacenterRound) this.beginDatacenterRound(record, now)
    const silentLocalPeers = enough ? [] : this.advanceDatacenterCheck(record)
    const due = [...listDue(silent, isNewRound), ...listDue(silentLocalPeers, isDatacenterRound)]
    const body = { kind: 'fetchRecords', epoch: record.epoch, digest } as const
    for (const member of new Set(due))
      this.outbox.send(member.hostId, body, peers.getLastKnownAddress(member))
    this.lastTickAt = now
  }

  /** A node that is slow itself waits longer, because its peers' replies may only be queued. */
  private computeRoundFactor(lateRounds: number): number {
    return Math.max(getBackoffFactor(lateRounds), this.localHealth.multiplier)
  }

  /** Until the check in this datacenter is needed, only schedules the next look at that. */
  private beginDatacenterRound(record: RingRecord, now: Millis): void {
    if (this.datacenterRounds > 0 || this.needsDatacenterCheck(record, now)) this.datacenterRounds++
    const lateRounds = Math.max(0, this.datacenterRounds - MAX_STALE_CHECK_ROUNDS)
    const factor = this.datacenterRounds > 0 ? this.computeRoundFactor(lateRounds) : 1
    this.datacenterTimer.restart(now, factor)
    this.lastDatacenterTimeoutAt = now
  }

  /**
   * The extra timeouts are skipped if waiting is unlikely to help: a majority needs voters of other
   * datacenters that are not up, while most of this one is up and no more of it is coming up.
   */
  private needsDatacenterCheck(record: RingRecord, now: Millis): boolean {
    const { peers, self } = this
    if (now === this.firstTickAt) return false
    const localPeers = listDatacenterPeers(record, self)
    const extraTimeouts = Math.floor(localPeers.length / MEMBERS_PER_EXTRA_TIMEOUT)
    const wait = (1 + Math.min(extraTimeouts, MAX_EXTRA_TIMEOUTS)) * this.timeout
    if (now >= this.firstTickAt + wait) return true
    const dc = findRingMember(record, self)?.dc
    const voters = getRingVoters(record)
    const expected = voters.filter((voter) => voter.dc === dc || peers.isPresent(voter.hostId))
    return (
      expected.length < majority(voters.length) &&
      hasDatacenterMajority(record, self, (hostId) => peers.isPresent(hostId)) &&
      !localPeers.some(({ hostId }) => peers.hasComeUpSince(hostId, this.lastDatacenterTimeoutAt))
    )
  }

  /** @returns the members of this datacenter that are up and whose replies are awaited */
  private advanceDatacenterCheck(record: RingRecord): RecordMember[] {
    if (this.datacenterRounds === 0) return []
    const hasReplied = (hostId: HostId): boolean => this.responders.has(hostId)
    if (
      this.datacenterCheck === 'waiting' &&
      this.datacenterRounds > DATACENTER_REPLY_ROUNDS &&
      hasDatacenterMajority(record, this.self, hasReplied)
    )
      this.datacenterCheck = 'answered'
    return listDatacenterPeers(record, this.self).filter(
      ({ hostId }) => !hasReplied(hostId) && this.peers.isPresent(hostId),
    )
  }
}
