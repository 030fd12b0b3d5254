/** The admin API: declarative, conditional topology changes, with a dry run. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Rejection, NodeStatus } from '../given/change.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import type { Ring } from '../given/agreed.ts'
import { replicasOf, ringOf } from './ring.ts'
import type { Rows } from './rows.ts'

// ANCHOR: moved
/** Estimates the fraction of keys that get a new replica, from 1,000 sample tokens. */
export function movedBetween(before: Pick<Ring, 'members'>, after: Pick<Ring, 'members'>): number {
  const old = ringOf(before.members)
  const next = ringOf(after.members)
  const tokens = Array.from({ length: 1000 }, (_, i) => (i * 2 ** 32) / 1000)
  const moved = tokens.filter((token) => {
    const had = replicasOf(old, token, 3)
    return replicasOf(next, token, 3).some((name) => !had.includes(name))
  })
  return moved.length / tokens.length
}
// ANCHOR_END: moved

// ANCHOR: changes
export class Changes extends Part {
  protected readonly self: Address
  protected readonly rows: Rows
  /** The addresses of all nodes that this node knows of. */
  protected readonly known: Set<Address>

  constructor({ self, peers }: Start, rows: Rows) {
    super()
    this.self = self
    this.rows = rows
    this.known = new Set([self, ...peers])
  }

  override noticed(event: NodeEvent): void {
    if (event.kind === 'fact') this.known.add(event.of)
  }

  override command(words: readonly string[], now: Millis): void {
    this.tell({ kind: 'answer', text: JSON.stringify(this.handleRequest(words.join(' '), now)) })
  }

  protected handleRequest(_text: string, _now: Millis): NodeStatus | Rejection {
    // 1. Parse it. Reject invalid JSON, and a change with an unknown field or value.
    // 2. Reject an unknown node. Return the status for a query, or if there is nothing to do.
    // 3. Check the precondition.
    // 4. Plan the change with `nextRing`. Reject it if fewer than 3 members would remain.
    // 5. Return the plan for a dry run. Otherwise record the change, and return the status.
    return this.getStatus(this.self)
  }

  override due(_now: Millis): void {
    // 6. Forward each pending change to its node, and retry until the node's version changes.
  }

  override receive(_from: Address, _words: readonly string[], _now: Millis): void {
    // 7. If the version still matches, pass `join` or `leave` to the module `joining`.
  }

  protected getStatus(node: Address): NodeStatus {
    const { members, granted, stage } = this.rows.ring
    const is = members.some(({ name }) => name === node) ? 'in' : 'out'
    return { node, is, seen: granted[node]?.number ?? 0, moving: stage !== 'settled' }
  }
}
// ANCHOR_END: changes
