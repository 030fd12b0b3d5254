/**
 * Gossip of node metadata. A fact is a versioned key-value pair that only its owner changes. Rumors
 * spread new facts quickly, and anti-entropy delivers those that the rumors missed.
 */
import type { Address, Millis } from '../../../src/base/machine.js'
import type { Random } from '../../../src/base/random.js'
import { Part, type Start } from '../given/node.js'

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
    // 1. Increment its version, and apply it like an update from another node.
  }

  override due(now: Millis): void {
    this.wakeAt = now + 1000
    // 2. If there are rumors, send them to one random peer.
    // 4. In every third round, also send a digest of all known facts.
  }

  override receive(_from: Address, _words: readonly string[]): void {
    // 3. Apply newer facts, and emit each: this.tell({ kind: 'fact', of, key, value }). Reply with
    //    this node's rumors.
    // 5. If a digest differs, reply with a list of versions. Given such a list, send the facts that
    //    are newer here.
  }
}
// ANCHOR_END: facts
