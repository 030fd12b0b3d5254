/**
 * Forms a new cluster. The first record lists exactly the expected nodes, and it holds once every
 * one of them has stored a pledge for it. A node pledges one record at a time and gives up a pledge
 * only if another listed node has refused for good; so two halves cannot found two clusters that
 * share a node.
 */
import { NEVER, type Millis, type Ticket } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import { pledgeBytes, REFUSED_MAX, ringKeys, type Pledge } from '../durable-ring.js'
import { newcomerOf, type Newcomer } from '../intent.js'
import type { Peers } from '../peers.js'
import { rankHash } from '../plan/committee.js'
import { crowdOf, firstRecord } from '../plan/first.js'
import type { Refusal } from '../plan/step.js'
import type { RecordMember } from '../record/record.js'
import { decodeRecord, type EncodedRecord } from '../record/record-bytes.js'
import type { RecordDigest } from '../record/digest.js'
import type { RingOutbox } from '../ring-outbox.js'
import type { RingEvidence } from './ring-evidence.js'

interface FoundingTimes {
  /** How long all expected nodes must have been present before one of them asks for pledges. */
  readonly quiet: Millis
  /** How much longer each rank in the order of founders waits, so that usually one asks. */
  readonly rankDelay: Millis
  readonly patience: Millis
}

/** An answer that waits until the pledge is on the disk. */
interface Answer {
  readonly to: HostId
  readonly digest: RecordDigest
  readonly pledged: boolean
}

export class Founding {
  private readonly self: HostId
  private readonly outbox: RingOutbox
  private readonly peers: Peers
  private readonly times: FoundingTimes
  /** How many nodes found the cluster; 0 when this node was not told to found one. */
  private expect: number
  /** Whether an operator said that the present nodes are all founders. */
  private now = false
  readonly evidence: RingEvidence
  private pledge: Pledge
  /** Nodes that have pledged the same record as this node; at most the members that it lists. */
  private pledged = new Set<HostId>()
  /** By the write that they wait for; at most one for each message that came meanwhile. */
  private readonly answers = new Map<Ticket, Answer>()
  /** The founders as last looked at, see `markOf`. */
  private mark = ''
  /** Why they cannot found a ring, if so: their tokens do not fit into one record. */
  obstacle: Refusal | undefined
  private askAt: Millis = NEVER

  constructor(
    self: HostId,
    parts: { readonly outbox: RingOutbox; readonly peers: Peers; readonly evidence: RingEvidence },
    times: FoundingTimes,
    expect: number,
    restored: Pledge,
  ) {
    this.self = self
    this.outbox = parts.outbox
    this.peers = parts.peers
    this.evidence = parts.evidence
    this.times = times
    this.expect = expect
    this.pledge = restored
  }

  /** The first record that this node has pledged to take, and no other; null: none. */
  get ownPledge(): EncodedRecord | null {
    return this.pledge.value
  }

  get wakeAt(): Millis {
    return this.askAt
  }

  /**
   * Whether this node keeps nothing, and neither did another founder that is gone, so that the ring of its pledge is never
   * founded.
   */
  isForsaken(now: Millis): boolean {
    const { peers, self } = this
    if (this.pledge.value === null || !peers.isEphemeral(self)) return false
    const isLost = ({ hostId }: RecordMember): boolean => (peers.lostAt(hostId) ?? NEVER) <= now
    return this.pledge.value.record.members.some(isLost)
  }

  /**
   * An operator's word: the present nodes without a record found the cluster.
   * @returns why they cannot
   */
  found(): Refusal | undefined {
    const founders = this.present().filter((id) => this.peers.get(id)?.ring === undefined)
    const crowd = crowdOf(this.newcomers(founders))
    if (crowd !== undefined) return crowd
    this.now = true
    this.expect = founders.length
    return undefined
  }

  /** Checks whether all founders are present, and asks for their pledges when it is this node's turn. */
  work(now: Millis): void {
    if (this.expect === 1) this.evidence.update()
    const listed = this.listed()
    const mark = this.markOf(listed)
    if (mark !== this.mark) {
      this.mark = mark
      this.obstacle = this.crowdIn(listed)
      const asks = listed.includes(this.self) && this.obstacle === undefined
      const { quiet, rankDelay } = this.times
      this.askAt = asks ? now + quiet + rankDelay * this.rank(listed) : NEVER
    }
    if (listed.length === 0) this.askAt = NEVER
    if (now < this.askAt) return
    this.askAt = now + this.times.patience + this.times.rankDelay * this.rank(listed)
    const value = this.pledge.value ?? firstRecord(this.newcomers(listed), this.pledge.attempt)
    for (const hostId of listed) this.outbox.say(hostId, { kind: 'pledge', value: value.bytes })
  }

  /**
   * The node `by` asks for a pledge.
   * @param founded whether this node has a record already
   * @param joins whether its first record is on the way to the disk
   */
  asked(by: HostId, bytes: Uint8Array, founded: boolean, joins: boolean): void {
    const value = decodeRecord(bytes)
    if (value?.record.epoch !== 1) return
    const { digest } = value
    const held = this.pledge.value
    if (held?.digest === digest) return this.answer({ to: by, digest, pledged: true })
    if (founded) return this.outbox.say(by, { kind: 'unpledged', digest })
    // The refusal may still be on its way to the disk, and a crash would take it back.
    if (this.pledge.refused.includes(digest)) return this.answer({ to: by, digest, pledged: false })
    if (joins || held !== null || !this.agrees(value))
      return this.refuse(digest, held, { to: by, digest, pledged: false })
    this.pledged = new Set()
    this.pledge = { ...this.pledge, value }
    this.answer({ to: by, digest, pledged: true })
  }

  /** The node `by` has pledged a record. @returns the record, once all its members have */
  heard(by: HostId, digest: RecordDigest): EncodedRecord | undefined {
    const { value } = this.pledge
    if (value?.digest !== digest) return undefined
    this.pledged.add(by)
    const { members } = value.record
    return members.every(({ hostId }) => this.pledged.has(hostId)) ? value : undefined
  }

  /** The node `by` has refused a record for good. If it is a member there, the record cannot be founded. */
  unpledged(by: HostId, digest: RecordDigest, now: Millis): void {
    const { value } = this.pledge
    if (value?.digest !== digest) return
    if (!value.record.members.some(({ hostId }) => hostId === by)) return
    this.pledge = {
      ...this.pledge,
      attempt: Math.max(this.pledge.attempt, value.record.attempt) + 1,
    }
    this.refuse(digest, null)
    this.mark = ''
    this.askAt = now
  }

  /** The disk has taken the pledge as it was with this write. */
  stored(upTo: Ticket): void {
    for (const [ticket, { to, digest, pledged }] of this.answers) {
      if (ticket > upTo) return
      this.answers.delete(ticket)
      this.outbox.say(to, { kind: pledged ? 'pledged' : 'unpledged', digest })
    }
  }

  private refuse(digest: RecordDigest, value: EncodedRecord | null, answer?: Answer): void {
    const refused = [...this.pledge.refused, digest].slice(-REFUSED_MAX)
    this.pledge = { ...this.pledge, value, refused }
    this.answer(answer)
  }

  private answer(answer?: Answer): void {
    const ticket = this.outbox.persist(ringKeys.pledge, pledgeBytes(this.pledge))
    if (answer !== undefined) this.answers.set(ticket, answer)
  }

  /**
   * Whether a first record lists this node. By themselves founders list only those who expect as many as they do, so
   * another number of members is an operator's word, which counts for all.
   */
  private agrees({ record }: EncodedRecord): boolean {
    return record.members.some(({ hostId }) => hostId === this.self)
  }

  /** How many nodes are to bootstrap the ring, and how many are ready; null without `expect`. */
  get progress(): { readonly expected: number; readonly present: number } | null {
    if (this.expect === 0) return null
    const others = this.present().filter((hostId) => hostId !== this.self && this.waits(hostId))
    return { expected: this.expect, present: others.length + 1 }
  }

  /** The founders as this node sees them: the members of its pledge, or the first waiting nodes. */
  private listed(): HostId[] {
    const { value } = this.pledge
    if (value !== null) return value.record.members.map(({ hostId }) => hostId)
    // The common case while nodes still arrive: too few, so none has to be looked up.
    if (this.expect === 0 || (!this.now && this.peers.founders().size < this.expect)) return []
    const there = this.now ? this.present() : [...this.peers.founders().keys()]
    const waiting = there.filter((hostId) => this.waits(hostId))
    if (waiting.length < this.expect || (!this.now && this.isBesideRing())) return []
    const first = waiting.sort().slice(0, this.expect)
    if (!this.now || first.includes(this.self)) return first
    // Others may have come since the operator's word. Only this node has heard that, so it must be listed.
    return [...first.slice(0, -1), this.self]
  }

  /**
   * Whether this node knows of a ring: it is to join that, however long that takes. With `expect` 1 it
   * would otherwise found a second ring beside one that has lost its majority, and grant locks there.
   */
  private isBesideRing(): boolean {
    // Several founders do not go by memory: they have to go on once the members with a disk were started anew.
    return (this.evidence.isRingDurable && this.expect === 1) || this.holdersHere().length > 0
  }

  private holdersHere(): HostId[] {
    const { peers } = this
    return [...peers.holders()].flatMap(({ hostId }) => (peers.isPresent(hostId) ? hostId : []))
  }

  private present(): HostId[] {
    return [...this.peers.present()].map(({ hostId }) => hostId)
  }

  private waits(hostId: HostId): boolean {
    const peer = this.peers.get(hostId)
    if (!this.peers.isPresent(hostId) || peer?.ring !== undefined) return false
    return this.now || peer?.founder?.expect === this.expect
  }

  private rank(listed: readonly HostId[]): number {
    const before = (hostId: HostId): boolean => rankHash(hostId, '') < rankHash(this.self, '')
    return listed.filter(before).length
  }

  private newcomers(hostIds: readonly HostId[]): Newcomer[] {
    return hostIds.flatMap((hostId) => {
      const identity = this.peers.identity(hostId)
      if (identity === undefined) return []
      // Programs of feature level 1 do not publish their level.
      return [newcomerOf(identity, this.peers.get(hostId)?.founder?.features ?? 1)]
    })
  }

  /** Names the founders and their tokens: either changes when a node comes, or restarts with others. */
  private markOf(listed: readonly HostId[]): string {
    const tokens = listed.reduce(
      (sum, hostId) => sum + (this.peers.identity(hostId)?.tokenCount ?? 0),
      0,
    )
    return `${tokens} ${listed.join()}`
  }

  /** Why the founders' tokens do not fit into one record, if so; called once for each list. */
  private crowdIn(listed: readonly HostId[]): Refusal | undefined {
    if (this.pledge.value !== null) return undefined
    const crowd = crowdOf(this.newcomers(listed))
    if (crowd === undefined) return undefined
    const { why: reason, steps } = crowd
    this.outbox.event({ kind: 'ring.refused', wish: 'found', reason, steps })
    return crowd
  }
}
