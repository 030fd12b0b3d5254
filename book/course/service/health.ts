/** The readiness check of a service: whether the node can communicate with all of its peers. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { NodeEvent } from '../given/node.ts'

// ANCHOR: health
/** In a cluster of three, the probes of chapter 18 reach each peer at least every three seconds. */
const MAX_SILENCE_MS = 5000

export class Health {
  private readonly peers: readonly Address[]
  private readonly lastMessageAt = new Map<Address, Millis>()
  private readonly down = new Set<Address>()

  constructor(peers: readonly Address[]) {
    this.peers = peers
  }

  recordMessage(from: Address, now: Millis): void {
    this.lastMessageAt.set(from, now)
  }

  recordEvent(event: NodeEvent): void {
    if (event.kind === 'down') this.down.add(event.peer)
    if (event.kind === 'up') this.down.delete(event.peer)
  }

  /** The node is healthy if this list is empty. */
  listUnreachable(now: Millis): Address[] {
    return this.peers.filter((peer) => {
      const silence = now - (this.lastMessageAt.get(peer) ?? -Infinity)
      return silence > MAX_SILENCE_MS || this.down.has(peer)
    })
  }
}
// ANCHOR_END: health
