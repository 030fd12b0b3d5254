/** The admin API: declarative, conditional topology changes, with a dry run. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import { rejection, type AdminRequest, type Rejection, type NodeStatus } from '../given/change.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import type { Ring } from '../given/agreed.ts'
import { nextRing } from './plan.ts'
import { replicasOf, ringOf } from './ring.ts'
import type { Rows } from './rows.ts'

const FIELDS = ['node', 'to', 'seen', 'dry']
const RETRY_INTERVAL_MS = 500
const FORWARD_TIMEOUT_MS = 10_000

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

interface PendingChange {
  readonly to: string
  readonly seen: number
  readonly deadline: Millis
}

// ANCHOR: changes
export class Changes extends Part {
  protected readonly self: Address
  protected readonly rows: Rows
  /** The addresses of all nodes that this node knows of. */
  protected readonly known: Set<Address>
  /** The changes that were accepted here and are not yet applied, by node. */
  private readonly pending = new Map<Address, PendingChange>()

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

  // ANCHOR: handle
  protected handleRequest(text: string, now: Millis): NodeStatus | Rejection {
    let request: AdminRequest
    try {
      request = JSON.parse(text) as AdminRequest
    } catch {
      return rejection(
        'request.unknown',
        'The request is not valid JSON.',
        'Write {"node":"10.0.0.6:7946"}.',
      )
    }
    const { node, to, dry } = request
    const unknownField = Object.keys(request).find((field) => !FIELDS.includes(field))
    if (to !== undefined && (unknownField !== undefined || !['in', 'out'].includes(to)))
      return rejection(
        'request.unknown',
        `Unknown field or value "${unknownField ?? to}".`,
        'Use only node, to ("in" or "out"), seen and dry.',
      )
    if (!this.known.has(node))
      return rejection(
        'node.unknown',
        `Unknown node ${node}.`,
        'Start the node, or check its address.',
      )
    const status = this.getStatus(node)
    const { seen = status.seen } = request
    if (to === undefined || (to === status.is && !this.pending.has(node))) return status
    if (to !== status.is && seen !== status.seen)
      return rejection(
        'change.overtaken',
        `The node is now at version ${status.seen}.`,
        'Query its status again.',
      )
    const change = { to, number: status.seen + 1 }
    const next = nextRing(this.rows.ring, new Map([[node, change]])) ?? this.rows.ring
    if (to === 'out' && next.members.length < 3)
      return rejection(
        'ring.small',
        'A row would have fewer than three replicas.',
        'Add a node first.',
      )
    const plan = { members: next.members.length, moved: movedBetween(this.rows.ring, next) }
    if (dry === true) return { ...status, plan }
    this.pending.set(node, { to, seen, deadline: now + FORWARD_TIMEOUT_MS })
    this.wakeAt = now
    return status
  }
  // ANCHOR_END: handle

  /** The target must make the request itself, or its recovery module would undo a removal. */
  override due(now: Millis): void {
    for (const [node, { to, seen, deadline }] of this.pending)
      if (now >= deadline || this.getStatus(node).seen !== seen) this.pending.delete(node)
      else this.send(node, to, seen)
    this.wakeAt = this.pending.size > 0 ? now + RETRY_INTERVAL_MS : NEVER
  }

  /** A duplicated or delayed message carries an outdated version, and is ignored. */
  override receive(_from: Address, [to, seen]: readonly string[], now: Millis): void {
    if (Number(seen) !== this.getStatus(this.self).seen) return
    this.pass('joining', [to === 'in' ? 'join' : 'leave'], now)
  }

  protected getStatus(node: Address): NodeStatus {
    const { members, granted, stage } = this.rows.ring
    const is = members.some(({ name }) => name === node) ? 'in' : 'out'
    return { node, is, seen: granted[node]?.number ?? 0, moving: stage !== 'settled' }
  }
}
// ANCHOR_END: changes
