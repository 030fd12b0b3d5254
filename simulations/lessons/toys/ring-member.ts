/**
 * A node that coordinates writes using its own view of the ring. Until it learns of the new owner
 * by gossip, it writes only to the old one. With fencing, an old owner that knows the new ring
 * rejects such writes, and the coordinator retries.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Toy, type ToyContext, type Words } from './toy.ts'

/** A node stored or rejected a write, or learned of the new ring. */
export interface RingEvent {
  readonly kind: 'kept' | 'refused' | 'learnt'
  readonly key: string
  /** The ring of the coordinator: `old` or `new`. */
  readonly ring: string
}

export interface RingSettings {
  /** A node that knows the new ring pushes it to `fanOut` random peers in each period. */
  readonly gossip: { readonly period: Millis; readonly fanOut: number }
  readonly fence: boolean
  readonly oldOwner: Address
  readonly newOwner: Address
}

// ANCHOR: ring-member
export class RingMember extends Toy<RingEvent> {
  knows = false
  private readonly settings: RingSettings
  /** All other nodes; bounded by the cluster. */
  private readonly peers: readonly Address[]
  private readonly random: Random

  constructor(settings: RingSettings, { peers, random, now }: ToyContext) {
    super()
    this.settings = settings
    this.peers = peers
    this.random = random
    this.wakeAt = now + random.between(0, settings.gossip.period)
  }

  protected onMessage(from: Address, words: Words): void {
    const [word, key = '', ring = ''] = words
    if (word === 'write' && this.settings.fence && this.knows && ring === 'old') {
      this.send(from, 'stale', key)
      this.emit({ kind: 'refused', key, ring })
    } else if (word === 'write') this.emit({ kind: 'kept', key, ring })
    else if (word === 'stale') {
      this.learn()
      this.write(key)
    } else if (word === 'rumor') this.learn()
  }

  protected override onCommand([word, key = '']: Words): void {
    if (word === 'learn') this.learn()
    if (word === 'write') this.write(key)
  }

  protected due(now: Millis): void {
    const { period, fanOut } = this.settings.gossip
    this.wakeAt = now + period
    if (!this.knows) return
    for (const peer of this.random.sample(this.peers, fanOut)) this.send(peer, 'rumor')
  }

  /** Writes to the old owner, and also to the new one if this node knows it. */
  private write(key: string): void {
    this.send(this.settings.oldOwner, 'write', key, this.knows ? 'new' : 'old')
    if (this.knows) this.send(this.settings.newOwner, 'write', key, 'new')
  }

  private learn(): void {
    if (this.knows) return
    this.knows = true
    this.emit({ kind: 'learnt', key: '', ring: 'new' })
  }
}
// ANCHOR_END: ring-member
