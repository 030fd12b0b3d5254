/**
 * The Paxos learner: fetches the ring records that the voters have chosen.
 *
 * Catching up: if a peer has a later epoch, this node requests the missing records with a
 * `fetchRecords` message. All nodes have the same sequence of records, so any peer will do, and
 * another is tried after a timeout.
 *
 * Deltas: the response holds deltas if the peer still has this node's record, and otherwise the
 * whole current record. This node also requests the whole record if a delta does not apply.
 *
 * Confirmation: a record whose parent digest links it to the current record is stored immediately,
 * because only chosen records are ever sent. Any other record may come from the disk of a different
 * ring. It remains a candidate until a majority of the voters named in it confirm, directly or by
 * gossip, that they have it. This does not protect against forgery: Byzantine faults are out of
 * scope.
 *
 * First record: a node without a record queries the members that have one, highest epoch first, and
 * confirms the result in the same way. Assembling a ring from whichever members happen to respond
 * loses data (scylladb/scylladb issue 6088). A bootstrapping node accepts the record that it voted
 * for from any node.
 *
 * History: a node that is new or was down for long has only the latest record, and requests earlier
 * ones with a `fetchHistory` message. Each is verified by its digest, so any member may send them.
 */
import type { RingDeps } from './ring-deps.js'
import { BoundedMap } from '../../base/bounded-map.js'
import { assert, assertDefined } from '../../base/assert.js'
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { HostId } from '../../gossip/identity.js'
import { RetryTimer, RETRY_SLOWDOWN_FACTOR } from '../../base/timers.js'
import { expandRecordDeltas } from './delta-messages.js'
import type { RingMessageHeader, RingMessageOf } from './message.js'
import type { Peers } from '../peers.js'
import { listsAllBansSince } from '../plan/stages.js'
import { NO_DIGEST, type RecordDigest } from '../record/digest.js'
import { decodeRecord, type EncodedRecord } from '../record/record-codec.js'
import {
  findNamedNode,
  getClusterId,
  isVoter,
  majority,
  findRingMember,
  getRingVoters,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import type { UnconfirmedRecord, UnsupportedLevel } from '../ring-event.js'
import type { RingOutbox } from '../ring-outbox.js'
import type { RingBootstrap } from './bootstrap.js'
import { isHashChain, type RecordLog } from './log.js'
import type { RingAcceptor } from './ring-acceptor.js'

/** Requests without progress after which this node doubts that any peer has the later epoch. */
const MAX_CATCH_UP_ATTEMPTS = 6
/** Requests without progress after which this node also tries peers that report no later epoch. */
const MIN_ATTEMPTS_BEFORE_ANY_PEER = 3
/**
 * Requests for an earlier record before this node assumes that no member still has it. While no
 * member is up, the delay doubles each time, to about two minutes in total.
 */
const MAX_HISTORY_ATTEMPTS = 6
/**
 * Rounds of confirmation requests for a candidate. After that, the voters that are up decide, and a
 * candidate that stays unconfirmed is reported.
 */
const MAX_CONFIRM_ATTEMPTS = 3
/** Limit on candidate records awaiting confirmation. The oldest is dropped first. */
const MAX_CANDIDATES = 4
/**
 * A new node ticks once for each member that it discovers. With more record holders than this, it
 * reconsiders whom to query only when its request has timed out.
 */
const MAX_HOLDERS_SORTED_PER_TICK = 50
/** The most likely reason why a record cannot be decoded. */
export const UPGRADE_REQUIRED_MESSAGE =
  'this version cannot decode the new ring metadata; upgrade murmur on this node'
/** Limit on remembered foreign rings. Further ones are ignored. */
const MAX_FOREIGN_RINGS = 64
/**
 * A foreign ring is forgotten after this long without contact. Gossip reports each of its agents
 * every 30 seconds.
 */
const FOREIGN_RING_TTL_MS: Millis = 100_000
/** Length of the ring ID prefix that gossip carries. */
const GOSSIPED_ID_DIGITS = 16

/** Another ring with the same cluster name. */
export interface ForeignRing {
  /** Prefix of the ring's ID. */
  readonly id: string
  /** Address or host ID of the node that last reported the ring. */
  readonly from: Address
}

/** Progress of fetching newer or earlier records, one response at a time. */
interface FetchState {
  readonly retryTimer: RetryTimer
  lastPeer: HostId | undefined
  /** Requests sent since the last new record arrived. */
  attempts: number
  /** The newest local epoch (the oldest, when fetching history) at the time of the last request. */
  fromEpoch: number
}

/**
 * A received record that does not link to the current one, and so needs confirmation by its voters.
 */
interface CandidateRecord {
  readonly encoded: EncodedRecord
  readonly sender: HostId
  /** The record's voters that have confirmed it by direct message. */
  readonly directConfirmations: Set<HostId>
  attempts: number
}

interface LearnerDeps extends RingDeps {
  readonly log: RecordLog
  readonly bootstrap: RingBootstrap
  readonly acceptor: RingAcceptor
  readonly features: number
}

export class Learner {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  private readonly log: RecordLog
  private readonly bootstrap: RingBootstrap
  private readonly acceptor: RingAcceptor
  private readonly features: number
  private readonly catchUpRandom: Random
  private readonly historyRandom: Random

  /** The highest epoch that any peer has reported. */
  private targetEpoch = 0
  private readonly catchUpFetch: FetchState
  private readonly historyFetch: FetchState
  /** Records awaiting confirmation, by digest. Bounded by `MAX_CANDIDATES`. */
  private readonly candidates = new BoundedMap<RecordDigest, CandidateRecord>(MAX_CANDIDATES)
  private readonly confirmTimer: RetryTimer
  /** Retry timer and round-robin position of the search for a first record. */
  private readonly searchTimer: RetryTimer
  private searchIndex = 0
  /**
   * Other rings with the same cluster name, by ID, with the source and time of the last contact.
   * Bounded by `MAX_FOREIGN_RINGS`.
   */
  private readonly foreignRingsById = new Map<
    string,
    { readonly from: Address; readonly lastContactAt: Millis }
  >()
  /** The last epoch reported as undecodable. */
  private lastUnreadableEpoch = 0
  /** The record with the highest unsupported feature level seen so far, or null. */
  unsupportedRecord: UnsupportedLevel | null = null

  constructor(self: HostId, deps: LearnerDeps, timeout: Millis, random: Random) {
    this.self = self
    this.outbox = deps.outbox
    this.peers = deps.peers
    this.log = deps.log
    this.bootstrap = deps.bootstrap
    this.acceptor = deps.acceptor
    this.features = deps.features
    this.catchUpRandom = random.fork('ask')
    this.historyRandom = random.fork('recall')
    this.catchUpFetch = createFetchState(timeout)
    this.historyFetch = createFetchState(timeout)
    this.confirmTimer = new RetryTimer(timeout)
    this.searchTimer = new RetryTimer(timeout)
  }

  get wakeAt(): Millis {
    const isSearching = this.log.current === undefined && this.bootstrap.votedRecord === null
    const catchUpAt = this.isBehind ? this.catchUpFetch.retryTimer.wakeAt : NEVER
    const next = isSearching ? this.searchTimer.wakeAt : catchUpAt
    const expiries = [...this.foreignRingsById.values()].map(
      (each) => each.lastContactAt + FOREIGN_RING_TTL_MS,
    )
    return Math.min(
      next,
      this.confirmTimer.wakeAt,
      this.historyFetch.retryTimer.wakeAt,
      ...expiries,
    )
  }

  get isBehind(): boolean {
    return this.targetEpoch > this.log.epoch
  }

  /** Whether missing records are expected soon. Until they arrive, a proposal would fail. */
  get isCatchingUp(): boolean {
    return this.isBehind && this.catchUpFetch.attempts <= MAX_CATCH_UP_ATTEMPTS
  }

  get isFetchingHistory(): boolean {
    return this.log.canExtendHistory && this.historyFetch.attempts <= MAX_HISTORY_ATTEMPTS
  }

  get foreignRings(): readonly ForeignRing[] {
    return [...this.foreignRingsById].map(([id, { from }]) => ({ id, from }))
  }

  /** Candidates that too few voters have confirmed within the allowed attempts. */
  get unconfirmedRecords(): readonly UnconfirmedRecord[] {
    return [...this.candidates.values()]
      .filter(isConfirmationOverdue)
      .map((candidate) => this.describeUnconfirmed(candidate))
  }

  /**
   * Records contact with another ring of the same cluster name. Rings are never merged.
   * @returns whether the ring is new
   */
  observeForeignRing(clusterId: string, from: Address, now: Millis): boolean {
    const id = clusterId.slice(0, GOSSIPED_ID_DIGITS)
    const isNew = !this.foreignRingsById.has(id)
    if (id === '' || (isNew && this.foreignRingsById.size >= MAX_FOREIGN_RINGS)) return false
    this.foreignRingsById.set(id, { from, lastContactAt: now })
    return isNew
  }

  /** Forgets foreign rings that have gone silent: they have ended or are unreachable. */
  expireForeignRings(now: Millis): void {
    for (const [id, { lastContactAt }] of this.foreignRingsById)
      // Use the same sum as `wakeAt`. A subtraction could round down, and the deadline would then
      // never pass.
      if (now >= lastContactAt + FOREIGN_RING_TTL_MS) this.foreignRingsById.delete(id)
  }

  observeEpoch(epoch: number, from: HostId, now: Millis): void {
    if (epoch <= this.log.epoch) return
    const isNewTarget = epoch > this.targetEpoch
    this.targetEpoch = Math.max(this.targetEpoch, epoch)
    if (isNewTarget || this.catchUpFetch.retryTimer.isDue(now)) this.requestNewerRecords(from, now)
  }

  /**
   * Handles records from a peer, oldest first. Even an empty response confirms the record named in
   * its header.
   */
  handleRecords(bytes: readonly Uint8Array[], head: RingMessageHeader, now: Millis): void {
    const records = bytes.flatMap((each) => decodeRecord(each) ?? [])
    if (records.length < bytes.length) this.reportUnreadable(head.epoch, UPGRADE_REQUIRED_MESSAGE)
    this.handleDecodedRecords(records, head, now)
  }

  /** Handles records that a peer has sent as deltas. */
  handleRecordDeltas(
    { base, deltas }: RingMessageOf<'recordDeltas'>,
    head: RingMessageHeader,
    now: Millis,
  ): void {
    const baseRecord = this.log.findByDigest(base)
    const records = baseRecord && expandRecordDeltas(baseRecord, deltas)
    this.handleDecodedRecords(records ?? [], head, now)
    if (head.epoch <= this.log.newestEpoch || this.log.current === undefined) return
    if (baseRecord !== undefined && records === undefined) {
      // No record has this digest, so the peer responds with its whole current record.
      const { epoch } = this.log
      this.outbox.send(head.sender, { kind: 'fetchRecords', epoch, digest: NO_DIGEST })
    } else this.observeEpoch(head.epoch, head.sender, now)
  }

  private handleDecodedRecords(
    records: readonly EncodedRecord[],
    head: RingMessageHeader,
    now: Millis,
  ): void {
    const newest = records.at(-1)
    const candidate = this.candidates.get(head.digest)
    if (candidate !== undefined && isVoter(candidate.encoded.record, head.sender))
      candidate.directConfirmations.add(head.sender)
    if (newest !== undefined && this.isOfOurRing(newest)) {
      if (this.extendsLog(records)) this.learnRecords(records, head.sender)
      else if (this.log.isNewer(newest)) this.addCandidate(records, newest, head.sender, now)
    }
    this.learnConfirmedCandidate()
  }

  /** Reports a chosen record that cannot be decoded, once per epoch. */
  reportUnreadable(epoch: number, reason: string): void {
    if (epoch === this.lastUnreadableEpoch) return
    this.lastUnreadableEpoch = epoch
    this.outbox.emit({ kind: 'ring.unreadable', epoch, reason })
  }

  /** Persists records that are known to be chosen. */
  learnRecords(records: readonly EncodedRecord[], from: HostId): void {
    const newest = records.at(-1)?.record
    if (newest !== undefined && newest.features > this.features)
      return this.reportUnsupportedLevel(newest)
    if (newest !== undefined && !this.isNamedIn(newest)) this.disableIfFormerMember(records, newest)
    const conflict = this.log.append(records)
    if (conflict !== undefined) this.outbox.emit({ kind: 'ring.conflict', ...conflict, by: from })
  }

  private isNamedIn(record: RingRecord): boolean {
    return findNamedNode(record, this.self) !== undefined
  }

  /**
   * Permanently stops a former member from voting and rejoining. Records eventually drop nodes that
   * left long ago, but such a node's own disk still has a record that names it. The decision is
   * persisted before the newer record.
   */
  private disableIfFormerMember(records: readonly EncodedRecord[], newest: RingRecord): void {
    const { current } = this.log
    const knownRecords = [...(current === undefined ? [] : [current]), ...records]
    // A delayed response may contain records from before this node joined.
    const last = knownRecords
      .map(({ record }) => record)
      .filter((record) => record.epoch < newest.epoch && this.isNamedIn(record))
      .sort((a, b) => a.epoch - b.epoch)
      .at(-1)
    if (last === undefined) return
    // A node that has left the ring without a ban is one whose join the voters have postponed.
    const wasJoining = findRingMember(last, this.self)?.state === 'joining'
    if (wasJoining && listsAllBansSince(newest, last.epoch)) return
    const reason =
      'this node was decommissioned or removed long ago, and its host ID cannot rejoin the ring'
    this.acceptor.stopVotingPermanently(reason)
    this.outbox.emit({ kind: 'ring.refused', wish: 'join', reason, steps: [{ do: 'join' }] })
  }

  handleHistory(bytes: readonly Uint8Array[]): void {
    const added = this.log.prepend(bytes.flatMap((each) => decodeRecord(each) ?? []))
    if (added > 0) this.reportHistoryFetched(added)
    else if (this.historyFetch.retryTimer.wakeAt !== NEVER) this.historyFetch.retryTimer.wakeAt = 0
  }

  /** Repeats confirmation requests when due, and learns a candidate that has been confirmed. */
  confirmCandidates(now: Millis): void {
    if (this.confirmTimer.isDue(now)) this.retryConfirmations(now)
    this.learnConfirmedCandidate()
  }

  /** For a node without a record: queries the next peer whose record is not a candidate yet. */
  searchForRing(now: Millis): void {
    const isWaiting = this.searchTimer.wakeAt !== NEVER && !this.searchTimer.isDue(now)
    if (isWaiting && this.peers.recordHolderCount > MAX_HOLDERS_SORTED_PER_TICK) return
    const found = this.isRingUnambiguous ? this.listRecordHolders() : []
    const unseen = found.filter(({ digest }) => !this.candidates.has(digest))
    if (unseen.length === 0) return this.searchTimer.stop()
    if (isWaiting) return
    this.searchTimer.restart(now)
    const next = unseen[this.searchIndex++ % unseen.length]
    if (next !== undefined)
      this.outbox.send(next.hostId, { kind: 'fetchRecords', epoch: 0, digest: NO_DIGEST })
  }

  /**
   * If this node is behind and the last request has timed out, tries another peer that reports a
   * later epoch.
   */
  catchUp(now: Millis): void {
    const { catchUpFetch, log, peers } = this
    if (!this.isBehind) {
      catchUpFetch.attempts = 0
      return
    }
    // A response holds at most `MAX_RESPONSE_RECORDS` records, so after progress the rest is
    // requested immediately.
    const madeProgress = log.epoch > catchUpFetch.fromEpoch && !log.isWriting
    if (!madeProgress && !catchUpFetch.retryTimer.isDue(now)) return
    const ahead: HostId[] = []
    for (const { hostId, ring } of peers.all())
      if ((ring?.epoch ?? 0) > log.epoch && peers.isPresent(hostId)) ahead.push(hostId)
    // No peer that is up reports the later epoch any more.
    if (ahead.length === 0 && !this.isCatchingUp) this.targetEpoch = log.epoch
    const sources = madeProgress ? ahead : this.listRetrySources(ahead)
    const next =
      pickOtherPeer(sources, catchUpFetch.lastPeer, this.catchUpRandom) ?? catchUpFetch.lastPeer
    if (next === undefined) this.scheduleCatchUpRetry(now)
    else this.requestNewerRecords(next, now)
  }

  /**
   * In a large ring, the collector may be the only peer that gossips the later epoch, and this node
   * may be unable to reach it. Its own record need not show that the ring is large by now. So once
   * requests have failed, every second one goes to a peer that does not report the epoch.
   *
   * @param ahead the peers that are up and report a later epoch
   */
  private listRetrySources(ahead: readonly HostId[]): readonly HostId[] {
    const { attempts, lastPeer = '' } = this.catchUpFetch
    const reporting = new Set(ahead)
    if (attempts < MIN_ATTEMPTS_BEFORE_ANY_PEER || !reporting.has(lastPeer)) return ahead
    const others = this.listPresentRingPeers().filter((hostId) => !reporting.has(hostId))
    return others.length > 0 ? others : ahead
  }

  /** Requests the records before the oldest local one, while the history limits allow. */
  fetchHistory(now: Millis): void {
    const { historyFetch, log } = this
    const oldest = log.oldest?.record.epoch ?? 0
    if (oldest !== historyFetch.fromEpoch) {
      historyFetch.fromEpoch = oldest
      historyFetch.attempts = 0
      historyFetch.retryTimer.wakeAt = now
    }
    if (!this.isFetchingHistory) return historyFetch.retryTimer.stop()
    if (!historyFetch.retryTimer.isDue(now)) return
    if (historyFetch.attempts++ === MAX_HISTORY_ATTEMPTS) {
      historyFetch.retryTimer.stop()
      return this.reportHistoryFetched(0)
    }
    historyFetch.lastPeer = pickOtherPeer(
      this.listPresentRingPeers(),
      historyFetch.lastPeer,
      this.historyRandom,
    )
    historyFetch.retryTimer.restart(
      now,
      historyFetch.lastPeer === undefined ? 1 << historyFetch.attempts : 1,
    )
    if (historyFetch.lastPeer !== undefined)
      this.outbox.send(historyFetch.lastPeer, { kind: 'fetchHistory', epoch: oldest - 1 })
  }

  private requestNewerRecords(peer: HostId, now: Millis): void {
    const { catchUpFetch } = this
    const { epoch, digest } = this.log
    catchUpFetch.lastPeer = peer
    catchUpFetch.attempts = epoch > catchUpFetch.fromEpoch ? 1 : catchUpFetch.attempts + 1
    catchUpFetch.fromEpoch = epoch
    this.scheduleCatchUpRetry(now)
    this.outbox.send(peer, { kind: 'fetchRecords', epoch, digest })
  }

  /**
   * After `MAX_CATCH_UP_ATTEMPTS` failed attempts the reported epoch is doubtful, so retries slow
   * down.
   */
  private scheduleCatchUpRetry(now: Millis): void {
    this.catchUpFetch.retryTimer.restart(
      now,
      this.catchUpFetch.attempts <= MAX_CATCH_UP_ATTEMPTS ? 1 : RETRY_SLOWDOWN_FACTOR,
    )
  }

  private listPresentRingPeers(): HostId[] {
    const { peers, log } = this
    const present: HostId[] = []
    for (const { hostId, ring } of peers.all())
      if (ring?.clusterId === log.clusterId && peers.isPresent(hostId) && hostId !== this.self)
        present.push(hostId)
    return present
  }

  private reportHistoryFetched(records: number): void {
    const oldest = this.log.oldest?.record.epoch ?? 0
    this.outbox.emit({ kind: 'ring.recalled', oldest, records })
  }

  /** Whether at most one ring is reachable. If there are several, an operator must choose. */
  private get isRingUnambiguous(): boolean {
    // The local peers may have joined a ring that was foreign before, so count its ID only once.
    const localRingIds = this.listRecordHolders().map(({ clusterId }) =>
      clusterId.slice(0, GOSSIPED_ID_DIGITS),
    )
    return new Set([...localRingIds, ...this.foreignRingsById.keys()]).size <= 1
  }

  /** Returns the peers that are up and have a record, highest epoch first. */
  private listRecordHolders() {
    return [...this.peers.listRecordHolders()]
      .flatMap(({ hostId, ring }) =>
        ring === undefined || !this.peers.isPresent(hostId) ? [] : [{ ...ring, hostId }],
      )
      .sort((a, b) => b.epoch - a.epoch || (a.hostId < b.hostId ? -1 : 1))
  }

  /**
   * Whether a record belongs to this node's ring, or to the ring that it voted to bootstrap. True
   * for any record if there is neither.
   */
  private isOfOurRing({ record, digest }: EncodedRecord): boolean {
    const { log, bootstrap } = this
    const localRingId = log.current === undefined ? bootstrap.votedRecord?.digest : log.clusterId
    return localRingId === undefined || getClusterId(record, digest) === localRingId
  }

  private extendsLog(records: readonly EncodedRecord[]): boolean {
    const { votedRecord } = this.bootstrap
    const { log } = this
    if (log.current === undefined && !log.isWriting)
      return (
        votedRecord !== null && records[0]?.digest === votedRecord.digest && isHashChain(records)
      )
    return log.isContinuedBy(records)
  }

  /**
   * Reports a record whose feature level this version does not support. The node stays at its
   * current record.
   */
  private reportUnsupportedLevel({ epoch, features }: RingRecord): void {
    if (features <= (this.unsupportedRecord?.features ?? 0)) return
    this.unsupportedRecord = { epoch, features, understood: this.features }
    this.outbox.emit({ kind: 'ring.outgrown', ...this.unsupportedRecord })
  }

  private addCandidate(
    records: readonly EncodedRecord[],
    newest: EncodedRecord,
    from: HostId,
    now: Millis,
  ): void {
    const conflict = this.log.findConflict(records)
    if (conflict !== undefined)
      return this.outbox.emit({ kind: 'ring.conflict', ...conflict, by: from })
    if (this.candidates.has(newest.digest)) return
    const candidate = {
      encoded: newest,
      sender: from,
      directConfirmations: new Set<HostId>(),
      attempts: 0,
    }
    this.candidates.set(newest.digest, candidate)
    this.requestConfirmations(candidate)
    this.confirmTimer.ensureScheduled(now)
  }

  private retryConfirmations(now: Millis): void {
    // Drop overdue candidates that no peer advertises: the sender may have been replaced. If it
    // returns, it sends the record again.
    const advertised = new Set(this.listRecordHolders().map(({ digest }) => digest))
    for (const [digest, candidate] of this.candidates)
      if (isConfirmationOverdue(candidate) && !advertised.has(digest))
        this.candidates.delete(digest)
    const candidates = [...this.candidates.values()]
    if (candidates.length === 0) this.confirmTimer.stop()
    else
      this.confirmTimer.restart(
        now,
        candidates.every(isConfirmationOverdue) ? RETRY_SLOWDOWN_FACTOR : 1,
      )
    for (const candidate of candidates) {
      this.requestConfirmations(candidate)
      if (candidate.attempts === MAX_CONFIRM_ATTEMPTS + 1)
        this.outbox.emit({ kind: 'ring.doubted', ...this.describeUnconfirmed(candidate) })
    }
  }

  private requestConfirmations(candidate: CandidateRecord): void {
    candidate.attempts++
    const { digest, record } = candidate.encoded
    for (const voter of this.listOtherVoters(candidate)) {
      if (this.isConfirmedBy(candidate, voter)) continue
      const body = { kind: 'fetchRecords', epoch: record.epoch, digest } as const
      this.outbox.send(voter.hostId, body, voter.address)
    }
  }

  private learnConfirmedCandidate(): void {
    // Since a candidate arrived, this node may have voted to bootstrap another ring, or joined one.
    for (const [digest, { encoded }] of this.candidates)
      if (!this.isOfOurRing(encoded)) this.candidates.delete(digest)
    const found = this.findConfirmedRecord()
    if (found === undefined) return
    this.assertChosen(found)
    if (this.log.current === undefined && this.bootstrap.votedRecord === null) {
      if (!this.isRingUnambiguous) return
      this.stopVotingIfAlreadyMember(found)
    }
    this.learnRecords([found], this.self)
    for (const [digest, { encoded }] of this.candidates)
      if (encoded.record.epoch <= found.record.epoch) this.candidates.delete(digest)
    if (this.candidates.size === 0) this.confirmTimer.stop()
  }

  /** Asserts what makes it safe to learn a record that does not follow from the current one. */
  private assertChosen(encoded: EncodedRecord): void {
    const candidate = assertDefined(
      this.candidates.get(encoded.digest),
      'the offer of a confirmed record',
    )
    const voters = getRingVoters(encoded.record)
    const confirming = voters.filter(
      (it) => it.hostId === this.self || this.isConfirmedBy(candidate, it),
    )
    assert(
      confirming.length >= majority(voters.length),
      'a quorum of its voters backs a learned record',
    )
    assert(this.isOfOurRing(encoded), 'a learner never switches to another ring')
  }

  /**
   * Stops voting if this node has no record but is a member in the fetched one. It must have had a
   * record before, so its disk is stale or was wiped.
   */
  private stopVotingIfAlreadyMember({ record }: EncodedRecord): void {
    if (findRingMember(record, this.self) === undefined) return
    this.acceptor.stopVotingPermanently(
      `stale disk: this node is a ring member at epoch ${record.epoch}, but its disk has no ring ` +
        'metadata; replace the node',
    )
  }

  /** Returns the latest confirmed candidate, unless a later candidate may still be confirmed. */
  private findConfirmedRecord(): EncodedRecord | undefined {
    const latest = [...this.candidates.values()]
    latest.sort((a, b) => b.encoded.record.epoch - a.encoded.record.epoch)
    for (const candidate of latest) {
      if (this.isConfirmed(candidate)) return candidate.encoded
      if (!isConfirmationOverdue(candidate)) return undefined
    }
    return undefined
  }

  /**
   * Whether a majority of the candidate's voters has confirmed it. This node counts as a voter only
   * if confirmation is overdue, one vote is missing, and all other voters that are up have
   * confirmed.
   */
  private isConfirmed(candidate: CandidateRecord): boolean {
    const needed = majority(getRingVoters(candidate.encoded.record).length)
    const confirming = this.listConfirmingVoters(candidate).length
    if (confirming >= needed) return true
    if (!isConfirmationOverdue(candidate) || !isVoter(candidate.encoded.record, this.self))
      return false
    const present = this.listOtherVoters(candidate).filter(({ hostId }) =>
      this.peers.isPresent(hostId),
    )
    return (
      confirming + 1 >= needed && present.every((voter) => this.isConfirmedBy(candidate, voter))
    )
  }

  private listOtherVoters({ encoded }: CandidateRecord): RecordMember[] {
    return getRingVoters(encoded.record).filter(({ hostId }) => hostId !== this.self)
  }

  private listConfirmingVoters(candidate: CandidateRecord): RecordMember[] {
    return this.listOtherVoters(candidate).filter((voter) => this.isConfirmedBy(candidate, voter))
  }

  private isConfirmedBy(
    { encoded, directConfirmations }: CandidateRecord,
    { hostId }: RecordMember,
  ): boolean {
    if (directConfirmations.has(hostId)) return true
    const gossipedDigest = this.peers.get(hostId)?.ring?.digest
    return gossipedDigest === encoded.digest && this.peers.isPresent(hostId)
  }

  private describeUnconfirmed(candidate: CandidateRecord): UnconfirmedRecord {
    const { record, digest } = candidate.encoded
    const confirmed = this.listConfirmingVoters(candidate).length
    const needed = majority(getRingVoters(record).length)
    return { epoch: record.epoch, digest, by: candidate.sender, confirmed, needed }
  }
}

function createFetchState(timeout: Millis): FetchState {
  return { retryTimer: new RetryTimer(timeout), lastPeer: undefined, attempts: 0, fromEpoch: 0 }
}

/** Whether the voters have had enough time to confirm a candidate. */
function isConfirmationOverdue({ attempts }: CandidateRecord): boolean {
  return attempts > MAX_CONFIRM_ATTEMPTS
}

/** Picks a random peer, avoiding the one tried last if possible. */
function pickOtherPeer(
  peers: readonly HostId[],
  lastPeer: HostId | undefined,
  random: Random,
): HostId | undefined {
  const others = peers.filter((hostId) => hostId !== lastPeer).sort()
  return others.length > 0 ? random.pick(others) : peers[0]
}
