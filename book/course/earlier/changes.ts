/** The admin API for ring changes, with idempotent requests, dry runs, progress and rejections. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.js'
import { rejection, type AdminRequest, type Rejection, type NodeStatus } from '../given/change.js'
import { Part, type Start, type NodeEvent } from '../given/node.js'
import type { Ring } from '../given/ring.js'
import { nextRing } from './joining.js'
import { replicasOf, ringOf } from '../solution/ring.js'
import type { Rows } from './rows.js'

const FIELDS = ['node', 'to', 'seen', 'dry']
const TICK = 500
const REQUEST_TIMEOUT = 10_000

/** The fraction of keys that get a new replica, sampled at a thousand positions. */
export function movedBetween(before: Ring, after: Ring): number {
  const old = ringOf(before.members)
  const next = ringOf(after.members)
  const places = Array.from({ length: 1000 }, (_, i) => (i * 2 ** 32) / 1000)
  const moved = places.filter((place) => {
    const had = replicasOf(old, place, 3)
    return replicasOf(next, place, 3).some((name) => !had.includes(name))
  })
  return moved.length / places.length
}

interface Open {
  readonly to: string
  readonly seen: number
  readonly until: Millis
}

export class Changes extends Part {
  protected readonly self: Address
  protected readonly rows: Rows
  /** The nodes that this node knows. */
  protected readonly known: Set<Address>
  /** The pending requests that this node has received, by the node that they concern. */
  private readonly open = new Map<Address, Open>()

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
    this.tell({ kind: 'answer', text: JSON.stringify(this.answerTo(words.join(' '), now)) })
  }

  protected answerTo(text: string, now: Millis): NodeStatus | Rejection {
    let asked: AdminRequest
    try {
      asked = JSON.parse(text) as AdminRequest
    } catch {
      return rejection('request.unknown', 'This is no JSON.', 'Write {"node":"10.0.0.6:7946"}.')
    }
    const { node, to, dry } = asked
    const strange = Object.keys(asked).find((field) => !FIELDS.includes(field))
    if (to !== undefined && (strange !== undefined || !['in', 'out'].includes(to)))
      return rejection(
        'request.unknown',
        `What is "${strange ?? to}"?`,
        'Write "to":"in" or "out".',
      )
    if (!this.known.has(node))
      return rejection(
        'node.unknown',
        `${node} is not a known node.`,
        'Start it, or look for a typing error.',
      )
    const standing = this.standingOf(node)
    const { seen = standing.seen } = asked
    if (to === undefined || (to === standing.is && !this.open.has(node))) return standing
    if (to !== standing.is && seen !== standing.seen)
      return rejection('change.overtaken', `Change ${standing.seen} came since.`, 'Look again.')
    const number = standing.seen - (standing.seen % 2) + (to === 'in' ? 2 : 3)
    const next = nextRing(this.rows.ring, new Map([[node, number]])) ?? this.rows.ring
    if (to === 'out' && next.members.length < 3)
      return rejection(
        'ring.small',
        'A row would have fewer than three replicas.',
        'Add a node first.',
      )
    const plan = { members: next.members.length, moved: movedBetween(this.rows.ring, next) }
    if (dry === true) return { ...standing, plan }
    this.open.set(node, { to, seen, until: now + REQUEST_TIMEOUT })
    this.wakeAt = now
    return standing
  }

  /** The node must publish the request itself. It is resent until the node's number changes. */
  override due(now: Millis): void {
    for (const [node, { to, seen, until }] of this.open)
      if (now >= until || this.standingOf(node).seen !== seen) this.open.delete(node)
      else this.send(node, to, seen)
    this.wakeAt = this.open.size > 0 ? now + TICK : NEVER
  }

  /** Ignores duplicated and late requests, which refer to an earlier ring. */
  override receive(_from: Address, [to, seen]: readonly string[], now: Millis): void {
    if (Number(seen) !== this.standingOf(this.self).seen) return
    this.pass('ballot', [to === 'in' ? 'join' : 'leave'], now)
  }

  protected standingOf(node: Address): NodeStatus {
    const { members, granted, stage } = this.rows.ring
    const is = members.some(({ name }) => name === node) ? 'in' : 'out'
    return { node, is, seen: granted[node] ?? 0, moving: stage !== -1 }
  }
}
