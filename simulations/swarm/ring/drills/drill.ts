/**
 * A drill holds a replica in a faulty state on a sound network, asks the agents for their verdicts,
 * and acts on them. The fault phase cannot do that: its faults change faster than gossip spreads.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { Random } from '../../../../src/base/random.ts'
import { getTokenRing } from '../../../../src/cluster/plan/layout.ts'
import type { RingRecord } from '../../../../src/cluster/record/record.ts'
import { DEFAULT_TOKENS } from '../../../../src/ring/weight.ts'
import { getPlacement } from '../../../../src/ring/placement.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { RingCluster } from '../ring-cluster.ts'
import { performAction, type ScenarioRequest } from '../ring-scenario.ts'
import { GOSSIP_SPREAD_MS } from './agent-verdicts.ts'
import { losesRows } from './combinations.ts'
import { checkDoctor } from './doctor-checks.ts'
import { HINTS_LEFT_EXEMPTION } from './drill-exemptions.ts'
import type { Drill, DrillEpisode, DrillRound } from './drill-plan.ts'
import { EPISODES } from './episodes.ts'
import { checkReportsAreTrue } from './link-episodes.ts'
import { checkHungStore } from './hung-store.ts'
import { Probes } from './probes.ts'
import { imposeFault } from './replica-faults.ts'
import { checkRepairStatus, checkSnapshotAt, isLostWriteMissing } from './row-checks.ts'
import { checkStopSafety, checkStopsInHealthyRing } from './stop-checks.ts'
import { checkUnreachableStore } from './unreachable-store.ts'

/** The time for a movement to start, and to end despite the fault. It may have to wait instead. */
const MOVEMENT_WAIT_MS: Millis = 12_000
/** The time for a movement or a repair that nothing blocks. */
const COMPLETION_TIMEOUT_MS: Millis = 120_000
const STABILITY_POLL_MS: Millis = 1000
/** Shorter than the stages of a movement. */
const MOVEMENT_POLL_MS: Millis = 20

/** @returns the time from the end of the last fault to a stable ring; null if it was not reached */
export async function runDrill(
  cluster: RingCluster,
  { rounds, episodes = [] }: Drill,
): Promise<Millis | null> {
  const run = new DrillRun(cluster)
  if (!(await run.prepare())) return null
  for (const round of rounds) if (!(await run.runRound(round))) return null
  for (const episode of episodes) if (!(await run.runEpisode(episode))) return null
  await run.checkHealthyStop()
  await run.checkHungStore()
  await run.checkUnreachableStore()
  return run.stableAfter
}

class DrillRun {
  /** How long the last wait for a stable ring took. */
  stableAfter: Millis = 0
  private readonly cluster: RingCluster
  private readonly random: Random
  private readonly probes: Probes

  constructor(cluster: RingCluster) {
    this.cluster = cluster
    this.random = Random.from(cluster.seed).fork('drill run')
    this.probes = new Probes(cluster, this.random)
  }

  /** @returns whether the ring is stable. Its first lock can take a grace period. */
  async prepare(): Promise<boolean> {
    if (!(await this.awaitStableRing('the changes before the drill'))) return false
    await this.probes.acquireLock(this.random.pick(this.cluster.members), COMPLETION_TIMEOUT_MS)
    return true
  }

  /** @returns whether the ring is stable again */
  async runRound(round: DrillRound): Promise<boolean> {
    const { cluster, probes, random } = this
    const { world, checks, members } = cluster
    const { fault, movement, clocksWereAhead = false, hasSecondLoss = false } = round
    const record = checks.newest
    const [subject, other] = random.sample(
      cluster.tokenOwners.filter(({ dc }) => dc === 'dc1'),
      2,
    )
    if (record === undefined || subject === undefined || other === undefined) return false
    const site = { cluster, probes, random, record, subject, other, clocksWereAhead, hasSecondLoss }
    const endFault = fault === undefined ? () => undefined : await imposeFault(fault, site)
    const isOtherLost = movement === 'remove' || movement === 'replace'
    // The ring removes a dead ephemeral member by itself, before the verdicts could be checked.
    if (!checks.isEphemeral && (isOtherLost || round.hasDownReplica === true)) world.crash(other)
    await this.checkVerdicts(subject)
    await checkStopSafety(cluster, probes, random, fault && subject)

    // The ring cannot change without a quorum, so the subject restarts during the movement instead.
    if (fault === 'unconfirmed rows') endFault()
    if (checks.isEphemeral && !(await this.awaitStableRing('a restart', members))) return false
    if (isOtherLost) world.crash(other)
    else if (other.node === undefined) cluster.startHost(other)
    await cluster.waitFor(() => cluster.isServing, GOSSIP_SPREAD_MS)
    const hasMoved = await this.move(round, subject, other)
    if (hasMoved) await this.readAllRows(losesRows(fault))
    if (hasMoved && losesRows(fault)) await this.checkRepairNeedsOnlyReplicas(subject)
    if (!hasMoved && fault !== undefined) await this.checkVerdictsWhileMovementWaits(subject)

    endFault()
    if (!hasMoved && losesRows(fault) && isOtherLost) await this.endWaitFor(other, round)
    if (!(await this.awaitStableRing(`the ${movement} or the repair after the fault`))) return false
    if (fault === 'unconfirmed rows') await this.checkRequestsAfterRestart()
    await this.readAllRows(false)
    await this.checkVerdicts(subject)
    return true
  }

  /** @returns whether the ring is stable again */
  async runEpisode(episode: DrillEpisode): Promise<boolean> {
    const { cluster, probes, random } = this
    await EPISODES[episode]({ cluster, probes, random })
    if (!(await this.awaitStableRing(`the restart after the episode "${episode}"`))) return false
    await cluster.advance(GOSSIP_SPREAD_MS)
    checkRepairStatus(cluster)
    return true
  }

  /** While a fault lasts, few nodes are safe to stop. */
  checkHealthyStop(): Promise<void> {
    return checkStopsInHealthyRing(this.cluster, this.probes, this.random)
  }

  checkHungStore(): Promise<void> {
    return checkHungStore(this.cluster, this.probes)
  }

  checkUnreachableStore(): Promise<void> {
    return checkUnreachableStore(this.cluster, this.probes)
  }

  /** The checks of rows come first, because the probes of the doctor's verdicts write. */
  private async checkVerdicts(subject: VirtualHost): Promise<void> {
    const { cluster, random } = this
    await cluster.advance(GOSSIP_SPREAD_MS)
    // Only the subject knew that it had lost hints. Once it has left, no report can name the replicas
    // that lack those writes, so repair must deliver them in its usual time.
    const hasLeft = cluster.checks.newest?.banned.some(({ hostId }) => hostId === subject.hostId)
    if (hasLeft === true && isLostWriteMissing(cluster)) {
      cluster.checks.exemptions.allow(HINTS_LEFT_EXEMPTION)
      await cluster.waitFor(() => !isLostWriteMissing(cluster), COMPLETION_TIMEOUT_MS)
    }
    if (!cluster.checks.isEphemeral) {
      cluster.checks.combinations.record('repair')
      checkRepairStatus(cluster)
      for (const host of new Set([subject, random.pick(cluster.members)]))
        await checkSnapshotAt(cluster, host)
    }
    checkReportsAreTrue(cluster, () => false)
    await checkDoctor(cluster, this.probes)
  }

  /** A movement that the fault holds up adds replicas to the quorums, and so changes the verdicts. */
  private async checkVerdictsWhileMovementWaits(subject: VirtualHost): Promise<void> {
    const { cluster, probes, random } = this
    await cluster.advance(GOSSIP_SPREAD_MS)
    if (cluster.checks.newest?.moves.length === 0) return
    cluster.checks.count('verdicts while a movement waits')
    await checkDoctor(cluster, probes)
    await checkStopSafety(cluster, probes, random, subject)
  }

  /**
   * Requests a movement under client load, and takes a snapshot while it runs.
   * @returns whether it ran and ended
   */
  private async move(
    round: DrillRound,
    subject: VirtualHost,
    other: VirtualHost,
  ): Promise<boolean> {
    const { movement, fault } = round
    const { cluster, random } = this
    const { world, checks, clients } = cluster
    const isMoving = (): boolean =>
      checks.newest?.moves.some(({ kind }) => kind === movement) === true
    clients.resume(0, (host) => !host.isGossipOnly)
    this.requestMovement(round, subject, other)
    const hasStarted = await cluster.waitFor(isMoving, MOVEMENT_WAIT_MS, MOVEMENT_POLL_MS)
    if (hasStarted && fault === 'unconfirmed rows') {
      world.crash(subject)
      cluster.startHost(subject)
      checks.combinations.recordMovements()
    }
    if (hasStarted && !checks.isEphemeral)
      await checkSnapshotAt(cluster, random.pick(cluster.members))
    const hasEnded = await cluster.waitFor(() => !isMoving(), MOVEMENT_WAIT_MS)
    clients.stop()
    return hasStarted && hasEnded
  }

  private requestMovement(
    { movement, replicationFactor }: DrillRound,
    subject: VirtualHost,
    other: VirtualHost,
  ): void {
    const { cluster, random } = this
    const { world, scenario } = cluster
    const spare = world.hosts.find(({ startCount }) => startCount === 0)?.name ?? other.name
    const either = random.pick([subject, other]).name
    switch (movement) {
      case 'join':
        return performAction(world, { kind: 'start', nodes: [spare] })
      case 'replace':
        return performAction(world, { kind: 'replace', node: other.name, by: spare })
      case 'leave':
        return this.request({ kind: 'decommission', node: either, force: true })
      case 'remove':
        return this.request({ kind: 'remove', node: other.name, loseData: false })
      case 'alter':
        return this.request({
          kind: 'alter',
          replicationFactor: replicationFactor ?? scenario.replicationFactor + 1,
        })
      case 'rebalance':
        // A plain rebalance would find nothing to do in a balanced ring.
        return this.request({
          kind: 'reweight',
          node: either,
          weight: (random.pick([0.25, 3]) * scenario.tokens) / DEFAULT_TOKENS,
        })
    }
  }

  /**
   * Reads every row once. The checks of the clients compare each result with what was acknowledged.
   * @param isRepairPending if so, reads would repair rows that the product must repair by itself
   */
  private async readAllRows(isRepairPending: boolean): Promise<void> {
    const { checks } = this.cluster
    const [coordinator] = this.probes.pickCoordinators()
    if (coordinator === undefined) return
    for (const key of checks.history.keys) checks.serving.checkOverlap(coordinator, key)
    if (isRepairPending) return
    const keys = [...checks.history.keys]
    await this.probes.send(keys.map((key) => ({ coordinator, kind: 'read', key, level: 'QUORUM' })))
  }

  /** Checks that a node accepts a lock request and a ring change before its disk is confirmed. */
  private async checkRequestsAfterRestart(): Promise<void> {
    const { cluster, probes } = this
    const { world, checks } = cluster
    const host = this.random.pick(cluster.tokenOwners)
    const restart = (): void => {
      world.crash(host)
      cluster.startHost(host)
    }
    restart()
    if ((await probes.acquireLock(host, COMPLETION_TIMEOUT_MS)) === undefined)
      checks.reportViolation('liveness', host, 'gets no lock that it requested at its start')
    restart()
    if (!(await probes.changeSetting(host)))
      checks.reportViolation('liveness', host, 'loses a change that it requested at its start')
  }

  /** A dead replica may be the last to have a lost row. It returns, or the operator gives it up. */
  private async endWaitFor(dead: VirtualHost, { acceptsDataLoss }: DrillRound): Promise<void> {
    const { cluster } = this
    if (acceptsDataLoss !== true) {
      cluster.startHost(dead)
      return
    }
    this.request({ kind: 'cancel' })
    await cluster.waitFor(() => cluster.checks.newest?.moves.length === 0, COMPLETION_TIMEOUT_MS)
    this.request({ kind: 'remove', node: dead.name, loseData: true })
  }

  private request(request: ScenarioRequest): void {
    const by = this.random.pick(this.cluster.members).name
    performAction(this.cluster.world, { kind: 'request', by, request })
  }

  /** Checks that lost rows are repaired while a member that shares no range with them is down. */
  private async checkRepairNeedsOnlyReplicas(subject: VirtualHost): Promise<void> {
    const { cluster } = this
    const { world, checks } = cluster
    const record = checks.newest
    if (record === undefined || !cluster.members.includes(subject)) return
    const bystander = cluster.members.find((host) => !sharesRange(record, subject, host))
    if (bystander === undefined) return
    // A former replica first hands over its rows.
    await cluster.advance(GOSSIP_SPREAD_MS)
    world.crash(bystander)
    await cluster.advance(GOSSIP_SPREAD_MS)
    checks.count('repairs without a member')
    cluster.isRepairHeld = false
    const isRepaired = (): boolean => !checks.getRowStore(subject.hostId).hasLostRows
    if (!(await cluster.waitFor(isRepaired, COMPLETION_TIMEOUT_MS))) {
      const what = `is not repaired while ${bystander.name} is down, which has none of its rows`
      checks.reportViolation('repaired', subject, what)
    }
    cluster.startHost(bystander)
  }

  /**
   * Waits until no change is pending and no member has lost rows.
   * @param required the hosts that must be members. After an ephemeral node restarts, the ring looks
   * stable between the removal of its old identity and the join of its new one.
   */
  private async awaitStableRing(
    after: string,
    required: readonly VirtualHost[] = [],
  ): Promise<boolean> {
    const { cluster } = this
    const { checks } = cluster
    const isStable = (): boolean =>
      required.every((host) => cluster.members.includes(host)) &&
      cluster.isFullyConverged &&
      cluster.isServing &&
      cluster.members.every(
        ({ hostId, node }) =>
          !checks.getRowStore(hostId).hasLostRows &&
          node?.lazyRingView().pendingRequests.length === 0,
      )
    const startedAt = cluster.world.now
    const hasEnded = await cluster.waitFor(isStable, COMPLETION_TIMEOUT_MS, STABILITY_POLL_MS)
    this.stableAfter = cluster.world.now - startedAt
    if (hasEnded) return true
    cluster.reportViolation('liveness', `${after} did not end`)
    return false
  }
}

function sharesRange(record: RingRecord, one: VirtualHost, other: VirtualHost): boolean {
  const ring = getTokenRing(record)
  return record.keyspaces.some(({ replication }) => {
    const placement = getPlacement(ring, replication)
    return Array.from({ length: ring.size }, (_, i) => placement.replicasAt(i)).some((replicas) =>
      [one, other].every(({ hostId }) => replicas.some(({ id }) => id === hostId)),
    )
  })
}
