/**
 * Gossip of node metadata. A fact is a versioned key-value pair that only its owner changes. Rumors
 * spread new facts quickly, and anti-entropy delivers those that the rumors missed.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Part, type Start } from '../given/node.ts'

// ANCHOR: facts
interface Fact {
  readonly version: number
  readonly value: string
}

export class Facts extends Part {
  protected readonly self: Address
  /** The caller's array, not a copy: chapter 20 adds peers to it. */
  protected readonly peers: readonly Address[]
  protected readonly random: Random
  /** By `owner/key`. */
  protected readonly known = new Map<string, Fact>()

  constructor({ self, peers, random, now }: Start) {
    super()
    this.self = self
    this.peers = peers
    this.random = random
    this.wakeAt = now + random.between(0, 1000)
  }

  /** Handles `publish KEY VALUE`, which sets a fact of this node. */
  override command(_words: readonly string[], _now: Millis): void {
    // 1. Apply the fact like an update from another node, and send it to every peer.
  }

  override due(now: Millis): void {
    this.wakeAt = now + 1000
    // One round. The first version does nothing here.
  }

  override receive(_from: Address, _words: readonly string[]): void {
    // 2. Store the fact, and emit it: this.tell({ kind: 'fact', of, key, value }).
  }
}
// ANCHOR_END: facts
