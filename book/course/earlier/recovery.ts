/** Removes members that have been down for long, and rejoins after this node was removed. */
import type { Address, Millis } from '../../../src/base/machine.js'
import { Part, type Start, type NodeEvent } from '../given/node.js'
import type { Rows } from './rows.js'

/** A short absence changes nothing, because streaming all rows of a node is expensive. */
const REMOVAL_DELAY = 20_000
const TICK = 1000

export class Recovery extends Part {
  private readonly self: Address
  private readonly rows: Rows
  /** When each peer was marked down; 0 until the next tick. */
  private readonly down = new Map<Address, Millis>()
  /** The peers that each member reports as down for long. */
  private readonly voices = new Map<Address, readonly Address[]>()
  private said = ''
  protected wantsIn = true

  constructor({ self, now }: Start, rows: Rows) {
    super()
    this.self = self
    this.rows = rows
    this.wakeAt = now + TICK
  }

  override noticed(event: NodeEvent): void {
    if (event.kind === 'up') this.down.delete(event.peer)
    if (event.kind === 'down') this.down.set(event.peer, 0)
    if (event.kind !== 'fact') return
    if (event.key === 'missed') this.voices.set(event.of, event.value.split(','))
    // A node that left on purpose does not rejoin.
    if (event.key === 'wish' && event.of === this.self) this.wantsIn = Number(event.value) % 2 === 0
  }

  override due(now: Millis): void {
    this.wakeAt = now + TICK
    const { members, granted } = this.rows.ring
    const isPutOut = (granted[this.self] ?? 0) % 2 === 1
    if (isPutOut && this.wantsIn) this.pass('ballot', ['join'], now)
    for (const [peer, since] of this.down) if (since === 0) this.down.set(peer, now)
    const gone = [...this.down].flatMap(([peer, since]) =>
      now - since < REMOVAL_DELAY ? [] : [peer],
    )
    const text = gone.sort().join(',')
    if (text !== this.said) this.pass('facts', ['publish', 'missed', text], now)
    this.said = text
    for (const peer of gone) {
      const voices = members.filter(({ name }) => this.voices.get(name)?.includes(peer))
      if (this.isMajority(voices.length, members.length)) this.pass('ballot', ['leave', peer], now)
    }
  }

  protected isMajority(voices: number, members: number): boolean {
    return voices > members / 2
  }
}
