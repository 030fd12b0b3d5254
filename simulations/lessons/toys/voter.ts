/**
 * Raft's leader election, without a log. A follower that receives no heartbeat within a random
 * timeout becomes a candidate, and a candidate with a majority of a term's votes becomes its
 * leader.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Toy, type ToyContext, type Words } from './toy.ts'

export interface Elected {
  readonly kind: 'leads' | 'stands'
  readonly term: number
}

export interface VoterSettings {
  readonly heartbeat: Millis
  /** A follower waits for a random time between `wait` and `wait + spread`. */
  readonly wait: Millis
  readonly spread: Millis
}

// ANCHOR: voter
export class Voter extends Toy<Elected> {
  private readonly settings: VoterSettings
  /** All other nodes; bounded by the cluster. */
  private readonly peers: readonly Address[]
  private readonly random: Random
  private term = 0
  private role: 'follows' | 'stands' | 'leads' = 'follows'
  private votedFor: Address | undefined
  private votes = 0

  constructor(settings: VoterSettings, { peers, random, now }: ToyContext) {
    super()
    this.settings = settings
    this.peers = peers
    this.random = random
    this.wakeAt = this.nextTimeout(now)
  }

  protected onMessage(from: Address, [word, number]: Words, now: Millis): void {
    const term = Number(number)
    if (term > this.term) this.becomeFollower(term, now)
    if (word === 'vote?') this.handleVoteRequest(from, term, now)
    if (word === 'yes' && term === this.term && this.role === 'stands') this.countVote(now)
    if (word === 'leader' && term === this.term) this.becomeFollower(term, now)
  }

  protected due(now: Millis): void {
    if (this.role === 'leads') this.sendHeartbeats(now)
    else this.startElection(now)
  }

  private nextTimeout(now: Millis): Millis {
    const { wait, spread } = this.settings
    return now + wait + this.random.between(0, spread)
  }

  private becomeFollower(term: number, now: Millis): void {
    if (term > this.term) this.votedFor = undefined
    this.term = term
    this.role = 'follows'
    this.wakeAt = this.nextTimeout(now)
  }

  /** Votes for the first candidate that asks in a term. */
  private handleVoteRequest(candidate: Address, term: number, now: Millis): void {
    const free = this.votedFor === undefined || this.votedFor === candidate
    if (term < this.term || this.role !== 'follows' || !free) return
    this.votedFor = candidate
    this.wakeAt = this.nextTimeout(now)
    this.send(candidate, 'yes', term)
  }

  private startElection(now: Millis): void {
    this.term++
    this.role = 'stands'
    this.votedFor = undefined
    this.votes = 1
    this.wakeAt = this.nextTimeout(now)
    this.emit({ kind: 'stands', term: this.term })
    for (const peer of this.peers) this.send(peer, 'vote?', this.term)
  }

  private countVote(now: Millis): void {
    this.votes++
    if (2 * this.votes <= this.peers.length + 1) return
    this.role = 'leads'
    this.emit({ kind: 'leads', term: this.term })
    this.sendHeartbeats(now)
  }

  private sendHeartbeats(now: Millis): void {
    for (const peer of this.peers) this.send(peer, 'leader', this.term)
    this.wakeAt = now + this.settings.heartbeat
  }
}
// ANCHOR_END: voter
