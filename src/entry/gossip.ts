/**
 * Cluster membership and failure detection for any Node.js process, like HashiCorp's memberlist. It
 * needs no disk, no native module and no HTTP server, and interoperates with full agents.
 *
 * @module murmuration-cluster/gossip
 */
import type { Membership } from '../membership/membership.js'
import type { MembershipOptions } from '../membership/options.js'
import { startMembership } from '../membership/start.js'

export { MembershipError } from '../membership/error.js'
export type { ClusterMember } from '../membership/member-list.js'
export type { Membership, MembershipEvents } from '../membership/membership.js'
export type { MemberMetadata } from '../membership/metadata.js'
export type { MembershipOptions } from '../membership/options.js'
export type { MembershipWarning } from '../membership/warnings.js'
export type { Profile } from '../gossip/settings.js'

/**
 * Starts a member. The promise resolves once it listens, before any seed has responded, so
 * listeners that are added right away receive a `join` event for every other member.
 *
 * @throws {MembershipError} if an option is invalid, the address cannot be bound, or the runtime
 *   cannot encrypt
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
      await import('../features/security/encryption/in-memory-encryption.js')
    if (keyring !== undefined) return new InMemoryEncryption(scope, cluster, keyring)
    const { openLoopbackKey } = await import('../agent/disk/loopback-key.js')
    return new InMemoryEncryption(scope, cluster, await openLoopbackKey(scope))
  })
}
