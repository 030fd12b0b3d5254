/**
 * Membership on top of the gossip of chapter 17. A node starts with a few seeds, and discovers the
 * other members from their facts. Each restart begins a new generation, which owns new facts.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'

// ANCHOR: members
export class Members extends Part {
  /** The gossip targets. Add each member that you discover. */
  protected readonly peers: Address[]
  protected readonly facts: Part

  constructor(start: Start, createGossip: (start: Start) => Part) {
    super()
    // 1. Increment the generation in disk.get('generation'). The owner of this node's facts is its
    //    address and generation: `10.0.0.1:7946#3`.
    this.peers = [...start.peers]
    this.facts = createGossip({ ...start, peers: this.peers })
    this.facts.tell = (told) => this.learn(told)
  }

  override due(_now: Millis): void {
    // 2. On the first call, save the generation, and then publish `life` = `here`. Forward `due`,
    //    `receive` and all other commands to the gossip module.
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 3. Add the sender to the peers. Do the same for the owner of each fact that you learn, unless
    //    it is this node.
  }

  override command(_words: readonly string[], _now: Millis): void {
    // 5. On `leave`, publish `life` = `left`. On `list`, respond with the members: this.tell({
    //    kind: 'answer', text: 'A,B,C' }).
  }

  protected learn(_event: NodeEvent): void {
    // 4. Ignore a fact of an earlier generation, whatever its version.
  }
}
// ANCHOR_END: members
