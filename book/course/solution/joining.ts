/** Concurrent joins and leaves: requests spread by gossip, and any member proposes the result. */
import type { Address, Millis } from '../../../src/base/machine.js'
import type { Random } from '../../../src/base/random.js'
import { listed, ringAt, ringIn, announcersOf, changeRequestFrom, wordOf } from '../given/agreed.js'
import type { Proposer, Ring, ChangeRequest } from '../given/agreed.js'
import { Part, type Start, type NodeEvent } from '../given/node.js'
import { nextRing } from './plan.js'

// ANCHOR: joining
export class Joining extends Part {
  protected readonly self: Address
  private readonly random: Random
  private readonly proposer: Proposer
  protected ring: Ring
  private readonly requests = new Map<Address, ChangeRequest>()
  /** The node metadata that this process has published. */
  private readonly published = new Map<string, string>()
  /** The node that has announced the highest epoch. */
  private latest = { node: '', epoch: 0 }

  constructor(start: Start, proposer: Proposer) {
    super()
    this.self = start.self
    this.random = start.random
    this.proposer = proposer
    this.ring = ringAt(start)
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
    if (event.kind !== 'fact') return
    if (event.key === 'wish') this.learn(event.of, changeRequestFrom(event.value))
    if (event.key === 'ring' && Number(event.value) > this.latest.epoch)
      this.latest = { node: event.of, epoch: Number(event.value) }
  }

  // ANCHOR: tick
  override due(now: Millis): void {
    this.wakeAt = now + this.random.between(300, 900)
    const { ring, latest } = this
    const own = this.requests.get(this.self)
    if (own !== undefined) this.publish('wish', wordOf(own), now)
    const next = nextRing(ring, this.requests)
    if (next !== undefined) this.proposer.propose(next, now)
    if (ring.epoch > 0 && announcersOf(ring).has(this.self))
      this.publish('ring', String(ring.epoch), now)
    if (latest.epoch > ring.epoch) this.send(latest.node, 'ring?')
  }
  // ANCHOR_END: tick

  override receive(from: Address, _words: readonly string[], now: Millis): void {
    this.pass('ballot', ['show', from], now)
  }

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

  /** Publishes node metadata if it has changed, since every new version is gossiped. */
  private publish(key: string, value: string, now: Millis): void {
    if (this.published.get(key) === value) return
    this.published.set(key, value)
    this.pass('facts', ['publish', key, value], now)
  }
}
// ANCHOR_END: joining
