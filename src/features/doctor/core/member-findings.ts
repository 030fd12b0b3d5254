/** Findings about ring members that are down, lag behind, or are configured inconsistently. */
import { manualStep, type AdvisedStep } from '../../../base/text/advice.ts'
import { findCaseVariants } from '../../../base/settings/datacenter-names.ts'
import { formatList } from '../../../base/text/format-list.ts'
import { compareNatural } from '../../../base/text/natural-order.ts'
import { findInternalAddressUsedBy } from '../../../gossip/internal-address.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { getStoreKinds } from '../../../cluster/changes/wire/streaming-metadata.ts'
import { hasJoinedAt } from '../../../cluster/record/member-address.ts'
import { findHighestFactor } from '../../../cluster/plan/balanced-ownership.ts'
import { listReplicaCounts, replicationAfter } from '../../../cluster/plan/layout.ts'
import type { EncodedRecord } from '../../../cluster/record/record-codec.ts'
import {
  findRingMember,
  getNodeName,
  type RingRecord,
  matchesTokenSetting,
  type RecordMember,
  weightToTokenCount,
} from '../../../cluster/record/record.ts'
import { createFinding, type Finding, type HostFinding } from '../../../reports/finding.ts'
import type { SettingMismatch } from '../../../reports/findings/node-findings.ts'
import { adviseOnDownDatacenters, findDownDatacenters } from '../../../reports/lost-datacenters.ts'
import { getCommandLineName } from '../../../cluster/recovery-advice.ts'
import { adviseRestart } from '../../common/core/diagnosis/member-advice.ts'
import { FLAG_BY_STORE_KIND } from '../../../reports/start-flags.ts'
import type { RingAssessment } from './ring-assessment.ts'

export function checkDownNodes({ view, record, outage }: RingAssessment): Finding[] {
  const { down, steps, quorumLoss } = outage
  const self = view.members.find((member) => member.self)
  const nodes = record.members
    .filter(({ hostId, state }) => down.has(hostId) && state !== 'lost')
    .map((member) => {
      const { name: node, hostId } = member
      const isNameShared = getCommandLineName(record, member) !== node
      const known = view.members.find((each) => each.hostId === hostId)
      const internalAddress = known && findInternalAddressUsedBy(self, known)
      return { node, hostId, isNameShared, ...(internalAddress && { internalAddress }) }
    })
  const addresses = nodes.flatMap(({ node, internalAddress }) =>
    internalAddress === undefined ? [] : `${internalAddress} for ${node}`,
  )
  // All findings get the same steps, so that they are shown as one problem. The check must come
  // before any step that gives a node up.
  const check = `If a node is running, check its internal address: ${formatList(addresses)}`
  const allSteps =
    addresses.length === 0 ? steps : [...steps.slice(0, 1), manualStep(check), ...steps.slice(1)]
  const datacenters = findDownDatacenters(record, down, quorumLoss)
  // If other members are down too, the common steps do not remove the datacenter.
  const datacenterSteps =
    datacenters.flatMap(({ members }) => members).length === nodes.length
      ? allSteps
      : adviseOnDownDatacenters(record, datacenters, quorumLoss)
  return [
    ...datacenters.map(({ dc, members }) => {
      const names = members.map(({ name }) => name).sort(compareNatural)
      return createFinding('datacenter.down', { dc, nodes: names }, datacenterSteps)
    }),
    // Alerts and scripts look for these, also in a datacenter that is down.
    ...nodes.map((evidence) => createFinding('node.down', evidence, allSteps)),
  ]
}

/** Reports present nodes whose ring record stays older than this node's. */
export function checkLaggingNodes(
  { record, digest }: EncodedRecord,
  { ring, progress }: RingAssessment,
  members: readonly MemberView[],
): HostFinding[] {
  return ring.peers
    .filter((peer) => peer.present && peer.clusterId === ring.clusterId && peer.digest !== digest)
    .filter(({ hostId, epoch }) => epoch < record.epoch && !progress.isNodeCatchingUp(hostId))
    .map(({ hostId, epoch }) => {
      // The record names no application host or standby agent.
      const name = members.find((member) => member.hostId === hostId)?.name
      const evidence = { node: name ?? getNodeName(record, hostId), epoch, ringEpoch: record.epoch }
      return { ...createFinding('node.behind', evidence), hostId }
    })
}

/**
 * Reports members with the same name, which commands must then address by host ID. Gossiped names
 * take precedence, because the ring record has the names from the time of joining.
 */
export function checkDuplicateNames({ view, record, outage: { down } }: RingAssessment): Finding[] {
  const names = new Map(view.members.map(({ hostId, name }) => [hostId, name]))
  return [...Map.groupBy(record.members, ({ hostId, name }) => names.get(hostId) ?? name)]
    .filter(([, namesakes]) => namesakes.filter(({ hostId }) => !down.has(hostId)).length > 1)
    .map(([node, namesakes]) =>
      createFinding('name.shared', { node, hostIds: namesakes.map(({ hostId }) => hostId) }),
    )
}

/**
 * Reports datacenters whose names differ only in case. The spelling with the most replicas, and
 * then the most members, counts as the intended one.
 */
export function checkDatacenterNames({ members, keyspaces }: RingRecord): Finding[] {
  const replicaCounts = keyspaces.flatMap(({ replication }) => listReplicaCounts(replication))
  const countReplicas = (dc: string): number =>
    replicaCounts.reduce((sum, [other, count]) => (other === dc ? sum + count : sum), 0)
  return findCaseVariants(members.map(({ dc }) => dc)).map((spellings) => {
    const datacenters = spellings
      .map((dc) => ({
        dc,
        nodes: members.filter((each) => each.dc === dc).map(({ name }) => name),
      }))
      .sort((a, b) => countReplicas(b.dc) - countReplicas(a.dc) || b.nodes.length - a.nodes.length)
    return createFinding('datacenter.case', { datacenters })
  })
}

/**
 * Reports datacenters whose running nodes have tokens but store nothing. The usual cause is a node
 * that was started without its datacenter. A misspelled case has a finding of its own.
 */
export function checkUnusedDatacenters({ record, outage }: RingAssessment): Finding[] {
  const { members, keyspaces, moves } = record
  const replications = keyspaces.flatMap((keyspace) => [
    keyspace.replication,
    ...moves.map((move) => replicationAfter(move, keyspace)),
  ])
  if (replications.length === 0) return []
  const dcs = [...new Set(members.map(({ dc }) => dc))].sort()
  const usedDatacenters = dcs.filter((dc) => findHighestFactor(replications, dc) > 0)
  const explained = new Set([...usedDatacenters, ...findCaseVariants(dcs).flat()])
  const idle = members.filter(
    ({ hostId, dc, state, tokens }) =>
      state === 'normal' && tokens.length > 0 && !explained.has(dc) && !outage.down.has(hostId),
  )
  return [...Map.groupBy(idle, ({ dc }) => dc)].map(([dc, inDatacenter]) => {
    const nodes = inDatacenter.map(({ name }) => name).sort(compareNatural)
    return createFinding('datacenter.unused', { dc, nodes, usedDatacenters })
  })
}

/**
 * Reports members whose configured datacenter, rack or token count differs from the ring record,
 * which is authoritative.
 */
export function checkSettingMismatches({ view, record, outage }: RingAssessment): Finding[] {
  return view.members.flatMap((member) => {
    const { hostId, name, dc, rack, tokenCount, liveness } = member
    const recorded = findRingMember(record, hostId)
    if (recorded === undefined || liveness === 'down') return []
    const settings: SettingMismatch[] = [
      { setting: 'dc', configured: dc, inRing: recorded.dc },
      { setting: 'rack', configured: rack, inRing: recorded.rack },
      { setting: 'tokens', configured: tokenCount, inRing: weightToTokenCount(recorded.weight) },
    ]
    const mismatches = settings.filter(({ setting, configured, inRing }) =>
      setting === 'tokens'
        ? !mayHaveJoinedWith(record, recorded, tokenCount)
        : configured !== inRing,
    )
    if (mismatches.length === 0) return []
    const flags = mismatches.flatMap(({ setting, inRing }) => [`--${setting}`, String(inRing)])
    const other = view.members.find((each) => isSwapped(record, member, each))
    const steps =
      other === undefined || outage.quorumLoss === 'voters'
        ? adviseRestart(record, outage, hostId, flags)
        : [adviseSwapBack([name, other.name].sort())]
    const evidence = { node: name, mismatches, ...(other && { swappedWith: other.name }) }
    return createFinding('settings.differ', evidence, steps)
  })
}

/**
 * A node that succeeds another can inherit more tokens than it is configured with. Once its weight
 * has changed too, the record no longer shows that setting.
 */
function mayHaveJoinedWith(
  { banned }: RingRecord,
  member: RecordMember,
  tokenCount: number,
): boolean {
  if (matchesTokenSetting(member, tokenCount)) return true
  // A member that has just the tokens of its weight has inherited none beyond its setting.
  if (member.tokens.length === weightToTokenCount(member.weight)) return false
  return (
    tokenCount > 0 && tokenCount < member.tokens.length && banned.some(({ as }) => as === 'left')
  )
}

/**
 * Whether each of two agents runs at the address, datacenter and rack with which the other joined.
 */
function isSwapped(record: RingRecord, one: MemberView, other: MemberView): boolean {
  const hasLocationOf = ({ address, dc, rack }: MemberView, { hostId }: MemberView): boolean => {
    const recorded = findRingMember(record, hostId)
    return recorded?.dc === dc && recorded.rack === rack && hasJoinedAt(recorded, address)
  }
  return (
    one !== other &&
    other.liveness !== 'down' &&
    hasLocationOf(one, other) &&
    hasLocationOf(other, one)
  )
}

/**
 * Advises swapping the data directories back. Changing the settings instead would put replicas
 * meant for two racks in one.
 */
function adviseSwapBack([one = '', other = '']: readonly string[]): AdvisedStep {
  return manualStep(
    `Stop ${one} and ${other}, swap their data directories and start both again. Some requests may fail meanwhile`,
  )
}

/**
 * Reports members that use different kinds of store. A member without a store serves no requests
 * and blocks range movements.
 */
export function checkMixedStores({ view, record, outage }: RingAssessment): Finding[] {
  const storeByHost = getStoreKinds(view)
  const members = record.members.filter(
    ({ hostId }) => storeByHost.has(hostId) && !outage.down.has(hostId),
  )
  const kinds = Map.groupBy(members, ({ hostId }) => storeByHost.get(hostId) ?? '')
  if (kinds.size < 2) return []
  const stores = members.map(({ name, hostId }) => ({ name, store: storeByHost.get(hostId) ?? '' }))
  // The built-in store wins regardless of numbers, because an agent with rows does not start
  // without --kv.
  const expectedKind = kinds.has('kv') ? 'kv' : 'own'
  // Advise on one member at a time. The finding then names the next.
  const [outlier] = kinds.get('') ?? kinds.get('own') ?? []
  const disableFlags = kinds.has('') ? [] : ['--external-data', 'false']
  const flags = [...disableFlags, FLAG_BY_STORE_KIND[expectedKind] ?? '']
  const steps = outlier === undefined ? [] : adviseRestart(record, outage, outlier.hostId, flags)
  return [createFinding('data.mixed', { members: stores }, steps)]
}
