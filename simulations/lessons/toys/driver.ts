/**
 * A placement driver, which alone decides where ranges go, and the stores that report to it and
 * follow its commands.
 */
import { at } from '../../../src/base/assert.ts'
import type { Address, Millis } from '../../../src/base/machine.ts'
import { Toy, type ToyContext, type Words } from './toy.ts'

export interface PlacementEvent {
  /**
   * `decides`: a driver evaluates the loads for the first time. `moved`: a store gave a range away.
   */
  readonly kind: 'decides' | 'moved'
}

export interface DriverSettings {
  /** The time between two decisions. */
  readonly pace: Millis
  /** The fraction of the stores that must report before the first decision. */
  readonly wait: number
}

// ANCHOR: driver
export class PlacementDriver extends Toy<PlacementEvent> {
  private readonly settings: DriverSettings
  /**
   * The set of stores is known from a log, but their loads must be reported. Bounded by the stores.
   */
  private readonly loads = new Map<Address, number>()
  /** Bounded by the stores. */
  private readonly reported = new Set<Address>()
  private hasDecided = false

  constructor(settings: DriverSettings, { peers, now }: ToyContext) {
    super()
    this.settings = settings
    for (const store of peers) this.loads.set(store, 0)
    this.wakeAt = now + settings.pace
  }

  protected onMessage(store: Address, [word, load]: Words): void {
    if (word !== 'load') return
    this.loads.set(store, Number(load))
    this.reported.add(store)
  }

  protected due(now: Millis): void {
    this.wakeAt = now + this.settings.pace
    if (this.reported.size < this.settings.wait * this.loads.size) return
    if (!this.hasDecided) this.emit({ kind: 'decides' })
    this.hasDecided = true
    this.balance()
  }

  /** Lets each store that holds more than the mean give one range to the emptiest. */
  private balance(): void {
    const mean = [...this.loads.values()].reduce((sum, load) => sum + load, 0) / this.loads.size
    for (const store of this.reported) {
      const [emptiest, least] = at(
        [...this.loads].sort(([, a], [, b]) => a - b),
        0,
      )
      const load = this.loads.get(store) ?? 0
      if (load <= mean || load - least < 2) continue
      this.send(store, 'give', emptiest)
      this.loads.set(store, load - 1)
      this.loads.set(emptiest, least + 1)
    }
  }
}
// ANCHOR_END: driver

export class DrivenStore extends Toy<PlacementEvent> {
  load: number
  private readonly driver: Address
  private readonly reportInterval: Millis

  constructor(load: number, reportInterval: Millis, { peers, random, now }: ToyContext) {
    super()
    this.load = load
    this.reportInterval = reportInterval
    this.driver = at(peers, 0)
    this.wakeAt = now + random.between(0, reportInterval)
  }

  protected onMessage(_from: Address, [word, to]: Words): void {
    if (word === 'range') this.load++
    if (word !== 'give' || to === undefined || this.load === 0) return
    this.load--
    this.send(to, 'range')
    this.emit({ kind: 'moved' })
  }

  protected due(now: Millis): void {
    this.send(this.driver, 'load', this.load)
    this.wakeAt = now + this.reportInterval
  }
}
