/** Elects one leader at a time, with a lease from a majority of voters and a fencing token. */
import type { Address, Millis } from '../../../src/base/machine.js'
import type { Random } from '../../../src/base/random.js'
import { Part, type Start } from '../given/node.js'
import type { Rows } from './rows.js'

/** A value that only the leader may change. It checks fencing tokens, and needs no clock. */
export class Shard {
  private value = 0
  /** The highest fencing token so far. It is stored with the value. */
  private newest = 0

  /** Returns undefined if the token is rejected. */
  read(token: number): number | undefined {
    return this.admits(token) ? this.value : undefined
  }

  /** Whether it was written. */
  write(token: number, value: number): boolean {
    const isAdmitted = this.admits(token)
    if (isAdmitted) this.value = value
    return isAdmitted
  }

  protected admits(token: number): boolean {
    this.newest = Math.max(this.newest, token)
    return token === this.newest
  }
}

/** The replicas of this key are the voters. */
const SHARD = 'shard'
/** How long a vote is valid for the leader, counted from its request. */
const LEASE = 3000
/** How long a vote binds the voter. This is longer, because its clock may run faster. */
const WORD = LEASE * 1.05
/** How long a candidate waits for a majority. */
const ELECTION_TIMEOUT = 300
/** Each epoch has its own range of fencing tokens, above those of all earlier epochs. */
const TOKENS_PER_EPOCH = 1_000_000

export class Lease extends Part {
  private readonly self: Address
  private readonly random: Random
  protected readonly rows: Rows

  /** The voter's state: its last vote, the highest token that it voted for, and the expiry. */
  protected voted = { token: 0, by: '', highest: 0 }
  private boundUntil: Millis
  /** After a ring change, no leader is elected until the leases of earlier voters have expired. */
  private grace = { epoch: 0, end: -Infinity }

  /** The candidate's state: its last token, and the expiry of that token. */
  private token = 0
  private until: Millis = 0
  private state: 'looks' | 'asks' | 'leads' = 'looks'
  /** Voters that are free to vote, with the highest token that each knows. */
  private readonly free = new Map<Address, number>()
  /** Voters that granted their vote, with the time of the request. */
  private readonly votes = new Map<Address, Millis>()

  constructor({ self, random, disk, now }: Start, rows: Rows) {
    super()
    this.self = self
    this.random = random
    this.rows = rows
    const voted = disk.get('voted')
    if (voted !== undefined) this.voted = JSON.parse(voted) as typeof this.voted
    // It may have voted just before it stopped.
    this.boundUntil = voted === undefined ? now : now + this.word
    this.wakeAt = now + random.between(1, ELECTION_TIMEOUT)
  }

  override due(now: Millis): void {
    if (this.state !== 'looks' && now < this.until) return this.ask(now)
    if (this.state === 'leads') this.tell({ kind: 'stops', token: this.token })
    this.state = 'looks'
    this.free.clear()
    this.wakeAt = now + this.random.between(ELECTION_TIMEOUT, 2 * ELECTION_TIMEOUT)
    // A bound voter knows that there is a leader.
    if (this.voters.has(this.self) && now >= this.boundUntil)
      for (const voter of this.voters) this.send(voter, 'free?', this.rows.epoch)
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [word, epoch, first, second, state] = words
    const token = Number(first)
    const asked = Number(second)
    // Another ring has other voters.
    if (Number(epoch) !== this.rows.epoch) return
    if (this.grace.epoch !== this.rows.epoch)
      this.grace = { epoch: this.rows.epoch, end: now + this.word }
    const isElection = word === 'free?' || (word === 'vote?' && state !== 'leads')
    if (isElection && now < this.grace.end) return
    if (word === 'free?' && now >= this.boundUntil)
      this.send(from, 'free', this.rows.epoch, this.voted.highest)
    if (word === 'vote?') this.vote(from, token, asked, state === 'leads', now)
    if (word === 'free') {
      this.free.set(from, token)
      if (this.state === 'looks' && this.isEnough(this.free.keys())) this.stand(now)
    }
    if (word === 'yes' && token === this.token) this.count(from, asked, now)
  }

  /** Handles a vote request. Voters that supported another candidate accept an elected leader. */
  private vote(from: Address, token: number, asked: Millis, isLed: boolean, now: Millis): void {
    const { highest } = this.voted
    const isNew = now >= this.boundUntil && (this.joins(isLed) || token > highest)
    if (!isNew && !this.isAgain(token, from)) return
    this.voted = { token, by: from, highest: Math.max(token, highest) }
    this.boundUntil = now + this.word
    const { epoch } = this.rows
    this.save('voted', JSON.stringify(this.voted), () =>
      this.send(from, 'yes', epoch, token, asked),
    )
  }

  protected joins(isLed: boolean): boolean {
    return isLed
  }

  /** A request with the same token renews the lease. */
  protected isAgain(token: number, from: Address): boolean {
    return token === this.voted.token && from === this.voted.by
  }

  /** Campaigns with a token above all that a majority knows. */
  private stand(now: Millis): void {
    this.token = Math.max(this.token, this.rows.epoch * TOKENS_PER_EPOCH, ...this.free.values()) + 1
    this.state = 'asks'
    this.until = now + ELECTION_TIMEOUT
    this.votes.clear()
    this.ask(now)
  }

  private ask(now: Millis): void {
    this.wakeAt = Math.min(now + LEASE / 3, this.until)
    const { epoch } = this.rows
    for (const voter of this.voters) this.send(voter, 'vote?', epoch, this.token, now, this.state)
  }

  /** The node leads as long as a majority is bound to it. */
  private count(from: Address, asked: Millis, now: Millis): void {
    if (this.state === 'looks') return
    this.votes.set(from, Math.max(asked, this.votes.get(from) ?? 0))
    const since = [...this.votes.values()]
      .sort((a, b) => b - a)
      .find((time) =>
        this.isEnough([...this.votes].flatMap(([who, at]) => (at >= time ? [who] : []))),
      )
    const until = (since ?? -Infinity) + LEASE
    if (this.isOver(until, now)) return
    this.until = until
    if (this.state === 'asks') this.tell({ kind: 'leads', token: this.token })
    this.state = 'leads'
  }

  /** Responses that arrive too late elect no leader. */
  protected isOver(until: Millis, now: Millis): boolean {
    return until <= now
  }

  /** Until then, the voter supports no other candidate. */
  protected get word(): Millis {
    return WORD
  }

  private get voters(): ReadonlySet<Address> {
    return this.rows.copiesFor('write', SHARD)
  }

  private isEnough(votes: Iterable<Address>): boolean {
    return this.rows.isEnough('write', SHARD, new Set(votes))
  }
}
