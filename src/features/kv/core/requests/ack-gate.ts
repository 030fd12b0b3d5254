/**
 * Holds a replica's acknowledgements of writes while a snapshot opens its scans: see
 * `snapshot-barrier.ts`. The writes are stored as usual.
 *
 * All holds draw on one budget, so that neither retries nor concurrent snapshots add up to the
 * timeout of a write. It refills while nothing is held.
 */
import { forEachDeferringErrors } from '../../../../base/collections/for-all.ts'
import type { Millis } from '../../../../base/machine.ts'
import type { ServiceClock } from '../../../../base/timers.ts'

/** The full budget. It leaves a write most of its default timeout of 2 s. */
export const MAX_ACK_HOLD_MS: Millis = 500
/** A hold takes this many times its length to be refilled, so the longest takes that whole timeout. */
const REFILL_FACTOR = 4

/**
 * Ends a hold.
 * @returns whether it has lasted until this call, so that no acknowledgement has passed
 */
export type EndHold = () => boolean

export class AckGate {
  private readonly time: ServiceClock
  /** For each hold, what to call if it expires. Bounded by the snapshots that are beginning. */
  private readonly holds = new Set<() => void>()
  /** Bounded by the requests in the replica's store. */
  private heldAcks: (() => void)[] = []
  /** When the budget is full again. */
  private refilledAt: Millis = -Infinity
  /** While the gate is closed: when the budget is used up. */
  private expiresAt: Millis = 0
  private cancelExpiry = (): void => undefined

  constructor(time: ServiceClock) {
    this.time = time
  }

  /** The time until a hold may last for `MAX_ACK_HOLD_MS`. */
  get refillMs(): Millis {
    return Math.max(0, this.refilledAt - this.time.now())
  }

  /** Calls `acknowledge` at once, or when the last hold has ended. */
  pass(acknowledge: () => void): void {
    if (this.holds.size === 0) acknowledge()
    else this.heldAcks.push(acknowledge)
  }

  /** @param onExpired called if the budget is used up before the hold is ended */
  hold(onExpired: () => void): EndHold {
    if (this.holds.size === 0) {
      const budgetMs = MAX_ACK_HOLD_MS - this.refillMs / REFILL_FACTOR
      this.expiresAt = this.time.now() + budgetMs
      this.cancelExpiry = this.time.after(budgetMs, () => this.expire())
    }
    const hold = (): void => onExpired()
    this.holds.add(hold)
    return () => {
      const hasLasted = this.holds.delete(hold)
      if (hasLasted && this.holds.size === 0) this.open()
      return hasLasted
    }
  }

  private expire(): void {
    const expired = [...this.holds]
    this.holds.clear()
    for (const onExpired of expired) onExpired()
    this.open()
  }

  private open(): void {
    const { heldAcks } = this
    const now = this.time.now()
    this.cancelExpiry()
    this.refilledAt = now + (MAX_ACK_HOLD_MS - Math.max(0, this.expiresAt - now)) * REFILL_FACTOR
    this.heldAcks = []
    forEachDeferringErrors(heldAcks, (acknowledge) => acknowledge())
  }
}
