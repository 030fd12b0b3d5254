/**
 * Collects the effects of one step. The machine returns them at the end of the step, so no listener
 * is called in the middle of a decision.
 */
import type { Address, Channel, Effect, StreamHoldMode, Ticket } from '../base/machine.ts'
import type { GossipEvent } from './event.ts'

export const NO_EFFECTS: readonly Effect<GossipEvent>[] = []

export class Outbox {
  /** Bounded by the effects of one step; drained after each. */
  private effects: Effect<GossipEvent>[] = []
  private lastTicket: Ticket = 0

  send(to: Address, bytes: Uint8Array, via: Channel, hold?: StreamHoldMode): void {
    if (via === 'datagram') this.effects.push({ kind: 'send', to, bytes })
    else if (hold === undefined) this.effects.push({ kind: 'stream', to, bytes })
    else this.effects.push({ kind: 'stream', to, bytes, hold })
  }

  persist(key: string, bytes: Uint8Array | null): Ticket {
    const ticket = ++this.lastTicket
    this.effects.push({ kind: 'persist', ticket, key, bytes })
    return ticket
  }

  event(event: GossipEvent): void {
    this.effects.push({ kind: 'event', event })
  }

  drain(): readonly Effect<GossipEvent>[] {
    if (this.effects.length === 0) return NO_EFFECTS
    const drained = this.effects
    this.effects = []
    return drained
  }
}
