/**
 * Builds the API's reports on repair, the cluster and its settings, and collects the
 * findings of the features.
 *
 * The JSON field names are public and never change. In them, `provedTo` is how far repair has got,
 * and `marks` are tombstones.
 */
import { groupByBuild, isLeftBehind } from '../../../reports/build-info.ts'
import { describeQuorums, listDownMembers } from '../../../reports/cluster-description.ts'
import { describeValidRange } from '../../../base/settings/settings.ts'
import {
  clusterSettings,
  parseClusterSettings,
  getCustomSettings,
} from '../../../cluster/cluster-settings.ts'
import { parseDetectorOverrides } from '../../../cluster/detector-overrides.ts'
import { detectorSettings } from '../../../gossip/detector/detector-settings.ts'
import { findBalanceKeyspace } from '../../../cluster/plan/layout.ts'
import type { Finding } from '../../../reports/finding.ts'
import type { RingView } from '../../../reports/ring-view.ts'
import { createRepairStatus } from '../../../reports/repair-status.ts'
import type { RecentObservations } from '../../../reports/availability.ts'
import { listRecordsUpTo } from '../../../reports/endpoints.ts'
import { listNodeSizes, sumKeyspaceSizes } from '../../../reports/stored-sizes.ts'
import { matchServedRanges } from '../../../reports/served-ranges.ts'
import { getKeyspaceLabel, getRingVoters } from '../../../cluster/record/record.ts'
import type { GossipView } from '../../../gossip/view.ts'
import { describeReplication, toReplicationOptions } from '../../../ring/replication.ts'
import { formatIsoTime } from '../../events/iso-time.ts'
import { monotonic, wallTime } from '../../system/clock.ts'
import type { AgentSources } from '../../feature.ts'
import { hasLeftWhileDown } from '../../../reports/departure-state.ts'
import type { ApiSources } from '../sources.ts'
import { describeReasons } from '../../../cluster/record/record-reasons.ts'
import { toReasonsJson } from '../../../reports/reason-json.ts'
import { listPendingDrops } from '../../../reports/change-state.ts'

/**
 * Reports which nodes have which ring record. The cluster is in agreement if all live nodes have
 * this node's record, except those outside the ring that are too old ever to get it.
 */
export function createClusterReport(sources: Pick<ApiSources, 'ring' | 'view'>) {
  const view = sources.view()
  const ring = sources.ring()
  const { current, clusterId, peers } = ring
  const { cluster, members } = view
  const record = current?.record
  const membersById = new Map(members.map((member) => [member.hostId, member]))
  const pendingDrops = listPendingDrops(ring)
  const servedLike = matchServedRanges(listRecordsUpTo(ring.history, current ?? undefined))
  const getSize = sumKeyspaceSizes(record === undefined ? [] : listNodeSizes(members, record))
  const versions = new Map<string, { epoch: number; digest: string; nodes: string[] }>()
  for (const { hostId, epoch, digest, present } of peers) {
    if (!present) continue
    const version = versions.get(digest) ?? { epoch, digest, nodes: [] }
    version.nodes.push(membersById.get(hostId)?.name ?? hostId)
    versions.set(digest, version)
  }
  const followers = peers.filter(
    ({ hostId, present }) => present && !(record && isLeftBehind(membersById.get(hostId), record)),
  )
  return {
    cluster,
    clusterId: clusterId === '' ? null : clusterId,
    epoch: record?.epoch ?? null,
    digest: current?.digest ?? null,
    why: record === undefined ? [] : describeReasons(record),
    reasons: record === undefined ? [] : toReasonsJson(record),
    agreed: followers.length > 0 && followers.every(({ digest }) => digest === current?.digest),
    unreachable: record === undefined ? [] : listDownMembers(record, view).map(({ name }) => name),
    versions: [...versions.values()].sort((a, b) => b.epoch - a.epoch),
    builds: groupByBuild(members),
    features: record?.features ?? 0,
    generation: record?.generation ?? 0,
    members: record?.members.length ?? 0,
    voters: record === undefined ? [] : getRingVoters(record).map((voter) => voter.name),
    quorums: record === undefined ? null : describeQuorums(record, view, ring),
    banned: (record?.banned ?? []).map((ban) =>
      hasLeftWhileDown(ban, ring.history) ? { ...ban, wasDown: true } : ban,
    ),
    balanceKeyspace: (record && findBalanceKeyspace(record)?.name) ?? null,
    keyspaces: (record?.keyspaces ?? []).map((keyspace) => {
      const { name, replication } = keyspace
      return {
        name,
        label: getKeyspaceLabel(keyspace),
        servedLike: servedLike.get(name) ?? name,
        replication: describeReplication(replication),
        factors: toReplicationOptions(replication),
        changing: record?.moves.some(({ alters }) => alters?.name === name) === true,
        ...getSize(name),
      }
    }),
    ...(pendingDrops.length > 0 && { pendingDrops }),
  }
}

export function createSizesReport(sources: Pick<ApiSources, 'record' | 'view'>) {
  const record = sources.record()?.record
  return { nodes: record === undefined ? [] : listNodeSizes(sources.view().members, record) }
}

/** Reports how far each keyspace is repaired, and which nodes may be missing writes. */
export function createRepairReport(sources: ApiSources) {
  const record = sources.record()?.record
  if (record === undefined) return { keyspaces: [], behind: [], unknown: [] }
  const { keyspaces, ...nodes } = createRepairStatus(sources.view(), record)
  const formatTime = (at: number | null): string | null => (at === null ? null : formatIsoTime(at))
  return {
    keyspaces: keyspaces.map(({ keyspace, provedTo, marks, waitsFor }) => {
      return { keyspace, provedTo: formatTime(provedTo), marks, waitsFor }
    }),
    ...nodes,
  }
}

/**
 * Reports each built-in cluster setting with its value and definition, followed by the
 * application's settings.
 */
export function createConfigReport(sources: ApiSources) {
  const record = sources.record()?.record
  const config = record?.config ?? []
  const values: Readonly<Record<string, string | number | boolean>> = parseClusterSettings(config)
  const settings = Object.entries(clusterSettings).map(([name, setting]) => ({
    name,
    value: values[name] ?? setting.default,
    default: setting.default,
    values: describeValidRange(setting),
    why: setting.why,
  }))
  // A listed default would make a script that copies the settings override every agent's own value.
  const overrides: Readonly<Record<string, number>> = parseDetectorOverrides(config)
  const detector = Object.entries(detectorSettings).flatMap(([name, setting]) => {
    const value = overrides[name]
    return value === undefined
      ? []
      : { name, value, default: '', values: describeValidRange(setting), why: setting.why }
  })
  const custom = Object.entries(getCustomSettings(config)).map(([name, value]) => ({
    name,
    value,
    default: '',
    values: 'text',
    why: 'An application setting. Agents distribute it but do not interpret it.',
  }))
  return {
    epoch: record?.epoch ?? null,
    features: record?.features ?? null,
    settings: [...settings, ...detector, ...custom],
  }
}

export function getRecentActivity(
  sources: Pick<ApiSources, 'evidence' | 'lockTtl'>,
): RecentObservations {
  return {
    now: wallTime(),
    evidence: (hostId) => sources.evidence(hostId),
    lockTtl: sources.lockTtl,
  }
}

/**
 * Returns a function that counts critical findings. The count is cached for a second, because
 * diagnosis scans all members and dashboards poll often.
 */
export function createCriticalCounter(sources: AgentSources) {
  let count = 0
  let cachedUntil = -Infinity
  return (view: GossipView, ring: RingView): number => {
    if (monotonic() < cachedUntil) return count
    cachedUntil = monotonic() + 1000
    return (count = collectFindings(sources, view, ring).filter(({ grave }) => grave).length)
  }
}

export function collectFindings(
  sources: AgentSources,
  view = sources.view(),
  ring = sources.ring(),
  { onlyPresence = false } = {},
): Finding<string>[] {
  let findings: Finding<string>[] = []
  // Later features are closer to the user, so this order lists symptoms before their causes.
  for (const feature of sources.features.enabled)
    findings = [
      ...(feature.findings?.(sources, { view, ring, found: findings, onlyPresence }) ?? []),
      ...findings,
    ]
  return findings
}
