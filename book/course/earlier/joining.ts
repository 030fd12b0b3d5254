/** Concurrent joins and leaves: requests are gossiped, and all nodes compute the same next ring. */
import type { Address, Millis } from '../../../src/base/machine.js'
import type { Start, NodeEvent } from '../given/node.js'
import { dealt, ringAt, type Ring } from '../given/ring.js'
import { rebalance, tokensFor } from '../solution/balance.js'
import { Ballot } from './ballot.js'

/** Each node's latest request: even to join, odd to leave. A later request has a higher number. */
export type Wishes = ReadonlyMap<Address, number>

/** Returns the ring with all pending requests applied; undefined if none is pending. */
export function nextRing(ring: Ring, requests: Wishes): Ring | undefined {
  const isIn = (who: Address): boolean => ring.members.some(({ name }) => name === who)
  const open = [...requests].filter(
    ([who, request]) => request > (ring.granted[who] ?? 0) && isIn(who) === (request % 2 === 1),
  )
  const wanted = new Map(open.sort(([a], [b]) => (a < b ? -1 : 1)))
  const stay = ring.members.filter(({ name }) => !wanted.has(name))
  if (wanted.size === 0 || stay.length === 0) return undefined
  let members = stay.length < ring.members.length ? rebalance(stay) : stay
  for (const [name, request] of wanted)
    if (request % 2 === 0) members = [...members, { name, rack: '', tokens: tokensFor(members) }]
  const granted = { ...ring.granted, ...Object.fromEntries(wanted) }
  return { members, granted, old: ring.members, stage: -1 }
}

export class Joining extends Ballot {
  protected readonly wishes = new Map<Address, number>()
  /** The parsed form of `this.ring.members`. */
  protected plan: Ring
  /** The metadata that this node has published since it started. */
  private readonly published = new Map<string, number>()
  /** The peer with the highest known epoch. */
  private ahead = { who: '', epoch: 0 }

  constructor(start: Start) {
    super(start)
    const { epoch, ring } = ringAt(start)
    this.ring = { epoch, members: JSON.stringify(ring) }
    this.plan = ring
    this.wishes.set(this.self, Number(start.disk.get('wish') ?? 0))
    this.wakeAt = start.now + this.random.between(300, 900)
  }

  override command([word = '', who = this.self]: readonly string[], now: Millis): void {
    if (word === 'show') this.showRing(who)
    if (word === 'change') {
      const next = { ...dealt(who.split(',')), granted: this.plan.granted }
      super.command([word, JSON.stringify(this.toward(next))], now)
    }
    if (word !== 'join' && word !== 'leave') return
    const granted = this.plan.granted[who] ?? 0
    const last = Math.max(this.wishes.get(who) ?? 0, granted)
    // A node's own pending request takes precedence.
    if (who !== this.self && last > granted) return
    // The same change has already been requested.
    if (last > 0 && (last % 2 === 1) === (word === 'leave')) return
    const request = last - (last % 2) + (word === 'join' ? 2 : 3)
    this.wishes.set(who, request)
    if (who === this.self) this.save('wish', String(request))
  }

  override noticed(event: NodeEvent): void {
    if (event.kind !== 'fact') return
    const who = event.of
    const value = Number(event.value)
    if (event.key === 'wish') this.wishes.set(who, Math.max(value, this.wishes.get(who) ?? 0))
    if (event.key === 'ring' && value > this.ahead.epoch) this.ahead = { who, epoch: value }
  }

  override due(now: Millis): void {
    this.publish('wish', this.wishes.get(this.self) ?? 0, now)
    if (this.speakers.includes(this.self)) this.publish('ring', this.ring.epoch, now)
    if (this.ahead.epoch > this.ring.epoch) this.send(this.ahead.who, 'ring?', this.ring.epoch)
    const next = this.next()
    if (next !== undefined) this.wish = JSON.stringify(next)
    super.due(now)
    this.wakeAt = now + this.random.between(300, 900)
  }

  protected next(): Ring | undefined {
    return nextRing(this.plan, this.wishes)
  }

  /** Returns the first ring of the transition to `next`. */
  protected toward(next: Ring): Ring {
    return { ...next, old: this.plan.members }
  }

  protected override adopt(epoch: number, members: string): void {
    if (epoch > this.ring.epoch) this.plan = JSON.parse(members) as Ring
    super.adopt(epoch, members)
  }

  protected override get voters(): readonly Address[] {
    return this.plan.members.map(({ name }) => name)
  }

  /** The nodes that gossip the epoch: three members of the old ring, and three of the new. */
  protected get speakers(): readonly Address[] {
    const { old, members } = this.plan
    return [...old.slice(0, 3), ...members.slice(0, 3)].map(({ name }) => name)
  }

  private publish(key: string, value: number, now: Millis): void {
    if ((this.published.get(key) ?? 0) === value) return
    this.published.set(key, value)
    this.pass('facts', ['publish', key, String(value)], now)
  }
}
