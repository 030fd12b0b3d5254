/**
 * The Paxos learner: fetches the ring records that the voters have chosen.
 *
 * Catching up: if a peer has a later epoch, this node requests the missing records with an `ask`
 * message. All nodes have the same sequence of records, so any peer will do, and another is tried
 * after a timeout.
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
 * ones with a `recall` message. Each is verified by its digest, so any member may send them.
 */
import { assert, known } from '../../base/assert.js'
import { NEVER, type Address, type Millis } from '../../base/machine.js'
import type { Random } from '../../base/random.js'
import type { HostId } from '../../gossip/identity.js'
import { Asking, SLOWER } from '../../base/timers.js'
import type { ChainHead } from './message.js'
import type { Peers } from '../peers.js'
import { NO_DIGEST, type RecordDigest } from '../record/digest.js'
import { decodeRecord, type EncodedRecord } from '../record/record-bytes.js'
import {
  bannedIn,
  clusterIdOf,
  isVoter,
  majority,
  memberOf,
  votersOf,
  type RecordMember,
  type RingRecord,
} from '../record/record.js'
import type { Doubt, Outgrown } from '../ring-event.js'
import type { RingOutbox } from '../ring-outbox.js'
import type { Founding } from './founding.js'
import { isChain, type RecordLog } from './log.js'
import type { RingVoter } from './voter.js'

/** Requests without progress after which this node doubts that any peer has the later epoch. */
const CATCH_UP_ROUNDS = 6
/**
 * Requests for an earlier record before this node assumes that no member still has it. While no
 * member is up, the delay doubles each time, to about two minutes in total.
 */
const RECALL_ROUNDS = 6
/**
 * Rounds of confirmation requests for a candidate. After that, the voters that are up decide, and a
 * candidate that stays unconfirmed is reported.
 */
const CONFIRM_ROUNDS = 3
/** Limit on candidate records awaiting confirmation. The oldest is dropped first. */
const OFFERS_MAX = 4
/** The most likely reason why a record cannot be decoded. */
export const TOO_OLD =
  'this version cannot decode the new ring metadata; upgrade murmur on this node'
/** Limit on remembered foreign rings. Further ones are ignored. */
const FOREIGNERS_MAX = 64
/**
 * A foreign ring is forgotten after this long without contact. Gossip reports each of its agents
 * every 30 seconds.
 */
const FOREIGNER_SILENT: Millis = 100_000
/** Length of the ring ID prefix that gossip carries. */
const ID_DIGITS = 16

/** Another ring with the same cluster name. */
export interface Foreigner {
  /** Prefix of the ring's ID. */
  readonly id: string
  /** Address or host ID of the node that last reported the ring. */
  readonly from: Address
}

/** Progress of fetching newer or earlier records, one response at a time. */
interface Fetch {
  readonly asking: Asking
  asked: HostId | undefined
  /** Requests sent since the last new record arrived. */
  rounds: number
  /** The newest local epoch (the oldest, when fetching history) at the time of the last request. */
  from: number
}

/**
 * A received record that does not link to the current one, and so needs confirmation by its voters.
 */
interface Offer {
  readonly sealed: EncodedRecord
  readonly by: HostId
  /** The record's voters that have confirmed it by direct message. */
  readonly direct: Set<HostId>
  rounds: number
}

interface Parts {
  readonly outbox: RingOutbox
  readonly peers: Peers
  readonly log: RecordLog
  readonly founding: Founding
  readonly voter: RingVoter
  readonly features: number
}

export class Learner {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  private readonly log: RecordLog
  private readonly founding: Founding
  private readonly voter: RingVoter
  private readonly features: number
  private readonly askRandom: Random
  private readonly recallRandom: Random

  /** The highest epoch that any peer has reported. */
  private goal = 0
  private readonly later: Fetch
  private readonly earlier: Fetch
  /** Records awaiting confirmation, by digest. Bounded by `OFFERS_MAX`. */
  private readonly offers = new Map<RecordDigest, Offer>()
  private readonly confirming: Asking
  /** Retry timer and round-robin position of the search for a first record. */
  private readonly searching: Asking
  private turn = 0
  /**
   * Other rings with the same cluster name, by ID, with the source and time of the last contact.
   * Bounded by `FOREIGNERS_MAX`.
   */
  private readonly foreign = new Map<string, { readonly from: Address; readonly heard: Millis }>()
  /** The last epoch reported as undecodable. */
  private unreadable = 0
  /** The record with the highest unsupported feature level seen so far, or null. */
  outgrown: Outgrown | null = null

  constructor(self: HostId, parts: Parts, patience: Millis, random: Random) {
    this.self = self
    this.outbox = parts.outbox
    this.peers = parts.peers
    this.log = parts.log
    this.founding = parts.founding
    this.voter = parts.voter
    this.features = parts.features
    this.askRandom = random.fork('ask')
    this.recallRandom = random.fork('recall')
    this.later = { asking: new Asking(patience), asked: undefined, rounds: 0, from: 0 }
    this.earlier = { asking: new Asking(patience), asked: undefined, rounds: 0, from: 0 }
    this.confirming = new Asking(patience)
    this.searching = new Asking(patience)
  }

  get wakeAt(): Millis {
    const isSearching = this.log.current === undefined && this.founding.ownPledge === null
    const later = this.isBehind ? this.later.asking.wakeAt : NEVER
    const next = isSearching ? this.searching.wakeAt : later
    const heard = [...this.foreign.values()].map((each) => each.heard + FOREIGNER_SILENT)
    return Math.min(next, this.confirming.wakeAt, this.earlier.asking.wakeAt, ...heard)
  }

  get isBehind(): boolean {
    return this.goal > this.log.epoch
  }

  /** Whether missing records are expected soon. Until they arrive, a proposal would fail. */
  get isCatchingUp(): boolean {
    return this.isBehind && this.later.rounds <= CATCH_UP_ROUNDS
  }

  get isRecalling(): boolean {
    return this.log.hasRoom && this.earlier.rounds <= RECALL_ROUNDS
  }

  get foreigners(): readonly Foreigner[] {
    return [...this.foreign].map(([id, { from }]) => ({ id, from }))
  }

  /** Candidates that too few voters have confirmed within the allowed attempts. */
  get doubts(): readonly Doubt[] {
    return [...this.offers.values()].filter(isOld).map((offer) => this.doubtOf(offer))
  }

  /**
   * Records contact with another ring of the same cluster name. Rings are never merged.
   * @returns whether the ring is new
   */
  meet(clusterId: string, from: Address, now: Millis): boolean {
    const id = clusterId.slice(0, ID_DIGITS)
    const isNew = !this.foreign.has(id)
    if (id === '' || (isNew && this.foreign.size >= FOREIGNERS_MAX)) return false
    this.foreign.set(id, { from, heard: now })
    return isNew
  }

  /** Forgets foreign rings that have gone silent: they have ended or are unreachable. */
  forget(now: Millis): void {
    for (const [id, { heard }] of this.foreign)
      // Use the same sum as `wakeAt`. A subtraction could round down, and the deadline would then
      // never pass.
      if (now >= heard + FOREIGNER_SILENT) this.foreign.delete(id)
  }

  heard(epoch: number, by: HostId, now: Millis): void {
    if (epoch <= this.log.epoch) return
    const news = epoch > this.goal
    this.goal = Math.max(this.goal, epoch)
    if (news || this.later.asking.isDue(now)) this.ask(by, now)
  }

  /**
   * Handles records from a peer, oldest first. Even an empty response confirms the record named in
   * its header.
   */
  receive(bytes: readonly Uint8Array[], head: ChainHead, now: Millis): void {
    const records = bytes.flatMap((each) => decodeRecord(each) ?? [])
    if (records.length < bytes.length) this.sayUnreadable(head.epoch, TOO_OLD)
    const newest = records.at(-1)
    const held = this.offers.get(head.digest)
    if (held !== undefined && isVoter(held.sealed.record, head.sender)) held.direct.add(head.sender)
    if (newest !== undefined && this.isOfOurRing(newest)) {
      if (this.follows(records)) this.take(records, head.sender)
      else if (this.log.isNews(newest)) this.offer(records, newest, head.sender, now)
    }
    this.takeConfirmed()
  }

  /** Reports a chosen record that cannot be decoded, once per epoch. */
  sayUnreadable(epoch: number, reason: string): void {
    if (epoch === this.unreadable) return
    this.unreadable = epoch
    this.outbox.event({ kind: 'ring.unreadable', epoch, reason })
  }

  /** Persists records that are known to be chosen. */
  take(records: readonly EncodedRecord[], by: HostId): void {
    const newest = records.at(-1)?.record
    if (newest !== undefined && newest.features > this.features) return this.outgrow(newest)
    if (newest !== undefined && !this.isNamedIn(newest)) this.stayOut(records)
    const conflict = this.log.append(records)
    if (conflict !== undefined) this.outbox.event({ kind: 'ring.conflict', ...conflict, by })
  }

  private isNamedIn(record: RingRecord): boolean {
    return memberOf(record, this.self) !== undefined || bannedIn(record, this.self) !== undefined
  }

  /**
   * Permanently stops a former member from voting and rejoining. Records eventually drop nodes that
   * left long ago, but such a node's own disk still has a record that names it. The decision is
   * persisted before the newer record.
   */
  private stayOut(records: readonly EncodedRecord[]): void {
    const { current } = this.log
    const newest = records.at(-1)?.record.epoch ?? 0
    const held = [...(current === undefined ? [] : [current]), ...records]
    // A delayed response may contain records from before this node joined.
    if (!held.some(({ record }) => record.epoch < newest && this.isNamedIn(record))) return
    const reason =
      'this node was decommissioned or removed long ago, and its host ID cannot rejoin the ring'
    this.voter.muteForGood(reason)
    this.outbox.event({ kind: 'ring.refused', wish: 'join', reason, steps: [{ do: 'join' }] })
  }

  recalled(bytes: readonly Uint8Array[]): void {
    const added = this.log.prepend(bytes.flatMap((each) => decodeRecord(each) ?? []))
    if (added > 0) this.sayRecalled(added)
    else if (this.earlier.asking.wakeAt !== NEVER) this.earlier.asking.wakeAt = 0
  }

  /** Repeats confirmation requests when due, and learns a candidate that has been confirmed. */
  confirm(now: Millis): void {
    if (this.confirming.isDue(now)) this.confirmAgain(now)
    this.takeConfirmed()
  }

  /** For a node without a record: queries the next peer whose record is not a candidate yet. */
  search(now: Millis): void {
    const found = this.isOneRing ? this.holders() : []
    const unseen = found.filter(({ digest }) => !this.offers.has(digest))
    if (unseen.length === 0) return this.searching.stop()
    if (this.searching.wakeAt !== NEVER && !this.searching.isDue(now)) return
    this.searching.wait(now)
    const next = unseen[this.turn++ % unseen.length]
    if (next !== undefined)
      this.outbox.say(next.hostId, { kind: 'ask', epoch: 0, digest: NO_DIGEST })
  }

  /**
   * If this node is behind and the last request has timed out, tries another peer that reports a
   * later epoch.
   */
  catchUp(now: Millis): void {
    const { later, log, peers } = this
    if (!this.isBehind) {
      later.rounds = 0
      return
    }
    // A response holds at most `ANSWER_RECORDS` records, so after progress the rest is requested
    // immediately.
    const goesOn = log.epoch > later.from && !log.isWriting
    if (!goesOn && !later.asking.isDue(now)) return
    const ahead: HostId[] = []
    for (const { hostId, ring } of peers.all())
      if ((ring?.epoch ?? 0) > log.epoch && peers.isPresent(hostId)) ahead.push(hostId)
    // No peer that is up reports the later epoch any more.
    if (ahead.length === 0 && !this.isCatchingUp) this.goal = log.epoch
    const next = another(ahead, later.asked, this.askRandom) ?? later.asked
    if (next === undefined) this.awaitLater(now)
    else this.ask(next, now)
  }

  /** Requests the records before the oldest local one, while the history limits allow. */
  recall(now: Millis): void {
    const { earlier, log } = this
    const oldest = log.oldest?.record.epoch ?? 0
    if (oldest !== earlier.from) {
      earlier.from = oldest
      earlier.rounds = 0
      earlier.asking.wakeAt = now
    }
    if (!this.isRecalling) return earlier.asking.stop()
    if (!earlier.asking.isDue(now)) return
    if (earlier.rounds++ === RECALL_ROUNDS) {
      earlier.asking.stop()
      return this.sayRecalled(0)
    }
    earlier.asked = another(this.membersThere(), earlier.asked, this.recallRandom)
    earlier.asking.wait(now, earlier.asked === undefined ? 1 << earlier.rounds : 1)
    if (earlier.asked !== undefined)
      this.outbox.say(earlier.asked, { kind: 'recall', epoch: oldest - 1 })
  }

  private ask(of: HostId, now: Millis): void {
    const { later } = this
    const { epoch, digest } = this.log
    later.asked = of
    later.rounds = epoch > later.from ? 1 : later.rounds + 1
    later.from = epoch
    this.awaitLater(now)
    this.outbox.say(of, { kind: 'ask', epoch, digest })
  }

  /**
   * After `CATCH_UP_ROUNDS` failed attempts the reported epoch is doubtful, so retries slow down.
   */
  private awaitLater(now: Millis): void {
    this.later.asking.wait(now, this.later.rounds <= CATCH_UP_ROUNDS ? 1 : SLOWER)
  }

  private membersThere(): HostId[] {
    const { peers, log } = this
    const there: HostId[] = []
    for (const { hostId, ring } of peers.all())
      if (ring?.clusterId === log.clusterId && peers.isPresent(hostId) && hostId !== this.self)
        there.push(hostId)
    return there
  }

  private sayRecalled(records: number): void {
    const oldest = this.log.oldest?.record.epoch ?? 0
    this.outbox.event({ kind: 'ring.recalled', oldest, records })
  }

  /** Whether at most one ring is reachable. If there are several, an operator must choose. */
  private get isOneRing(): boolean {
    // The local peers may have joined a ring that was foreign before, so count its ID only once.
    const here = this.holders().map(({ clusterId }) => clusterId.slice(0, ID_DIGITS))
    return new Set([...here, ...this.foreign.keys()]).size <= 1
  }

  /** Returns the peers that are up and have a record, highest epoch first. */
  private holders() {
    return [...this.peers.holders()]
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
    const { log, founding } = this
    const own = log.current === undefined ? founding.ownPledge?.digest : log.clusterId
    return own === undefined || clusterIdOf(record, digest) === own
  }

  private follows(records: readonly EncodedRecord[]): boolean {
    const { ownPledge } = this.founding
    const { log } = this
    if (log.current === undefined && !log.isWriting)
      return ownPledge !== null && records[0]?.digest === ownPledge.digest && isChain(records)
    return log.isContinuedBy(records)
  }

  /**
   * Reports a record whose feature level this version does not support. The node stays at its
   * current record.
   */
  private outgrow({ epoch, features }: RingRecord): void {
    if (features <= (this.outgrown?.features ?? 0)) return
    this.outgrown = { epoch, features, understood: this.features }
    this.outbox.event({ kind: 'ring.outgrown', ...this.outgrown })
  }

  private offer(
    records: readonly EncodedRecord[],
    newest: EncodedRecord,
    by: HostId,
    now: Millis,
  ): void {
    const conflict = this.log.conflictWith(records)
    if (conflict !== undefined) return this.outbox.event({ kind: 'ring.conflict', ...conflict, by })
    if (this.offers.has(newest.digest)) return
    const offer = { sealed: newest, by, direct: new Set<HostId>(), rounds: 0 }
    this.offers.set(newest.digest, offer)
    const [oldest] = this.offers.keys()
    if (this.offers.size > OFFERS_MAX && oldest !== undefined) this.offers.delete(oldest)
    this.askVoters(offer)
    this.confirming.also(now)
  }

  private confirmAgain(now: Millis): void {
    // Drop overdue candidates that no peer advertises: the sender may have been replaced. If it
    // returns, it sends the record again.
    const shown = new Set(this.holders().map(({ digest }) => digest))
    for (const [digest, offer] of this.offers)
      if (isOld(offer) && !shown.has(digest)) this.offers.delete(digest)
    const offers = [...this.offers.values()]
    if (offers.length === 0) this.confirming.stop()
    else this.confirming.wait(now, offers.every(isOld) ? SLOWER : 1)
    for (const offer of offers) {
      this.askVoters(offer)
      if (offer.rounds === CONFIRM_ROUNDS + 1)
        this.outbox.event({ kind: 'ring.doubted', ...this.doubtOf(offer) })
    }
  }

  private askVoters(offer: Offer): void {
    offer.rounds++
    const { digest, record } = offer.sealed
    for (const voter of this.otherVoters(offer)) {
      if (this.confirms(offer, voter)) continue
      const body = { kind: 'ask', epoch: record.epoch, digest } as const
      this.outbox.say(voter.hostId, body, voter.address)
    }
  }

  private takeConfirmed(): void {
    // Since a candidate arrived, this node may have voted to bootstrap another ring, or joined one.
    for (const [digest, { sealed }] of this.offers)
      if (!this.isOfOurRing(sealed)) this.offers.delete(digest)
    const found = this.confirmed()
    if (found === undefined) return
    this.assertChosen(found)
    if (this.log.current === undefined && this.founding.ownPledge === null) {
      if (!this.isOneRing) return
      this.muteIfForgotten(found)
    }
    this.take([found], this.self)
    for (const [digest, { sealed }] of this.offers)
      if (sealed.record.epoch <= found.record.epoch) this.offers.delete(digest)
    if (this.offers.size === 0) this.confirming.stop()
  }

  /** Asserts what makes it safe to learn a record that does not follow from the current one. */
  private assertChosen(sealed: EncodedRecord): void {
    const offer = known(this.offers.get(sealed.digest), 'the offer of a confirmed record')
    const voters = votersOf(sealed.record)
    const backers = voters.filter((it) => it.hostId === this.self || this.confirms(offer, it))
    assert(
      backers.length >= majority(voters.length),
      'a quorum of its voters backs a learned record',
    )
    assert(this.isOfOurRing(sealed), 'a learner never switches to another ring')
  }

  /**
   * Stops voting if this node has no record but is a member in the fetched one. It must have had a
   * record before, so its disk is stale or was wiped.
   */
  private muteIfForgotten({ record }: EncodedRecord): void {
    if (memberOf(record, this.self) === undefined) return
    this.voter.muteForGood(
      `stale disk: this node is a ring member at epoch ${record.epoch}, but its disk has no ring ` +
        'metadata; replace the node',
    )
  }

  /** Returns the latest confirmed candidate, unless a later candidate may still be confirmed. */
  private confirmed(): EncodedRecord | undefined {
    const latest = [...this.offers.values()]
    latest.sort((a, b) => b.sealed.record.epoch - a.sealed.record.epoch)
    for (const offer of latest) {
      if (this.isConfirmed(offer)) return offer.sealed
      if (!isOld(offer)) return undefined
    }
    return undefined
  }

  /**
   * Whether a majority of the candidate's voters has confirmed it. This node counts as a voter only
   * if confirmation is overdue, one vote is missing, and all other voters that are up have
   * confirmed.
   */
  private isConfirmed(offer: Offer): boolean {
    const needed = majority(votersOf(offer.sealed.record).length)
    const confirming = this.confirmingVoters(offer).length
    if (confirming >= needed) return true
    if (!isOld(offer) || !isVoter(offer.sealed.record, this.self)) return false
    const present = this.otherVoters(offer).filter(({ hostId }) => this.peers.isPresent(hostId))
    return confirming + 1 >= needed && present.every((voter) => this.confirms(offer, voter))
  }

  private otherVoters({ sealed }: Offer): RecordMember[] {
    return votersOf(sealed.record).filter(({ hostId }) => hostId !== this.self)
  }

  private confirmingVoters(offer: Offer): RecordMember[] {
    return this.otherVoters(offer).filter((voter) => this.confirms(offer, voter))
  }

  private confirms({ sealed, direct }: Offer, { hostId }: RecordMember): boolean {
    if (direct.has(hostId)) return true
    const said = this.peers.get(hostId)?.ring?.digest
    return said === sealed.digest && this.peers.isPresent(hostId)
  }

  private doubtOf(offer: Offer): Doubt {
    const { record, digest } = offer.sealed
    const confirmed = this.confirmingVoters(offer).length
    const needed = majority(votersOf(record).length)
    return { epoch: record.epoch, digest, by: offer.by, confirmed, needed }
  }
}

/** Whether the voters have had enough time to confirm a candidate. */
function isOld({ rounds }: Offer): boolean {
  return rounds > CONFIRM_ROUNDS
}

/** Picks a random peer, avoiding the one tried last if possible. */
function another(
  able: readonly HostId[],
  asked: HostId | undefined,
  random: Random,
): HostId | undefined {
  const others = able.filter((hostId) => hostId !== asked).sort()
  return others.length > 0 ? random.pick(others) : able[0]
}
