/** Findings about external stores that are disconnected, rejected, at an old epoch, or stale. */
import { findMetadataValue } from '../../../base/metadata-keys.ts'
import { findRingMember, type RingRecord } from '../../../cluster/record/record.ts'
import { createFinding, type Finding } from '../../../reports/finding.ts'
import { adviseOnChangedStore } from '../../common/core/diagnosis/member-advice.ts'
import { hasReported } from '../../../reports/metadata/findings-metadata.ts'
import type { Outage } from '../../../reports/outage.ts'
import { createRepairStatus } from '../../../reports/repair-status.ts'
import { decodeReplicaState } from '../../../reports/replica-state.ts'
import type { RingView } from '../../../reports/ring-view.ts'
import {
  awaitsStoreReport,
  findDownStores,
  findMemberStore,
} from '../../../reports/metadata/store-metadata.ts'
import { isLiveMember } from '../../../gossip/member-status.ts'
import type { GossipView, MemberView } from '../../../gossip/view.ts'
import { adviseStoreStart } from '../../../reports/findings/store-findings.ts'

export function checkExternalStores(
  record: RingRecord,
  outage: Outage,
  view: GossipView,
  ring: RingView,
): Finding[] {
  const findings = checkConnections(record, outage, view, ring)
  // Without a second replica, there is nothing to compare.
  if (record.members.length < 2 || record.keyspaces.length === 0) return findings
  const { behind, externalStores } = createRepairStatus(view, record)
  if (externalStores === undefined) return findings
  const nodes = externalStores.withoutRepair
  const outOfService = view.members.filter(isOutOfService).map(({ name }) => name)
  const explained = new Set([...nodes, ...outOfService, ...findings.map(({ node }) => node)])
  const stale = behind.filter(({ name, liveness }) => liveness !== 'down' && !explained.has(name))
  return [
    ...findings,
    ...stale.map(({ name: node }) => createFinding('store.stale', { node })),
    ...(nodes.length === 0 ? [] : [createFinding('store.no-repair', { nodes })]),
  ]
}

/** Such a store is connected, but counts as down. Its agent's own finding says why. */
function isOutOfService(member: MemberView): boolean {
  return hasReported(member, 'store.silent', 'store.ahead')
}

/** An agent accepts no report while its own disk is in doubt, which has a finding of its own. */
function isHeldByAgent(member: MemberView, { nonVoting }: Outage): boolean {
  const state = decodeReplicaState((key) => findMetadataValue(member.facts, key))
  return awaitsStoreReport(member) && (nonVoting.has(member.hostId) || state === 'unconfirmed')
}

/** Returns at most one finding per store: the one that explains the others. */
function checkConnections(
  record: RingRecord,
  outage: Outage,
  view: GossipView,
  ring: RingView,
): Finding[] {
  const peers = new Map(ring.peers.map((peer) => [peer.hostId, peer]))
  // All findings get the same steps, so that they are shown as one problem.
  const members = view.members.filter(
    (member) => isLiveMember(member) && !isOutOfService(member) && !isHeldByAgent(member, outage),
  )
  const downNames = [...findDownStores({ members })].flatMap(
    (id) => findRingMember(record, id)?.name ?? [],
  )
  const startSteps = [adviseStoreStart(downNames)]
  return members.flatMap((member): Finding[] => {
    const { hostId } = member
    const node = findRingMember(record, hostId)?.name
    if (node === undefined) return []
    const state = findMemberStore(member)?.state
    if (state === 'down') return [createFinding('store.down', { node }, startSteps)]
    if (state === 'rejected')
      return [
        createFinding('store.changed', { node }, adviseOnChangedStore(record, outage, hostId)),
      ]
    const peer = peers.get(hostId)
    if (peer?.present !== true || peer.clusterId !== ring.clusterId) return []
    const { served, epoch } = peer
    return served !== null && served < epoch
      ? [createFinding('store.behind', { node, servingEpoch: served, epoch })]
      : []
  })
}
