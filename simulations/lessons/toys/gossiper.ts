/**
 * Spreads one rumor. A node that has it pushes it to random peers for a number of rounds, and other
 * nodes may pull it.
 */
import type { Address, Millis } from '../../../src/base/machine.js'
import type { Random } from '../../../src/base/random.js'
import { Toy, type ToyContext, type Words } from './toy.js'

export interface Infected {
  readonly kind: 'infected'
}

export interface RumorSettings {
  readonly period: Millis
  readonly fanOut: number
  readonly way: 'push' | 'pull' | 'both'
  /** The number of rounds for which a node pushes the rumor; 0 for no limit. */
  readonly rounds: number
}

// ANCHOR: gossiper
export class Gossiper extends Toy<Infected> {
  knows = false
  private readonly settings: RumorSettings
  /** All other nodes; bounded by the cluster. */
  private readonly peers: readonly Address[]
  private readonly random: Random
  private roundsPushed = 0

  constructor(settings: RumorSettings, { peers, random, now }: ToyContext) {
    super()
    this.settings = settings
    this.peers = peers
    this.random = random
    this.wakeAt = now + random.between(0, settings.period)
  }

  protected override onCommand([word]: Words): void {
    if (word === 'learn') this.learn()
  }

  protected onMessage(from: Address, [word]: Words): void {
    if (word === 'rumor') this.learn()
    if (word === 'any?' && this.knows) this.send(from, 'rumor')
  }

  protected due(now: Millis): void {
    this.wakeAt = now + this.settings.period
    const { way, fanOut } = this.settings
    const pushes = this.knows && way !== 'pull' && this.isFresh()
    const pulls = !this.knows && way !== 'push'
    if (!pushes && !pulls) return
    if (pushes) this.roundsPushed++
    for (const peer of this.random.sample(this.peers, fanOut)) {
      this.send(peer, pushes ? 'rumor' : 'any?')
    }
  }

  private isFresh(): boolean {
    return this.settings.rounds === 0 || this.roundsPushed < this.settings.rounds
  }

  private learn(): void {
    if (this.knows) return
    this.knows = true
    this.emit({ kind: 'infected' })
  }
}
// ANCHOR_END: gossiper
