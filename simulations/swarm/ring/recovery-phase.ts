/**
 * The liveness checks of a ring-change run. Once the faults have ended, all running nodes must agree
 * on the ring, and every pending change must end.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { World } from '../../engine/world.ts'
import { correctClocks, isBlockedForGood } from './simulated-parts/operator-cleanup.ts'
import type { RingCluster } from './ring-cluster.ts'
import { OPERATOR_INTERVAL_MS, type RingOperator } from './simulated-parts/ring-operator.ts'
import type { Policies, RingScenario } from './ring-scenario.ts'
import { checkRepeatedMovements } from './checkers/repeated-movements.ts'
import { checkWaits } from './checkers/wait-checks.ts'

export type RecoveryOutcome =
  /** `after` is the time until all running nodes agreed. */
  | { readonly kind: 'converged'; readonly after: Millis }
  /** The voters or the replicas of a range have lost their quorum, so liveness is not guaranteed. */
  | { readonly kind: 'quorum lost' }
  /** A liveness violation has been reported. */
  | { readonly kind: 'stalled' }

/** The time allowed for convergence, and again for each queued change. */
const CONVERGENCE_TIMEOUT_MS: Millis = 120_000
const ADVICE_POLL_MS: Millis = 1000

/** Restarts the crashed nodes, unless they stay dead, and waits until the ring has converged. */
export async function runRecoveryPhase(
  cluster: RingCluster,
  operator: RingOperator,
): Promise<RecoveryOutcome> {
  const { world, scenario } = cluster
  const startedAt = world.now
  cluster.isRecoveryPhase = true
  correctClocks(world)
  if (scenario.staysDead !== true) cluster.restartCrashedHosts()

  const hasConverged = await awaitConvergence(cluster, operator)
  if (!cluster.hasVoterQuorum) return { kind: 'quorum lost' }
  if (!hasConverged) {
    cluster.reportViolation('liveness', `no agreement: ${formatBlockedChanges(world)}`)
    return { kind: 'stalled' }
  }
  if (!cluster.hasAllQuorums) return { kind: 'quorum lost' }
  const after = world.now - startedAt

  if (scenario.followsAdvice === true) await operator.followDoctor()
  if ((await awaitPendingJoins(cluster, operator)) === 'quorum lost') return { kind: 'quorum lost' }
  await checkCompletedRequests(cluster)
  return { kind: 'converged', after }
}

/** Checks that the automatic policies finish without an operator. */
export async function checkPoliciesFinish(
  cluster: RingCluster,
  { within, ephemeral, outage }: Policies,
): Promise<void> {
  const { checks } = cluster
  const listUnfinished = (): string[] =>
    checks.newest === undefined ? [] : checks.policies.findUnfinished(checks.newest, outage?.kept)
  const isDone = (): boolean => listUnfinished().length === 0
  const since = checks.newest?.epoch ?? 1
  await cluster.waitFor(isDone, within, OPERATOR_INTERVAL_MS)
  checkRepeatedMovements(checks, since)
  // Two killed ephemeral members can be most of a committee. Their successors have no `expect`,
  // so they bootstrap no new ring. No other policy scenario may cost the ring its quorum.
  const mayLoseQuorum = ephemeral && (checks.newest?.committee.length ?? 0) > 0
  if (mayLoseQuorum && listUnfinished().length > 0 && !cluster.hasVoterQuorum) {
    checks.count('majorities lost')
    checks.exemptions.allow('no liveness without a quorum of voters')
    return
  }
  for (const unfinished of listUnfinished())
    cluster.reportViolation('policies', `${unfinished} after ${within} ms without faults`)
  if (checks.newest === undefined || listUnfinished().length > 0) return
  if (checks.policies.listDeadMembers(checks.newest, outage?.kept).length > 0)
    checks.exemptions.allow('a dead member stays if a keyspace needs its rack')
  else if (checks.policies.staysUneven(checks.newest))
    checks.exemptions.allow('a ring stays uneven if no known token moves gain enough')
}

/** Checks that work which does not need the dead node completes while that node stays dead. */
export async function checkProgressWithDeadNode(
  cluster: RingCluster,
  { node, within }: NonNullable<RingScenario['deadNode']>,
): Promise<void> {
  const { world, checks } = cluster
  await cluster.waitFor(() => checks.replicas.overdueRows.length === 0, within)
  const [overdue] = checks.replicas.overdueRows
  if (overdue !== undefined)
    checks.reportViolation('progress', world.host(node), `is dead, and for ${within} ms ${overdue}`)
}

/** Checks the changes that wait for dead nodes, and that following the doctor unblocks them. */
export async function checkWaitsForDeadNodes(
  cluster: RingCluster,
  operator: RingOperator,
): Promise<void> {
  const { world, checks, scenario } = cluster
  operator.abandonCrashedHosts()
  await checkWaits(world, checks)
  if (scenario.followsAdvice !== true || !cluster.hasVoterQuorum) return
  await operator.followDoctor()
  const isDone = (): boolean =>
    cluster.isConverged() &&
    world.live.every(({ node }) => node?.lazyRingView().pendingRequests.length === 0)
  if (await cluster.waitFor(isDone, CONVERGENCE_TIMEOUT_MS, ADVICE_POLL_MS)) return
  const blocked = formatBlockedChanges(world)
  cluster.reportViolation('waits', `the doctor's advice does not end a wait: ${blocked}`)
}

/** @returns false on timeout, or once the voters have lost their quorum */
async function awaitConvergence(cluster: RingCluster, operator: RingOperator): Promise<boolean> {
  const { world } = cluster
  const deadline = world.now + CONVERGENCE_TIMEOUT_MS
  const isConverged = (): boolean =>
    cluster.isConverged((record, move) => isBlockedForGood(world, record, move))
  while (cluster.hasVoterQuorum && world.now < deadline) {
    if (await cluster.waitFor(isConverged, OPERATOR_INTERVAL_MS)) return true
    await operator.intervene()
  }
  return false
}

/**
 * Waits for pending joins. The cluster also looks converged between two changes, so queued joins
 * may still run one after another, and may need the operator.
 */
async function awaitPendingJoins(
  cluster: RingCluster,
  operator: RingOperator,
): Promise<'joined' | 'timed out' | 'quorum lost'> {
  const { world, checks } = cluster
  const listViews = () => world.live.flatMap(({ node }) => node?.ringView() ?? [])
  const queued = Math.max(1, ...listViews().map(({ pendingRequests }) => pendingRequests.length))
  const deadline = world.now + queued * CONVERGENCE_TIMEOUT_MS
  const isDone = (): boolean => checks.haveAllJoined && cluster.isConverged()
  while (world.now < deadline) {
    if (await cluster.waitFor(isDone, OPERATOR_INTERVAL_MS)) return 'joined'
    // The operator helps only if a change is blocked. An unblocked join must complete, or be
    // rejected with a reason.
    if (listViews().some(({ blockedChanges }) => blockedChanges.length > 0))
      await operator.intervene()
  }
  return cluster.hasAllQuorums ? 'timed out' : 'quorum lost'
}

/** Checks that decommissioned nodes have been notified, and that each request had its effect. */
async function checkCompletedRequests(cluster: RingCluster): Promise<void> {
  const { checks } = cluster
  // Nodes that left together stop only once gossip shows that the others have the record.
  await cluster.waitFor(() => checks.unnotifiedDecommissions.length === 0, OPERATOR_INTERVAL_MS)
  checks.checkDecommissionsNotified()
  checks.checkRequestOutcomes()
}

/** Formats each node's epoch and the reasons why its changes are blocked. */
function formatBlockedChanges(world: World): string {
  return world.live
    .map(({ name, node }) => {
      const reasons = new Set(node?.ringView().blockedChanges.map(({ why }) => why))
      return `${name} ${node?.record?.record.epoch ?? 0} ${[...reasons].join(', ')}`
    })
    .join('; ')
}
