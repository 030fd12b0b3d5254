/** Puts a replica into one of the states of `REPLICA_FAULTS`, and holds it there. */
import type { Millis } from '../../../../src/base/machine.ts'
import type { Random } from '../../../../src/base/random.ts'
import { includesReplica } from '../../../../src/cluster/plan/replica-plan.ts'
import { getRingVoters, type RingRecord } from '../../../../src/cluster/record/record.ts'
import { WatermarkMap } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { majority } from '../checkers/quorums.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { locateRow } from '../checkers/data-loss.ts'
import { findDataAgent } from '../simulated-parts/data-agent.ts'
import type { RingCluster } from '../ring-cluster.ts'
import type { ReplicaFault } from './combinations.ts'
import { findKeyPerRange, type Probes } from './probes.ts'

/** More than a drill lasts, and less than the hour beyond which repair treats a timestamp as wrong. */
const CLOCKS_AHEAD_MS: Millis = 600_000
/** The time for a coordinator to record which replicas have missed its writes. */
export const RECORD_MISSES_MS: Millis = 500
/** Longer than the timeout of a request, but far from a hang. */
const SLOW_SYNC_MS: Millis = 3000
/** Long enough for several repair rounds of each segment. */
const REPAIR_TIMEOUT_MS: Millis = 120_000
/** Shorter than the recovery of lost rows. */
const DETECTION_POLL_MS: Millis = 20
export const RESTART_TIMEOUT_MS: Millis = 20_000

/** The start of the keys whose rows and hints a subject loses. */
export const LOST_KEY_PREFIX = 'lost'
/** The start of the keys whose rows only a second replica loses. */
const EARLIER_KEY_PREFIX = 'earlier'

export interface FaultSite {
  readonly cluster: RingCluster
  readonly probes: Probes
  readonly random: Random
  readonly record: RingRecord
  /** The node that gets the fault. */
  readonly subject: VirtualHost
  /** Another replica, which has every row that the subject loses. */
  readonly other: VirtualHost
  /** Whether the rows that are lost were written while all clocks were fast. */
  readonly clocksWereAhead: boolean
  /** Whether the replica that is down during the writes loses the end of its log too. */
  readonly hasSecondLoss: boolean
}

/** @returns a function that ends the fault. It may be called more than once. */
export async function imposeFault(fault: ReplicaFault, site: FaultSite): Promise<() => void> {
  const { cluster, subject } = site
  const rows = cluster.checks.getRowStore(subject.hostId)
  switch (fault) {
    case 'lost rows':
      cluster.isRepairHeld = true
      await loseAcknowledgedRows(site)
      return () => (cluster.isRepairHeld = false)
    case 'stale disk':
      await restoreOutdatedBackup(site)
      cluster.isRepairHeld = true
      return () => (cluster.isRepairHeld = false)
    case 'unconfirmed rows':
      return restartWithoutQuorum(site)
    case 'full disk':
      rows.diskFullFaults = 1
      return () => (rows.diskFullFaults = 0)
    case 'hanging disk':
      rows.hangsUntil = Infinity
      await revealDiskFault(site)
      return () => (rows.hangsUntil = 0)
    case 'slow disk':
      rows.extraSyncMs = SLOW_SYNC_MS
      await revealDiskFault(site)
      return () => (rows.extraSyncMs = 0)
    case 'store down':
    case 'store changed':
      rows.storeOutage = fault === 'store down' ? 'down' : 'rejected'
      findDataAgent(subject)?.stopStore()
      return () => (rows.storeOutage = undefined)
  }
}

/**
 * The subject coordinates writes while a third replica is down, and then loses the end of its log,
 * with the rows and their hints. No probe touches these keys, so only the product can repair them.
 */
async function loseAcknowledgedRows(site: FaultSite): Promise<void> {
  const { cluster, subject, other, clocksWereAhead, hasSecondLoss } = site
  const { world, checks } = cluster
  const rows = checks.getRowStore(subject.hostId)
  const lagging = pickThirdReplica(site)
  const shiftClocks = async (by: Millis): Promise<void> => {
    const running = world.live
    for (const host of running) world.crash(host)
    for (const host of world.hosts) host.wallClockOffset += by
    for (const host of running) cluster.startHost(host)
    await cluster.waitFor(() => cluster.isServing, RESTART_TIMEOUT_MS)
  }

  if (hasSecondLoss) {
    checks.getRowStore(lagging.hostId).takeBackup()
    await writeToEachRange(site, other, EARLIER_KEY_PREFIX)
    await cluster.advance(RECORD_MISSES_MS)
  }
  world.crash(lagging)
  if (hasSecondLoss) checks.lostLogs.loseLog(lagging)
  if (clocksWereAhead) await shiftClocks(CLOCKS_AHEAD_MS)
  rows.takeBackup()
  await writeToEachRange(site, subject, LOST_KEY_PREFIX)
  await cluster.advance(RECORD_MISSES_MS)
  world.crash(subject)
  checks.lostLogs.loseLog(subject)
  if (clocksWereAhead) await shiftClocks(-CLOCKS_AHEAD_MS)
  cluster.startHost(subject)
  cluster.startHost(lagging)
  await cluster.waitFor(() => cluster.isServing, RESTART_TIMEOUT_MS)
}

/**
 * Like `loseAcknowledgedRows`, but the subject's rows are restored from a backup that predates a
 * repair. Nothing marks the disk, so the product must find out by itself.
 */
async function restoreOutdatedBackup(site: FaultSite): Promise<void> {
  const { cluster, record, subject } = site
  const { world, checks } = cluster
  const rows = checks.getRowStore(subject.hostId)
  const lagging = pickThirdReplica(site)
  const keys = findKeyPerRange(record, LOST_KEY_PREFIX)
    .flatMap((name) => locateRow(record, name) ?? [])
    .flatMap(({ key, plan }) => (includesReplica(plan.reads, subject.hostId) ? [key] : []))
  const awaitRepairBeyond = (earlier: WatermarkMap): Promise<boolean> => {
    const isBeyond = (key: Uint8Array): boolean =>
      rows.watermarks.at(key).purgeWatermark > earlier.at(key).writeBarrier
    return cluster.waitFor(() => keys.every(isBeyond), REPAIR_TIMEOUT_MS)
  }

  await awaitRepairBeyond(WatermarkMap.fromEntries([]))
  rows.takeBackup()
  await awaitRepairBeyond(rows.watermarks)
  world.crash(lagging)
  await writeToEachRange(site, subject, LOST_KEY_PREFIX)
  await cluster.advance(RECORD_MISSES_MS)
  world.crash(subject)
  checks.onRowsRolledBack('rows back from a backup', rows.restoreBackup())
  cluster.startHost(subject)
  cluster.startHost(lagging)
  if (!(await cluster.waitFor(() => rows.hasLostRows, REPAIR_TIMEOUT_MS, DETECTION_POLL_MS)))
    checks.reportViolation('old rows', subject, 'does not notice that its disk is stale')
}

function pickThirdReplica({ cluster, random, subject, other }: FaultSite): VirtualHost {
  return random.pick(cluster.tokenOwners.filter((each) => ![subject, other].includes(each)))
}

function revealDiskFault(site: FaultSite): Promise<void> {
  site.cluster.checks.exemptions.allow('a slow or hanging disk shows only once it is written to')
  return writeToEachRange(site, site.other, 'probe')
}

async function writeToEachRange(
  { probes, record }: FaultSite,
  coordinator: VirtualHost,
  prefix: string,
): Promise<void> {
  const keys = findKeyPerRange(record, prefix)
  await probes.send(keys.map((key) => ({ coordinator, kind: 'write', key, level: 'QUORUM' })))
}

/** Restarts the subject while too many voters are down to confirm its disk. */
function restartWithoutQuorum({ cluster, random, record, subject }: FaultSite): () => void {
  const { world } = cluster
  const voters = getRingVoters(record).map(({ hostId }) => hostId)
  const candidates = world.live.filter((host) => host !== subject && voters.includes(host.hostId))
  let down = random.sample(candidates, voters.length - majority(voters.length) + 1)
  for (const host of [...down, subject]) world.crash(host)
  cluster.startHost(subject)
  return () => {
    for (const host of down) if (host.node === undefined) cluster.startHost(host)
    down = []
  }
}
