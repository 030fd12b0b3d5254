/**
 * Checks that an agent's own schedule repairs rows as soon as `docs/repair.md` says. One replica of
 * each range is made to miss a write that no node knows of, and only the disks show when it arrives.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import { encodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { getPlacement } from '../../../../src/ring/placement.ts'
import { injectFault } from '../../../engine/fault.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { findKeyPerRange } from '../drills/probes.ts'
import type { RingCluster } from '../ring-cluster.ts'
import { findDataAgent } from '../simulated-parts/data-agent.ts'
import { locateRow } from './data-loss.ts'
import { computeWaitBounds } from './wait-bounds.ts'

/** The manual's figures: every twelve hours, in six minutes for 16 ranges, and within seconds of a start. */
const ROUTINE_INTERVAL_MS: Millis = 12 * 3_600_000
const TIME_PER_RANGE_MS: Millis = (6 * 60_000) / 16
const PROMPT_REPAIR_MS: Millis = 15_000
/** A round confirms rows up to a minute before its time, and two clocks may each be off by a minute. */
const MAX_CONFIRMATION_LAG_MS: Millis = 180_000

/** Time jumps for most of the gap between two routine rounds, and the nodes run for the rest. */
const JUMP_MS: Millis = 18_000
const RUN_AFTER_JUMP_MS: Millis = 2000
/** No probe period is a multiple of this. */
const IDLE_POLL_MS: Millis = 137
const START_POLL_MS: Millis = 10
/** A round may still use a disk that was slow. */
const SLOW_DISK_MS: Millis = 3000
const MAX_BUSY_MS: Millis = 600_000
/** The other members mark a silent one down within this time. */
const ABSENCE_MS: Millis = 12_000

export async function checkRepairAfterRestart(
  cluster: RingCluster,
  replica: VirtualHost,
): Promise<void> {
  // Otherwise a backward jump would take effect at the restart, and put the rows in this node's future.
  cluster.world.setClock(replica, replica.wallClockOffset)
  await cluster.advance(SLOW_DISK_MS)
  const isRepaired = writePast(cluster, replica)
  cluster.world.crash(replica)
  cluster.startHost(replica)
  await cluster.waitFor(() => replica.node?.running === true, PROMPT_REPAIR_MS, START_POLL_MS)
  resetConnections(cluster)
  if (!(await cluster.waitFor(isRepaired, PROMPT_REPAIR_MS)))
    cluster.checks.reportViolation('repair', replica, 'lacks rows although it has restarted')
}

/** Checks the repair of a replica that was marked down, and returns without a restart. */
export async function checkRepairAfterReturn(
  cluster: RingCluster,
  replica: VirtualHost,
): Promise<void> {
  await cluster.advance(SLOW_DISK_MS)
  resetConnections(cluster)
  const isRepaired = writePast(cluster, replica)
  injectFault(cluster.world, { kind: 'partition', sides: [[replica.name]], span: ABSENCE_MS })
  await cluster.advance(ABSENCE_MS)
  if (!(await awaitSteadyPass(cluster, isRepaired)))
    cluster.checks.reportViolation('repair', replica, 'lacks rows long after its return')
}

/**
 * Waits for two routine passes. Each makes the replicas equal in the rows whose timestamps precede
 * it, and the second purges the tombstones that the first has confirmed.
 *
 * @returns the rows that were not repaired in time
 */
export async function awaitRoutineRepair(cluster: RingCluster): Promise<readonly string[]> {
  const { replicas } = cluster.checks
  if (replicas.unrepairedRows.length === 0) return []
  const firstUpTo = replicas.clusterTime + ROUTINE_INTERVAL_MS - MAX_CONFIRMATION_LAG_MS
  const listUnrepaired = (differingUpTo: Millis): readonly string[] => {
    const overdue = replicas.listUnrepairedRows(firstUpTo)
    return overdue.length > 0 ? overdue : replicas.listDifferingRows(differingUpTo)
  }
  const awaitPass = async (upTo: Millis): Promise<boolean> => {
    await skip(cluster, ROUTINE_INTERVAL_MS)
    return await awaitSteadyPass(cluster, () => listUnrepaired(upTo).length === 0)
  }
  if (await awaitPass(firstUpTo)) return []
  const differing = replicas.listDifferingRows(firstUpTo)
  if (differing.length > 0) return differing
  const secondUpTo = firstUpTo + ROUTINE_INTERVAL_MS
  return (await awaitPass(secondUpTo)) ? [] : listUnrepaired(secondUpTo)
}

/** A ring change makes new ranges, so the time of a pass starts again. */
async function awaitSteadyPass(cluster: RingCluster, isDone: () => boolean): Promise<boolean> {
  const { world, checks, scenario } = cluster
  const { settling } = computeWaitBounds(world.live.length, scenario.tokens)
  let record: RingRecord | undefined
  let deadline = world.now
  while (!(await cluster.waitFor(isDone, RUN_AFTER_JUMP_MS))) {
    if (checks.newest !== undefined && checks.newest !== record) {
      record = checks.newest
      deadline = world.now + settling + countLedRanges(record) * TIME_PER_RANGE_MS
    }
    if (world.now > deadline) return false
    await skip(cluster, JUMP_MS)
  }
  return true
}

/**
 * An operating system resets the connections of a process that has exited. The simulated network does
 * not, so a leader would wait two minutes for the response to a request that such a process had received.
 */
function resetConnections({ world }: RingCluster): void {
  for (const host of world.live) findDataAgent(host)?.failPendingCalls()
}

async function skip(cluster: RingCluster, duration: Millis): Promise<void> {
  const { world } = cluster
  const canJump = (): boolean => world.isIdle && cluster.isFullyConverged
  if (await cluster.waitFor(canJump, MAX_BUSY_MS, IDLE_POLL_MS)) world.skip(duration)
  else cluster.reportViolation('work', 'the ring is never idle')
}

/** The most ranges of which one member is the first replica. That which wraps around counts twice. */
function countLedRanges(record: RingRecord): number {
  const ring = getTokenRing(record)
  const counts = new Map<HostId | undefined, number>()
  for (const { replication } of record.keyspaces)
    for (let i = 0; i < ring.size; i++) {
      const leader = getPlacement(ring, replication).replicasAt(i)[0]?.id
      counts.set(leader, (counts.get(leader) ?? 0) + (i === 0 ? 2 : 1))
    }
  return Math.max(0, ...counts.values())
}

/**
 * Writes a row to the other replicas of each range of a host, as a coordinator that then crashes.
 * @returns a function that tells whether the host has those of the rows that it owns
 */
export function writePast(cluster: RingCluster, host: VirtualHost): () => boolean {
  const { world, checks } = cluster
  const { hostId } = host
  const record = checks.newest
  const listReplicas = (name: string): HostId[] =>
    (checks.newest && locateRow(checks.newest, name))?.plan.reads.members.map(({ id }) => id) ?? []
  // A round leaves out the rows whose timestamps are in its leader's future.
  const millis = Math.floor(
    Math.min(...cluster.members.flatMap((each) => each.node?.time(world.readClock(each)) ?? [])),
  )
  const value = encodeRowVersion({
    stamp: { millis, counter: 0, hostId },
    value: new Uint8Array(1),
  })
  const rows = (record ? findKeyPerRange(record, 'unknown') : []).flatMap((name) => {
    const key = record && locateRow(record, name)?.key
    const replicas = listReplicas(name)
    return key !== undefined && replicas.length > 1 && replicas.includes(hostId)
      ? { name, key }
      : []
  })
  for (const { name, key } of rows)
    for (const other of cluster.members)
      if (other !== host && listReplicas(name).includes(other.hostId))
        checks.getRowStore(other.hostId).merge({ key, value })
  const disk = checks.getRowStore(hostId)
  if (rows.length > 0) checks.count('repair deadlines')
  return () =>
    rows.every(({ name, key }) => disk.get(key) !== null || !listReplicas(name).includes(hostId))
}
