/**
 * Runs a ring-change scenario under client load, in two phases. In the fault phase, the safety
 * invariants must hold at every step. In the recovery phase there are no faults: all live nodes
 * must agree on the ring, every acknowledged row must be readable, and repair must make all
 * replicas equal.
 */
import { assertDefined } from '../../src/base/assert.js'
import type { Millis } from '../../src/base/machine.js'
import { withDefaults } from '../../src/base/settings.js'
import { ringKeys } from '../../src/cluster/durable-ring.js'
import { MAX_FEATURE_LEVEL, PREVIOUS_RELEASE_LEVEL } from '../../src/cluster/record/features.js'
import { encodeRecord, type EncodedRecord } from '../../src/cluster/record/record-codec.js'
import { ringSettings } from '../../src/cluster/ring-settings.js'
import { Random } from '../../src/base/random.js'
import type { ConsistencyLevel } from '../../src/base/consistency-level.js'
import type { Entry } from '../../src/base/storage.js'
import { updateCommittee } from '../../src/cluster/plan/committee.js'
import {
  getClusterId,
  type ConfigEntry,
  type Move,
  type RingRecord,
} from '../../src/cluster/record/record.js'
import { toThresholdEntries } from '../../src/cluster/record/size-thresholds.js'
import type { ObsoleteRange } from '../../src/cluster/ring-event.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { RunOutcome } from '../run.js'
import type { VirtualHost } from '../host.js'
import type { Transcript } from '../transcript.js'
import { World } from '../world.js'
import { AdviceFollower } from './advice-follower.js'
import {
  hasReplicaQuorum,
  hasVoterQuorum,
  isBlockedForGood,
  isSalvageable,
  correctClocks,
  removeLostMembers,
} from './operator-cleanup.js'
import { SimulatedClients } from './clients.js'
import { findUnreadableWrites, listSurvivingWrites, type SurvivingWrite } from './data-loss.js'
import { checkFailover, checkHealthAfterFailover } from './failover-check.js'
import { decodeClientValue, KEYSPACE } from './keyspace.js'
import { playPrelude } from './prelude.js'
import { canRunRemovalEpisode, runRemovalEpisode, type EpisodeClients } from './removal-episode.js'
import { RingChecks } from './ring-checks.js'
import { DataNode, type DataNodeOptions } from './data-node.js'
import {
  createKeyspaceChange,
  performAction,
  type Policies,
  type RingAction,
  type RingScenario,
  type RingStep,
} from './ring-scenario.js'
import type { RingCount, RingCounts } from './ring-counts.js'
import { applyRowFault, isRowFault } from './row-faults.js'
import type { SnapshotRows } from './snapshot-rows.js'
import { VirtualPromises } from './virtual-promises.js'
import { Traps } from './traps.js'
import { checkNewAddress } from './new-address-check.js'
import { checkWaits } from './wait-checks.js'

export interface RingOutcome extends Omit<RunOutcome, 'counts' | 'measures'> {
  readonly counts: RingCounts
  readonly seconds: number
  readonly nodeHours: number
  readonly agreedAfter: Millis | null
}

const BOOTSTRAP_TIMEOUT_MS: Millis = 20_000
/** The time allowed for convergence in the recovery phase, and again for each queued change. */
const CONVERGENCE_TIMEOUT_MS: Millis = 120_000
/** The operator intervenes after this long without convergence. */
const OPERATOR_INTERVAL_MS: Millis = 8000
const SUPERVISOR_RESTART_MS: Millis = 1000
/** The interval of the periodic checks of watermarks and overdue requests. */
const CHECK_INTERVAL_MS: Millis = 500
/** The mean interval between repair rounds while the run is only waiting. */
const IDLE_REPAIR_INTERVAL_MS: Millis = 10_000
/** Dead members are removed one at a time, so several attempts may be needed. */
const MAX_REMOVAL_ATTEMPTS = 8
const MAX_FINDINGS_FOLLOWED = 12
const ADVICE_TIMEOUT_MS: Millis = 30_000
/** An attempt fails while any agent still runs an older build. */
const MAX_UPGRADE_ATTEMPTS = 8
/** Allows for retries, because single reads may fail if disks are slow or ranges are moving. */
const READ_ALL_TIMEOUT_MS: Millis = 60_000
const SNAPSHOT_RETRY_MS: Millis = 1000
/** Long enough for each node to lead several rounds for each repair segment. */
const REPAIR_TIMEOUT_MS: Millis = 120_000
/**
 * Rows with future timestamps are repaired only once that time arrives. Clocks jump by less than
 * this.
 */
const FUTURE_ROW_REPAIR_TIMEOUT_MS: Millis = 1_200_000
/** A repair round in flight ends within this time, even on the slowest disks. */
const MAX_REPAIR_ROUND_MS: Millis = 30_000
/** All replicas respond to a write within this time, even on the slowest disks. */
const MAX_WRITE_RESPONSE_MS: Millis = 10_000
/** A removal takes up to minutes, which would be too slow to simulate under the heaviest loads. */
const MIN_REMOVAL_CLIENT_PAUSE_MS: Millis = 250
const COUNT_BY_REMOVAL_OUTCOME = {
  removed: 'datacenters removed',
  recovered: 'rings recovered online',
  kept: 'removals given up',
} as const
const LOST_RANGE_EXEMPTION = 'the final checks of rows need a majority in every range'
/** A short grace period before obsolete ranges are deleted exposes premature deletions. */
const FAST_CLEANUP_SETTINGS = withDefaults(ringSettings, { dropGrace: 1000 })

/**
 * Runs a scenario to completion.
 * @param failFast whether to stop soon after the first violation
 */
export function runRing(
  scenario: RingScenario,
  seed: number,
  failFast = false,
  transcript?: Transcript,
): Promise<RingOutcome> {
  const run = new RingRun(scenario, seed)
  transcript?.listen(run.world, () => run.checks.violations.length > 0)
  return run.run(failFast)
}

export class RingRun {
  private readonly scenario: RingScenario
  private readonly seed: number
  readonly world: World
  readonly checks: RingChecks
  readonly clients: SimulatedClients
  /**
   * The host IDs that bootstrap the ring. Any other ID joins, including that of an initial member
   * with a new disk. Bounded by the scenario.
   */
  private readonly initialMembers = new Set<HostId>()
  private readonly traps: Traps
  /** Names of the nodes that still run an older build; bounded by the scenario. */
  private readonly olderBuilds: Set<string>
  private readonly promises = new VirtualPromises()
  private readonly adviceFollower: AdviceFollower
  private nodeMillis = 0
  /** Whether to stop soon after the first violation. */
  private failFast = false
  /** Whether the run is only waiting for late messages or for time to pass. */
  private isWaiting = false
  private isRecoveryPhase = false
  private faultsStartedAt: Millis = 0

  constructor(scenario: RingScenario, seed: number) {
    this.scenario = scenario
    this.seed = seed
    this.olderBuilds = new Set(scenario.olderBuilds?.map(({ name }) => name))
    const random = Random.from(seed).fork('data')
    const checks = new RingChecks(
      () => this.world.hosts,
      () => this.world.now,
      [...new Set(scenario.nodes.flatMap((node) => (node.tieBreaker ? [] : [node.dc])))].sort(),
    )
    this.checks = checks
    this.world = new World({
      seed,
      links: scenario.links,
      expect: scenario.initialSize,
      tokens: scenario.tokens,
      keepsData: true,
      make: (options, now, host) => {
        const { startCount } = host
        const dataOptions = {
          startCount,
          rows: checks.getRowStore(options.hostId),
          latency: () => Math.max(scenario.maxRowLatency, host.maxExtraWriteLatency),
          engine: scenario.engine ?? {},
          random: random.fork(`${host.name} ${startCount}`),
          repairInterval: this.repairInterval,
          externalStore: this.externalStoreOptions,
          count: (what: RingCount, amount?: number) => checks.count(what, amount),
          onStaleDisk: () => checks.onStaleDiskDetected(host),
          onWatermarkRaised: () => checks.checkWatermarks(true),
          onPrematureFailure: (what: string) =>
            checks.reportViolation('connections', host, `gives up ${what}`),
          onScanned: (rows: number) => checks.onRowsScanned(host, rows),
          onChunkStreamed: (chunkId: string) => checks.onChunkStreamed(host, chunkId),
          onSend: (bytes: Uint8Array) => checks.onSend(host, bytes),
          onRangeCleaned: (range: ObsoleteRange, deleted: readonly Entry[], record?: RingRecord) =>
            checks.checkRangeCleanup(host, range, deleted, record),
          markRunnable: () => this.promises.markRunnable(host.name, () => this.flush(host)),
        }
        const expect = this.initialMembers.has(options.hostId) ? scenario.initialSize : 0
        const features = this.olderBuilds.has(host.name)
          ? Math.min(PREVIOUS_RELEASE_LEVEL, this.features)
          : this.features
        const { joinerTimeout = FAST_CLEANUP_SETTINGS.joinerPatience, ephemeral = false } =
          scenario.policies ?? {}
        const timeouts = { ...FAST_CLEANUP_SETTINGS, joinerPatience: joinerTimeout }
        return new DataNode(
          { ...options, expect, features, ephemeral, ringSettings: timeouts },
          dataOptions,
          now,
        )
      },
    })
    this.world.drainPromises = () => this.promises.drain()
    checks.history.purgesTombstones = scenario.repairInterval !== undefined
    checks.isUnattended = scenario.policies !== undefined
    checks.usesExternalStores = scenario.storeFailureInterval !== undefined
    this.clients = new SimulatedClients(this.world, checks, random.fork('clients'), scenario.load)
    this.adviceFollower = new AdviceFollower(this.world, () => checks.count('advice followed'))
    this.traps = new Traps(this.world, (host) => checks.beforeDiskLoss(host, 'lost'))
    this.world.onStep = (host) => {
      // A banned ephemeral node continues under a new host ID, by which the checks must know it.
      host.hostId = host.node?.self ?? host.hostId
      checks.afterStep(host)
    }
    this.world.onEvent = ({ by, event }) => {
      checks.onEvent(this.world.host(by), event)
      this.traps.onEvent(by, event)
      if (event.kind === 'store.failed') this.supervise(by)
    }
  }

  async run(failFast: boolean): Promise<RingOutcome> {
    const { world, scenario, clients, checks } = this
    this.failFast = failFast
    await this.bootstrap()
    await this.lowerThresholds()
    await this.configure(scenario.policies?.settings ?? {})
    await this.runPrelude()
    const from = (this.faultsStartedAt = world.now)
    for (const { name, until } of scenario.olderBuilds ?? [])
      world.after(until, () => this.upgradeBuild(name))
    clients.start()
    if (scenario.repairInterval !== undefined) this.pollWatermarks()
    if (scenario.steps.some(isConfigureStep)) this.pollOverdueRequests()
    for (const { at, action } of scenario.steps) {
      await this.advance(from + at - world.now)
      if (this.shouldStop) return this.createOutcome(null)
      this.announceDiskLoss(action)
      if (
        action.kind === 'mid-move crash' ||
        action.kind === 'trap' ||
        action.kind === 'late return'
      )
        this.traps.add(action)
      else if (isRowFault(action)) applyRowFault(world, checks, action)
      else performAction(world, action)
    }
    await this.advance(from + scenario.faultPhase - world.now)
    if (this.shouldStop) return this.createOutcome(null)
    this.traps.disarm()
    clients.stop()
    if (scenario.policies !== undefined) {
      await this.awaitPolicies(scenario.policies)
      return this.createOutcome(null)
    }
    await this.checkProgressWithDeadNode()
    if (scenario.staysDead === true) await this.checkWaitsForDeadNodes()
    const agreedAfter = await this.runRecoveryPhase()
    if (scenario.staysDead === true && checks.violations.length === 0 && this.isFullyConverged)
      await checkNewAddress(world, checks, clients)
    if (agreedAfter !== null && scenario.failover === true) {
      this.isWaiting = true
      await checkFailover(world, checks)
    }
    if (agreedAfter !== null && scenario.removesDatacenter === true) await this.removeDatacenter()
    return this.createOutcome(agreedAfter)
  }

  /** Executes the work that a node's async code has queued. */
  private flush(host: VirtualHost): void {
    const { node } = host
    if (node instanceof DataNode && node.hasPendingWork)
      this.world.drive(host, (_, now) => node.flush(now))
  }

  private get shouldStop(): boolean {
    return this.failFast && this.checks.violations.length > 0
  }

  private async bootstrap(): Promise<void> {
    const { world, scenario, checks } = this
    const hosts = scenario.nodes.map((node) => world.add(node.name, node))
    const initialMembers = hosts.slice(0, scenario.initialSize)
    for (const { hostId } of initialMembers) this.initialMembers.add(hostId)
    for (const host of hosts) host.maxExtraWriteLatency = scenario.maxWriteLatency
    // An initial member with a wrong clock has it from its first start.
    for (const { at, action } of scenario.steps)
      if (at === 0 && action.kind === 'clock offset') performAction(world, action)
    for (const host of initialMembers) world.start(host, world.seedsOf(host))
    const [first] = initialMembers
    await world.runAsyncUntil(
      () => initialMembers.every(({ node }) => node?.record !== undefined),
      BOOTSTRAP_TIMEOUT_MS,
    )
    if (first?.node?.record === undefined) {
      checks.reportViolation('liveness', world.host('n1'), 'no agreement on a first record')
      return
    }
    world.sendCommand(first, {
      kind: 'intend',
      wish: createKeyspaceChange(world, KEYSPACE, scenario.replicationFactor),
    })
    const isDone = (): boolean => initialMembers.every(({ node }) => hasKeyspace(node))
    if ((await world.runAsyncUntil(isDone, BOOTSTRAP_TIMEOUT_MS)) === undefined)
      checks.reportViolation('liveness', first, 'no agreement on a first keyspace')
  }

  private async configure(settings: Policies['settings']): Promise<void> {
    const { world } = this
    const [first] = world.live
    const entries = Object.entries(settings)
    if (first === undefined || entries.length === 0) return
    for (const [name, value] of entries)
      world.sendCommand(first, { kind: 'intend', wish: { kind: 'configure', name, value } })
    await this.advance(OPERATOR_INTERVAL_MS)
  }

  /** Checks that the automatic policies finish without an operator. */
  private async awaitPolicies({ within, ephemeral }: Policies): Promise<void> {
    const { world, checks } = this
    const unfinished = (): string[] =>
      checks.newest === undefined ? [] : checks.policies.findUnfinished(checks.newest)
    await world.runAsyncUntil(
      () => this.shouldStop || unfinished().length === 0,
      within,
      OPERATOR_INTERVAL_MS,
    )
    // Two killed ephemeral members can be most of a committee. Their successors have no `expect`,
    // so they bootstrap no new ring. No other policy scenario may cost the ring its quorum.
    const mayLoseQuorum = ephemeral && (checks.newest?.committee.length ?? 0) > 0
    if (mayLoseQuorum && unfinished().length > 0 && !this.hasVoterQuorum) {
      checks.count('majorities lost')
      checks.exemptions.allow('no liveness without a quorum of voters')
      return
    }
    for (const what of unfinished())
      checks.reportViolation(
        'policies',
        world.host('n1'),
        `${what} after ${within} ms without faults`,
      )
    if (checks.newest !== undefined && checks.policies.staysUneven(checks.newest))
      checks.exemptions.allow('a ring stays uneven if no known token moves gain enough')
  }

  /** Plays the scenario's history, which precedes the fault phase. */
  private async runPrelude(): Promise<void> {
    const { world } = this
    const { prelude = {} } = this.scenario
    const { settings, death } = prelude
    await playPrelude(world, prelude, () =>
      world.runAsyncUntil(() => isRingConverged(world), BOOTSTRAP_TIMEOUT_MS),
    )
    const [first] = world.live
    if (settings !== undefined) await this.preloadEntries(createCustomSettings(settings))
    if (death === undefined || first === undefined) return
    const wish = { kind: 'configure', name: 'autoReplace', value: 'true' } as const
    world.sendCommand(first, { kind: 'intend', wish })
    await this.idle(OPERATOR_INTERVAL_MS)
    world.crash(world.host(death.node))
    await this.idle(death.ago)
  }

  private async lowerThresholds(): Promise<void> {
    const { world } = this
    const { thresholds } = this.scenario
    if (thresholds === undefined) return
    await world.runAsyncUntil(() => isRingConverged(world), BOOTSTRAP_TIMEOUT_MS)
    await this.preloadEntries(toThresholdEntries(thresholds))
  }

  /** Restarts all nodes with a successor record that also has these entries. */
  private async preloadEntries(entries: readonly ConfigEntry[]): Promise<void> {
    const { world, checks } = this
    const initialMembers = world.live
    const current = initialMembers[0]?.node?.record
    if (current === undefined) return
    const encoded = withEntries(current, entries)
    for (const host of initialMembers) {
      world.crash(host)
      host.disk.set(ringKeys.record, encoded.bytes)
      // An external store restarts too, because its agent no longer has the earlier records.
      checks.getRowStore(host.hostId).storeRing = undefined
    }
    checks.preloadRecord(encoded)
    for (const host of initialMembers) world.start(host, world.seedsOf(host))
    await world.runAsyncUntil(() => isRingConverged(world), BOOTSTRAP_TIMEOUT_MS)
  }

  /** Restarts an agent that has stopped because its disk failed. */
  private supervise(name: string): void {
    const { world, checks } = this
    const host = world.host(name)
    checks.count('state write failures')
    if (host.node?.running === true) return
    world.crash(host)
    const { startCount } = host
    world.after(SUPERVISOR_RESTART_MS, () => {
      if (host.node === undefined && host.startCount === startCount)
        world.start(host, world.seedsOf(host))
    })
  }

  private pollOverdueRequests(): void {
    this.checks.checkOverdueRequests()
    this.world.after(CHECK_INTERVAL_MS, () => this.pollOverdueRequests())
  }

  private pollWatermarks(): void {
    this.checks.checkWatermarks(false)
    this.world.after(CHECK_INTERVAL_MS, () => this.pollWatermarks())
  }

  /**
   * Returns the mean interval between the repair rounds that a node leads; undefined if repair is
   * disabled.
   */
  private get repairInterval(): (() => Millis) | undefined {
    const { repairInterval } = this.scenario
    return repairInterval === undefined
      ? undefined
      : () => (this.isWaiting ? IDLE_REPAIR_INTERVAL_MS : repairInterval)
  }

  private get externalStoreOptions(): DataNodeOptions['externalStore'] {
    const { storeFailureInterval } = this.scenario
    if (storeFailureInterval === undefined) return undefined
    return {
      failureInterval: () => (this.isRecoveryPhase ? undefined : storeFailureInterval),
      claimChecks: this.checks.claimChecks,
    }
  }

  private get features(): number {
    return this.scenario.features ?? MAX_FEATURE_LEVEL
  }

  /** Restarts a node on the current build. */
  private upgradeBuild(name: string): void {
    const { world, checks } = this
    const host = world.host(name)
    this.olderBuilds.delete(name)
    checks.count('nodes upgraded')
    if (host.node === undefined) return
    world.crash(host)
    world.start(host, world.seedsOf(host))
  }

  /**
   * Raises the feature level of the ring, as an operator does after an upgrade.
   * @returns whether that succeeded
   */
  private async raiseFeatureLevel(): Promise<boolean> {
    const { world, checks } = this
    const isDone = (): boolean => (checks.newest?.features ?? this.features) >= this.features
    for (let i = 0; i < MAX_UPGRADE_ATTEMPTS && !isDone(); i++) {
      // A lost member would block the upgrade, because it may have an older build.
      await this.intervene()
      const [host] = world.live.filter(({ node }) => node?.record !== undefined)
      if (host !== undefined)
        world.sendCommand(host, {
          kind: 'intend',
          wish: { kind: 'upgrade', features: this.features },
        })
      await world.runAsyncUntil(isDone, OPERATOR_INTERVAL_MS, 250)
    }
    return isDone()
  }

  /** Checks that work which does not need the dead node completes while that node stays dead. */
  private async checkProgressWithDeadNode(): Promise<void> {
    const { world, checks } = this
    const { deadNode } = this.scenario
    if (deadNode === undefined) return
    const isDone = (): boolean => checks.overdueRows.length === 0
    await world.runAsyncUntil(isDone, deadNode.within, 250)
    const [first] = checks.overdueRows
    if (first !== undefined)
      checks.reportViolation(
        'progress',
        world.host(deadNode.node),
        `is dead, and for ${deadNode.within} ms ${first}`,
      )
  }

  /** Checks the waits that remain, and that following the doctor ends them. */
  private async checkWaitsForDeadNodes(): Promise<void> {
    const { world, checks } = this
    this.adviceFollower.giveUpCrashedHosts()
    await checkWaits(world, checks)
    if (this.scenario.followsAdvice !== true || this.shouldStop || !this.hasVoterQuorum) return
    await this.followDoctor()
    const isDone = (): boolean =>
      isRingConverged(world) &&
      world.live.every(({ node }) => node?.ringView().pendingRequests.length === 0)
    if ((await world.runAsyncUntil(isDone, CONVERGENCE_TIMEOUT_MS, 1000)) !== undefined) return
    const what = `the doctor's advice does not end a wait: ${formatBlockedChanges(world)}`
    checks.reportViolation('waits', world.host('n1'), what)
  }

  /** @returns the time until all live nodes agreed; null if they never did */
  private async runRecoveryPhase(): Promise<Millis | null> {
    const { world, checks } = this
    const from = world.now
    this.isRecoveryPhase = true
    correctClocks(world)
    if (this.scenario.staysDead !== true) this.restartCrashedHosts()
    let agreed = false
    const isSettled = (): boolean =>
      isRingConverged(world, (record, move) => isBlockedForGood(world, record, move))
    while (!agreed && this.hasVoterQuorum && world.now - from < CONVERGENCE_TIMEOUT_MS) {
      agreed = (await world.runAsyncUntil(isSettled, OPERATOR_INTERVAL_MS, 250)) !== undefined
      if (!agreed) await this.intervene()
    }
    if (!this.hasVoterQuorum || (agreed && !this.hasSurvivingQuorums))
      return await this.checkSurvivingRanges()
    const after = world.now - from
    if (agreed && this.scenario.followsAdvice === true) await this.followDoctor()
    if (agreed && !(await this.awaitPendingJoins())) return await this.checkSurvivingRanges()
    // Nodes that left together stop only when gossip tells them that the others have the record.
    const areAllNotified = (): boolean => checks.unnotifiedDecommissions.length === 0
    if (agreed && !areAllNotified())
      await world.runAsyncUntil(areAllNotified, OPERATOR_INTERVAL_MS, 250)
    if (agreed) checks.checkDecommissionsNotified()
    if (agreed) checks.checkRequestOutcomes()
    if (!agreed)
      checks.reportViolation(
        'liveness',
        world.host('n1'),
        `no agreement: ${formatBlockedChanges(world)}`,
      )
    else await this.verifyData()
    return agreed ? after : null
  }

  /** Ends a run in which a quorum is lost. The rows that still have theirs must be readable. */
  private async checkSurvivingRanges(): Promise<null> {
    const { checks } = this
    checks.count('majorities lost')
    if (!this.hasVoterQuorum) checks.exemptions.allow('no liveness without a quorum of voters')
    else {
      checks.exemptions.allow(LOST_RANGE_EXEMPTION)
      await this.checkAllRowsReadable('QUORUM')
    }
    return null
  }

  /** Loses and removes a datacenter, while the clients of the others keep reading and writing. */
  private async removeDatacenter(): Promise<void> {
    const { world, checks, clients } = this
    // The failover check leaves a datacenter down.
    if (this.scenario.failover === true && checks.counts['datacenters lost'] > 0) {
      this.restartCrashedHosts()
      await world.runAsyncUntil(
        () => this.isFullyConverged && canRunRemovalEpisode(world),
        BOOTSTRAP_TIMEOUT_MS,
        250,
      )
      checkHealthAfterFailover(world, checks)
    }
    if (checks.violations.length > 0) return
    if (!canRunRemovalEpisode(world)) {
      checks.exemptions.allow(
        'a datacenter removal needs a current, healthy ring with tokens in several datacenters',
      )
      return
    }
    this.isWaiting = true
    let surviving: readonly SurvivingWrite[] = []
    const episodeClients: EpisodeClients = {
      start: (mayCoordinate) => clients.resume(MIN_REMOVAL_CLIENT_PAUSE_MS, mayCoordinate),
      onLoss: (dc) => {
        if (checks.newest)
          surviving = listSurvivingWrites(checks.newest, dc, checks.history, checks)
      },
      stop: () => clients.stop(),
    }
    const random = Random.from(this.seed).fork('removal')
    const result = await runRemovalEpisode(world, random, episodeClients, checks.exemptions)
    checks.count(COUNT_BY_REMOVAL_OUTCOME[result.outcome])
    const isGone = result.outcome !== 'kept' && result.violations.length === 0
    const unreadable =
      isGone && checks.newest ? findUnreadableWrites(checks.newest, surviving, checks) : []
    const misses = unreadable.map(({ name }) => `QUORUM can miss ${name}, which a survivor holds`)
    for (const what of [...result.violations, ...misses])
      checks.reportViolation('removal', world.host('n1'), what)
    if (checks.violations.length === 0) await this.checkAllRowsReadable('QUORUM')
  }

  private restartCrashedHosts(): void {
    const { world } = this
    for (const host of world.hosts)
      if (host.node === undefined && host.startCount > 0) world.start(host, world.seedsOf(host))
  }

  /**
   * Waits for pending joins. The cluster also looks converged between two changes, so queued joins
   * may still run one after another, and may need the operator.
   *
   * @returns false if the joins did not complete and no quorum is left to complete them
   */
  private async awaitPendingJoins(): Promise<boolean> {
    const { world, checks } = this
    const views = () => world.live.flatMap(({ node }) => node?.ringView() ?? [])
    const waiting = Math.max(1, ...views().map(({ pendingRequests }) => pendingRequests.length))
    const until = world.now + waiting * CONVERGENCE_TIMEOUT_MS
    while (world.now < until) {
      if (
        (await world.runAsyncUntil(
          () => checks.haveAllJoined && isRingConverged(world),
          OPERATOR_INTERVAL_MS,
          250,
        )) !== undefined
      )
        return true
      // The operator helps only if a change is blocked. An unblocked join must complete, or be
      // rejected with a reason.
      if (views().some(({ blockedChanges }) => blockedChanges.length > 0)) await this.intervene()
    }
    return this.hasSurvivingQuorums
  }

  /** Follows the doctor's advice until no finding is left. */
  private async followDoctor(): Promise<void> {
    const { world, checks, adviceFollower } = this
    for (let i = 0; i < MAX_FINDINGS_FOLLOWED; i++) {
      await adviceFollower.followNextFinding()
      if (
        (await world.runAsyncUntil(
          () => adviceFollower.openFindings.length === 0,
          ADVICE_TIMEOUT_MS,
          1000,
        )) !== undefined
      )
        return
    }
    const [first] = adviceFollower.openFindings
    if (first !== undefined && this.hasSurvivingQuorums)
      checks.reportViolation(
        'advice',
        world.host('n1'),
        `does not help: ${first.what}. ${first.next}`,
      )
  }

  /** Reports a lack of progress as a liveness violation, unless a required quorum is lost. */
  private reportStall(what: string): void {
    const { checks, world } = this
    if (this.hasSurvivingQuorums) checks.reportViolation('liveness', world.host('n1'), what)
    else {
      checks.count('majorities lost')
      checks.exemptions.allow('a snapshot or an upgrade needs every range')
    }
  }

  private get hasVoterQuorum(): boolean {
    const { newest } = this.checks
    return (
      newest !== undefined && !this.checks.checkRecordLoss() && hasVoterQuorum(this.world, newest)
    )
  }

  private get hasSurvivingQuorums(): boolean {
    const { newest } = this.checks
    const isLatestRecordLost = this.checks.checkRecordLoss()
    return newest !== undefined && !isLatestRecordLost && isSalvageable(this.world, newest)
  }

  /** Reads all rows, then checks snapshots and repair. */
  private async verifyData(): Promise<void> {
    const { world, checks } = this
    if (!(await this.checkAllRowsReadable('QUORUM'))) return
    // If a node detects its stale disk only now, no quorum may be left.
    if (!this.hasSurvivingQuorums) {
      checks.count('majorities lost')
      checks.exemptions.allow(LOST_RANGE_EXEMPTION)
      return
    }
    // A read at ALL contacts every replica, which repairs corrupt rows.
    if (checks.corruptRowCount > 0 && !(await this.checkAllRowsReadable('ALL'))) return
    // The slowest replicas respond to a write long after the client has its result.
    const isDone = (): boolean => !checks.hasPendingWrites && this.clients.isIdle
    await world.runAsyncUntil(isDone, MAX_WRITE_RESPONSE_MS, 250)
    for (const host of world.live)
      world.drive(host, (node, now) => (node instanceof DataNode ? node.failPendingCalls(now) : []))
    await world.runAsync(0)
    checks.checkAtEnd()
    await this.checkSnapshot()
    if (this.scenario.engine?.perRow !== undefined) await this.awaitHandover()
    await this.checkRepair()
  }

  /**
   * Checks that repair makes all replicas equal and purges all tombstones, also after disk faults.
   */
  private async checkRepair(): Promise<void> {
    const { world, checks, scenario, clients } = this
    // A node that has detected a stale disk does not repair, but waits for an operator.
    const allTrusted = world.live.every(({ node }) => node?.trusted === true)
    if (scenario.repairInterval === undefined) return
    if (!allTrusted && checks.exemptions.allow('no repair while a node waits for an operator'))
      return
    if (!(await this.raiseFeatureLevel())) {
      // A new keyspace with replication factor 1 may be on a permanently lost node.
      this.reportStall('no agreement on what all understand')
      return
    }
    // Repair is blocked by lost members until they are removed.
    for (let i = 0; i < MAX_REMOVAL_ATTEMPTS && !this.isFullyConverged; i++) {
      await this.intervene()
      await world.runAsyncUntil(() => this.isFullyConverged, OPERATOR_INTERVAL_MS, 250)
    }
    if (!this.isFullyConverged && checks.exemptions.allow('no repair while a member is gone'))
      return
    // Late messages must not resurrect deleted rows.
    await this.idle(this.lastDuplicateAt - world.now)
    if (!(await this.awaitEqualReplicas()) || scenario.finalRowFaults === undefined) return
    if (!(await this.awaitHandover()) || !(await this.awaitEqualReplicas())) return
    checks.checkNoLostWrites()
    for (const { hostId } of world.hosts) checks.getRowStore(hostId).takeBackup()
    clients.mutateRandomRows()
    await this.advance(MAX_WRITE_RESPONSE_MS)
    if (!(await this.awaitEqualReplicas())) return
    for (const [index, action] of scenario.finalRowFaults.entries()) {
      // A repair round in flight may rely on what the replicas held before the next fault.
      if (scenario.finalRowFaults[index - 1]?.kind !== 'disk hang')
        await this.idle(MAX_REPAIR_ROUND_MS)
      applyRowFault(world, checks, action)
      if (action.kind === 'disk hang') {
        // Repair rounds start and block on this disk, so the next fault hits them midway.
        await this.advance(action.span * 0.75)
        continue
      }
      await this.checkSnapshot()
      // All rows must be readable both before and after repair fixes the fault.
      const isRead = async (): Promise<boolean> => await this.checkAllRowsReadable('QUORUM')
      if (!(await isRead()) || !(await this.awaitEqualReplicas()) || !(await isRead())) return
    }
  }

  /** Takes a snapshot, and checks that it has what reads at QUORUM return. */
  private async checkSnapshot(): Promise<void> {
    const { world, checks } = this
    const { storeFailureInterval, engine } = this.scenario
    // A snapshot scans all rows, which would take hours on the slow engine.
    if (storeFailureInterval !== undefined || engine?.perRow !== undefined) return
    const state: { saved?: SnapshotRows; by?: VirtualHost } = {}
    const save = (): void => {
      if (state.saved !== undefined) return
      const host = world.live.find(({ node }) => node?.trusted === true)
      // All nodes may have just restarted, and still be validating their disks with their peers.
      if (host === undefined) return world.after(SNAPSHOT_RETRY_MS, save)
      const onSnapshot = (saved: SnapshotRows): void => {
        if (saved === undefined) world.after(SNAPSHOT_RETRY_MS, save)
        else Object.assign(state, { saved, by: host })
      }
      world.drive(host, (node, now) =>
        node instanceof DataNode ? node.takeSnapshot(onSnapshot, now) : [],
      )
    }
    const reads = [...checks.history.keys].map((key) =>
      checks.operations.startRead(key, { level: 'QUORUM', dc: '' }),
    )
    save()
    await this.awaitSnapshot(() => state.saved !== undefined)
    const { saved, by } = state
    if (saved === undefined || by === undefined) {
      this.reportStall('no snapshot can be taken')
      return
    }
    checks.count('snapshots')
    for (const read of reads) {
      const version = saved.get(read.key) ?? null
      // A snapshot reads a quorum, but repairs nothing.
      checks.operations.completeRead(read, decodeClientValue(version), 'ONE')
      const violation = checks.history.checkSnapshotRow(read.key, version)
      if (violation !== undefined)
        checks.reportViolation('snapshot', by, `${violation}, in a snapshot`)
    }
  }

  /**
   * Waits for a snapshot. It shares each node's rate limit with repair, and may take as long. Hints
   * share that limit too, so the wait is repeated as long as their backlog shrinks.
   */
  private async awaitSnapshot(isSaved: () => boolean): Promise<void> {
    let backlog: number
    do {
      backlog = this.storedHintCount
      if ((await this.world.runAsyncUntil(isSaved, REPAIR_TIMEOUT_MS, 250)) !== undefined) return
    } while (
      this.storedHintCount < backlog &&
      this.hasSurvivingQuorums &&
      this.checks.exemptions.allow('a snapshot shares the rate limit with a backlog of hints')
    )
  }

  /** The number of hints that the running nodes have yet to deliver. */
  private get storedHintCount(): number {
    return this.world.live
      .flatMap(({ hostId }) => this.checks.getRowStore(hostId).missedWrites.hints?.all ?? [])
      .reduce((sum, { count }) => sum + count, 0)
  }

  /** Whether all members are running and agree on the ring. */
  private get isFullyConverged(): boolean {
    const { world, checks } = this
    const live = new Set(world.live.map(({ hostId }) => hostId))
    return (
      isRingConverged(world) &&
      (checks.newest?.members.every(({ hostId }) => live.has(hostId)) ?? false)
    )
  }

  /** @returns whether all replicas became equal in time */
  private async awaitEqualReplicas(): Promise<boolean> {
    const { world, checks } = this
    const isDone = (): boolean => this.shouldStop || checks.unrepairedRows.length === 0
    if ((await world.runAsyncUntil(isDone, REPAIR_TIMEOUT_MS, 250)) !== undefined)
      return !this.shouldStop
    // Ranges may be moving to a node that requested to join and was then lost.
    await this.intervene()
    // Repair skips rows with future timestamps until that time arrives.
    this.isWaiting = true
    const isLate =
      (await world.runAsyncUntil(isDone, FUTURE_ROW_REPAIR_TIMEOUT_MS, 1000)) === undefined
    this.isWaiting = false
    if (!isLate) return true
    for (const what of checks.unrepairedRows)
      checks.reportViolation('repair', world.host('n1'), `${what} after all rounds`)
    return false
  }

  /**
   * Waits until former replicas have handed over all rows.
   * @returns whether they did so in time
   */
  private async awaitHandover(): Promise<boolean> {
    const { world, checks } = this
    const isDone = (): boolean => this.shouldStop || checks.rowsAtFormerReplicas.length === 0
    if ((await world.runAsyncUntil(isDone, REPAIR_TIMEOUT_MS, 250)) !== undefined)
      return !this.shouldStop
    for (const what of checks.rowsAtFormerReplicas)
      checks.reportViolation('repair', world.host('n1'), `${what} after all rounds`)
    return false
  }

  /** The latest time at which a duplicated message can arrive. */
  private get lastDuplicateAt(): Millis {
    const ends = this.scenario.steps.map(({ at, action }) =>
      action.kind === 'duplicate' ? at + action.span + action.late : 0,
    )
    return this.faultsStartedAt + Math.max(0, ...ends)
  }

  /**
   * Reads all rows at the given level. Each that has a majority of its replicas must be readable.
   * @returns whether they were
   */
  private async checkAllRowsReadable(level: ConsistencyLevel): Promise<boolean> {
    const { world, checks } = this
    const { unread } = this.clients.readAll(level)
    const listOverdue = (): string[] =>
      [...unread].filter((key) => checks.newest && hasReplicaQuorum(world, checks.newest, key))
    await world.runAsyncUntil(() => listOverdue().length === 0, READ_ALL_TIMEOUT_MS, 250)
    const overdue = listOverdue()
    for (let i = overdue.length; i < unread.size; i++)
      checks.exemptions.allow('a row without a majority of its replicas cannot be read')
    if (overdue.length === 0) return true
    if (this.hasVoterQuorum || !checks.exemptions.allow('no liveness without a quorum of voters'))
      checks.reportViolation(
        'liveness',
        world.host('n1'),
        `${overdue.length} acknowledged rows cannot be read`,
      )
    return false
  }

  /**
   * Acts as the operator: follows the doctor's advice if the scenario enables that, or else removes
   * lost members.
   */
  private async intervene(): Promise<void> {
    const { newest } = this.checks
    if (this.scenario.followsAdvice === true) await this.adviceFollower.followNextFinding()
    else if (newest !== undefined) removeLostMembers(this.world, newest)
  }

  private async idle(span: Millis): Promise<void> {
    this.isWaiting = true
    await this.advance(span)
    this.isWaiting = false
  }

  private async advance(span: Millis): Promise<void> {
    const { world } = this
    if (span <= 0) return
    this.nodeMillis += span * world.live.length
    await world.runAsync(span)
  }

  private announceDiskLoss(action: RingAction): void {
    if (action.kind !== 'restart' || action.disk === 'kept') return
    for (const name of action.nodes) this.checks.beforeDiskLoss(this.world.host(name), action.disk)
  }

  private createOutcome(agreedAfter: Millis | null): RingOutcome {
    const { world, scenario, seed, checks } = this
    checks.checkLinearizability()
    return {
      scenario: scenario.name,
      nodes: scenario.nodes.length,
      seed,
      traceHash: world.traceHash,
      passed: checks.violations.length === 0,
      violations: checks.violations,
      counts: checks.counts,
      excused: checks.exemptions.counts,
      seconds: world.now / 1000,
      nodeHours: this.nodeMillis / 3_600_000,
      agreedAfter,
    }
  }
}

function createCustomSettings(count: number): ConfigEntry[] {
  return Array.from({ length: count }, (_, i) => {
    return { name: `app.${String(i).padStart(5, '0')}`, value: '1' }
  })
}

/** Returns a successor record with further entries, and with the committee that they call for. */
function withEntries(
  { record, digest }: EncodedRecord,
  entries: readonly ConfigEntry[],
): EncodedRecord {
  const config = [...record.config, ...entries].sort((a, b) => (a.name < b.name ? -1 : 1))
  const chained = {
    epoch: record.epoch + 1,
    parent: digest,
    clusterId: getClusterId(record, digest),
  }
  const next = updateCommittee({ ...record, ...chained, config }, { seed: digest })
  return assertDefined(encodeRecord(next), 'a record that fits')
}

function isConfigureStep({ action }: RingStep): boolean {
  return action.kind === 'request' && action.request.kind === 'configure'
}

function hasKeyspace(node: VirtualHost['node']): boolean {
  return (node?.record?.record.keyspaces.length ?? 0) > 0
}

/**
 * Whether all live nodes have the same record, with no movements, and consider each other up.
 * @param mayRemain whether a movement need not end
 */
function isRingConverged(
  { live }: World,
  mayRemain: (record: RingRecord, move: Move) => boolean = () => false,
): boolean {
  const records = live.flatMap(({ node }) => node?.record ?? [])
  const [first] = records
  const same = records.every(({ digest }) => digest === first?.digest)
  if (records.length < live.length || !same || first === undefined) return false
  if (!first.record.moves.every((move) => mayRemain(first.record, move))) return false
  return live.every(({ node }) => live.every(({ hostId }) => node?.isPresent(hostId) === true))
}

/** Formats each node's epoch and the reasons why its changes are blocked. */
function formatBlockedChanges(world: World): string {
  return world.live
    .map(({ name, node }) => {
      const holds = node?.ringView().blockedChanges.map(({ why }) => why) ?? []
      return `${name} ${node?.record?.record.epoch ?? 0} ${[...new Set(holds)].join(', ')}`
    })
    .join('; ')
}
