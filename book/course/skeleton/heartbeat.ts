/** A failure detector with all-to-all heartbeats and a fixed timeout. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: heartbeat
export class Heartbeat extends Part {
  constructor({ now }: Start) {
    super()
    // 1. Record `now` as the time of the last heartbeat from each of `peers`.
    this.wakeAt = now + 1000
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 3. Record the heartbeat. If the sender was down: this.tell({ kind: 'up', peer: from }).
  }

  override due(now: Millis): void {
    // 2. Send a heartbeat to each peer: this.send(peer, 'alive').
    // 4. If a peer has timed out, report it once: this.tell({ kind: 'down', peer }).
    this.wakeAt = now + 1000
  }
}
// ANCHOR_END: heartbeat
