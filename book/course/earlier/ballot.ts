/** Agrees on the next ring by one Paxos instance per epoch. The current members are the voters. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.js'
import type { Random } from '../../../src/base/random.js'
import { Part, type Start } from '../given/node.js'

interface Vote {
  readonly epoch: number
  /** The acceptor rejects lower ballots. */
  readonly promised: number
  /** The ballot in which it accepted `members`, or 0. */
  readonly accepted: number
  readonly members: string
}

function unused(epoch: number): Vote {
  return { epoch, promised: 0, accepted: 0, members: '' }
}

export class Ballot extends Part {
  protected readonly self: Address
  protected readonly random: Random
  protected ring = { epoch: 0, members: '' }
  /** The ring that this node wants to propose. */
  protected wish = ''
  /** The acceptor's state, which is durable. */
  private vote: Vote
  /** The proposer's state, which a crash may lose. */
  protected ballot = 0
  private readonly yes = new Set<Address>()
  private value = { accepted: 0, members: '' }

  constructor({ self, founders, random, disk }: Start) {
    super()
    this.self = self
    this.random = random
    this.ring.members = founders.join(',')
    const ring = disk.get('ring')
    const vote = disk.get('vote')
    if (ring !== undefined) this.ring = JSON.parse(ring) as typeof this.ring
    const kept = vote === undefined ? undefined : (JSON.parse(vote) as Vote)
    this.vote = kept?.epoch === this.ring.epoch + 1 ? kept : unused(this.ring.epoch + 1)
  }

  override command([word, members = '']: readonly string[], now: Millis): void {
    if (word === 'change') {
      this.wish = members
      this.wakeAt = now
    }
  }

  /** Sends Prepare requests, and retries with a higher ballot after a timeout. */
  override due(now: Millis): void {
    const { place } = this
    const isIdle = this.wish === '' || place < 0
    this.wakeAt = isIdle ? NEVER : now + this.random.between(300, 900)
    if (isIdle) return
    // Each round has a hundred ballots, so that no two members use the same one.
    const round = Math.floor(Math.max(this.ballot, this.vote.promised) / 100) + 1
    this.ballot = round * 100 + place
    this.yes.clear()
    this.value = { accepted: 0, members: this.wish }
    this.vote = { ...this.vote, promised: this.ballot }
    const epoch = this.ring.epoch + 1
    const ballot = this.ballot
    // The local promise comes first, so that a restarted node cannot reuse this ballot.
    this.keep(() => {
      for (const voter of this.voters) this.send(voter, 'promise?', epoch, ballot)
    })
  }

  override receive(from: Address, words: readonly string[], _now: Millis): void {
    const [word, first, second, third, members = ''] = words
    const epoch = Number(first)
    const ballot = Number(second)
    const accepted = Number(third)
    if (word === 'ring') return this.adopt(epoch, members)
    if (epoch <= this.ring.epoch) return this.showRing(from)
    if (epoch > this.ring.epoch + 1) return
    if (word === 'promise?' && ballot >= this.vote.promised) {
      this.vote = { ...this.vote, promised: ballot }
      const { accepted: last, members: held } = this.vote
      this.keep(() => this.send(from, 'promise', epoch, ballot, last, held))
    }
    if (word === 'accept?' && ballot >= this.vote.promised) {
      this.vote = { epoch, promised: ballot, accepted: ballot, members }
      this.keep(() => this.send(from, 'accepted', epoch, ballot))
    }
    if (ballot !== this.ballot) return
    if (word === 'promise') this.promised(from, accepted, members)
    if (word === 'accepted') this.accepted(from)
  }

  /** A vote must be durable before it is sent. */
  protected keep(then: () => void): void {
    this.save('vote', JSON.stringify(this.vote), then)
  }

  protected adopt(epoch: number, members: string): void {
    if (epoch <= this.ring.epoch) return
    this.ring = { epoch, members }
    // The proposal was for the previous epoch, and may be obsolete now.
    this.wish = ''
    this.vote = unused(epoch + 1)
    // Persist first, because other modules act on the ring and must never see it go back.
    this.save('ring', JSON.stringify(this.ring), () => this.tell({ kind: 'ring', epoch, members }))
  }

  protected showRing(to: Address): void {
    this.send(to, 'ring', this.ring.epoch, 0, 0, this.ring.members)
  }

  private promised(from: Address, accepted: number, members: string): void {
    // A value that may already be chosen must be proposed again.
    if (accepted > this.value.accepted) this.value = { accepted, members }
    if (!this.isMajority(from)) return
    this.yes.clear()
    this.ballot += 0.5
    const next = this.ring.epoch + 1
    for (const voter of this.voters)
      this.send(voter, 'accept?', next, this.ballot, 0, this.value.members)
  }

  private accepted(from: Address): void {
    if (!this.isMajority(from)) return
    const { voters } = this
    this.adopt(this.ring.epoch + 1, this.value.members)
    for (const voter of voters) this.showRing(voter)
  }

  /** Whether this response completes a majority. */
  private isMajority(from: Address): boolean {
    return this.yes.add(from).size === Math.floor(this.voters.length / 2) + 1
  }

  protected get voters(): readonly Address[] {
    return this.ring.members.split(',')
  }

  protected get place(): number {
    return this.voters.indexOf(this.self)
  }
}
