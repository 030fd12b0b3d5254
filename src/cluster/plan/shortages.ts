/**
 * Finds the keyspaces that would have fewer nodes, or fewer racks, than their replication factor
 * without some members. An operator has to know of either, because nothing shows it until another
 * node fails.
 */
import type { HostId } from '../../gossip/identity.ts'
import type { PlanReason } from '../record/reason.ts'
import type { RecordMember, RingRecord } from '../record/record.ts'
import { listReplicaCounts } from './layout.ts'

type Shortage = PlanReason<'leave.too-few-nodes' | 'leave.too-few-racks'>

/**
 * Returns at most one shortage per keyspace and datacenter: one that the departure causes or worsens.
 * @param joiners the nodes that join in the same movement, which count as if they had joined first
 */
export function listShortages(
  record: RingRecord,
  departing: readonly HostId[],
  joiners: readonly RecordMember[] = [],
): Shortage[] {
  const owners = [...record.members.filter(({ tokens }) => tokens.length > 0), ...joiners]
  return record.keyspaces.flatMap(({ name: keyspace, replication }) =>
    listReplicaCounts(replication).flatMap(([dc, replicas]): Shortage[] => {
      const before = owners.filter((member) => dc === '' || member.dc === dc)
      const after = before.filter(({ hostId }) => !departing.includes(hostId))
      if (after.length < replicas && after.length < before.length)
        return [{ code: 'leave.too-few-nodes', keyspace, dc, replicas, left: after.length }]
      const racks = countRacks(after)
      return replication.kind === 'network' && racks < replicas && racks < countRacks(before)
        ? [{ code: 'leave.too-few-racks', keyspace, dc, replicas, left: racks }]
        : []
    }),
  )
}

function countRacks(members: readonly RecordMember[]): number {
  return new Set(members.map(({ dc, rack }) => `${dc}/${rack}`)).size
}
