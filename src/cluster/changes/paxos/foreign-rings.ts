/** The other rings with the same cluster name that this node has met. */
import { NEVER, type Address, type Millis } from '../../../base/machine.ts'
import type { Peers } from '../state/peers.ts'

/** Limit on remembered foreign rings. Further ones are ignored. */
const MAX_FOREIGN_RINGS = 64
/**
 * A foreign ring is forgotten after this long without contact. Gossip reports each of its agents
 * every 30 seconds.
 */
const FOREIGN_RING_TTL_MS: Millis = 100_000
/** Length of the ring ID prefix that gossip carries. */
const GOSSIPED_ID_DIGITS = 16

/** Another ring with the same cluster name. */
export interface ForeignRing {
  /** Prefix of the ring's ID. */
  readonly id: string
  /** Address or host ID of the node that last reported the ring. */
  readonly from: Address
}

export class ForeignRings {
  /** By ID, with the source and time of the last contact. Bounded by `MAX_FOREIGN_RINGS`. */
  private readonly ringsById = new Map<
    string,
    { readonly from: Address; readonly lastContactAt: Millis }
  >()

  get all(): readonly ForeignRing[] {
    return [...this.ringsById].map(([id, { from }]) => ({ id, from }))
  }

  get wakeAt(): Millis {
    const expiries = [...this.ringsById.values()].map(
      (each) => each.lastContactAt + FOREIGN_RING_TTL_MS,
    )
    return Math.min(NEVER, ...expiries)
  }

  /** Counts these rings together with the foreign ones. A ring that is in both counts once. */
  countWith(clusterIds: readonly string[]): number {
    const ids = clusterIds.map((clusterId) => clusterId.slice(0, GOSSIPED_ID_DIGITS))
    return new Set([...ids, ...this.ringsById.keys()]).size
  }

  /**
   * Records contact with another ring.
   * @returns whether the ring is new
   */
  observe(clusterId: string, from: Address, now: Millis): boolean {
    const id = clusterId.slice(0, GOSSIPED_ID_DIGITS)
    const isNew = !this.ringsById.has(id)
    if (id === '' || (isNew && this.ringsById.size >= MAX_FOREIGN_RINGS)) return false
    this.ringsById.set(id, { from, lastContactAt: now })
    return isNew
  }

  /**
   * Forgets the rings whose last contact was an ephemeral node that has since come up as a peer. Such
   * a ring has dissolved, or else its other nodes are reported again.
   */
  forgetDissolved(peers: Peers): void {
    for (const [id, { from, lastContactAt }] of this.ringsById)
      for (const { hostId, address } of peers.present())
        if (
          address === from &&
          peers.isEphemeral(hostId) &&
          peers.hasComeUpSince(hostId, lastContactAt)
        )
          this.ringsById.delete(id)
  }

  /** Forgets foreign rings that have gone silent: they have ended or are unreachable. */
  expire(now: Millis): void {
    for (const [id, { lastContactAt }] of this.ringsById)
      // Use the same sum as `wakeAt`. A subtraction could round down, and the deadline would then
      // never pass.
      if (now >= lastContactAt + FOREIGN_RING_TTL_MS) this.ringsById.delete(id)
  }
}
