/** Checks that reads and snapshots return every acknowledged row once the faults have ended. */
import type { ConsistencyLevel } from '../../../../src/base/settings/consistency-level.ts'
import type { Millis } from '../../../../src/base/machine.ts'
import { HOLD_TIMEOUT_MS } from '../../../../src/features/kv/core/streaming/snapshot-barrier.ts'
import { RoundTrips } from '../../../checkers/round-trips.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { findDataAgent } from '../simulated-parts/data-agent.ts'
import type { SnapshotBounds } from './history.ts'
import { decodeClientValue, KEYSPACE } from '../keyspace.ts'
import { hasReplicaQuorum } from '../simulated-parts/operator-cleanup.ts'
import type { RingCluster } from '../ring-cluster.ts'
import type { SnapshotRows } from '../simulated-parts/snapshot-rows.ts'

/** Allows for retries, because single reads may fail if disks are slow or ranges are moving. */
const READ_ALL_TIMEOUT_MS: Millis = 60_000
/** A snapshot shares each node's rate limit with repair, and may take as long. */
const SNAPSHOT_TIMEOUT_MS: Millis = 120_000
const SNAPSHOT_RETRY_MS: Millis = 1000
/** A simulated frame takes this many of its link's delays, as if it opened a connection. */
const DELAYS_PER_FRAME = 3

interface TakenSnapshot {
  readonly rows: NonNullable<SnapshotRows>
  readonly coordinator: VirtualHost
  readonly bounds: SnapshotBounds
}

/**
 * Reads all rows at the given level. Each that has a majority of its replicas must be readable.
 * @param recoveryMs how long a replica that the level needs may reject requests
 * @returns whether they were
 */
export async function checkAllRowsReadable(
  cluster: RingCluster,
  level: ConsistencyLevel,
  recoveryMs: Millis = 0,
): Promise<boolean> {
  const { world, checks } = cluster
  const { exemptions } = checks
  const { unread } = cluster.clients.readAll(level)
  const countOverdue = (): number =>
    [...unread].filter((key) => checks.newest && hasReplicaQuorum(world, checks.newest, key)).length
  await cluster.waitFor(() => countOverdue() === 0, recoveryMs + READ_ALL_TIMEOUT_MS)
  const overdue = countOverdue()
  for (let i = overdue; i < unread.size; i++)
    exemptions.allow('a row without a majority of its replicas cannot be read')
  if (overdue === 0) return true
  if (cluster.hasVoterQuorum)
    cluster.reportViolation('liveness', `${overdue} acknowledged rows cannot be read`)
  else exemptions.allow('no liveness without a quorum of voters')
  return false
}

/** Takes a snapshot, and checks that it has what reads at QUORUM return. */
export async function checkSnapshot(cluster: RingCluster): Promise<void> {
  const { checks } = cluster
  const { storeFailureInterval, engine } = cluster.scenario
  const usesExternalStores = storeFailureInterval !== undefined
  const hasKeyspace = checks.newest?.keyspaces.some(({ name }) => name === KEYSPACE)
  if (usesExternalStores || hasKeyspace === false) return
  const isTooSlow = engine?.perRow !== undefined
  if (isTooSlow && checks.exemptions.allow('a snapshot would take hours on a slow engine')) return
  const reads = [...checks.history.keys].map((key) =>
    checks.operations.startRead(key, { level: 'QUORUM', dc: '' }),
  )
  const snapshot = await awaitSnapshot(cluster)
  if (snapshot === undefined) {
    const { longest } = new RoundTrips(cluster.scenario.links)
    if (DELAYS_PER_FRAME * longest > HOLD_TIMEOUT_MS)
      checks.exemptions.allow('a node whose round trip outlasts a hold is down for a snapshot')
    else reportStall(cluster, 'no snapshot can be taken')
    return
  }
  checks.count('snapshots')
  for (const read of reads) {
    const version = snapshot.rows.versions.get(read.key) ?? null
    // A snapshot reads a quorum, but repairs nothing.
    checks.operations.completeRead(read, decodeClientValue(version), 'ONE')
    const violation = checks.history.checkSnapshotRow(read.key, snapshot.bounds, version)
    if (violation !== undefined)
      checks.reportViolation('snapshot', snapshot.coordinator, `${violation}, in a snapshot`)
  }
}

/** Reports that a snapshot or an upgrade does not finish, unless a quorum that it needs is lost. */
export function reportStall(cluster: RingCluster, description: string): void {
  if (cluster.hasAllQuorums) return cluster.reportViolation('liveness', description)
  cluster.checks.count('majorities lost')
  cluster.checks.exemptions.allow('a snapshot or an upgrade needs every range')
}

/**
 * Hints share each node's rate limit with the snapshot, so the timeout starts again as long as
 * their backlog shrinks.
 *
 * @returns undefined on timeout
 */
async function awaitSnapshot(cluster: RingCluster): Promise<TakenSnapshot | undefined> {
  let snapshot: TakenSnapshot | undefined
  takeSnapshot(cluster, (taken) => (snapshot = taken))
  for (;;) {
    const backlog = countStoredHints(cluster)
    if (await cluster.waitFor(() => snapshot !== undefined, SNAPSHOT_TIMEOUT_MS)) return snapshot
    if (countStoredHints(cluster) >= backlog || !cluster.hasAllQuorums) return undefined
    cluster.checks.exemptions.allow('a snapshot shares the rate limit with a backlog of hints')
  }
}

/** Retries until a snapshot succeeds. */
function takeSnapshot(cluster: RingCluster, onTaken: (snapshot: TakenSnapshot) => void): void {
  const { world, checks } = cluster
  const retry = (): void => world.after(SNAPSHOT_RETRY_MS, () => takeSnapshot(cluster, onTaken))
  const coordinator = world.live.find(({ node }) => node?.trusted === true)
  // All nodes may have just restarted, and still be validating their disks with their peers.
  if (coordinator === undefined) return retry()
  // A client's last operation may still be in flight, and even a read writes if it raises a fence.
  const bounds = checks.history.getSnapshotBounds()
  const onResult = (rows: SnapshotRows): void => {
    if (rows === undefined) retry()
    else onTaken({ rows, coordinator, bounds })
  }
  findDataAgent(coordinator)?.takeSnapshot(onResult)
}

/** The number of hints that the running nodes have yet to deliver. */
function countStoredHints({ world, checks }: RingCluster): number {
  return world.live
    .flatMap(({ hostId }) => checks.getRowStore(hostId).missedWrites.hints?.all ?? [])
    .reduce((sum, { count }) => sum + count, 0)
}
