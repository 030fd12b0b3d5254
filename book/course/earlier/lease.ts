/** One leader at a time: a lease from a majority of voters, and a token that the shard checks. */
import type { Address, Millis } from '../../../src/base/machine.js'
import type { Random } from '../../../src/base/random.js'
import { Part, type Start } from '../given/node.js'
import type { Rows } from './rows.js'

/** What only the leader may change. It has no clock and knows no leader, only tokens. */
export class Shard {
  private value = 0
  /** Kept with the value, wherever that is kept. */
  private newest = 0

  /** Undefined: refused. */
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

/** The shard that is led: whoever keeps this key votes. */
const SHARD = 'shard'
/** How long a vote serves a leader, from the moment at which it asked for it. */
const LEASE = 3000
/** How long a voter keeps its word: more, since its clock may run faster than the leader's. */
const WORD = LEASE * 1.05
/** How long a candidate waits for a majority. */
const PATIENCE = 300
/** Each epoch has its own range of fencing tokens, above those of all earlier epochs. */
const TOKENS_PER_EPOCH = 1_000_000

export class Lease extends Part {
  private readonly self: Address
  private readonly random: Random
  protected readonly rows: Rows

  /** The voter's: its last vote, the highest token of all its votes, and until when it votes for no other. */
  protected voted = { token: 0, by: '', highest: 0 }
  private boundUntil: Millis
  /** After a ring change, no leader is elected until the leases of earlier voters have expired. */
  private grace = { epoch: 0, end: -Infinity }

  /** The candidate's: the last token that it used, and until when that is good. */
  private token = 0
  private until: Millis = 0
  private state: 'looks' | 'asks' | 'leads' = 'looks'
  /** Voters that are bound to nobody, with the highest token that each knows. */
  private readonly free = new Map<Address, number>()
  /** Voters that said yes, with the time at which they were asked. */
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
    this.wakeAt = now + random.between(1, PATIENCE)
  }

  override due(now: Millis): void {
    if (this.state !== 'looks' && now < this.until) return this.ask(now)
    if (this.state === 'leads') this.tell({ kind: 'stops', token: this.token })
    this.state = 'looks'
    this.free.clear()
    this.wakeAt = now + this.random.between(PATIENCE, 2 * PATIENCE)
    // A voter that is bound knows that somebody leads.
    if (this.voters.has(this.self) && now >= this.boundUntil)
      for (const voter of this.voters) this.send(voter, 'free?', this.rows.epoch)
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    const [word, epoch, first, second, state] = words
    const [token, asked] = [Number(first), Number(second)]
    // By another ring others vote.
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

  /** As a voter. A node that leads already is joined by those who had voted for another. */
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

  /** To ask again by the same token renews a lease. */
  protected isAgain(token: number, from: Address): boolean {
    return token === this.voted.token && from === this.voted.by
  }

  /** As a candidate, with a token above all that a majority knows. */
  private stand(now: Millis): void {
    this.token = Math.max(this.token, this.rows.epoch * TOKENS_PER_EPOCH, ...this.free.values()) + 1
    this.state = 'asks'
    this.until = now + PATIENCE
    this.votes.clear()
    this.ask(now)
  }

  private ask(now: Millis): void {
    this.wakeAt = Math.min(now + LEASE / 3, this.until)
    const { epoch } = this.rows
    for (const voter of this.voters) this.send(voter, 'vote?', epoch, this.token, now, this.state)
  }

  /** It leads as long as a majority is bound to it. */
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

  /** Nobody is elected by answers that come too late. */
  protected isOver(until: Millis, now: Millis): boolean {
    return until <= now
  }

  /** For so long a voter votes for nobody else. */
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
