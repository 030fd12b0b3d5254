/** Findings about external stores that are disconnected, rejected, at an old epoch, or stale. */
import { getStoreKinds } from '../../../cluster/changes/wire/streaming-metadata.js'
import { findRingMember, type RingRecord } from '../../../cluster/record/record.js'
import { createFinding, type Finding } from '../../../reports/finding.js'
import { adviseOnChangedStore } from '../../common/core/diagnosis/member-advice.js'
import type { Outage } from '../../../reports/outage.js'
import { createRepairStatus } from '../../../reports/repair-status.js'
import type { RingView } from '../../../reports/ring-view.js'
import { findDownStores, findMemberStore } from '../../../reports/store-metadata.js'
import { isLiveMember } from '../../../gossip/member-status.js'
import type { GossipView } from '../../../gossip/view.js'
import { adviseStoreStart } from '../../../reports/findings/store-findings.js'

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
  const explained = new Set([...nodes, ...findings.map(({ node }) => node)])
  const stale = behind.filter(({ name, liveness }) => liveness !== 'down' && !explained.has(name))
  return [
    ...findings,
    ...stale.map(({ name: node }) => createFinding('store.stale', { node })),
    ...(nodes.length === 0 ? [] : [createFinding('store.no-repair', { nodes })]),
  ]
}

/** Returns at most one finding per store: the one that explains the others. */
function checkConnections(
  record: RingRecord,
  outage: Outage,
  view: GossipView,
  ring: RingView,
): Finding[] {
  const storeKinds = getStoreKinds(view)
  const peers = new Map(ring.peers.map((peer) => [peer.hostId, peer]))
  // All findings get the same steps, so that they are shown as one problem.
  const downNames = [...findDownStores(view)].flatMap(
    (id) => findRingMember(record, id)?.name ?? [],
  )
  const startSteps = [adviseStoreStart(downNames)]
  return view.members.filter(isLiveMember).flatMap((member): Finding[] => {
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
    if (served === null)
      return storeKinds.get(hostId) === 'own' ? [createFinding('store.no-epoch', { node })] : []
    return served < epoch
      ? [createFinding('store.behind', { node, servingEpoch: served, epoch })]
      : []
  })
}
