/** Finds the members that could acknowledge a keyspace's rows although its drop does not reach them. */
import type { AdvisedStep } from '../../base/text/advice.ts'
import { getStoreKinds } from '../../cluster/changes/wire/streaming-metadata.ts'
import { majority, type RecordMember, type RingRecord } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { GossipView } from '../../gossip/view.ts'
import { listDownMembers } from '../../reports/cluster-description.ts'
import { listQuorumGroups } from '../../reports/quorums.ts'

export const OVERRIDE_FLAG = '--accept-data-loss'

export function storesRows({ members }: RingRecord, view: GossipView): boolean {
  const storeKinds = getStoreKinds(view)
  return members.some(({ hostId }) => (storeKinds.get(hostId) ?? '') !== '')
}

/** Lists those of the candidates that together meet QUORUM or LOCAL_QUORUM for some range. */
export function listInQuorums(
  candidates: readonly RecordMember[],
  keyspace: string,
  record: RingRecord,
): RecordMember[] {
  if (candidates.length === 0) return []
  const candidateIds = new Set(candidates.map(({ hostId }) => hostId))
  const inQuorum = new Set<HostId>()
  const keyspaces = record.keyspaces.filter(({ name }) => name === keyspace)
  for (const { purpose, members } of listQuorumGroups({ ...record, keyspaces })) {
    // During a movement, a write needs a quorum of the old replicas too.
    if (purpose.kind !== 'ranges') break
    const replicas = members.filter((hostId) => candidateIds.has(hostId))
    if (replicas.length >= majority(members.length)) for (const each of replicas) inQuorum.add(each)
  }
  return candidates.filter(({ hostId }) => inQuorum.has(hostId))
}

export function listDownQuorums(
  keyspace: string,
  record: RingRecord,
  view: GossipView,
): RecordMember[] {
  return storesRows(record, view)
    ? listInQuorums(listDownMembers(record, view), keyspace, record)
    : []
}

/** Adds the override to each advised drop that would be refused without it. */
export function addDropOverrides(
  steps: readonly AdvisedStep[],
  record: RingRecord,
  view: GossipView,
): readonly AdvisedStep[] {
  return steps.map((step) => {
    if (step.do !== 'run') return step
    const [, noun, verb, keyspace = ''] = step.argv
    const isRefused =
      noun === 'keyspace' && verb === 'drop' && listDownQuorums(keyspace, record, view).length > 0
    return isRefused ? { ...step, argv: [...step.argv, OVERRIDE_FLAG] } : step
  })
}
