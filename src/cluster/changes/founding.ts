/**
 * Bootstraps a new cluster. The first ring record lists exactly the expected nodes (the founders),
 * and is chosen once every founder has persisted a vote for it (a `pledge` on the wire). A node
 * votes for one record at a time, and withdraws its vote only if another founder has permanently
 * rejected that record. Two partitions therefore cannot bootstrap two clusters that share a node.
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
  /** How long all expected nodes must have been up before one of them requests votes. */
  readonly quiet: Millis
  /**
   * Additional delay per rank in the order of founders, so that usually only one node requests
   * votes.
   */
  readonly rankDelay: Millis
  readonly patience: Millis
}

/** A reply that is held back until the vote is on disk. */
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
  /** How many nodes bootstrap the cluster; 0 if this node is not configured to bootstrap. */
  private expect: number
  /** Whether an operator has forced a bootstrap with the nodes that are up. */
  private now = false
  readonly evidence: RingEvidence
  private pledge: Pledge
  /**
   * Nodes that have voted for the same record as this node. Bounded by the members of that record.
   */
  private pledged = new Set<HostId>()
  /**
   * Replies by the write that they wait for. At most one per message received while writes are in
   * flight.
   */
  private readonly answers = new Map<Ticket, Answer>()
  /** Fingerprint of the founders at the last tick; see `markOf`. */
  private mark = ''
  /** Set if the founders cannot bootstrap because their tokens do not fit into one record. */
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

  /** The only first record that this node will accept, or null if it has not voted. */
  get ownPledge(): EncodedRecord | null {
    return this.pledge.value
  }

  get wakeAt(): Millis {
    return this.askAt
  }

  /**
   * Whether this node is ephemeral and has voted for a record that lists a lost ephemeral founder.
   * That record can never be chosen.
   */
  isForsaken(now: Millis): boolean {
    const { peers, self } = this
    if (this.pledge.value === null || !peers.isEphemeral(self)) return false
    const isLost = ({ hostId }: RecordMember): boolean => (peers.lostAt(hostId) ?? NEVER) <= now
    return this.pledge.value.record.members.some(isLost)
  }

  /**
   * Bootstraps with all nodes that are up and have no record, on an operator's command.
   * @returns the reason if that is not possible
   */
  found(): Refusal | undefined {
    const founders = this.present().filter((id) => this.peers.get(id)?.ring === undefined)
    const crowd = crowdOf(this.newcomers(founders))
    if (crowd !== undefined) return crowd
    this.now = true
    this.expect = founders.length
    return undefined
  }

  /** Checks whether all founders are up, and requests their votes when it is this node's turn. */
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
   * Handles a request from node `by` to vote for a first record.
   * @param founded whether this node already has a record
   * @param joins whether this node is currently persisting its first record
   */
  asked(by: HostId, bytes: Uint8Array, founded: boolean, joins: boolean): void {
    const value = decodeRecord(bytes)
    if (value?.record.epoch !== 1) return
    const { digest } = value
    const held = this.pledge.value
    if (held?.digest === digest) return this.answer({ to: by, digest, pledged: true })
    if (founded) return this.outbox.say(by, { kind: 'unpledged', digest })
    // The rejection may not be durable yet, and a crash would undo it, so reply only after a write.
    if (this.pledge.refused.includes(digest)) return this.answer({ to: by, digest, pledged: false })
    if (joins || held !== null || !this.agrees(value))
      return this.refuse(digest, held, { to: by, digest, pledged: false })
    this.pledged = new Set()
    this.pledge = { ...this.pledge, value }
    this.answer({ to: by, digest, pledged: true })
  }

  /**
   * Counts the vote of node `by`.
   * @returns the record, once all its members have voted for it
   */
  heard(by: HostId, digest: RecordDigest): EncodedRecord | undefined {
    const { value } = this.pledge
    if (value?.digest !== digest) return undefined
    this.pledged.add(by)
    const { members } = value.record
    return members.every(({ hostId }) => this.pledged.has(hostId)) ? value : undefined
  }

  /**
   * Handles a permanent rejection by node `by`. If the record lists that node it can never be
   * chosen, so this node withdraws its vote and starts a new attempt.
   */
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

  /** Sends the replies that waited for writes up to `upTo`. */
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
   * Whether a first record lists this node. The member count is not checked: founders normally list
   * only nodes that expect the same count, so a different count means that an operator forced the
   * bootstrap.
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

  /**
   * Returns the members of the record that this node voted for, or else the first ready nodes by
   * host ID. Empty if the bootstrap cannot start yet.
   */
  private listed(): HostId[] {
    const { value } = this.pledge
    if (value !== null) return value.record.members.map(({ hostId }) => hostId)
    // Fast path while nodes are still starting: too few founders, so skip the lookups.
    if (this.expect === 0 || (!this.now && this.peers.founders().size < this.expect)) return []
    const there = this.now ? this.present() : [...this.peers.founders().keys()]
    const waiting = there.filter((hostId) => this.waits(hostId))
    if (waiting.length < this.expect || (!this.now && this.isBesideRing())) return []
    const first = waiting.sort().slice(0, this.expect)
    if (!this.now || first.includes(this.self)) return first
    // More nodes may have appeared since the operator's command. Only this node received the
    // command, so it must be included.
    return [...first.slice(0, -1), this.self]
  }

  /**
   * Whether this node knows of an existing ring, which it must join however long that takes. With
   * `expect` 1 it would otherwise bootstrap a second ring next to one that has lost its majority,
   * and grant locks there.
   */
  private isBesideRing(): boolean {
    // With several founders, a remembered ring is ignored: they must be able to bootstrap again
    // after the members with disks were reset.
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
      // Agents at feature level 1 do not publish their level.
      return [newcomerOf(identity, this.peers.get(hostId)?.founder?.features ?? 1)]
    })
  }

  /**
   * Returns a string that changes if the founders change, or if one restarts with another token
   * count.
   */
  private markOf(listed: readonly HostId[]): string {
    const tokens = listed.reduce(
      (sum, hostId) => sum + (this.peers.identity(hostId)?.tokenCount ?? 0),
      0,
    )
    return `${tokens} ${listed.join()}`
  }

  /**
   * Returns and emits a rejection if the founders' tokens do not fit into one record. Called once
   * per set of founders.
   */
  private crowdIn(listed: readonly HostId[]): Refusal | undefined {
    if (this.pledge.value !== null) return undefined
    const crowd = crowdOf(this.newcomers(listed))
    if (crowd === undefined) return undefined
    const { why: reason, steps } = crowd
    this.outbox.event({ kind: 'ring.refused', wish: 'found', reason, steps })
    return crowd
  }
}
