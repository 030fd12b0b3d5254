/** Removes dead members, and brings its own node back after a removal. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import type { Rows } from './rows.ts'

// ANCHOR: recovery
export class Recovery extends Part {
  protected readonly self: Address
  protected readonly rows: Rows

  constructor({ self, now }: Start, rows: Rows) {
    super()
    this.self = self
    this.rows = rows
    this.wakeAt = now + 1000
  }

  override noticed(_event: NodeEvent): void {
    // 1. Keep the set of the nodes that are down.
  }

  override due(now: Millis): void {
    this.wakeAt = now + 1000
    // 2. Request the removal of each.
  }
}
// ANCHOR_END: recovery
