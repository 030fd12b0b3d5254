/** An alter replaces the whole replication, so a datacenter that it leaves out would lose its replicas. */
import { formatList } from '../../base/text/format-list.ts'
import { sortUnique } from '../../base/collections/sort-unique.ts'
import type { RingChange } from '../../cluster/change-request.ts'
import {
  listUnmentionedDatacenters,
  withZeroFactors,
} from '../../cluster/plan/omitted-datacenters.ts'
import { createCommandStep } from '../../cluster/plan/step.ts'
import { isTieBreaker } from '../../cluster/record/record.ts'
import { formatReplicationOption, listReplicationFactors } from '../../ring/replication.ts'
import { refuse, type OperatorRefusal } from '../decision.ts'
import type { StateInRing } from '../request.ts'

export function refuseOmittedDatacenter(
  change: RingChange,
  { current: { record }, ring }: StateInRing,
): OperatorRefusal | undefined {
  if (change.kind !== 'alter') return undefined
  const { name: keyspace, replication } = change
  const hasOwner = (name: string): boolean =>
    record.members.some((member) => member.dc === name && !isTieBreaker(member))
  // The planner has the more precise reason for a misspelt datacenter.
  if (listReplicationFactors(replication).some(([dc, { all }]) => all > 0 && !hasOwner(dc)))
    return undefined
  // A running or pending change may yet complete or be cancelled, so each outcome counts.
  const versions = [
    ...record.keyspaces,
    ...record.moves.flatMap(({ alters }) => alters ?? []),
    ...ring.pendingRequests.flatMap((request) =>
      'replication' in request.change ? request.change : [],
    ),
  ].filter(({ name }) => name === keyspace)
  const datacenters = sortUnique(
    versions.flatMap((each) => listUnmentionedDatacenters(record, each.replication, replication)),
  )
  if (datacenters.length === 0) return undefined
  const names = formatList(datacenters)
  const reason = { code: 'keyspace.datacenter-omitted', keyspace, datacenters } as const
  const without = formatReplicationOption(withZeroFactors(replication, datacenters))
  const refusal = refuse(
    reason.code,
    `the replication omits ${names}, where keyspace ${keyspace} would lose its replicas`,
    `To keep those replicas, add a factor for ${names}`,
    createCommandStep(
      'or, to delete them',
      'keyspace',
      'alter',
      keyspace,
      '--replication',
      without,
    ),
  )
  return { ...refusal, reason }
}
