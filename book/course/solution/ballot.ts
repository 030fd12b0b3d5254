/** Consensus on the next ring: one Paxos instance per epoch, among the current members. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { chosen, listed, namesOf, ringAt, ringFrom, wordOf, type Ring } from '../given/agreed.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: vote
/** Ballots are numbered round * MAX_MEMBERS + member index, so no two proposers share one. */
const MAX_MEMBERS = 100

interface Proposal {
  readonly ballot: number
  readonly ring: Ring
}

/** An acceptor's state for one epoch. It must be durable. */
interface AcceptorState {
  readonly epoch: number
  /** Lower ballots are ignored. */
  readonly promised: number
  readonly accepted?: Proposal
}

/** A proposer's state for one ballot. It is kept in memory only. */
interface Attempt {
  readonly ballot: number
  /** The response that the current phase collects. */
  awaits: 'promise' | 'accepted'
  readonly responders: Set<Address>
  /** The highest accepted proposal reported so far, or else the proposer's own ring. */
  highest: Proposal
}
// ANCHOR_END: vote

// ANCHOR: ballot
export class Ballot extends Part {
  protected readonly self: Address
  private readonly random: Random
  private ring: Ring
  private pending: Ring | undefined
  private state: AcceptorState
  protected attempt: Attempt | undefined

  constructor(start: Start) {
    super()
    this.self = start.self
    this.random = start.random
    this.ring = ringAt(start)
    const epoch = this.ring.epoch + 1
    const saved = JSON.parse(start.disk.get('vote') ?? 'null') as AcceptorState | null
    this.state = saved?.epoch === epoch ? saved : { epoch, promised: 0 }
  }

  propose(next: Ring, now: Millis): void {
    if (next.epoch !== this.ring.epoch + 1) return
    this.pending = next
    if (this.wakeAt === NEVER) this.wakeAt = now
  }

  override command([kind, argument = '']: readonly string[], now: Millis): void {
    if (kind === 'change') this.propose(listed(this.ring, argument), now)
    if (kind === 'show') this.showRing(argument)
  }

  /** Starts phase 1, and schedules a retry with a higher ballot. */
  override due(now: Millis): void {
    const { pending, memberIndex, acceptors } = this
    this.wakeAt = NEVER
    if (pending === undefined || memberIndex < 0) return
    this.wakeAt = now + this.random.between(300, 900)
    const ballot = (Math.floor(this.state.promised / MAX_MEMBERS) + 1) * MAX_MEMBERS + memberIndex
    const highest = { ballot: 0, ring: pending }
    this.attempt = { ballot, awaits: 'promise', responders: new Set(), highest }
    // Its own promise is saved first, so that it never reuses the ballot after a restart.
    this.state = { ...this.state, promised: ballot }
    this.persist(() => {
      for (const acceptor of acceptors) this.send(acceptor, 'promise?', pending.epoch, ballot)
    })
  }

  override receive(from: Address, words: readonly string[], _now: Millis): void {
    const [kind, first = '', second, ...rest] = words
    if (kind === 'ring') return this.adopt(ringFrom(first))
    const epoch = Number(first)
    const ballot = Number(second)
    if (epoch <= this.ring.epoch) return this.showRing(from)
    if (epoch !== this.state.epoch) return
    if (kind === 'promise?') this.handlePrepare(from, ballot)
    if (kind === 'accept?') this.handleAccept(from, { ballot, ring: ringFrom(rest[0] ?? '') })
    const { attempt } = this
    if (attempt?.ballot === ballot && attempt.awaits === kind)
      this.handleResponse(attempt, from, rest)
  }

  // ANCHOR: acceptor
  private handlePrepare(proposer: Address, ballot: number): void {
    if (ballot < this.state.promised) return
    this.state = { ...this.state, promised: ballot }
    const { epoch, accepted } = this.state
    const report = accepted === undefined ? [] : [accepted.ballot, wordOf(accepted.ring)]
    this.persist(() => this.send(proposer, 'promise', epoch, ballot, ...report))
  }

  private handleAccept(proposer: Address, proposal: Proposal): void {
    const { epoch, promised } = this.state
    if (proposal.ballot < promised) return
    this.state = { epoch, promised: proposal.ballot, accepted: proposal }
    this.persist(() => this.send(proposer, 'accepted', epoch, proposal.ballot))
  }
  // ANCHOR_END: acceptor

  /** Every message that depends on the acceptor's state is sent from `then`. */
  protected persist(then: () => void): void {
    this.save('vote', JSON.stringify(this.state), then)
  }

  private handleResponse(attempt: Attempt, from: Address, report: readonly string[]): void {
    const { acceptors } = this
    const [acceptedBallot, acceptedRing = ''] = report
    // A ring that may already have been chosen must be proposed again.
    if (Number(acceptedBallot) > attempt.highest.ballot)
      attempt.highest = { ballot: Number(acceptedBallot), ring: ringFrom(acceptedRing) }
    attempt.responders.add(from)
    if (attempt.responders.size <= acceptors.length / 2) return
    const { ring } = attempt.highest
    if (attempt.awaits === 'promise') {
      attempt.awaits = 'accepted'
      attempt.responders.clear()
      for (const acceptor of acceptors)
        this.send(acceptor, 'accept?', ring.epoch, attempt.ballot, wordOf(ring))
    } else {
      this.adopt(ring)
      for (const acceptor of acceptors) this.showRing(acceptor)
    }
  }

  private adopt(ring: Ring): void {
    if (ring.epoch <= this.ring.epoch) return
    this.ring = ring
    // The pending ring was for an epoch that is now decided. Its caller must plan again.
    this.pending = undefined
    this.attempt = undefined
    this.state = { epoch: ring.epoch + 1, promised: 0 }
    // Other modules act on the event, so a restart must not take the node back to an older ring.
    this.save('ring', wordOf(ring), () => this.tell(chosen(ring)))
  }

  private showRing(to: Address): void {
    this.send(to, 'ring', wordOf(this.ring))
  }

  private get acceptors(): readonly Address[] {
    return namesOf(this.ring.members)
  }

  protected get memberIndex(): number {
    return this.acceptors.indexOf(this.self)
  }
}
// ANCHOR_END: ballot
