/** Computes whether a quorum was lost, from the hosts that were away at the same moment. */
import { getTokenRing, listReplications } from '../../../../src/cluster/plan/layout.ts'
import { getRingVoters, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { getPlacement } from '../../../../src/ring/placement.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { majority } from '../../ring/checkers/quorums.ts'
import type { Cause } from './causes.ts'

export type QuorumKind = 'ring voters' | 'lock voters' | 'replicas'

/**
 * Whether there was a moment at which an agent could not reach a majority of some group.
 * @param absences the stops, failures, pauses and cuts that may still be reported
 */
export function hasLostQuorum(
  kind: QuorumKind,
  reporter: VirtualHost,
  absences: readonly Cause[],
): boolean {
  const record = reporter.node?.record?.record
  if (record === undefined) return false
  const groups = listGroups(kind, record)
  // Only the beginning of an absence can cost a quorum.
  return absences.some(({ beganAt: moment }) => {
    const current = absences.filter(({ beganAt, endedAt }) => beganAt <= moment && moment < endedAt)
    const away = new Set(current.flatMap(({ nodes }) => nodes))
    const isCutOff = current.some(
      (each) => each.kind === 'cut' && each.nodes.includes(reporter.name),
    )
    const reachable = record.members
      .filter(({ name }) => name === reporter.name || (!isCutOff && !away.has(name)))
      .map(({ hostId }) => hostId)
    return groups.some(
      (group) => group.filter((id) => reachable.includes(id)).length < majority(group.length),
    )
  })
}

function listGroups(kind: QuorumKind, record: RingRecord): (readonly HostId[])[] {
  if (kind === 'ring voters') return [getRingVoters(record).map(({ hostId }) => hostId)]
  if (kind === 'lock voters')
    return [record.locks?.voters ?? [], record.locks?.before ?? []].filter((ids) => ids.length > 0)
  const ring = getTokenRing(record)
  return listReplications(record).flatMap((replication) =>
    Array.from({ length: ring.size }, (_, position) =>
      getPlacement(ring, replication)
        .replicasAt(position)
        .map(({ id }) => id),
    ),
  )
}
