/**
 * Checks that repair makes all replicas equal and purges all tombstones once the faults have ended,
 * and that it does so again after each of the scenario's final disk faults.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { checkAllRowsReadable, checkSnapshot, reportStall } from './final-read-checks.ts'
import {
  awaitRoutineRepair,
  checkRepairAfterRestart,
  checkRepairAfterReturn,
  writePast,
} from './repair-schedule-checks.ts'
import { runRecoveryPhase } from '../recovery-phase.ts'
import type { RingCluster } from '../ring-cluster.ts'
import { performAction, type RingScenario } from '../ring-scenario.ts'
import { correctClocks } from '../simulated-parts/operator-cleanup.ts'
import type { RingOperator } from '../simulated-parts/ring-operator.ts'
import { applyRowFault, type RowFault } from '../simulated-parts/row-faults.ts'

/** All replicas respond to a write within this time, even on the slowest disks. */
export const MAX_WRITE_RESPONSE_MS: Millis = 10_000

/** Long enough for each node to lead several rounds for each repair segment. */
const REPAIR_TIMEOUT_MS: Millis = 120_000
/** Rows with future timestamps are repaired only once that time arrives. Clocks jump by less. */
const FUTURE_ROW_TIMEOUT_MS: Millis = 1_200_000
const FUTURE_ROW_POLL_MS: Millis = 1000
/** A repair round in flight ends within this time, even on the slowest disks. */
const MAX_REPAIR_ROUND_MS: Millis = 30_000
/** The fault that follows a disk hang is injected after this fraction of the hang. */
const HANG_OVERLAP_AT = 0.75

/** Long enough for the others to see a node down or up, and for a request to reach them. */
const DOWNTIME_MS: Millis = 5000

/** A restart is the cheapest to simulate. */
const OCCASIONS = ['restart', 'restart', 'restart', 'return', 'routine'] as const

/** @param lastDuplicateAt the latest time at which a duplicated message can arrive */
export async function checkRepair(
  cluster: RingCluster,
  operator: RingOperator,
  lastDuplicateAt: Millis,
): Promise<void> {
  if (!(await unblockRepair(cluster, operator))) return
  // Late messages must not resurrect deleted rows.
  await cluster.idle(lastDuplicateAt - cluster.world.now)
  if (!(await checkReplicasConverge(cluster, operator))) return
  const { finalRowFaults, restoreBeforeMove } = cluster.scenario
  if (finalRowFaults === undefined || !(await backUpAndMutateRows(cluster, operator))) return
  await checkRowFaultsRepaired(cluster, operator, finalRowFaults)
  if (restoreBeforeMove !== undefined)
    await checkRestoreBeforeMove(cluster, operator, restoreBeforeMove)
}

/**
 * Checks one of the occasions on which agents repair by their own schedule. That can take simulated
 * days, so it follows all other checks.
 */
export async function checkRepairSchedule(
  cluster: RingCluster,
  operator: RingOperator,
  lastDuplicateAt: Millis,
): Promise<void> {
  const { checks, scenario, seed } = cluster
  if (checks.violations.length > 0 || checks.isEphemeral || !cluster.isSound()) return
  cluster.endDelays()
  // The hosts with correct clocks may have left since the recovery phase began.
  correctClocks(cluster.world, cluster.members)
  const random = Random.from(seed).fork('repair schedule')
  const replica = random.pick(cluster.tokenOwners)
  const occasion = scenario.finalRowFaults === undefined ? random.pick(OCCASIONS) : 'routine'
  if (occasion === 'restart') await checkRepairAfterRestart(cluster, replica)
  else if (occasion === 'return') await checkRepairAfterReturn(cluster, replica)
  else {
    writePast(cluster, replica)
    await checkRepair(cluster, operator, lastDuplicateAt)
  }
}

/**
 * Checks that former replicas hand over all their rows.
 * @returns whether they did so in time
 */
export async function checkHandoverCompletes(cluster: RingCluster): Promise<boolean> {
  const { checks } = cluster
  const isDone = (): boolean => checks.replicas.rowsAtFormerReplicas.length === 0
  if (await cluster.waitFor(isDone, REPAIR_TIMEOUT_MS)) return true
  reportUnrepaired(cluster, checks.replicas.rowsAtFormerReplicas)
  return false
}

/** @returns whether repair can run */
async function unblockRepair(cluster: RingCluster, operator: RingOperator): Promise<boolean> {
  const { world, checks } = cluster
  // A node that has detected a stale disk does not repair, but waits for an operator.
  if (!world.live.every(({ node }) => node?.trusted === true)) {
    checks.exemptions.allow('no repair while a node waits for an operator')
    return false
  }
  if (!(await operator.raiseFeatureLevel())) {
    // A new keyspace with replication factor 1 may be on a permanently lost node.
    reportStall(cluster, 'no agreement on the feature level')
    return false
  }
  if (!(await operator.removeDeadMembers())) {
    checks.exemptions.allow('no repair while a member is gone')
    return false
  }
  return true
}

/** @returns whether all replicas became equal in time */
async function checkReplicasConverge(
  cluster: RingCluster,
  operator: RingOperator,
): Promise<boolean> {
  const unrepaired = cluster.hasOwnRepairSchedule
    ? await awaitRoutineRepair(cluster)
    : await awaitTriggeredRepair(cluster, operator)
  reportUnrepaired(cluster, unrepaired)
  return unrepaired.length === 0
}

/** @returns the rows that were not repaired in time */
async function awaitTriggeredRepair(
  cluster: RingCluster,
  operator: RingOperator,
): Promise<readonly string[]> {
  const { replicas } = cluster.checks
  const isDone = (): boolean => replicas.unrepairedRows.length === 0
  if (await cluster.waitFor(isDone, REPAIR_TIMEOUT_MS)) return []
  // Ranges may be moving to a node that requested to join and was then lost.
  await operator.intervene()
  // Repair skips rows with future timestamps until that time arrives.
  cluster.isIdle = true
  const hasConverged = await cluster.waitFor(isDone, FUTURE_ROW_TIMEOUT_MS, FUTURE_ROW_POLL_MS)
  cluster.isIdle = false
  return hasConverged ? [] : replicas.unrepairedRows
}

/**
 * Backs up every row store and then changes the rows, so that restoring a backup makes a difference.
 * @returns whether the replicas are equal again
 */
async function backUpAndMutateRows(cluster: RingCluster, operator: RingOperator): Promise<boolean> {
  const { world, checks, clients } = cluster
  if (!(await checkHandoverCompletes(cluster))) return false
  if (!(await checkReplicasConverge(cluster, operator))) return false
  checks.replicas.checkNoLostWrites()
  for (const { hostId } of world.hosts) checks.getRowStore(hostId).takeBackup()
  clients.mutateRandomRows()
  await cluster.advance(MAX_WRITE_RESPONSE_MS)
  return await checkReplicasConverge(cluster, operator)
}

/** Injects one fault at a time. All rows must be readable both before and after its repair. */
async function checkRowFaultsRepaired(
  cluster: RingCluster,
  operator: RingOperator,
  faults: readonly RowFault[],
): Promise<void> {
  for (const [index, fault] of faults.entries()) {
    // A repair round in flight may rely on what the replicas held before the next fault.
    if (faults[index - 1]?.kind !== 'disk hang') await cluster.idle(MAX_REPAIR_ROUND_MS)
    applyRowFault(cluster.world, cluster.checks, fault)
    if (fault.kind === 'disk hang') {
      // Repair rounds start and block on this disk, so the next fault hits them midway.
      await cluster.advance(fault.span * HANG_OVERLAP_AT)
      continue
    }
    await checkSnapshot(cluster)
    if (!(await checkAllRowsReadable(cluster, 'QUORUM'))) return
    if (!(await checkFaultRepaired(cluster, operator, fault))) return
    if (!(await checkAllRowsReadable(cluster, 'QUORUM'))) return
  }
  // Above, repair or a snapshot usually meets the resurrected rows before a read does.
  const restore = faults.find(({ kind }) => kind === 'restore rows')
  if (restore === undefined) return
  await cluster.idle(MAX_REPAIR_ROUND_MS)
  applyRowFault(cluster.world, cluster.checks, restore)
  // A replica that has found its disk stale rejects requests until all its segments are repaired.
  if (await checkAllRowsReadable(cluster, 'ALL', REPAIR_TIMEOUT_MS))
    await checkFaultRepaired(cluster, operator, restore)
}

/** The movement waits for the node, and so races with the repair that would find its disk stale. */
async function checkRestoreBeforeMove(
  cluster: RingCluster,
  operator: RingOperator,
  { node, action, holdsRepair }: NonNullable<RingScenario['restoreBeforeMove']>,
): Promise<void> {
  const { world, checks } = cluster
  await cluster.idle(MAX_REPAIR_ROUND_MS)
  world.crash(world.host(node))
  await cluster.advance(DOWNTIME_MS)
  performAction(world, action)
  await cluster.advance(DOWNTIME_MS)
  cluster.isRepairHeld = holdsRepair
  const restore = { kind: 'restore rows', node } as const
  applyRowFault(world, checks, restore)
  await cluster.advance(DOWNTIME_MS)
  const recovery = await runRecoveryPhase(cluster, operator)
  cluster.isRepairHeld = false
  if (recovery.kind !== 'converged') return
  if (await checkFaultRepaired(cluster, operator, restore))
    await checkAllRowsReadable(cluster, 'QUORUM')
}

/** A resurrected row is deleted by a tombstone that only its replica keeps, until one more pass. */
async function checkFaultRepaired(
  cluster: RingCluster,
  operator: RingOperator,
  { kind }: RowFault,
): Promise<boolean> {
  if (kind === 'restore rows' && cluster.hasOwnRepairSchedule) await awaitRoutineRepair(cluster)
  return await checkReplicasConverge(cluster, operator)
}

function reportUnrepaired(cluster: RingCluster, rows: readonly string[]): void {
  for (const row of rows) cluster.reportViolation('repair', `${row} after all rounds`)
}
