/**
 * Keeps a sender's messages in order when its route changes. A message may be stuck on a broken
 * link or at a relay while later ones arrive another way. The recipient rejects it when it finally
 * arrives: channels promise order, but not delivery.
 *
 * Message IDs rise within one process of the sender, which its generation identifies.
 */
import type { HostId } from '../../../gossip/identity.js'

interface SenderPosition {
  readonly generation: number
  lastId: number
  /** The ID of the last message that came through a relay; 0 if none did. */
  lastRelayedId: number
}

export class DeliveryOrder {
  /** By sender. Bounded by the members, through `forgetSenders`. */
  private readonly positions = new Map<HostId, SenderPosition>()

  /**
   * Records a message that came directly, unless a later one came through a relay.
   *
   * @param generation the sender's generation according to gossip, because the message has none
   * @returns whether the message may be delivered
   */
  admitDirect(from: HostId, generation: number, messageId: number): boolean {
    const position = this.advanceTo(from, generation)
    if (messageId < position.lastRelayedId) return false
    position.lastId = messageId
    return true
  }

  /**
   * Records a message that came through a relay, unless a later one came any way.
   *
   * @returns whether the message may be delivered
   */
  admitRelayed(from: HostId, generation: number, messageId: number): boolean {
    const position = this.advanceTo(from, generation)
    if (generation < position.generation || messageId < position.lastId) return false
    position.lastId = messageId
    position.lastRelayedId = messageId
    return true
  }

  forgetSenders(isGone: (hostId: HostId) => boolean): void {
    for (const from of this.positions.keys()) if (isGone(from)) this.positions.delete(from)
  }

  /** Returns the sender's position, which starts over if the generation is a later one. */
  private advanceTo(from: HostId, generation: number): SenderPosition {
    const current = this.positions.get(from)
    if (current !== undefined && current.generation >= generation) return current
    const position = { generation, lastId: 0, lastRelayedId: 0 }
    this.positions.set(from, position)
    return position
  }
}
