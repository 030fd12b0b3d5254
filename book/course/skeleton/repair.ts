/** Repair: brings replicas that have missed writes up to date. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import type { Rows } from './rows.ts'

// ANCHOR: repair
export class Repair extends Part {
  protected readonly self: Address
  protected readonly rows: Rows

  constructor({ self, now, random }: Start, rows: Rows) {
    super()
    this.self = self
    this.rows = rows
    this.wakeAt = now + random.between(0, 1000)
  }

  /** `look ID KEY` reads the local replica only. The checks use it. */
  override command([, id = '', key = '']: readonly string[]): void {
    this.tell({ kind: 'read', id, value: this.rows.rows.get(key)?.value ?? '' })
  }

  override noticed(_event: NodeEvent): void {
    // The first version needs no events.
  }

  override due(now: Millis): void {
    this.wakeAt = now + 1000
    // 1. Send each row to the next member.
  }

  override receive(_from: Address, _words: readonly string[]): void {
    // 2. Store the row.
  }
}
// ANCHOR_END: repair
