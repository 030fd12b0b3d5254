/** Acts on the verdicts about rows: repaired, no missed writes, and a complete snapshot. */
import type { Millis } from '../../../../src/base/machine.ts'
import { decodeVersionMillis } from '../../../../src/features/kv/core/version.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { findDataAgent } from '../simulated-parts/data-agent.ts'
import { listLackingReplicas } from '../checkers/lost-log-checks.ts'
import { findLastStart, listMissingWrites } from '../checkers/point-in-time.ts'
import type { RingCluster } from '../ring-cluster.ts'
import { getRepairStatus } from './agent-verdicts.ts'
import { findFutureRowExemption } from './drill-exemptions.ts'
import { LOST_KEY_PREFIX } from './replica-faults.ts'

/** A snapshot that takes longer is checked whenever it ends. */
const SNAPSHOT_WAIT_MS: Millis = 5000

/** Checks what each agent's repair status says about the replicas. No write may be in flight. */
export function checkRepairStatus(cluster: RingCluster): void {
  const { world, checks } = cluster
  for (const host of cluster.members) {
    const { behind, unknown, keyspaces } = getRepairStatus(world, host)
    const listed = [...behind.map(({ name }) => name), ...unknown]
    if (listed.length === 0) checks.count('reports without missed writes')
    const now = host.node?.time(world.now) ?? 0
    const report = (verdict: string, missing: string | undefined): void => {
      if (missing !== undefined)
        checks.reportViolation('repaired', host, `${verdict}, but ${missing}`)
    }
    const unlisted = world.hosts.filter(({ name }) => !listed.includes(name))
    report('does not list a replica', findMissingWrite(cluster, unlisted, Infinity, now))
    const provedTo = keyspaces[0]?.provedTo ?? 0
    report('reports a time as repaired', findMissingWrite(cluster, world.hosts, provedTo, now))
  }
}

/** Whether a replica lacks a write whose hint was lost, and which repair can deliver by now. */
export function isLostWriteMissing({ world, checks, members }: RingCluster): boolean {
  const now = members[0]?.node?.time(world.now) ?? 0
  const keys = [...checks.history.keys].filter((key) => key.startsWith(LOST_KEY_PREFIX))
  return keys.some((key) => {
    const version = checks.history.listAckedVersions(key).at(-1)
    if (version === undefined) return false
    return listLackingReplicas(checks, [key, version]).some(
      (replica) => findFutureRowExemption(checks, { replica, version }, now) === undefined,
    )
  })
}

/** Describes a host that lacks a write of its ranges, acknowledged with a timestamp before `time`. */
function findMissingWrite(
  { checks }: RingCluster,
  hosts: readonly VirtualHost[],
  time: Millis,
  now: Millis,
): string | undefined {
  const { history } = checks
  for (const name of history.keys) {
    const version = history
      .listAckedVersions(name)
      .findLast((each) => decodeVersionMillis(each) < time)
    if (version === undefined) continue
    const lacking = listLackingReplicas(checks, [name, version])
    const host = hosts.find(({ hostId }) => lacking.includes(hostId))
    if (host === undefined) continue
    const exemption = findFutureRowExemption(checks, { replica: host.hostId, version }, now)
    if (exemption !== undefined && checks.exemptions.allow(exemption)) continue
    return `${host.name} lacks an acknowledged write of ${name}`
  }
  return undefined
}

/**
 * Tries to take a snapshot. If it succeeds, it must have every write at QUORUM or LOCAL_QUORUM from
 * before its start, and show one point in time if it says so.
 */
export async function checkSnapshotAt(cluster: RingCluster, host: VirtualHost): Promise<void> {
  const { checks } = cluster
  const { history, newest: record } = checks
  if (record === undefined || checks.usesExternalStores) return
  // The bound of a read at EACH_QUORUM covers the global quorum and those of all datacenters.
  const bounds = [...history.keys].map(
    (key) => [key, history.getLowerBound(key, 'EACH_QUORUM', { dc: host.dc, record })] as const,
  )
  const startedAt = cluster.world.now
  let hasEnded = false
  checks.combinations.record('snapshot')
  findDataAgent(host)?.takeSnapshot((rows) => {
    hasEnded = true
    checks.count(rows === undefined ? 'snapshots refused' : 'snapshots')
    if (rows === undefined) return
    const { versions, isPointInTime } = rows
    const writes = checks.operations.listWrites()
    const time = isPointInTime ? findLastStart(writes, versions) : -Infinity
    if (time > startedAt) checks.count('snapshots beside writes')
    const violations = [
      ...bounds.flatMap(
        ([key, bound]) => history.checkRead(key, bound, versions.get(key) ?? null) ?? [],
      ),
      ...listMissingWrites(writes, versions, time, history),
    ]
    for (const violation of violations)
      checks.reportViolation('snapshot', host, `${violation}, in a snapshot`)
  })
  await cluster.waitFor(() => hasEnded, SNAPSHOT_WAIT_MS)
}
