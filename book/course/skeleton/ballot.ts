/** Consensus on the next ring: one Paxos instance per epoch, among the current members. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { chosen, listed, ringAt, ringFrom, wordOf, type Ring } from '../given/agreed.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: ballot
export class Ballot extends Part {
  protected readonly self: Address
  protected readonly random: Random
  /** The last chosen ring. Its members are the acceptors for the next epoch. */
  protected ring: Ring
  /** The ring that this node wants to propose for the next epoch. */
  protected pending: Ring | undefined

  constructor(start: Start) {
    super()
    this.self = start.self
    this.random = start.random
    this.ring = ringAt(start)
    // 8. Restore the acceptor's state from start.disk.get('vote').
  }

  /** Later modules call this. It does not interrupt a ballot in progress. */
  propose(next: Ring, now: Millis): void {
    if (next.epoch !== this.ring.epoch + 1) return
    this.pending = next
    if (this.wakeAt === NEVER) this.wakeAt = now
  }

  /** `change A,B,C` proposes a ring of these members. `show A` sends the current ring to A. */
  override command([kind, argument = '']: readonly string[], now: Millis): void {
    if (kind === 'change') this.propose(listed(this.ring, argument), now)
    if (kind === 'show') this.showRing(argument)
  }

  override due(_now: Millis): void {
    this.wakeAt = NEVER
    // 1, 2. If a ring is pending, send Prepare with a new, higher ballot.
  }

  override receive(_from: Address, [kind, first = '']: readonly string[], _now: Millis): void {
    if (kind === 'ring') this.adopt(ringFrom(first))
    // 3. Check the epoch of any message but `ring`.
    // 4, 5. As an acceptor: handle Prepare and Accept. Save before you respond.
    // 6. As a proposer: with promises from a majority, send Accept.
    // 7. Once a majority has accepted, adopt the ring and send it to the other acceptors.
  }

  protected adopt(ring: Ring): void {
    if (ring.epoch <= this.ring.epoch) return
    this.ring = ring
    this.pending = undefined
    // 8. Reset the acceptor's and the proposer's state for the next epoch.
    this.save('ring', wordOf(ring), () => this.tell(chosen(ring)))
  }

  protected showRing(to: Address): void {
    this.send(to, 'ring', wordOf(this.ring))
  }
}
// ANCHOR_END: ballot
