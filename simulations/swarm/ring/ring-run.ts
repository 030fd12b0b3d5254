/**
 * Runs a ring-change scenario under client load, in two phases. In the fault phase, the safety
 * invariants must hold at every step. In the recovery phase there are no faults: all live nodes
 * must agree on the ring, every acknowledged row must be readable, and repair must make all
 * replicas equal.
 */
import type { Millis } from '../../../src/base/machine.ts'
import type { RunOutcome } from '../../scenarios/run.ts'
import type { Transcript } from '../transcript.ts'
import { runApplicationHostPhase } from './application-host-phase.ts'
import { SimulatedApplication } from './application/application.ts'
import { findDataAgent } from './simulated-parts/data-agent.ts'
import { runDrill } from './drills/drill.ts'
import { checkFailover } from './checkers/failover-check.ts'
import { checkAllRowsReadable, checkSnapshot } from './checkers/final-read-checks.ts'
import { checkDatacenterRemoval } from './checkers/final-removal-check.ts'
import {
  checkHandoverCompletes,
  checkRepair,
  checkRepairSchedule,
  MAX_WRITE_RESPONSE_MS,
} from './checkers/final-repair-checks.ts'
import { checkBesideMembers } from './checkers/member-checks.ts'
import { checkNewAddress } from './checkers/new-address-check.ts'
import { checkHealed, sampleOutage, scheduleBystanderCheck } from './checkers/outage-checks.ts'
import { checkQuietEnd } from './checkers/quiet-checks.ts'
import { runLongSpans } from './long-span-phase.ts'
import {
  checkPoliciesFinish,
  checkProgressWithDeadNode,
  checkWaitsForDeadNodes,
  runRecoveryPhase,
} from './recovery-phase.ts'
import { RingCluster, RunEnded } from './ring-cluster.ts'
import type { RingCounts } from './ring-counts.ts'
import { RingOperator } from './simulated-parts/ring-operator.ts'
import {
  hasRepair,
  performAction,
  type RingAction,
  type RingLongSpan,
  type RingScenario,
  type RingStep,
} from './ring-scenario.ts'
import { setUpRing } from './ring-setup.ts'
import { isPathFault } from './simulated-parts/path-faults.ts'
import { applyRowFault, isRowFault } from './simulated-parts/row-faults.ts'

export interface RingOutcome extends Omit<RunOutcome, 'counts' | 'measures'> {
  readonly counts: RingCounts
  /** The pairs of an operation and a kind or state of node that the run has reached. */
  readonly combinations: readonly string[]
  readonly seconds: number
  readonly nodeHours: number
  /** The time from the start of the recovery phase to convergence; null if there was none. */
  readonly agreedAfter: Millis | null
}

/** The interval of the periodic checks of watermarks and overdue requests. */
const CHECK_INTERVAL_MS: Millis = 500
/** External stores that keep failing can hold a movement in its first stage for tens of seconds. */
const STAGE_TIMEOUT_MS: Millis = 60_000
/** A stage can end after a few round trips. */
const STAGE_POLL_MS: Millis = 1
const LOST_RANGE_EXEMPTION = 'the final checks of rows need a majority in every range'

/**
 * Runs a scenario to completion.
 * @param failFast whether to stop at the first violation
 */
export function runRing(
  scenario: RingScenario,
  seed: number,
  failFast = false,
  transcript?: Transcript,
): Promise<RingOutcome> {
  return new RingRun(scenario, seed).run(failFast, transcript)
}

export class RingRun {
  readonly cluster: RingCluster
  private readonly operator: RingOperator
  private application: SimulatedApplication | undefined
  /** The time from which the steps count. Each wait for a stage moves it. */
  private faultsStartedAt: Millis = 0

  constructor(scenario: RingScenario, seed: number) {
    this.cluster = new RingCluster(scenario, seed)
    this.operator = new RingOperator(this.cluster)
  }

  /** @param failFast whether to stop at the first violation, once the transcript is complete */
  async run(failFast: boolean, transcript?: Transcript): Promise<RingOutcome> {
    const { cluster } = this
    transcript?.listen(cluster.world, () => cluster.checks.violations.length > 0)
    if (failFast) cluster.failFastAfter = transcript?.filter.during?.to ?? 0
    let agreedAfter: Millis | null = null
    try {
      await setUpRing(cluster)
      await this.runFaultPhase()
      agreedAfter = await this.runAfterFaults()
      await checkQuietEnd(cluster, this.operator)
      if (cluster.hasOwnRepairSchedule)
        await checkRepairSchedule(cluster, this.operator, this.lastDuplicateAt)
      const { applicationHosts } = cluster.scenario
      if (applicationHosts !== undefined) await runApplicationHostPhase(cluster, applicationHosts)
    } catch (error) {
      if (!(error instanceof RunEnded)) throw error
    }
    return this.createOutcome(agreedAfter)
  }

  /** @returns the time until all live nodes agreed, if the run measures it */
  private async runAfterFaults(): Promise<Millis | null> {
    const { cluster } = this
    const { policies, drill } = cluster.scenario
    if (drill !== undefined) return await runDrill(cluster, drill)
    if (policies === undefined) return await this.recoverAndVerify()
    await checkPoliciesFinish(cluster, policies)
    if (policies.outage !== undefined) await checkHealed(cluster, policies.outage)
    return null
  }

  private async runFaultPhase(): Promise<void> {
    const { cluster } = this
    const { world, scenario, checks, clients } = cluster
    this.faultsStartedAt = world.now
    for (const { name, until } of scenario.olderBuilds ?? [])
      world.after(until, () => cluster.upgradeBuild(world.host(name)))
    if (scenario.policies?.outage !== undefined) {
      scheduleBystanderCheck(cluster, scenario.policies.outage)
      this.repeatCheck(() => sampleOutage(cluster))
    }
    clients.start()
    this.application =
      scenario.application && new SimulatedApplication(cluster, scenario.application)
    if (hasRepair(scenario)) this.repeatCheck(() => checks.replicas.checkWatermarks('current'))
    if (scenario.steps.some(isConfigureStep)) this.repeatCheck(() => checks.checkOverdueRequests())
    for (const { at, action } of scenario.steps) {
      await cluster.advance(this.faultsStartedAt + at - world.now)
      if (action.kind === 'await stage') await this.awaitStage(action.stage)
      else this.perform(action)
    }
    await cluster.advance(this.faultsStartedAt + scenario.faultPhase - world.now)
    cluster.traps.disarm()
    clients.stop()
    await this.application?.endFaults()
  }

  private async awaitStage(wanted: string): Promise<void> {
    const { world, checks } = this.cluster
    const since = world.now
    const isReached = (): boolean =>
      checks.newest?.moves.some(({ stage }) => stage === wanted) === true
    await this.cluster.waitFor(isReached, STAGE_TIMEOUT_MS, STAGE_POLL_MS)
    this.faultsStartedAt += world.now - since
  }

  /** Runs a check now, and then periodically until the run ends. */
  private repeatCheck(check: () => void): void {
    if (this.cluster.isRingAbandoned) return
    check()
    this.cluster.world.after(CHECK_INTERVAL_MS, () => this.repeatCheck(check))
  }

  private perform(action: Exclude<RingAction, { kind: 'await stage' }>): void {
    const { world, checks, traps, paths } = this.cluster
    if (action.kind === 'restart' && action.disk !== 'kept')
      for (const name of action.nodes) checks.beforeDiskLoss(world.host(name), action.disk)
    if (action.kind === 'mid-move crash' || action.kind === 'trap' || action.kind === 'late return')
      traps.add(action)
    else if (isRowFault(action)) applyRowFault(world, checks, action)
    else if (isPathFault(action)) world.after(action.span, paths.add(action))
    else if (action.kind === 'graceful restart')
      for (const name of action.nodes)
        this.application?.restartGracefully(world.host(name), action.span)
    else performAction(world, action)
  }

  /** @returns the time until all live nodes agreed; null if they never did */
  private async recoverAndVerify(): Promise<Millis | null> {
    const { cluster, operator } = this
    const { world, checks, clients } = cluster
    const { deadNode, staysDead, failover, removesDatacenter, gossipOnlyMembers, longSpans } =
      cluster.scenario
    if (deadNode !== undefined) await checkProgressWithDeadNode(cluster, deadNode)
    if (staysDead === true) await checkWaitsForDeadNodes(cluster, operator)

    const recovery = await runRecoveryPhase(cluster, operator)
    await this.application?.finish(cluster.hasVoterQuorum)
    if (recovery.kind === 'converged') await this.verifyRows()
    if (recovery.kind === 'quorum lost') await this.verifySurvivingRanges()
    if (staysDead === true && checks.violations.length === 0 && cluster.isFullyConverged)
      await checkNewAddress(world, checks, clients)
    if (recovery.kind !== 'converged') return null

    if (failover === true) {
      cluster.isIdle = true
      await checkFailover(world, checks)
    }
    if (removesDatacenter === true) await checkDatacenterRemoval(cluster)
    if (gossipOnlyMembers !== undefined) await checkBesideMembers(cluster, gossipOnlyMembers)
    if (longSpans !== undefined) await this.verifyAfterLongSpans(longSpans)
    return recovery.after
  }

  private async verifyAfterLongSpans(longSpans: readonly RingLongSpan[]): Promise<void> {
    const { cluster, operator } = this
    if (!cluster.isFullyConverged || !cluster.hasAllQuorums) return
    await runLongSpans(cluster, longSpans)
    const recovery = await runRecoveryPhase(cluster, operator)
    if (recovery.kind === 'converged') await this.verifyRows()
    if (recovery.kind === 'quorum lost') await this.verifySurvivingRanges()
  }

  /** Reads all rows, then checks snapshots and repair. */
  private async verifyRows(): Promise<void> {
    const { cluster } = this
    const { checks, scenario } = cluster
    if (!(await checkAllRowsReadable(cluster, 'QUORUM'))) return
    // If a node detects its stale disk only now, no quorum may be left.
    if (!cluster.hasAllQuorums) {
      checks.count('majorities lost')
      checks.exemptions.allow(LOST_RANGE_EXEMPTION)
      return
    }
    // A read at ALL contacts every replica, which repairs corrupt rows.
    if (checks.replicas.corruptRowCount > 0 && !(await checkAllRowsReadable(cluster, 'ALL'))) return
    await this.endPendingWrites()
    checks.replicas.checkAtEnd()
    await checkSnapshot(cluster)
    if (scenario.engine?.perRow !== undefined) await checkHandoverCompletes(cluster)
    if (scenario.repairInterval !== undefined)
      await checkRepair(cluster, this.operator, this.lastDuplicateAt)
  }

  /** After the loss of a quorum, the rows that still have theirs must be readable. */
  private async verifySurvivingRanges(): Promise<void> {
    const { cluster } = this
    const { checks } = cluster
    checks.count('majorities lost')
    if (cluster.hasVoterQuorum) {
      checks.exemptions.allow(LOST_RANGE_EXEMPTION)
      await checkAllRowsReadable(cluster, 'QUORUM')
    } else checks.exemptions.allow('no liveness without a quorum of voters')
  }

  /** The slowest replicas respond to a write long after the client has its result. */
  private async endPendingWrites(): Promise<void> {
    const { cluster } = this
    const { world, checks, clients } = cluster
    await cluster.waitFor(
      () => !checks.replicas.hasPendingWrites && clients.isIdle,
      MAX_WRITE_RESPONSE_MS,
    )
    for (const host of world.live) findDataAgent(host)?.failPendingCalls()
    await world.runAsync(0)
  }

  /** The latest time at which a duplicated message can arrive. */
  private get lastDuplicateAt(): Millis {
    const ends = this.cluster.scenario.steps.map(({ at, action }) =>
      action.kind === 'duplicate' ? at + action.span + action.late : 0,
    )
    return this.faultsStartedAt + Math.max(0, ...ends)
  }

  private createOutcome(agreedAfter: Millis | null): RingOutcome {
    const { world, scenario, seed, checks, nodeMillis } = this.cluster
    checks.checkLinearizability()
    return {
      scenario: scenario.name,
      nodes: scenario.nodes.length,
      seed,
      traceHash: world.traceHash,
      passed: checks.violations.length === 0,
      violations: checks.violations,
      counts: checks.counts,
      combinations: [...checks.combinations.reached],
      excused: checks.exemptions.counts,
      seconds: world.now / 1000,
      nodeHours: nodeMillis / 3_600_000,
      agreedAfter,
    }
  }
}

function isConfigureStep({ action }: RingStep): boolean {
  return action.kind === 'request' && action.request.kind === 'configure'
}
