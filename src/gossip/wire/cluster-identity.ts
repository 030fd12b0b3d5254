/**
 * The cluster that this node belongs to: its name and, once there is a ring, the ring ID. Every
 * packet carries a 16-bit hash of each, and introductions carry both as text. Nodes of different
 * rings never merge, even if the cluster name is the same. A node without a ring tentatively adopts
 * the first ring that it sees through its seeds. It may switch after that ring has been silent for
 * a while, since the members may have moved to another one.
 */
import type { Millis } from '../../base/machine.js'
import type { Message } from './message.js'
import { clusterTag } from './codec.js'

/**
 * A cluster fingerprint has the name's hash in its upper 16 bits and the ring ID's hash in its
 * lower 16.
 */
const HALF = 0x10000
/** Only this many hex digits (64 bits) of a ring ID are sent and compared. */
const ID_DIGITS = 16
/**
 * A node without a ring may adopt another one after this long without a message from its tentative
 * ring.
 */
const SILENT: Millis = 10_000

type Told = Pick<Message, 'cluster' | 'clusterName' | 'clusterId'>

export class ClusterIdentity {
  readonly name: string
  private own = ''
  /** The hash of cluster name and ring ID that every packet header carries. */
  mark: number
  /**
   * The hash of the ring that this node tentatively adopted (0 if none), and when its last message
   * arrived.
   */
  private heard = 0
  private heardAt: Millis = 0

  constructor(name: string) {
    this.name = name
    this.mark = markOf(name)
  }

  /** The leading digits of the ring ID, or '' if there is no ring yet. */
  get id(): string {
    return this.own
  }

  /** Whether this node, while it had no ring, accepted a message from a member of one. */
  get hasHeardOfRing(): boolean {
    return this.heard !== 0
  }

  join(id: string): void {
    this.own = id.slice(0, ID_DIGITS)
    this.mark = markOf(this.name, this.own)
  }

  /**
   * Whether a message comes from another cluster, or another ring with the same name, and must be
   * ignored. As a side effect, a node without a ring may tentatively adopt the sender's ring.
   */
  isForeign({ cluster, clusterName, clusterId }: Told, now: Millis): boolean {
    if (Math.floor(cluster / HALF) !== Math.floor(this.mark / HALF)) return true
    if (clusterName !== '' && clusterName !== this.name) return true
    if (clusterId !== '' && this.own !== '' && clusterId !== this.own) return true
    const ring = cluster % HALF
    if (ring === 0) return false
    if (this.own !== '') return ring !== this.mark % HALF
    if (this.heard === 0 || now - this.heardAt > SILENT) this.heard = ring
    if (ring !== this.heard) return true
    this.heardAt = now
    return false
  }

  /**
   * Whether this node has no ring and the message comes from a ring of the same cluster name other
   * than the tentative one.
   */
  isNews({ cluster }: Pick<Told, 'cluster'>): boolean {
    if (this.own !== '' || cluster <= this.mark || cluster >= this.mark + HALF) return false
    return cluster % HALF !== this.heard
  }

  /**
   * Whether this node has a ring but the sender does not. Such a sender may carry gossip from other
   * rings.
   */
  isNewcomer({ cluster }: Told): boolean {
    return this.own !== '' && cluster % HALF === 0
  }
}

/** @param id the ring ID, or '' if there is no ring yet, which is encoded as 0 */
export function markOf(name: string, id = ''): number {
  const ring = id === '' ? 0 : Math.max(1, folded(id))
  return folded(name) * HALF + ring
}

function folded(text: string): number {
  const hash = clusterTag(text)
  return (hash >>> 16) ^ (hash & 0xffff)
}
