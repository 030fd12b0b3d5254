/** A failure detector with all-to-all heartbeats and a fixed timeout of four seconds. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: heartbeat
export class Heartbeat extends Part {
  private readonly lastHeartbeatAt = new Map<Address, Millis>()
  private readonly down = new Set<Address>()

  constructor({ peers, now, random }: Start) {
    super()
    for (const peer of peers) this.lastHeartbeatAt.set(peer, now)
    this.wakeAt = now + random.between(0, 1000)
  }

  override receive(from: Address, _words: readonly string[], now: Millis): void {
    this.lastHeartbeatAt.set(from, now)
    if (this.down.delete(from)) this.tell({ kind: 'up', peer: from })
  }

  override due(now: Millis): void {
    for (const [peer, last] of this.lastHeartbeatAt) {
      this.send(peer, 'alive')
      if (now - last < 4000 || this.down.has(peer)) continue
      this.down.add(peer)
      this.tell({ kind: 'down', peer })
    }
    this.wakeAt = now + 1000
  }
}
// ANCHOR_END: heartbeat
