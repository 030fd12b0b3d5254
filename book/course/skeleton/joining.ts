/** Rebalancing from converged gossip: requests spread, and any member proposes the result. */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { announcersOf, namesOf, ringAt, ringIn } from '../given/agreed.ts'
import type { Proposer, Ring, ChangeRequest } from '../given/agreed.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'

// ANCHOR: joining
const GOSSIP_PERIOD_MS = 1000

export class Joining extends Part {
  protected readonly self: Address
  protected readonly random: Random
  protected readonly proposer: Proposer
  protected ring: Ring
  /** The latest request that this node knows of for each node. */
  protected readonly requests = new Map<Address, ChangeRequest>()
  private readonly stableRounds: number
  private readonly published = new Map<string, string>()
  /** The node that has announced the highest epoch. */
  private latest = { node: '', epoch: 0 }

  constructor(start: Start, proposer: Proposer) {
    super()
    this.self = start.self
    this.random = start.random
    this.proposer = proposer
    this.ring = ringAt(start)
    this.stableRounds = start.stableRounds ?? 1
    // 2. Restore this node's own request from start.disk.get('wish').
    this.wakeAt = start.now + this.random.between(300, 900)
  }

  /** `join [ADDRESS]` or `leave [ADDRESS]`, by default for this node; or `change A,B,C`. */
  override command(_words: readonly string[], _now: Millis): void {
    // 1, 2. Create a request with the next sequence number for that node.
    // 4. Propose the ring for an explicit member list.
  }

  override noticed(event: NodeEvent): void {
    this.ring = ringIn(event) ?? this.ring
    if (event.kind !== 'fact') return
    if (event.key === 'ring' && Number(event.value) > this.latest.epoch)
      this.latest = { node: event.of, epoch: Number(event.value) }
    // 3. Learn change requests from the key `wish`.
  }

  override due(now: Millis): void {
    this.wakeAt = now + this.random.between(300, 900)
    // 3. Publish this node's own request.
    // 4. Propose the result of the planner.
    this.followRing(now)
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
