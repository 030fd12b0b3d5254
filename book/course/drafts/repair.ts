/** The versions of `repair.ts` that chapter 28 has the reader write and then repair. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { packed, unpacked, type Row } from '../given/row.ts'
import { Repair } from '../skeleton/repair.ts'
import { tokenOf } from '../solution/ring.ts'

/** Once a second, sends all its rows to the next member. */
export class SendAllRows extends Repair {
  private round = 0

  override due(now: Millis): void {
    this.wakeAt = now + 1000
    const peers = this.rows.ring.members.filter(({ name }) => name !== this.self)
    const peer = peers[this.round++ % peers.length]
    if (peer !== undefined) this.beginRound(peer.name)
  }

  override receive(_from: Address, [kind, word = '']: readonly string[]): void {
    if (kind === 'row') this.rows.keep(unpacked(word))
  }

  protected beginRound(peer: Address): void {
    this.sendRows(peer)
  }

  protected sendRows(peer: Address): void {
    for (const row of this.listRowsFor(peer)) this.send(peer, 'row', packed(row))
  }

  protected listRowsFor(_peer: Address): Row[] {
    return [...this.rows.rows.values()]
  }
}

/** Sends only the rows of which both nodes are replicas. */
export class SendSharedRows extends SendAllRows {
  protected override listRowsFor(peer: Address): Row[] {
    return super.listRowsFor(peer).filter(({ key }) => {
      const replicas = this.rows.keepersOf(key).new
      return replicas.includes(peer) && replicas.includes(this.self)
    })
  }
}

/** Sends one hash of the shared rows. A peer whose hash differs responds with all of them. */
export class CompareOneHash extends SendSharedRows {
  override receive(from: Address, words: readonly string[]): void {
    const [kind, hash] = words
    if (kind === 'same?' && Number(hash) !== this.hashRowsFor(from)) this.sendRows(from)
    super.receive(from, words)
  }

  protected override beginRound(peer: Address): void {
    this.send(peer, 'same?', this.hashRowsFor(peer))
  }

  private hashRowsFor(peer: Address): number {
    return this.listRowsFor(peer).reduce(
      (sum, { key, time, value }) => (sum + tokenOf(`${key} ${time} ${value}`)) % 2 ** 32,
      0,
    )
  }
}
