/**
 * Checks that a generation that left or was banned never reappears in the same member table, even
 * after its tombstone is dropped. It may reappear as down in two cases. A node started from a stale
 * disk may drop a tombstone too early, and then learn of an earlier generation. And a tombstone does
 * not wait for a gossip-only member that has been forgotten, which may still return.
 */
import { isGossipOnly, type HostId, type Identity } from '../../src/gossip/identity.js'
import { isGone, isPresent } from '../../src/gossip/precedence.js'
import { NO_MEMBER } from '../../src/gossip/table/members.js'
import type { VirtualHost } from '../engine/host.js'
import { formatMemberEntry, type Check, type HostStep, type MemberChange } from './check.js'
import type { CheckContext } from './check-context.js'

export class ResurrectionCheck implements Check {
  readonly name = 'resurrection'
  private readonly context: CheckContext
  /**
   * For each host, the highest tombstoned generation of each host ID; bounded by hosts and
   * tombstones.
   */
  private readonly tombstones = new Map<VirtualHost, Map<HostId, number>>()

  constructor(context: CheckContext) {
    this.context = context
  }

  onStart({ host, node: { table } }: HostStep): void {
    const tombstones = new Map<HostId, number>()
    this.tombstones.set(host, tombstones)
    for (let index = 0; index < table.end; index++) {
      if (!table.has(index) || !isGone(table.state(index))) continue
      const { hostId, generation } = table.identity(index)
      tombstones.set(hostId, generation)
    }
  }

  onChange({ host, change: { before, after } }: MemberChange): void {
    const tombstones = this.tombstones.get(host)
    if (after === null || tombstones === undefined) return
    const { hostId, generation } = after.identity
    const goneGeneration = tombstones.get(hostId) ?? 0
    if (isGone(after.state)) tombstones.set(hostId, Math.max(goneGeneration, generation))
    if (isGone(after.state) || generation > goneGeneration) return
    if (
      !isPresent(after.state) &&
      this.excusesDownEntry(
        host,
        after.identity,
        goneGeneration,
        before === null || !isGone(before.state),
      )
    )
      return
    this.context.report(
      host,
      `${formatMemberEntry(after)} was resurrected from ${formatMemberEntry(before)}, gone at ${goneGeneration}`,
    )
  }

  private excusesDownEntry(
    host: VirtualHost,
    identity: Identity,
    goneGeneration: number,
    wasDropped: boolean,
  ): boolean {
    const { exemptions } = this.context
    if (host.hadStaleDisk && identity.generation < goneGeneration)
      return exemptions.allow('a node with a stale disk lists a departed member as down')
    return (
      wasDropped &&
      this.hasUnawareGossipOnlyMember(identity) &&
      exemptions.allow('a forgotten gossip-only member reports a departed agent as down')
    )
  }

  /**
   * Whether a running gossip-only member lists an agent, and has never had its tombstone. If it had not
   * been forgotten, the check `collection` would have failed when that tombstone was dropped.
   */
  private hasUnawareGossipOnlyMember(departed: Identity): boolean {
    if (isGossipOnly(departed)) return false
    return [...this.tombstones].some(
      ([{ isGossipOnly: isLibraryMember, node }, seen]) =>
        isLibraryMember &&
        !seen.has(departed.hostId) &&
        (node?.table.indexOfInstance(departed.tag) ?? NO_MEMBER) !== NO_MEMBER,
    )
  }
}
