/**
 * Checks that a node drops a tombstone only once all members have it. Otherwise a member without
 * it, even one that is currently down, could resurrect the dead member.
 */
import type { InstanceId } from '../../src/gossip/identity.ts'
import { restoreGossipState } from '../../src/gossip/table/persisted-state.ts'
import { SELF, type ReadonlyMemberTable } from '../../src/gossip/table/members.ts'
import { isGone } from '../../src/gossip/precedence.ts'
import { isExpectedBack } from '../../src/gossip/role.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { Check, MemberChange } from './check.ts'
import type { CheckContext } from './check-context.ts'

export class TombstoneCollectionCheck implements Check {
  readonly name = 'collection'
  private readonly context: CheckContext

  constructor(context: CheckContext) {
    this.context = context
  }

  onChange({ host, change: { before, after } }: MemberChange): void {
    if (after !== null || before === null || host.node === undefined) return
    // Each node forgets a gossip-only member on its own. No rumor can admit it again.
    if (!isExpectedBack(before.identity)) return
    const { tag, name } = before.identity
    const { table } = host.node
    for (let index = SELF + 1; index < table.end; index++) {
      if (!table.has(index) || isGone(table.state(index))) continue
      const other = this.context.truth.findInstance(table.identity(index).tag)
      if (other === undefined || !this.lacksTombstone(other.host, other.startCount, tag)) continue
      this.context.report(host, `dropped the tombstone of ${name}, which ${other.host.name} lacks`)
    }
  }

  /**
   * Whether a host (or its disk, if the host is down) still lists the member without a tombstone.
   */
  private lacksTombstone(host: VirtualHost, startCount: number, instanceId: InstanceId): boolean {
    if (host.startCount !== startCount) return false
    if (host.node !== undefined) return hasNonTombstoneEntry(host.node.table, instanceId)
    const result = restoreGossipState(host.disk, host.cluster ?? this.context.cluster)
    if (result.kind !== 'restored') return false
    return result.restored.members.some(
      (member) => member.identity.tag === instanceId && !isGone(member.state),
    )
  }
}

function hasNonTombstoneEntry(table: ReadonlyMemberTable, instanceId: InstanceId): boolean {
  const index = table.indexOfInstance(instanceId)
  return index > SELF && !isGone(table.state(index))
}
