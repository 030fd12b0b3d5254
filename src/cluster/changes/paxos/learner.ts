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
 * because only chosen records are ever sent. Any other record must first be confirmed by its voters
 * (`candidate-records.ts`).
 *
 * First record: a node without a record queries the members that have one, highest epoch first, and
 * confirms the result in the same way. Assembling a ring from whichever members happen to respond
 * loses data (scylladb/scylladb issue 6088). A bootstrapping node accepts the record that it voted
 * for from any node.
 */
import { assert, at } from '../../../base/assert.ts'
import { NEVER, type Millis } from '../../../base/machine.ts'
import type { Random } from '../../../base/random.ts'
import { getBackoffFactor, RetryTimer, RETRY_SLOWDOWN_FACTOR } from '../../../base/timers.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { Peers } from '../state/peers.ts'
import { listsAllBansSince } from '../../plan/move-effects.ts'
import { NO_DIGEST, type RecordDigest } from '../../record/digest.ts'
import { decodeRecord, type EncodedRecord } from '../../record/record-codec.ts'
import {
  findNamedNode,
  getClusterId,
  findRingMember,
  type RingRecord,
} from '../../record/record.ts'
import type { UnsupportedLevel } from '../../ring-event.ts'
import type { RingOutbox } from '../state/ring-outbox.ts'
import type { RingBootstrap } from './bootstrap.ts'
import { CandidateRecords } from './candidate-records.ts'
import { expandRecordDeltas } from './delta-messages.ts'
import { ForeignRings } from './foreign-rings.ts'
import { HistoryFetcher } from './history-fetcher.ts'
import { isHashChain, type RecordLog } from '../state/log.ts'
import type { RingMessageHeader, RingMessageOf } from '../wire/message.ts'
import { listPresentRingPeers, listRecordHolders, pickOtherPeer } from './record-sources.ts'
import type { RingAcceptor } from './ring-acceptor.ts'
import type { RingDeps } from '../state/ring-deps.ts'

/** Requests without progress after which this node doubts that any peer has the later epoch. */
const MAX_CATCH_UP_ATTEMPTS = 6
/** Requests without progress after which this node also tries peers that report no later epoch. */
const MIN_ATTEMPTS_BEFORE_ANY_PEER = 3
/**
 * A new node ticks once for each member that it discovers. With more record holders than this, it
 * reconsiders whom to query only when its request has timed out.
 */
const MAX_HOLDERS_SORTED_PER_TICK = 50
/** The most likely reason why a record cannot be decoded. */
export const UPGRADE_REQUIRED_MESSAGE =
  'this version cannot decode the new ring metadata; upgrade murmur on this node'

/** Progress of fetching newer records, one response at a time. */
interface FetchState {
  readonly retryTimer: RetryTimer
  lastPeer: HostId | undefined
  /** Requests sent since the last new record arrived. */
  attempts: number
  /** The newest local epoch at the time of the last request. */
  fromEpoch: number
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
  readonly candidates: CandidateRecords
  readonly history: HistoryFetcher
  readonly foreignRings = new ForeignRings()
  /** The ring into which this node's previous one has dissolved. */
  successorRing: RecordDigest | undefined

  /** The highest epoch that any peer has reported. */
  private targetEpoch = 0
  private readonly catchUpFetch: FetchState
  /** Retry timer and round-robin position of the search for a first record. */
  private readonly searchTimer: RetryTimer
  private lastQueried: HostId | undefined
  /** The queries since the search last had nobody to ask. */
  private searchAttempts = 0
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
    this.history = new HistoryFetcher(self, deps, timeout, random.fork('recall'))
    this.candidates = new CandidateRecords(self, deps, timeout)
    this.catchUpFetch = createFetchState(timeout)
    this.searchTimer = new RetryTimer(timeout)
  }

  get wakeAt(): Millis {
    const isSearching = this.log.current === undefined && this.bootstrap.votedRecord === null
    const catchUpAt = this.isBehind ? this.catchUpFetch.retryTimer.wakeAt : NEVER
    const next = isSearching ? this.searchTimer.wakeAt : catchUpAt
    return Math.min(next, this.candidates.wakeAt, this.history.wakeAt, this.foreignRings.wakeAt)
  }

  get isBehind(): boolean {
    return this.targetEpoch > this.log.epoch
  }

  /** Whether missing records are expected soon. Until they arrive, a proposal would fail. */
  get isCatchingUp(): boolean {
    return this.isBehind && this.catchUpFetch.attempts <= MAX_CATCH_UP_ATTEMPTS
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
    this.candidates.handleResponse(head)
    this.learnVotedRecord(head.digest, head.sender)
    if (newest !== undefined && this.isOfOurRing(newest)) {
      if (this.extendsLog(records)) this.learnRecords(records, head.sender)
      else if (this.log.isNewer(newest)) this.addCandidate(records, newest, head.sender, now)
    }
    this.learnConfirmedCandidate()
  }

  /**
   * Learns the first record that this node has voted for, if that is the current record of a peer.
   * The vote holds the record, so nothing needs to be fetched.
   */
  learnVotedRecord(peerDigest: RecordDigest, peer: HostId): void {
    const { votedRecord } = this.bootstrap
    if (votedRecord?.digest === peerDigest && this.log.newestEpoch === 0)
      this.learnRecords([votedRecord], peer)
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

  /** Repeats confirmation requests when due, and learns a candidate that has been confirmed. */
  confirmCandidates(now: Millis): void {
    this.candidates.tick(now)
    this.learnConfirmedCandidate()
  }

  /** For a node without a record: queries the next peer whose record is not a candidate yet. */
  searchForRing(now: Millis): void {
    const isWaiting = this.searchTimer.wakeAt !== NEVER && !this.searchTimer.isDue(now)
    if (isWaiting && this.peers.recordHolderCount > MAX_HOLDERS_SORTED_PER_TICK) return
    const needsRecord = !this.log.isWriting && this.isRingUnambiguous
    const holders = needsRecord ? listRecordHolders(this.peers) : []
    const unseen = holders.filter(({ digest }) => !this.candidates.has(digest))
    if (unseen.length === 0) {
      this.searchAttempts = 0
      return this.searchTimer.stop()
    }
    if (isWaiting) return
    // The response is a whole record, which a slow peer must not be asked for again and again.
    this.searchTimer.restart(now, getBackoffFactor(this.searchAttempts++ >> 1))
    // The list grows as this node discovers members, so a saved index could name the same peer again.
    const position = unseen.findIndex(({ hostId }) => hostId === this.lastQueried)
    this.lastQueried = at(unseen, (position + 1) % unseen.length).hostId
    this.outbox.send(this.lastQueried, { kind: 'fetchRecords', epoch: 0, digest: NO_DIGEST })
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
    const others = listPresentRingPeers(this.peers, this.log.clusterId, this.self).filter(
      (hostId) => !reporting.has(hostId),
    )
    return others.length > 0 ? others : ahead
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

  /** Whether at most one ring is reachable. If there are several, an operator must choose. */
  private get isRingUnambiguous(): boolean {
    // The local peers may have joined a ring that was foreign before.
    const localRingIds = listRecordHolders(this.peers).map(({ clusterId }) => clusterId)
    if (localRingIds.every((clusterId) => clusterId === this.successorRing)) return true
    return this.foreignRings.countWith(localRingIds) <= 1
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
    if (conflict === undefined) this.candidates.add(newest, from, now)
    else this.outbox.emit({ kind: 'ring.conflict', ...conflict, by: from })
  }

  private learnConfirmedCandidate(): void {
    // Since a candidate arrived, this node may have voted to bootstrap another ring, or joined one.
    this.candidates.discardIf((encoded) => !this.isOfOurRing(encoded))
    const confirmed = this.candidates.findConfirmed()
    if (confirmed === undefined) return
    assert(this.isOfOurRing(confirmed), 'a learner never switches to another ring')
    if (this.log.current === undefined && this.bootstrap.votedRecord === null) {
      if (!this.isRingUnambiguous) return
      this.stopVotingIfAlreadyMember(confirmed)
    }
    this.learnRecords([confirmed], this.self)
    this.candidates.handleLearned(confirmed.record)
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
}

function createFetchState(timeout: Millis): FetchState {
  return { retryTimer: new RetryTimer(timeout), lastPeer: undefined, attempts: 0, fromEpoch: 0 }
}
