/**
 * The learner of Paxos: how this node comes to hold the records that voters have chosen.
 *
 * Behind: when a peer holds a later epoch, this node sends it `ask` for the records after its own. There
 * is only one order of records, so any peer that has them will do: if one is silent, the next is asked.
 *
 * Belief: a record that follows from the current one by its digest is stored at once, for only chosen
 * records are ever sent. Any other record may come from the disk of another ring. This node believes it
 * once a majority of the voters named in it say that they hold it, directly or by gossip. That does not
 * protect against forged records: nodes may fail, but are assumed not to lie (no Byzantine faults).
 *
 * Without a record: this node asks the members that have one, the highest epoch first, and believes a
 * record in the same way. A ring put together from whichever members happen to answer loses data
 * (scylladb/scylladb issue 6088). A founder takes the record that it has pledged from any node.
 *
 * Earlier records: a new node, or one that was away for long, holds only the latest record. It asks for
 * earlier ones with `recall`. Each is checked by its digest, so any member may send them.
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

/** Questions without a new record until this node doubts that anybody holds the later epoch. */
const CATCH_UP_ROUNDS = 6
/**
 * Questions for one earlier record until it counts as forgotten by all. While no member is present the
 * waits between them double: in all about two minutes.
 */
const RECALL_ROUNDS = 6
/**
 * Rounds of asking the voters of a shown record until the answers of the present ones decide, and the
 * doubt is reported.
 */
const CONFIRM_ROUNDS = 3
/** Most shown records that wait for the word of their voters; the oldest is dropped. */
const OFFERS_MAX = 4
/** Why a record cannot be read here, as far as this program can tell. */
export const TOO_OLD =
  'this version cannot decode the new ring metadata; upgrade murmur on this node'
/** Most other rings remembered; further ones are ignored. */
const FOREIGNERS_MAX = 64
/** Gossip tells of each agent of another ring every half a minute. */
const FOREIGNER_SILENT: Millis = 100_000
/** Digits of a ring's id that gossip carries. */
const ID_DIGITS = 16

/** Another ring with the same cluster name. */
export interface Foreigner {
  /** First digits of its ring's id. */
  readonly id: string
  /** The address or host id of the node that first named the ring. */
  readonly from: Address
}

/** The state of fetching records answer by answer: the later ones, or the earlier ones. */
interface Fetch {
  readonly asking: Asking
  asked: HostId | undefined
  /** Questions since the last new record. */
  rounds: number
  /** The epoch of the newest, or oldest, record here at the last question. */
  from: number
}

/** A record that a peer sent and that does not follow from the current one. */
interface Offer {
  readonly sealed: EncodedRecord
  readonly by: HostId
  /** Its voters that confirmed it in a direct message; at most all of them. */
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

  /** The highest epoch that any peer was said to hold. */
  private goal = 0
  private readonly later: Fetch
  private readonly earlier: Fetch
  /** Records that wait for the word of their voters, by digest; at most OFFERS_MAX. */
  private readonly offers = new Map<RecordDigest, Offer>()
  private readonly confirming: Asking
  /** The search for a first record, and whose turn it is to be asked for one. */
  private readonly searching: Asking
  private turn = 0
  /** Other rings of this cluster name, by id: who spoke of each last, and when; at most FOREIGNERS_MAX. */
  private readonly foreign = new Map<string, { readonly from: Address; readonly heard: Millis }>()
  /** The last epoch that was reported for a record that cannot be read. */
  private unreadable = 0
  /** The record of the highest level that this program is too old for; null: none was shown. */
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

  /** Whether the missing records should come soon: until then a proposal would be in vain. */
  get isCatchingUp(): boolean {
    return this.isBehind && this.later.rounds <= CATCH_UP_ROUNDS
  }

  get isRecalling(): boolean {
    return this.log.hasRoom && this.earlier.rounds <= RECALL_ROUNDS
  }

  get foreigners(): readonly Foreigner[] {
    return [...this.foreign].map(([id, { from }]) => ({ id, from }))
  }

  /** Records that were shown for longer than asking takes, and that too few voters confirm. */
  get doubts(): readonly Doubt[] {
    return [...this.offers.values()].filter(isOld).map((offer) => this.doubtOf(offer))
  }

  /** Notes another ring of this cluster name; nothing is merged. @returns whether it is a new one */
  meet(clusterId: string, from: Address, now: Millis): boolean {
    const id = clusterId.slice(0, ID_DIGITS)
    const isNew = !this.foreign.has(id)
    if (id === '' || (isNew && this.foreign.size >= FOREIGNERS_MAX)) return false
    this.foreign.set(id, { from, heard: now })
    return isNew
  }

  /** A ring that has fallen silent has ended, or is out of reach. */
  forget(now: Millis): void {
    for (const [id, { heard }] of this.foreign)
      // The same sum as in `wakeAt`: a difference may round below the span, and the deadline would never pass.
      if (now >= heard + FOREIGNER_SILENT) this.foreign.delete(id)
  }

  heard(epoch: number, by: HostId, now: Millis): void {
    if (epoch <= this.log.epoch) return
    const news = epoch > this.goal
    this.goal = Math.max(this.goal, epoch)
    if (news || this.later.asking.isDue(now)) this.ask(by, now)
  }

  /** A peer sent records, oldest first; an empty answer still names the record that it holds. */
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

  /** Reports a record that was chosen and cannot be read, once for each epoch. */
  sayUnreadable(epoch: number, reason: string): void {
    if (epoch === this.unreadable) return
    this.unreadable = epoch
    this.outbox.event({ kind: 'ring.unreadable', epoch, reason })
  }

  /** Stores records that are known to be chosen, by a ballot of this node or by their digests. */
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
   * Records forget the nodes that left long ago. If one of those comes back, its disk still has a record that names
   * it. That it never joins again is on the disk before the newer record is.
   */
  private stayOut(records: readonly EncodedRecord[]): void {
    const { current } = this.log
    const newest = records.at(-1)?.record.epoch ?? 0
    const held = [...(current === undefined ? [] : [current]), ...records]
    // A late answer may have records from before this node joined.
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

  /** Asks the voters of shown records again, and takes the record that is confirmed by now. */
  confirm(now: Millis): void {
    if (this.confirming.isDue(now)) this.confirmAgain(now)
    this.takeConfirmed()
  }

  /** Without a record: asks the next peer that has one which nobody has shown yet. */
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

  /** Behind: asks another peer that says it holds a later epoch, when the last one was silent. */
  catchUp(now: Millis): void {
    const { later, log, peers } = this
    if (!this.isBehind) {
      later.rounds = 0
      return
    }
    // One answer holds ANSWER_RECORDS at most: after a full one the rest is asked for at once.
    const goesOn = log.epoch > later.from && !log.isWriting
    if (!goesOn && !later.asking.isDue(now)) return
    const ahead: HostId[] = []
    for (const { hostId, ring } of peers.all())
      if ((ring?.epoch ?? 0) > log.epoch && peers.isPresent(hostId)) ahead.push(hostId)
    // No present peer claims the later epoch any more.
    if (ahead.length === 0 && !this.isCatchingUp) this.goal = log.epoch
    const next = another(ahead, later.asked, this.askRandom) ?? later.asked
    if (next === undefined) this.awaitLater(now)
    else this.ask(next, now)
  }

  /** Asks for the records before the oldest one, while there is room for them. */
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

  /** After CATCH_UP_ROUNDS in vain the peer's claim is doubtful, and questions become rarer. */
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

  /** Whether only one ring is within reach: between two an operator has to choose. */
  private get isOneRing(): boolean {
    // A foreign ring may have become that of those who are here.
    const here = this.holders().map(({ clusterId }) => clusterId.slice(0, ID_DIGITS))
    return new Set([...here, ...this.foreign.keys()]).size <= 1
  }

  /** The present peers that have a record, the highest epoch first. */
  private holders() {
    return [...this.peers.holders()]
      .flatMap(({ hostId, ring }) =>
        ring === undefined || !this.peers.isPresent(hostId) ? [] : [{ ...ring, hostId }],
      )
      .sort((a, b) => b.epoch - a.epoch || (a.hostId < b.hostId ? -1 : 1))
  }

  /** Whether this node may take a record: of its own ring or, before it has one, of the ring that it pledged. */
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

  /** Reports a record of too high a feature level. This node keeps its own and does not follow. */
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
    // The one with that record may have been replaced. Should it come back, it shows it again.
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
    // Since a record was shown, this node may have pledged to found another ring, or have joined one.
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
   * Mutes a node without a record that finds itself a member: it had a record once, so its disk is an old
   * copy, or was emptied.
   */
  private muteIfForgotten({ record }: EncodedRecord): void {
    if (memberOf(record, this.self) === undefined) return
    this.voter.muteForGood(
      `stale disk: this node is a ring member at epoch ${record.epoch}, but its disk has no ring ` +
        'metadata; replace the node',
    )
  }

  /** The latest confirmed record, unless a later one may still be confirmed. */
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
   * A voter does not count itself, unless every other voter that is there agrees and one vote is
   * missing.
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

/** Whether the voters of a shown record had time enough to confirm it. */
function isOld({ rounds }: Offer): boolean {
  return rounds > CONFIRM_ROUNDS
}

/** A random peer, if possible another than the one asked last. */
function another(
  able: readonly HostId[],
  asked: HostId | undefined,
  random: Random,
): HostId | undefined {
  const others = able.filter((hostId) => hostId !== asked).sort()
  return others.length > 0 ? random.pick(others) : able[0]
}
