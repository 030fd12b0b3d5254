/** A minimal Raft log: fixed membership, no snapshots, and one entry per message. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Election, type LogEnd } from '../given/election.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: replica
export class Replica extends Part {
  protected readonly peers: readonly Address[]
  protected readonly election: Election
  /** The number of committed entries (Raft's commitIndex). */
  protected committed = 0
  /** On the leader: how many entries precede the next one to send (Raft's nextIndex - 1). */
  protected readonly next = new Map<Address, number>()
  /** On the leader: how many entries each follower has confirmed (Raft's matchIndex). */
  protected readonly confirmed = new Map<Address, number>()

  constructor(start: Start) {
    super()
    this.peers = start.peers
    this.election = new Election(start, this)
    this.wakeAt = start.now
  }

  /** `put WORD` comes from a client. The checks use `stand` to force an election. */
  override command([word, command = '']: readonly string[], now: Millis): void {
    if (word === 'stand') this.election.stand(now)
    if (word === 'put' && this.election.leads) this.put(command)
  }

  override due(now: Millis): void {
    this.wakeAt = now + 100
    if (this.election.leads) for (const peer of this.peers) this.sendAppend(peer)
    else if (now >= this.election.standsAt) this.election.stand(now)
  }

  override receive(from: Address, words: readonly string[], now: Millis): void {
    if (this.election.receive(from, words, now)) this.handleMessage(from, words)
  }

  won(): void {
    this.confirmed.clear()
    for (const peer of this.peers) this.next.set(peer, this.election.entries.length)
    this.put('-')
  }

  protected put(command: string): void {
    this.election.entries.push({ term: this.election.term, command })
    for (const peer of this.peers) this.sendAppend(peer)
  }

  protected sendAppend(_peer: Address): void {
    // 1. Send `append`.
  }

  /** Handles a message of the current term. */
  protected handleMessage(_from: Address, _words: readonly string[]): void {
    // 2, 3. As a follower: `append`.
    // 4, 5. As the leader: `differs` and `has`.
  }

  /** The election restriction: whether a candidate's log is at least as up to date as this one. */
  isFit(_theirs: LogEnd): boolean {
    // 7. Compare the ends of the two logs.
    return true
  }

  /** Step 6: commits the first `length` entries, and emits each one once. */
  protected commit(length: number): void {
    for (const { command } of this.election.entries.slice(this.committed, length))
      this.tell({ kind: 'entry', place: ++this.committed, command })
  }
}
// ANCHOR_END: replica
