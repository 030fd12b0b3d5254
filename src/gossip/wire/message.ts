/**
 * The gossip messages. Datagrams and stream frames carry the same ones.
 *
 *   A -ping-> B -ack-> A             direct probe
 *   A -ping-req-> C -ping-> B        indirect probe through relay C
 *   B -ack-> C -relayed-> A          B responded to the relay
 *   C -nack-> A                      B did not respond to the relay
 *   A -ping-> B' -wrong-instance-> A another instance is at B's address
 *   A -gossip-> B                    rumors and anti-entropy sections
 *   A -foreign-> B                   B's message was for another cluster
 *
 * An instance is one run of a node, identified by a hash of host ID and generation. An introduction
 * carries its full identity (see `member-update.ts`).
 */
import type { Address, Millis } from '../../base/machine.ts'
import type { Rumor } from './member-update.ts'
import type { Incarnation, Identity, InstanceId } from '../identity.ts'

export type MessageBody =
  /** The target is an instance ID, a host tag for any generation, or `NO_INSTANCE` for any node. */
  | { readonly kind: 'ping'; readonly seq: number; readonly target: InstanceId }
  | { readonly kind: 'ack'; readonly seq: number }
  | {
      readonly kind: 'ping-req'
      readonly seq: number
      readonly target: InstanceId
      readonly address: Address
      /** How long the relay waits for an ack before it sends a nack. */
      readonly nackTimeout: Millis
    }
  | {
      readonly kind: 'relayed'
      readonly seq: number
      readonly target: InstanceId
      readonly incarnation: Incarnation
    }
  | { readonly kind: 'nack'; readonly seq: number }
  | { readonly kind: 'wrong-instance'; readonly seq: number }
  | { readonly kind: 'gossip' }
  | { readonly kind: 'foreign'; readonly cluster: string; readonly id: string }

/** A summary of one member table entry, for anti-entropy. */
export interface MemberDigest {
  readonly about: InstanceId
  /** The member's state and, unless it is a tombstone, its incarnation, packed into one number. */
  readonly stateVersion: number
  readonly metadataVersion: number
}

/**
 * Requests a member's state, and its metadata that is newer than the metadata version
 * `afterVersion`. `about` is an instance ID, or a host tag (a hash of the host ID alone) to match
 * any generation.
 */
export interface FetchRequest {
  readonly about: InstanceId
  readonly afterVersion: number
}

export interface Message {
  readonly body: MessageBody
  /**
   * 16-bit hashes of the cluster name and ring ID, which identify foreign traffic from the header
   * alone.
   */
  readonly clusterFingerprint: number
  readonly sender: InstanceId
  readonly incarnation: Incarnation
  /** The hash of the sender's member table. Nodes with equal hashes have equal views. */
  readonly digest: number
  /** Asks the receiver to reply with its full identity and its cluster name. */
  readonly requestsIntroduction: boolean
  /**
   * Set if all of the sender's tombstones are on disk and it has contacted, since it started, every
   * member that it believes to be present (see `missing-members.ts`). A matching table hash then
   * acknowledges all tombstones.
   */
  readonly acknowledgesTombstones: boolean
  /** The cluster name. Sent only with a self-introduction, and '' otherwise. */
  readonly clusterName: string
  /** The leading digits of the ring ID, sent with the cluster name. '' if there is no ring yet. */
  readonly clusterId: string
  readonly rumors: readonly Rumor[]
  /**
   * Anti-entropy: the bucket hashes of the sender's member table. Their number is a power of two.
   */
  readonly buckets: readonly number[]
  /** Anti-entropy: a digest of every member in the differing buckets. */
  readonly memberDigests: MemberDigestSection | null
  readonly fetchRequests: readonly FetchRequest[]
  /** The sender's wall clock in epoch milliseconds, or 0 if not included. */
  readonly wallClock: number
  /** The sender's estimate of the cluster time if its own clock is skewed, and otherwise 0. */
  readonly clusterTime: number
  /** The sender's `maxMembers`, if it has rejected the receiver because its table is full. */
  readonly memberLimit?: number
}

export interface MemberDigestSection {
  /** The number of buckets into which the table was hashed. */
  readonly bucketCount: number
  /** The buckets whose members are all listed in this section. */
  readonly includedBuckets: readonly number[]
  readonly digests: readonly MemberDigest[]
}

/** Why input could not be decoded as a message. Each reason has a counter. */
export type DecodeFailureReason =
  | 'empty'
  | 'version'
  | 'kind'
  | 'truncated'
  | 'malformed'
  | 'oversized'

export interface DecodeFailure {
  readonly kind: 'decode-failure'
  readonly reason: DecodeFailureReason
}

/** Returns the sender's identity if the message starts with the sender's own introduction. */
export function findSelfIntroduction({ rumors, sender }: Message): Identity | undefined {
  const first = rumors[0]
  return first?.kind === 'introduction' && first.identity.tag === sender
    ? first.identity
    : undefined
}
