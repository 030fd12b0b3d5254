/**
 * Checks that a ring becomes quiet after its last fault: the findings about faults end, the status
 * settles, and a stop that is safe is approved. The operator first restores the ring, which is possible
 * unless a quorum is lost.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { listReplicaCounts } from '../../../../src/cluster/plan/layout.ts'
import { getRingVoters, type RingRecord } from '../../../../src/cluster/record/record.ts'
import type { Finding } from '../../../../src/reports/finding.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import { awaitStopApproval } from '../drills/agent-verdicts.ts'
import type { RingCluster } from '../ring-cluster.ts'
import type { RingOperator } from '../simulated-parts/ring-operator.ts'
import { listHostFindings } from '../simulated-parts/virtual-agent.ts'
import { computeWaitBounds, type WaitBounds } from './wait-bounds.ts'

/** These findings stay for minutes after the incidents that they count. */
const INSTABILITY_CODES = ['node.unstable', 'member.suspected', 'node.stalled']
/** These findings describe faults that end with the fault phase. */
const PASSING_CODES = [...INSTABILITY_CODES, 'link.broken', 'disk.failing', 'store.down']
/** Only a member that is away or lacks its data justifies these. Other findings can need an operator. */
const ABSENCE_CODES = [
  ...['member.silent', 'node.down', 'datacenter.down', 'node.expiring', 'node.behind'],
  ...['ring.frozen', 'locks.frozen', 'voters.few', 'record.doubted', 'movement.waits'],
  ...['ranges.degraded', 'ranges.unavailable', 'rows.unconfirmed'],
]
/** The smallest group that keeps its majority without one member. */
const MIN_GROUP_SIZE = 3
const POLL_INTERVAL_MS: Millis = 1000
/** No probe period is a multiple of this. */
const IDLE_POLL_MS: Millis = 137

export async function checkQuietEnd(cluster: RingCluster, operator: RingOperator): Promise<void> {
  const { world, checks } = cluster
  if (checks.violations.length > 0) return
  cluster.isIdle = true
  cluster.isRecoveryPhase = true
  await operator.restoreRing()
  const bounds = computeWaitBounds(world.live.length, cluster.scenario.tokens)
  const listFindings = (codes: readonly string[]): [VirtualHost, Finding<string>][] =>
    world.live.flatMap((host) =>
      listHostFindings(host)
        .filter(({ code }) => codes.includes(code))
        .map((finding): [VirtualHost, Finding<string>] => [host, finding]),
    )
  if (listFindings(INSTABILITY_CODES).length > 0) await skipIncidents(cluster, bounds)
  const listFalseFindings = (): [VirtualHost, Finding<string>][] =>
    listFindings(cluster.isSound() ? [...PASSING_CODES, ...ABSENCE_CODES] : PASSING_CODES)
  await cluster.waitFor(() => listFalseFindings().length === 0, bounds.stability, POLL_INTERVAL_MS)
  for (const [host, { what }] of listFalseFindings().slice(0, 1))
    checks.reportViolation('warnings', host, `still reports, long after the last fault: ${what}`)
  if (cluster.isSound()) await checkWaitsEnd(cluster, bounds)
  if (checks.counts['quiet ends'] === 0)
    checks.exemptions.allow('a ring that the operator cannot restore need not become quiet')
}

async function checkWaitsEnd(cluster: RingCluster, bounds: WaitBounds): Promise<void> {
  const { world, checks, seed } = cluster
  const findUnsettled = (): VirtualHost | undefined =>
    cluster.members.find((host) => host.node?.status(world.readClock(host)).settled === false)
  const bound = bounds.change + bounds.settling
  await cluster.waitFor(() => findUnsettled() === undefined, bound, POLL_INTERVAL_MS)
  const unsettled = findUnsettled()
  if (!cluster.isSound()) return
  checks.count('quiet ends')
  if (unsettled !== undefined) {
    checks.reportViolation('waits', unsettled, 'is not settled long after the last fault')
    return
  }
  if (checks.newest === undefined || !toleratesAnyStop(checks.newest)) return
  // A slow engine may not confirm a stop in time.
  if (cluster.scenario.engine?.perRow !== undefined) return
  const host = Random.from(seed).fork('last stop').pick(cluster.members)
  if (await awaitStopApproval(cluster, host, bounds.stop))
    await restartAfterStop(cluster, host, bounds)
  else if (cluster.isSound())
    checks.reportViolation('waits', host, 'may not stop, although all other members are sound')
}

async function restartAfterStop(
  cluster: RingCluster,
  host: VirtualHost,
  bounds: WaitBounds,
): Promise<void> {
  cluster.checks.count('safe stops')
  if (await cluster.waitFor(() => !host.hasProcess, bounds.stop)) {
    cluster.startHost(host)
    await cluster.waitFor(() => cluster.isSound() && cluster.isServing, bounds.settling)
  } else cluster.checks.reportViolation('waits', host, 'does not end after its stop was approved')
}

/** Jumps over the minutes for which incidents count, if the ring is idle soon. */
async function skipIncidents(cluster: RingCluster, bounds: WaitBounds): Promise<void> {
  const { world } = cluster
  cluster.endDelays()
  if (await cluster.waitFor(() => world.isIdle, bounds.settling, IDLE_POLL_MS))
    world.skip(Math.round(bounds.stability - bounds.settling))
}

/** Whether the voters, and the replicas of each range in each datacenter, can spare any one node. */
function toleratesAnyStop(record: RingRecord): boolean {
  const countOwners = (dc: string): number =>
    record.members.filter((each) => each.tokens.length > 0 && [each.dc, ''].includes(dc)).length
  const groupSizes = [
    getRingVoters(record).length,
    record.locks?.voters.length ?? MIN_GROUP_SIZE,
    ...record.keyspaces
      .flatMap(({ replication }) => listReplicaCounts(replication))
      .map(([dc, factor]) => Math.min(factor, countOwners(dc))),
  ]
  return groupSizes.every((size) => size >= MIN_GROUP_SIZE)
}
