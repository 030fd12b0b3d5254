/** Leader election: a node leads while it holds a lease from a majority of the voters. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Part, type Start } from '../given/node.ts'
import type { Rows } from './rows.ts'

// ANCHOR: times
/** The replicas of this key are the voters. */
const SHARD_KEY = 'shard'
/** How long a lease lasts for the leader, counted from when it sent its request. */
const LEASE_MS = 3000
/** How long a vote binds a voter. The margin allows for a voter whose clock runs fast. */
const BOUND_MS = LEASE_MS * 1.05
const ELECTION_TIMEOUT_MS = 300
/** Each epoch has its own range of fencing tokens, above those of all earlier epochs. */
const TOKENS_PER_EPOCH = 1_000_000
// ANCHOR_END: times

// ANCHOR: voter
/** The durable state of a voter. */
export interface Voted {
  /** The node that it last voted for. */
  readonly for: Address
  /** The highest fencing token that it has voted for. */
  readonly highest: number
}

export class Voter {
  voted: Voted
  private boundUntil: Millis

  constructor(saved: Voted | undefined, now: Millis) {
    this.voted = saved ?? { for: '', highest: 0 }
    // The voter may have granted a lease just before it crashed.
    this.boundUntil = saved === undefined ? now : now + BOUND_MS
  }

  isFree(now: Millis): boolean {
    return now >= this.boundUntil
  }

  /** Handles a candidate's `vote?`, and returns whether the vote is granted. */
  vote(candidate: Address, token: number, now: Millis): boolean {
    const isGranted = this.isFree(now) && token > this.voted.highest
    if (isGranted) this.bind(candidate, token, now)
    return isGranted
  }

  /** Handles a leader's `renew?`, and returns whether the renewal is granted. */
  renew(leader: Address, token: number, now: Millis): boolean {
    const isGranted = this.isFree(now) || leader === this.voted.for
    if (isGranted) this.bind(leader, token, now)
    return isGranted
  }

  private bind(node: Address, token: number, now: Millis): void {
    this.voted = { for: node, highest: Math.max(token, this.voted.highest) }
    this.boundUntil = now + BOUND_MS
  }
}
// ANCHOR_END: voter

// ANCHOR: lease
export class Lease extends Part {
  private readonly self: Address
  private readonly random: Random
  protected readonly rows: Rows
  protected voter: Voter
  private role: 'follower' | 'candidate' | 'leader' = 'follower'
  /** The last fencing token that this node used. */
  private token = 0
  private leaseEnd: Millis = 0
  /** The voters that are free, each with the highest token that it has voted for. */
  private readonly freeVoters = new Map<Address, number>()
  /** The voters that granted a request, by the time at which the request was sent. */
  private readonly grants = new Map<Millis, Set<Address>>()
  /** The last epoch that this module has seen, and the end of its grace period. */
  private grace = { epoch: 0, end: -Infinity }

  constructor({ self, random, disk, now }: Start, rows: Rows) {
    super()
    this.self = self
    this.random = random
    this.rows = rows
    const saved = disk.get('voted')
    this.voter = new Voter(saved === undefined ? undefined : (JSON.parse(saved) as Voted), now)
    this.wakeAt = now + random.between(1, ELECTION_TIMEOUT_MS)
  }

  override due(now: Millis): void {
    this.updateGracePeriod(now)
    if (this.role === 'leader' && now < this.leaseEnd) {
      this.wakeAt = Math.min(now + LEASE_MS / 3, this.leaseEnd)
      return this.broadcast('renew?', now)
    }
    if (this.role === 'leader') this.tell({ kind: 'stops', token: this.token })
    this.role = 'follower'
    this.freeVoters.clear()
    this.wakeAt = now + this.random.between(ELECTION_TIMEOUT_MS, 2 * ELECTION_TIMEOUT_MS)
    // A node whose own voter is bound knows that there may be a leader.
    if (this.voters.has(this.self) && this.voter.isFree(now)) this.broadcast('free?', now)
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [kind, ...numbers] = words
    const [epoch = 0, token = 0, sentAt = 0] = numbers.map(Number)
    // Another epoch may have other voters.
    if (epoch !== this.rows.ring.epoch) return
    this.updateGracePeriod(now)
    const { voter } = this
    const mayElect = !this.isInGracePeriod(now)
    if (kind === 'free?' && mayElect && voter.isFree(now))
      this.send(from, 'free', epoch, voter.voted.highest)
    const isGranted =
      (kind === 'vote?' && mayElect && voter.vote(from, token, now)) ||
      (kind === 'renew?' && voter.renew(from, token, now))
    if (isGranted) this.persistVote(() => this.send(from, 'yes', epoch, token, sentAt))
    if (kind === 'free' && this.role === 'follower') this.handleFree(from, token, now)
    if (kind === 'yes' && this.role !== 'follower' && token === this.token)
      this.handleGrant(from, sentAt, now)
  }

  protected persistVote(then: () => void): void {
    this.save('voted', JSON.stringify(this.voter.voted), then)
  }

  /** Once a quorum is free, campaigns with a token above every token that the quorum knows. */
  private handleFree(from: Address, highest: number, now: Millis): void {
    this.freeVoters.set(from, highest)
    if (!this.isQuorum(new Set(this.freeVoters.keys()))) return
    this.token = Math.max(this.token, this.getTokenBase(), ...this.freeVoters.values()) + 1
    this.role = 'candidate'
    this.wakeAt = now + ELECTION_TIMEOUT_MS
    this.broadcast('vote?', now)
  }

  // ANCHOR: grant
  /** Starts or extends the lease once a quorum has granted the same request. */
  private handleGrant(from: Address, sentAt: Millis, now: Millis): void {
    const voters = (this.grants.get(sentAt) ?? new Set()).add(from)
    this.grants.set(sentAt, voters)
    for (const time of this.grants.keys()) if (this.isExpired(time, now)) this.grants.delete(time)
    if (!this.isQuorum(voters) || this.isExpired(sentAt, now)) return
    this.leaseEnd = Math.max(this.leaseEnd, this.getLeaseEnd(sentAt, now))
    if (this.role === 'candidate') this.tell({ kind: 'leads', token: this.token })
    this.role = 'leader'
  }

  /** A lease is counted from the request, however late the response arrives. */
  protected getLeaseEnd(sentAt: Millis, _now: Millis): Millis {
    return sentAt + LEASE_MS
  }
  // ANCHOR_END: grant

  protected isExpired(sentAt: Millis, now: Millis): boolean {
    return this.getLeaseEnd(sentAt, now) <= now
  }

  /** New voters do not know the leases that their predecessors granted, so they wait them out. */
  private updateGracePeriod(now: Millis): void {
    const { epoch } = this.rows.ring
    if (epoch !== this.grace.epoch) this.grace = { epoch, end: now + BOUND_MS }
  }

  protected isInGracePeriod(now: Millis): boolean {
    return now < this.grace.end
  }

  protected getTokenBase(): number {
    return this.rows.ring.epoch * TOKENS_PER_EPOCH
  }

  private broadcast(kind: string, now: Millis): void {
    for (const to of this.voters) this.send(to, kind, this.rows.ring.epoch, this.token, now)
  }

  private get voters(): ReadonlySet<Address> {
    return this.rows.copiesFor('write', SHARD_KEY)
  }

  private isQuorum(voters: ReadonlySet<Address>): boolean {
    return this.rows.isEnough('write', SHARD_KEY, voters)
  }
}
// ANCHOR_END: lease
