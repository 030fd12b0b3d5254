/** Predicts the outcome of a planned datacenter removal, for its dry run. */
import { compareNatural } from '../../base/natural-order.js'
import type { HostId } from '../../gossip/identity.js'
import { formatReplicationOption } from '../../ring/replication.js'
import { formatMoveLabel, getJoiningHosts } from '../plan/stages.js'
import { listNodeNames, type RingRecord } from '../record/record.js'
import { omitDatacenters, type DatacenterRemovalPlan } from './datacenter-removal.js'
import { listSurvivors } from './online-recovery.js'
import { computeKeyspaceLosses } from './recovery.js'

/** The fields are those of the API's response. */
export type DatacenterRemovalPreview = ReturnType<typeof previewDatacenterRemoval>

export function previewDatacenterRemoval(
  { isRecovery, lost }: DatacenterRemovalPlan,
  datacenters: readonly string[],
  record: RingRecord,
) {
  const getNames = (hostIds: readonly HostId[]): string[] =>
    listNodeNames(record, hostIds).sort(compareNatural)
  const survivors = listSurvivors(record, lost)
  const losses = computeKeyspaceLosses(record, lost)
  const keyspaces = record.keyspaces.map(({ replication }, index) => {
    const after = omitDatacenters(replication, datacenters, survivors)
    return {
      ...losses[index],
      before: formatReplicationOption(replication),
      after: after === undefined ? null : formatReplicationOption(after),
    }
  })
  const rolledBack = isRecovery ? record.moves : []
  return {
    datacenters,
    recovery: isRecovery,
    nodes: getNames(lost),
    keyspaces,
    rolledBack: rolledBack.map((move) => formatMoveLabel(record, move)),
    cancelledJoins: getNames(
      rolledBack.flatMap(getJoiningHosts).filter((id) => !lost.includes(id)),
    ),
  }
}
