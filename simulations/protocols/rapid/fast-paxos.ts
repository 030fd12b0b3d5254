/**
 * Rapid's consensus on one cut (section 4.3). Each process votes for the cut that it detected, and
 * identical votes from more than three quarters decide. If that times out, a process leads a round
 * of classic Paxos.
 */
import type { Address } from '../../../src/base/machine.ts'
import type { ConsensusMessage, RapidCut } from './messages.ts'
import type { Rings } from './rings.ts'

/** @param to undefined broadcasts to all members, including the sender */
type Send = (to: Address | undefined, message: ConsensusMessage) => void
type PromiseMessage = Extract<ConsensusMessage, { kind: 'promise' }>

/** Classic rounds have higher ranks, which are unique per member. */
const FAST_ROUND_RANK = 1

export class FastPaxos {
  private readonly rings: Rings
  private readonly self: number
  private readonly send: Send
  private proposal: RapidCut = [] // bounded by the members and the joiners
  private promisedRank = 0
  private lastVote: Pick<PromiseMessage, 'votedIn' | 'cut'> = { votedIn: 0, cut: [] }
  /** The rank of the round that this process leads, until it sends `accept`. */
  private leadingRank: number | undefined
  private readonly promises = new Map<number, PromiseMessage>() // bounded by the members
  /** The voters by rank and cut; bounded by the members and the rounds. */
  private readonly votes = new Map<string, Set<number>>()

  /** @param self the id of this process */
  constructor(rings: Rings, self: number, send: Send) {
    this.rings = rings
    this.self = self
    this.send = send
  }

  get hasProposed(): boolean {
    return this.proposal.length > 0
  }

  propose(cut: RapidCut): void {
    this.proposal = cut
    if (this.promisedRank >= FAST_ROUND_RANK) return
    this.promisedRank = FAST_ROUND_RANK
    this.lastVote = { votedIn: FAST_ROUND_RANK, cut }
    this.send(undefined, { kind: 'vote', of: this.rings.id, by: this.self, cut })
  }

  /** Starts a classic round with a rank above all those seen. */
  startClassicRound(): void {
    const { members, id: of } = this.rings
    const index = members.filter(({ id }) => id < this.self).length
    const round =
      Math.floor(Math.max(this.promisedRank, this.leadingRank ?? 0) / members.length) + 2
    this.leadingRank = round * members.length + index
    this.promises.clear()
    this.send(undefined, { kind: 'prepare', of, rank: this.leadingRank })
  }

  /** @returns the cut, if it is decided now */
  receive(from: Address, message: ConsensusMessage): RapidCut | undefined {
    const { of } = message
    const size = this.rings.members.length
    switch (message.kind) {
      case 'vote':
        return this.countVote(FAST_ROUND_RANK, message) > (3 * size) / 4 ? message.cut : undefined
      case 'accepted':
        return this.countVote(message.rank, message) > size / 2 ? message.cut : undefined
      case 'prepare':
        if (message.rank <= this.promisedRank) break
        this.promisedRank = message.rank
        this.send(from, {
          kind: 'promise',
          of,
          by: this.self,
          rank: message.rank,
          ...this.lastVote,
        })
        break
      case 'promise':
        if (message.rank !== this.leadingRank) break
        if (this.promises.set(message.by, message).size <= size / 2) break
        this.leadingRank = undefined
        this.send(undefined, { kind: 'accept', of, rank: message.rank, cut: this.chooseSafeCut() })
        break
      case 'accept':
        if (message.rank < this.promisedRank) break
        this.promisedRank = message.rank
        this.lastVote = { votedIn: message.rank, cut: message.cut }
        this.send(undefined, { ...message, kind: 'accepted', by: this.self })
    }
    return undefined
  }

  private countVote(rank: number, { by, cut }: { by: number; cut: RapidCut }): number {
    const key = `${rank} ${cutToKey(cut)}`
    const voters = this.votes.get(key) ?? new Set()
    this.votes.set(key, voters)
    return voters.add(by).size
  }

  /**
   * Picks the most frequent vote of the latest round. A value with three quarters of the votes is
   * the most frequent in every majority.
   */
  private chooseSafeCut(): RapidCut {
    const promises = [...this.promises.values()]
    const latest = Math.max(FAST_ROUND_RANK, ...promises.map(({ votedIn }) => votedIn))
    const counts = new Map<string, number>()
    let best = { cut: this.proposal, count: 0 }
    for (const { cut } of promises.filter(({ votedIn }) => votedIn === latest)) {
      const count = (counts.get(cutToKey(cut)) ?? 0) + 1
      counts.set(cutToKey(cut), count)
      if (count > best.count) best = { cut, count }
    }
    return best.cut
  }
}

function cutToKey(cut: RapidCut): string {
  return cut.map(({ id }) => id).join()
}
