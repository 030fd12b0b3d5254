/**
 * Numbers the disk writes of a node. Gossip, ring consensus and the locks each number their own
 * writes, and start again when an ephemeral node takes a new host ID. The host needs tickets that
 * are unique, so a ticket is `firstTicket + 3 * localTicket + the index of the component`.
 */
import { at } from '../base/assert.ts'
import type { Effect, Ticket } from '../base/machine.ts'

const WRITE_SOURCES = ['gossip', 'ring', 'locks'] as const
type WriteSource = (typeof WRITE_SOURCES)[number]

interface ComponentWrite {
  readonly source: WriteSource
  readonly localTicket: Ticket
}

export class WriteTickets {
  /** The first ticket under the current host ID. */
  private firstTicket: Ticket = 0
  /** Above every ticket that has been issued. */
  private nextTicket: Ticket = 0

  /** Whether writes were issued under an earlier host ID. */
  get hasEarlierIdentity(): boolean {
    return this.firstTicket > 0
  }

  /** Replaces a component's tickets in these effects with tickets of the node. */
  assign<Event>(source: WriteSource, effects: readonly Effect<Event>[]): readonly Effect<Event>[] {
    if (!effects.some(({ kind }) => kind === 'persist')) return effects
    return effects.map((effect) => {
      if (effect.kind !== 'persist') return effect
      const ticket =
        this.firstTicket + effect.ticket * WRITE_SOURCES.length + WRITE_SOURCES.indexOf(source)
      this.nextTicket = Math.max(this.nextTicket, ticket + 1)
      return { ...effect, ticket }
    })
  }

  /** Returns undefined for a write under an earlier host ID, because nothing waits for it. */
  resolve(ticket: Ticket): ComponentWrite | undefined {
    if (ticket < this.firstTicket) return undefined
    const offset = ticket - this.firstTicket
    return {
      source: at(WRITE_SOURCES, offset % WRITE_SOURCES.length),
      localTicket: Math.floor(offset / WRITE_SOURCES.length),
    }
  }

  startNewIdentity(): void {
    this.firstTicket = Math.ceil(this.nextTicket / WRITE_SOURCES.length) * WRITE_SOURCES.length
  }
}
