/** Streaming: after a ring change, each node fetches the rows for which it is a new replica. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import type { Row } from '../given/row.ts'
import type { Rows } from './rows.ts'

// ANCHOR: streaming
export class Streaming extends Part {
  protected readonly rows: Rows

  constructor({ now }: Start, rows: Rows) {
    super()
    this.rows = rows
    this.wakeAt = now + 300
  }

  override noticed(event: NodeEvent): void {
    if (event.kind === 'ring') this.wakeAt = 0
  }

  override due(_now: Millis): void {
    // 1. Request a page from each member of `this.rows.ring.old`, and retry until it responds.
    this.wakeAt = NEVER
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 2. As a source: respond to `copy?` with the next page.
    // 3. Store a page, and request the next one.
    // 4. Once all sources but one have finished and the rows are durable, report completion.
  }

  /** Returns the next page of the rows for which `member` is a new replica. */
  protected pageFor(_member: Address, _cursor: string): Row[] {
    return []
  }
}
// ANCHOR_END: streaming
