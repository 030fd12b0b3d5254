/**
 * The cluster that this node belongs to: its name and, once there is a ring, the ring ID. Every
 * packet carries a 16-bit hash of each, and introductions carry both as text. Nodes of different
 * rings never merge, even if the cluster name is the same. A node without a ring tentatively adopts
 * the first ring that it sees through its seeds. It may switch after that ring has been silent for
 * a while, since the members may have moved to another one.
 */
import type { Millis } from '../../base/machine.ts'
import type { Message } from './message.ts'
import { fnv1a } from './codec.ts'

/**
 * A cluster fingerprint has the name's hash in its upper 16 bits and the ring ID's hash in its
 * lower 16.
 */
const RING_HASH_RANGE = 0x10000
/** Only this many hex digits (64 bits) of a ring ID are sent and compared. */
const RING_ID_DIGITS = 16
/**
 * A node without a ring may adopt another one after this long without a message from its tentative
 * ring.
 */
const TENTATIVE_RING_TIMEOUT_MS: Millis = 10_000

type ClusterFields = Pick<Message, 'clusterFingerprint' | 'clusterName' | 'clusterId'>

export class ClusterIdentity {
  readonly name: string
  private ringId = ''
  /** The hash of cluster name and ring ID that every packet header carries. */
  fingerprint: number
  /**
   * The hash of the ring that this node tentatively adopted (0 if none), and when its last message
   * arrived.
   */
  private tentativeRing = 0
  private tentativeRingSeenAt: Millis = 0

  constructor(name: string) {
    this.name = name
    this.fingerprint = computeClusterFingerprint(name)
  }

  /** The leading digits of the ring ID, or '' if there is no ring yet. */
  get id(): string {
    return this.ringId
  }

  /** Whether this node, while it had no ring, accepted a message from a member of one. */
  get hasSeenRing(): boolean {
    return this.tentativeRing !== 0
  }

  setRingId(id: string): void {
    this.ringId = id.slice(0, RING_ID_DIGITS)
    this.fingerprint = computeClusterFingerprint(this.name, this.ringId)
  }

  /** Makes a node without a ring ignore all rings but this one, until that falls silent. */
  adoptTentatively(id: string, now: Millis): void {
    const fingerprint = computeClusterFingerprint(this.name, id.slice(0, RING_ID_DIGITS))
    this.tentativeRing = fingerprint % RING_HASH_RANGE
    this.tentativeRingSeenAt = now
  }

  /**
   * Checks that a message belongs to this cluster and ring. A node without a ring may tentatively
   * adopt the sender's ring.
   * @returns false if the message must be ignored
   */
  admit({ clusterFingerprint, clusterName, clusterId }: ClusterFields, now: Millis): boolean {
    if (
      Math.floor(clusterFingerprint / RING_HASH_RANGE) !==
      Math.floor(this.fingerprint / RING_HASH_RANGE)
    )
      return false
    if (clusterName !== '' && clusterName !== this.name) return false
    if (clusterId !== '' && this.ringId !== '' && clusterId !== this.ringId) return false
    const ring = clusterFingerprint % RING_HASH_RANGE
    if (ring === 0) return true
    if (this.ringId !== '') return ring === this.fingerprint % RING_HASH_RANGE
    if (this.tentativeRing === 0 || now - this.tentativeRingSeenAt > TENTATIVE_RING_TIMEOUT_MS)
      this.tentativeRing = ring
    if (ring !== this.tentativeRing) return false
    this.tentativeRingSeenAt = now
    return true
  }

  /**
   * Whether this node has no ring and the message comes from a ring of the same cluster name other
   * than the tentative one.
   */
  isFromUnseenRing({ clusterFingerprint }: Pick<ClusterFields, 'clusterFingerprint'>): boolean {
    if (
      this.ringId !== '' ||
      clusterFingerprint <= this.fingerprint ||
      clusterFingerprint >= this.fingerprint + RING_HASH_RANGE
    )
      return false
    return clusterFingerprint % RING_HASH_RANGE !== this.tentativeRing
  }

  /**
   * Whether this node has a ring but the sender does not. Such a sender may carry gossip from other
   * rings.
   */
  isFromRinglessNode({ clusterFingerprint }: ClusterFields): boolean {
    return this.ringId !== '' && clusterFingerprint % RING_HASH_RANGE === 0
  }

  /**
   * Whether an ack that the sender relays shows that its target belongs here. A relay without a
   * ring may have adopted another ring than this node, and then accepts that ring's acks.
   */
  canRelayVouchForMembers({ clusterFingerprint }: ClusterFields): boolean {
    const knowsRing = this.ringId !== '' || this.hasSeenRing
    return !knowsRing || clusterFingerprint % RING_HASH_RANGE !== 0
  }
}

/** @param id the ring ID, or '' if there is no ring yet, which is encoded as 0 */
export function computeClusterFingerprint(name: string, id = ''): number {
  const ring = id === '' ? 0 : Math.max(1, hash16(id))
  return hash16(name) * RING_HASH_RANGE + ring
}

function hash16(text: string): number {
  const hash = fnv1a(text)
  return (hash >>> 16) ^ (hash & 0xffff)
}
