/**
 * A store that decides independently whether to give a range away, based on possibly stale load
 * reports.
 */
import type { Address, Millis } from '../../../src/base/machine.ts'
import type { Random } from '../../../src/base/random.ts'
import { Toy, type ToyContext, type Words } from './toy.ts'

export interface Moved {
  readonly kind: 'moved'
  readonly to: Address
}

export interface StoreSettings {
  /** The time between two load reports. */
  readonly news: Millis
  /** The time between two decisions. */
  readonly pace: Millis
  /** The tolerated load above the mean, as a fraction. */
  readonly slack: number
  /** Whether ranges go to the emptiest store, or to any store below the mean. */
  readonly choice: 'emptiest' | 'any'
  readonly load: number
}

// ANCHOR: store
export class Store extends Toy<Moved> {
  load: number
  private readonly settings: StoreSettings
  private readonly random: Random
  /** The last load that each peer has sent; bounded by the peers. */
  private readonly loads = new Map<Address, number>()
  private nextReport: Millis
  private nextDecision: Millis

  constructor(settings: StoreSettings, { peers, random, now }: ToyContext) {
    super()
    this.settings = settings
    this.random = random
    this.load = settings.load
    for (const peer of peers) this.loads.set(peer, settings.load)
    this.nextReport = now + random.between(0, settings.news)
    this.nextDecision = now + random.between(0, settings.pace)
    this.wakeAt = Math.min(this.nextReport, this.nextDecision)
  }

  protected onMessage(from: Address, [word, load]: Words): void {
    if (word === 'load') this.loads.set(from, Number(load))
    if (word === 'range') this.load++
  }

  protected override onCommand([word, load]: Words): void {
    if (word === 'hold') this.load = Number(load)
  }

  protected due(now: Millis): void {
    if (now >= this.nextReport) {
      for (const peer of this.loads.keys()) this.send(peer, 'load', this.load)
      this.nextReport = now + this.settings.news
    }
    if (now >= this.nextDecision) {
      this.giveRange()
      this.nextDecision = now + this.settings.pace
    }
    this.wakeAt = Math.min(this.nextReport, this.nextDecision)
  }

  /** Gives one range away, if this store has more than the mean of the loads that it knows. */
  private giveRange(): void {
    const known = [...this.loads.values(), this.load]
    const mean = known.reduce((sum, load) => sum + load, 0) / known.length
    if (this.load <= mean * (1 + this.settings.slack)) return
    const emptier = [...this.loads].filter(([, load]) => load < mean).sort(([, a], [, b]) => a - b)
    const chosen = this.settings.choice === 'any' ? this.random.sample(emptier, 1)[0] : emptier[0]
    if (chosen === undefined) return
    this.load--
    this.send(chosen[0], 'range')
    this.emit({ kind: 'moved', to: chosen[0] })
  }
}
// ANCHOR_END: store
