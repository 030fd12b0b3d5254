/**
 * A node that coordinates writes using its own view of the ring. Until it learns of the new owner
 * by gossip, it writes only to the old one. With fencing, an old owner that knows the new ring
 * rejects such writes, and the coordinator retries.
 */
import type { Address, Millis } from '../../../src/base/machine.js'
import { Gossiper, type RumorSettings } from './gossiper.js'
import { Toy, type ToyContext, type Words } from './toy.js'

/** A node stored or rejected a write, or learned of the new ring. */
export interface RingEvent {
  readonly kind: 'kept' | 'refused' | 'learnt'
  readonly key: string
  /** The ring of the coordinator: `old` or `new`. */
  readonly ring: string
}

export interface RingSettings {
  /** Must be `push`, because every message of the gossiper is forwarded as the rumor itself. */
  readonly gossip: RumorSettings & { readonly way: 'push' }
  readonly fence: boolean
  readonly oldOwner: Address
  readonly newOwner: Address
}

// ANCHOR: ring-member
export class RingMember extends Toy<RingEvent> {
  knows = false
  private readonly settings: RingSettings
  /** Gossips the new ring. */
  private readonly rumor: Gossiper

  constructor(settings: RingSettings, birth: ToyContext) {
    super()
    this.settings = settings
    this.rumor = new Gossiper(settings.gossip, birth)
    this.wakeAt = this.rumor.wakeAt
  }

  protected onMessage(from: Address, words: Words, now: Millis): void {
    const [word, key = '', ring = ''] = words
    if (word === 'write' && this.settings.fence && this.knows && ring === 'old') {
      this.send(from, 'stale', key)
      this.emit({ kind: 'refused', key, ring })
    } else if (word === 'write') this.emit({ kind: 'kept', key, ring })
    else if (word === 'stale') {
      this.learn(now)
      this.write(key)
    } else if (word === 'rumor') this.learn(now)
  }

  protected override onCommand([word, key = '']: Words, now: Millis): void {
    if (word === 'learn') this.learn(now)
    if (word === 'write') this.write(key)
  }

  protected due(now: Millis): void {
    this.forwardRumor(this.rumor.wake(now))
    this.wakeAt = this.rumor.wakeAt
  }

  /** Writes to the old owner, and also to the new one if this node knows it. */
  private write(key: string): void {
    this.send(this.settings.oldOwner, 'write', key, this.knows ? 'new' : 'old')
    if (this.knows) this.send(this.settings.newOwner, 'write', key, 'new')
  }

  private learn(now: Millis): void {
    if (this.knows) return
    this.knows = true
    this.forwardRumor(this.rumor.command(['learn'], now))
    this.emit({ kind: 'learnt', key: '', ring: 'new' })
  }

  /** Sends the messages of the rumor, but drops its events. */
  private forwardRumor(effects: ReturnType<Gossiper['wake']>): void {
    for (const effect of effects) if (effect.kind === 'send') this.send(effect.to, 'rumor')
  }
}
// ANCHOR_END: ring-member
