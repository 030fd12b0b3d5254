/** Acts on the verdicts about rows: repaired, no missed writes, and a complete snapshot. */
import type { Millis } from '../../../src/base/machine.js'
import { decodeVersionMillis } from '../../../src/features/kv/core/version.js'
import type { VirtualHost } from '../../host.js'
import { DataNode } from '../data-node.js'
import { locateRow } from '../data-loss.js'
import type { RingCluster } from '../ring-cluster.js'
import { getRepairStatus } from './agent-verdicts.js'

/** A snapshot that takes longer is checked whenever it ends. */
const SNAPSHOT_WAIT_MS: Millis = 5000

/** Checks what each agent's repair status says about the replicas. No write may be in flight. */
export function checkRepairStatus(cluster: RingCluster): void {
  const { world, checks } = cluster
  for (const host of cluster.members) {
    const { behind, keyspaces } = getRepairStatus(world, host)
    const provedTo = keyspaces[0]?.provedTo ?? 0
    if (behind.length === 0) checks.count('reports without missed writes')
    const missing = findMissingWrite(cluster, behind.length === 0 ? Infinity : provedTo)
    if (missing === undefined) continue
    const verdict = behind.length === 0 ? 'no node has missed writes' : 'repair has covered it'
    checks.reportViolation('repaired', host, `reports that ${verdict}, but ${missing}`)
  }
}

/** Describes a replica that lacks a write which was acknowledged with a timestamp before `time`. */
function findMissingWrite({ world, checks }: RingCluster, time: Millis): string | undefined {
  const { newest, history, serving } = checks
  for (const name of history.keys) {
    const row = newest && locateRow(newest, name)
    const version = history
      .listAckedVersions(name)
      .findLast((each) => decodeVersionMillis(each) < time)
    if (row === undefined || version === undefined) continue
    const lacking = row.plan.reads.members.find(
      ({ id }) => !serving.hasSeenVersion(id, row.key, version),
    )
    const host = lacking && world.hosts.find(({ hostId }) => hostId === lacking.id)
    if (host !== undefined) return `${host.name} lacks an acknowledged write of ${name}`
  }
  return undefined
}

/** Tries to take a snapshot. If it succeeds, it must have every write from before its start. */
export async function checkSnapshotAt(cluster: RingCluster, host: VirtualHost): Promise<void> {
  const { world, checks } = cluster
  const { history, newest: record } = checks
  if (record === undefined || checks.usesExternalStores) return
  const bounds = [...history.keys].map(
    (key) => [key, history.getLowerBound(key, 'QUORUM', { dc: host.dc, record })] as const,
  )
  let hasEnded = false
  checks.combinations.record('snapshot')
  world.drive(host, (node, now) => {
    if (!(node instanceof DataNode)) return []
    return node.takeSnapshot((rows) => {
      hasEnded = true
      checks.count(rows === undefined ? 'snapshots refused' : 'snapshots')
      for (const [key, bound] of rows === undefined ? [] : bounds) {
        const violation = history.checkRead(key, bound, rows?.get(key) ?? null)
        if (violation !== undefined)
          checks.reportViolation('snapshot', host, `${violation}, in a snapshot`)
      }
    }, now)
  })
  await cluster.waitFor(() => hasEnded, SNAPSHOT_WAIT_MS)
}
