/** A minimal Raft log: fixed membership, no snapshots, and one entry per message. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Election, endOf, type LogEnd, type Entry } from '../given/election.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: replica
export class Replica extends Part {
  private readonly peers: readonly Address[]
  protected readonly election: Election
  /** The number of committed entries (Raft's commitIndex). */
  private committed = 0
  /** On the leader: how many entries precede the next one to send (Raft's nextIndex - 1). */
  private readonly next = new Map<Address, number>()
  /** On the leader: how many entries each follower has confirmed (Raft's matchIndex). */
  private readonly confirmed = new Map<Address, number>()

  constructor(start: Start) {
    super()
    this.peers = start.peers
    this.election = new Election(start, this)
    this.wakeAt = start.now
  }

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
    if (!this.election.receive(from, words, now)) return
    const [word, , length, lastTerm, committed, term, command] = words
    if (word === 'append') {
      const before = { length: Number(length), term: Number(lastTerm) }
      const entry = command === undefined ? undefined : { term: Number(term), command }
      this.handleAppend(from, before, Number(committed), entry)
    }
    if (word === 'has' && this.election.leads) this.handleSuccess(from, Number(length))
    if (word === 'differs' && this.election.leads) this.handleMismatch(from, Number(length))
  }

  won(): void {
    this.confirmed.clear()
    for (const peer of this.peers) this.next.set(peer, this.election.entries.length)
    this.put('-')
  }

  /** The election restriction: whether a candidate's log is at least as up to date as this one. */
  isFit(theirs: LogEnd): boolean {
    const own = endOf(this.election.entries)
    return theirs.term > own.term || (theirs.term === own.term && theirs.length >= own.length)
  }

  private put(command: string): void {
    const { election } = this
    election.entries.push({ term: election.term, command })
    for (const peer of this.peers) this.sendAppend(peer)
  }

  /** Sends AppendEntries with the follower's next entry, if any, and the preceding log position. */
  private sendAppend(peer: Address): void {
    const { election, committed } = this
    const { entries, term } = election
    const before = endOf(entries.slice(0, this.next.get(peer)))
    const entry = entries[before.length]
    const rest = entry === undefined ? [] : [entry.term, entry.command]
    // Persist first, because the leader counts itself in the majority.
    election.keep(() =>
      this.send(peer, 'append', term, before.length, before.term, committed, ...rest),
    )
  }

  // ANCHOR: append
  private handleAppend(leader: Address, before: LogEnd, committed: number, entry?: Entry): void {
    const { election } = this
    const { entries, term } = election
    if (!this.matchesLog(before)) return this.send(leader, 'differs', term, before.length)
    // Truncate only on a conflict: a late duplicate must not remove later entries.
    if (entry !== undefined && entries[before.length]?.term !== entry.term)
      entries.splice(before.length, Infinity, entry)
    const length = before.length + (entry === undefined ? 0 : 1)
    election.keep(() => this.send(leader, 'has', term, length))
    this.commit(Math.min(committed, length))
  }
  // ANCHOR_END: append

  protected matchesLog(before: LogEnd): boolean {
    const own = endOf(this.election.entries.slice(0, before.length))
    return own.length === before.length && own.term === before.term
  }

  private handleMismatch(peer: Address, length: number): void {
    if (length !== this.next.get(peer)) return
    this.next.set(peer, length - 1)
    this.sendAppend(peer)
  }

  private handleSuccess(peer: Address, length: number): void {
    if (length <= (this.confirmed.get(peer) ?? 0)) return
    this.confirmed.set(peer, length)
    this.next.set(peer, length)
    const others = [...this.confirmed.values()].filter((each) => each >= length)
    if (this.election.isMajority(others.length + 1) && this.isCurrentTerm(length))
      this.commit(length)
    if (length < this.election.entries.length) this.sendAppend(peer)
  }

  /** An entry of an earlier term can still be replaced, even if a majority has it. */
  protected isCurrentTerm(index: number): boolean {
    return this.election.entries[index - 1]?.term === this.election.term
  }

  private commit(length: number): void {
    for (const { command } of this.election.entries.slice(this.committed, length))
      this.tell({ kind: 'entry', place: ++this.committed, command })
  }
}
// ANCHOR_END: replica
