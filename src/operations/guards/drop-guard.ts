/**
 * Decides whether a keyspace may be dropped while members are down. Such a member may only be cut
 * off. It then goes on acknowledging rows for the old keyspace, also after a new one has taken its
 * name, and deletes them when it returns.
 */
import { manualStep, type AdvisedStep } from '../../base/advice.ts'
import { formatList } from '../../base/format-list.ts'
import { getStoreKinds } from '../../cluster/changes/wire/streaming-metadata.ts'
import { createCommandStep } from '../../cluster/plan/step.ts'
import { majority, type RecordMember, type RingRecord } from '../../cluster/record/record.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { GossipView } from '../../gossip/view.ts'
import { listDownMembers } from '../../reports/cluster-description.ts'
import { listQuorumGroups } from '../../reports/quorums.ts'

const OVERRIDE_FLAG = '--accept-data-loss'

export interface DropRefusal {
  readonly why: string
  readonly reason: {
    readonly code: 'keyspace.replicas-down'
    readonly keyspace: string
    readonly replicas: readonly string[]
  }
  readonly steps: readonly AdvisedStep[]
}

/** Returns why a drop needs `acceptDataLoss`, if it does. */
export function findDropRefusal(
  keyspace: string,
  record: RingRecord,
  view: GossipView,
): DropRefusal | undefined {
  const replicas = listDownQuorums(keyspace, record, view).map(({ name }) => name)
  if (replicas.length === 0) return undefined
  const names = formatList(replicas)
  return {
    why: `the drop of keyspace ${keyspace} cannot reach ${names}, which could go on acknowledging rows that then vanish`,
    reason: { code: 'keyspace.replicas-down', keyspace, replicas },
    steps: [
      manualStep(`Bring ${names} back, and retry`),
      createCommandStep('or, if no agent runs there', 'keyspace', 'drop', keyspace, OVERRIDE_FLAG),
    ],
  }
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

/** Lists the members that are down and together meet QUORUM or LOCAL_QUORUM for some range. */
function listDownQuorums(keyspace: string, record: RingRecord, view: GossipView): RecordMember[] {
  const down = listDownMembers(record, view)
  const storeKinds = getStoreKinds(view)
  const storesRows = record.members.some(({ hostId }) => (storeKinds.get(hostId) ?? '') !== '')
  if (down.length === 0 || !storesRows) return []
  const downIds = new Set(down.map(({ hostId }) => hostId))
  const inQuorum = new Set<HostId>()
  const keyspaces = record.keyspaces.filter(({ name }) => name === keyspace)
  for (const { purpose, members } of listQuorumGroups({ ...record, keyspaces })) {
    // During a movement, a write needs a quorum of the old replicas too.
    if (purpose.kind !== 'ranges') break
    const replicas = members.filter((hostId) => downIds.has(hostId))
    if (replicas.length >= majority(members.length)) for (const each of replicas) inQuorum.add(each)
  }
  return down.filter(({ hostId }) => inQuorum.has(hostId))
}
