/** The public interface of a gossip-only member. `running-membership.ts` implements it. */
import type { EventEmitter } from 'node:events'
import type { MembershipError } from './error.ts'
import type { ClusterMember } from './member-list.ts'
import type { MemberRing, MemberRingOptions } from './ring/member-ring.ts'
import type { MemberMetadata } from './metadata.ts'
import type { MembershipWarning } from './warnings.ts'

/**
 * The events of a `Membership`, with their arguments. Member events are about other members only.
 * When one is emitted, `members()` already reflects it. If a member restarts with the same name or
 * address, the old instance fails or leaves before the new one joins.
 */
export interface MembershipEvents {
  /** A member is new, or has recovered from a failure. Its metadata may follow in an update. */
  join: [member: ClusterMember]
  /** A member's metadata changed, or an agent restarted with another name or address. */
  update: [member: ClusterMember, previous: ClusterMember]
  /** A member left on purpose, or an operator removed it. */
  leave: [member: ClusterMember]
  /** A member crashed or became unreachable, or an agent was drained. */
  failure: [member: ClusterMember]
  warning: [warning: MembershipWarning]
  /** The cluster has rejected this member permanently, and the member has stopped. */
  error: [error: MembershipError]
}

/** What this member's failure detector knows about a peer. Other members may know something else. */
export interface MemberLiveness {
  /** Whether the peer is suspected. It stays in `members()` and in rings until it fails. */
  readonly suspected: boolean
  /**
   * For a suspect, the phi of its silence, which fails it at `gossip.phiThreshold`. Otherwise 0, or
   * null if this member is not one of the few that monitor it.
   */
  readonly phi: number | null
}

/** What a member needs of a registry of `@prometheus-io/client` or `prom-client`. */
export interface MemberMetricRegistry {
  getSingleMetric(name: string): unknown
  registerMetric(metric: object): void
  removeSingleMetric(name: string): void
}

/** This process's membership in a cluster. Disposing of it calls `leave`. */
export interface Membership extends EventEmitter<MembershipEvents>, AsyncDisposable {
  /** The local member. */
  readonly self: ClusterMember
  /**
   * Resolves once `members()` has every reachable member that the seeds know, with its metadata, or at
   * once if there is no seed other than this member. Rejects if the member stops first. Seeds are retried without a time limit.
   */
  readonly joined: Promise<void>
  /**
   * Returns the live members, starting with the local one. A suspected member counts as live until
   * it is declared failed. Empty after this member has stopped.
   */
  members(): ClusterMember[]
  /**
   * Returns a consistent-hash ring that always has the present `members()`. Keep it: each call
   * builds another.
   *
   * @throws {MembershipError} if an option is invalid
   * @since 0.15.0
   *
   * @example
   *   const ring = cluster.ring({ filter: ({ metadata }) => 'url' in metadata })
   *   console.log(ring.owner('user:17')?.metadata['url'])
   */
  ring(options?: MemberRingOptions): MemberRing
  /**
   * Returns what the failure detector knows now, or undefined if `members()` lacks the member.
   *
   * @param member a member, or its `id`
   * @since 0.15.0
   */
  liveness(member: ClusterMember | string): MemberLiveness | undefined
  /**
   * Adds an agent's metrics of membership, gossip and encryption to the application's registry,
   * until this member stops.
   *
   * @throws {MembershipError} if the registry has the metrics of an agent or of another member
   * @since 0.15.0
   */
  registerMetrics(registry: MemberMetricRegistry): Promise<void>
  /**
   * Replaces the local member's metadata. Each key is gossiped separately, so others may see a
   * change of several keys as several updates.
   *
   * @throws {MembershipError} if the metadata is invalid or too large, which changes nothing
   */
  setMetadata(metadata: MemberMetadata): void
  /**
   * Contacts further seeds. The latest 64 are kept.
   *
   * @throws {MembershipError} if an address is invalid
   */
  addSeeds(seeds: readonly string[]): void
  /** Announces that this member leaves, then stops it. Takes `gossip.leaveTimeout` (0.4 s). */
  leave(): Promise<void>
  /** Closes the sockets without an announcement, so the other members see a failure. */
  stop(): void
}
