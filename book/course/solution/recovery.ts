/** Removes members that a majority has long seen as down, and rejoins after its own removal. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import { changeRequestFrom } from '../given/agreed.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import type { Rows } from './rows.ts'

/** Removal streams all the rows of a node, so a short outage must not trigger it. */
const REMOVAL_TIMEOUT_MS = 20_000
const TICK_MS = 1000

// ANCHOR: recovery
export class Recovery extends Part {
  private readonly self: Address
  private readonly rows: Rows
  /** When each peer was declared dead; 0 until the next tick supplies the time. */
  private readonly downSince = new Map<Address, Millis>()
  /** The nodes that each member reports as down for longer than the timeout. */
  private readonly reports = new Map<Address, readonly Address[]>()
  private published = ''
  protected wantsMembership = true

  constructor({ self, now }: Start, rows: Rows) {
    super()
    this.self = self
    this.rows = rows
    this.wakeAt = now + TICK_MS
  }

  override noticed(event: NodeEvent): void {
    if (event.kind === 'up') this.downSince.delete(event.peer)
    if (event.kind === 'down') this.downSince.set(event.peer, 0)
    if (event.kind !== 'fact') return
    if (event.key === 'missed') this.reports.set(event.of, event.value.split(','))
    // A node that left on purpose does not rejoin.
    if (event.key === 'wish' && event.of === this.self)
      this.wantsMembership = changeRequestFrom(event.value).to === 'in'
  }

  // ANCHOR: tick
  override due(now: Millis): void {
    this.wakeAt = now + TICK_MS
    const { members, granted } = this.rows.ring
    const isRemoved = granted[this.self]?.to === 'out'
    if (isRemoved && this.wantsMembership) this.pass('joining', ['join'], now)
    // The timer of a removed node is held at zero: it may rejoin before this node sees it as up.
    for (const [peer, since] of this.downSince)
      if (since === 0 || granted[peer]?.to === 'out') this.downSince.set(peer, now)
    const overdue = [...this.downSince].flatMap(([peer, since]) =>
      now - since < REMOVAL_TIMEOUT_MS ? [] : [peer],
    )
    const text = overdue.sort().join(',')
    if (text !== this.published) this.pass('facts', ['publish', 'missed', text], now)
    this.published = text
    for (const peer of overdue) {
      const reporters = members.filter(({ name }) => this.reports.get(name)?.includes(peer))
      if (this.isMajority(reporters.length, members.length))
        this.pass('joining', ['leave', peer], now)
    }
  }
  // ANCHOR_END: tick

  protected isMajority(count: number, members: number): boolean {
    return count > members / 2
  }
}
// ANCHOR_END: recovery
