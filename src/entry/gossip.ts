/**
 * Cluster membership and failure detection for any Node.js process, like HashiCorp's memberlist. It
 * needs no disk, no native module and no HTTP server, and interoperates with full agents.
 *
 * @module murmuration-cluster/gossip
 */
import type { Membership } from '../membership/membership.ts'
import type { MembershipOptions } from '../membership/options.ts'
import { startMembership } from '../membership/start.ts'

export { MembershipError } from '../membership/error.ts'
export type { ClusterMember } from '../membership/member-list.ts'
export type { Membership, MembershipEvents } from '../membership/membership.ts'
export type { MemberLiveness, MemberMetricRegistry } from '../membership/membership.ts'
export type { MemberRing, MemberRingEvents } from '../membership/ring/member-ring.ts'
export type { MemberRingOptions, MemberRingView } from '../membership/ring/member-ring.ts'
export type { MemberMetadata } from '../membership/metadata.ts'
export type { MembershipOptions } from '../membership/options.ts'
export type { MembershipWarning } from '../membership/warnings.ts'
export type { Profile } from '../gossip/settings.ts'

/**
 * Starts a member. The promise resolves once it listens, before any seed has responded, so
 * listeners that are added right away receive a `join` event for every other member.
 *
 * @throws {MembershipError} if an option is invalid, the address cannot be bound, or the runtime
 *   is too old or cannot encrypt
 *
 * @example
 *   await using cluster = await createMembership({ bind: '0.0.0.0:7946', seeds, key })
 *   cluster.on('failure', ({ name }) => console.log(`${name} has failed`))
 *   await cluster.joined
 *   console.log(cluster.members())
 */
export function createMembership(options: MembershipOptions): Promise<Membership> {
  return startMembership(options, async (scope, cluster, keyring) => {
    const { InMemoryEncryption } =
      await import('../features/security/encryption/in-memory-encryption.ts')
    if (keyring !== undefined) return new InMemoryEncryption(scope, cluster, keyring)
    const { openLoopbackKey } = await import('../agent/disk/loopback-key.ts')
    return new InMemoryEncryption(scope, cluster, await openLoopbackKey(scope))
  })
}
