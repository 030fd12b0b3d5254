/** Rebalancing from converged gossip: requests spread, and any member proposes the result. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { announcersOf, changeRequestFrom, listed, namesOf } from '../given/agreed.ts'
import { ringAt, ringIn, wordOf } from '../given/agreed.ts'
import type { Proposer, Ring, ChangeRequest } from '../given/agreed.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import { nextRing } from './plan.ts'

// ANCHOR: joining
const GOSSIP_PERIOD_MS = 1000
const DEADLINE_WINDOWS = 5

export class Joining extends Part {
  protected readonly self: Address
  private readonly random: Random
  private readonly proposer: Proposer
  protected ring: Ring
  /** The latest request that this node knows of for each node. */
  private readonly requests = new Map<Address, ChangeRequest>()
  private readonly stableRounds: number
  private readonly published = new Map<string, string>()
  /** The node that has announced the highest epoch. */
  private latest = { node: '', epoch: 0 }
  /** The view that each member has published. */
  private readonly views = new Map<Address, string>()
  private readonly down = new Set<Address>()
  /** The view that all live members have shared, and since when. */
  private agreed: { readonly view: string; readonly since: Millis } | undefined
  /** Since when a request has been pending in this epoch. */
  protected neededSince = NEVER

  constructor(start: Start, proposer: Proposer) {
    super()
    this.self = start.self
    this.random = start.random
    this.proposer = proposer
    this.ring = ringAt(start)
    this.stableRounds = start.stableRounds ?? 1
    const own = start.disk.get('wish')
    if (own !== undefined) this.requests.set(this.self, changeRequestFrom(own))
    this.wakeAt = start.now + this.random.between(300, 900)
  }

  override command([kind, node = this.self]: readonly string[], now: Millis): void {
    if (kind === 'change') this.proposer.propose(listed(this.ring, node), now)
    if (kind === 'join') this.createRequest(node, 'in')
    if (kind === 'leave') this.createRequest(node, 'out')
  }

  override noticed(event: NodeEvent): void {
    this.ring = ringIn(event) ?? this.ring
    if (event.kind === 'ring') this.neededSince = NEVER
    if (event.kind === 'down') this.down.add(event.peer)
    if (event.kind === 'up') this.down.delete(event.peer)
    if (event.kind !== 'fact') return
    if (event.key === 'ring' && Number(event.value) > this.latest.epoch)
      this.latest = { node: event.of, epoch: Number(event.value) }
    if (event.key === 'wish') this.learn(event.of, changeRequestFrom(event.value))
    if (event.key === 'view') this.views.set(event.of, event.value)
  }

  override due(now: Millis): void {
    this.wakeAt = now + this.random.between(300, 900)
    const own = this.requests.get(this.self)
    if (own !== undefined) this.publish('wish', wordOf(own), now)
    const next = this.isReady(now) ? nextRing(this.ring, this.requests) : undefined
    if (next !== undefined) this.proposer.propose(next, now)
    this.followRing(now)
  }

  // ANCHOR: wait
  /** Whether this node has something to propose, and has waited long enough. */
  protected isReady(now: Millis): boolean {
    const isMember = namesOf(this.ring.members).includes(this.self)
    const isNeeded = isMember && this.listPending().length > 0
    this.neededSince = isNeeded ? Math.min(this.neededSince, now) : NEVER
    return isNeeded && (now >= this.deadline || this.hasConverged(now))
  }

  protected get deadline(): Millis {
    return this.neededSince + DEADLINE_WINDOWS * this.window
  }

  /** Publishes this node's view, and tests whether all live members have had it for a window. */
  protected hasConverged(now: Millis): boolean {
    const { view } = this
    this.publish('view', view, now)
    if (!this.allHave(view)) this.agreed = undefined
    else if (this.agreed?.view !== view) this.agreed = { view, since: now }
    return this.agreed !== undefined && now >= this.agreed.since + this.window
  }

  /** Identifies the planner's inputs. */
  protected get view(): string {
    const pending = this.listPending().map(([node, { to, number }]) => `${node}=${to}${number}`)
    return [this.ring.epoch, ...pending].join(',')
  }

  protected allHave(view: string): boolean {
    return namesOf(this.ring.members).every(
      (name) => name === this.self || this.down.has(name) || this.views.get(name) === view,
    )
  }
  // ANCHOR_END: wait

  private createRequest(node: Address, to: ChangeRequest['to']): void {
    const known = this.requests.get(node)
    const granted = this.ring.granted[node]
    const last = (known?.number ?? 0) > (granted?.number ?? 0) ? known : granted
    if (last?.to === to) return
    const request = { to, number: (last?.number ?? 0) + 1 }
    this.requests.set(node, request)
    if (node === this.self) this.save('wish', wordOf(request))
  }

  private learn(node: Address, request: ChangeRequest): void {
    if (request.number > (this.requests.get(node)?.number ?? 0)) this.requests.set(node, request)
  }

  /** The requests that the ring has not applied and that would change it, sorted by address. */
  protected listPending(): [Address, ChangeRequest][] {
    const { members, granted } = this.ring
    return [...this.requests]
      .filter(([node, { number }]) => number > (granted[node]?.number ?? 0))
      .filter(([node, { to }]) => (to === 'in') !== namesOf(members).includes(node))
      .sort(([a], [b]) => (a < b ? -1 : 1))
  }

  /** About the time that gossip needs to reach all members, multiplied by `stableRounds`. */
  protected get window(): Millis {
    const rounds = Math.max(1, Math.ceil(Math.log2(this.ring.members.length)))
    return GOSSIP_PERIOD_MS * rounds * this.stableRounds
  }

  /** Publishes node metadata if it has changed, since every new version is gossiped. */
  protected publish(key: string, value: string, now: Millis): void {
    if (this.published.get(key) === value) return
    this.published.set(key, value)
    this.pass('facts', ['publish', key, value], now)
  }

  /** An announcer publishes its epoch. A node that is behind requests the ring. */
  protected followRing(now: Millis): void {
    const { ring, latest } = this
    if (ring.epoch > 0 && announcersOf(ring).has(this.self))
      this.publish('ring', String(ring.epoch), now)
    if (latest.epoch > ring.epoch) this.send(latest.node, 'ring?')
  }

  /** `ring?` is the only message of this module. */
  override receive(from: Address, _words: readonly string[], now: Millis): void {
    this.pass('ballot', ['show', from], now)
  }
}
// ANCHOR_END: joining
