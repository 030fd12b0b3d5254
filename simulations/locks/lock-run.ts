/**
 * Runs a lock scenario in two phases. The first injects faults and checks safety: no lock may ever
 * have two holders. The second injects no new faults and checks liveness: every agent must acquire
 * every lock in turn, even with one voter and one other agent down.
 *
 * `lock-scenario.ts` describes the fault kinds, and `lock-counts.ts` the counters.
 */
import type { Millis } from '../../src/base/machine.js'
import { Random } from '../../src/base/random.js'
import { CLIENT_STOP_MS } from '../../src/cluster/locks/timing.js'
import { restoreLocks } from '../../src/cluster/locks/stored-locks.js'
import { majority } from '../../src/cluster/record/record.js'
import type { HostId } from '../../src/gossip/identity.js'
import type { Violation } from '../checks/check.js'
import { injectDisturbance } from '../disturbance.js'
import { FAULT_FREE_LINK } from '../links.js'
import { SimulatedLockClients } from './lock-clients.js'
import type { LockCounts } from './lock-counts.js'
import { LockChecks } from './lock-checks.js'
import {
  hasAccurateClocks,
  hasNoStaleDisks,
  type LockFault,
  type LockScenario,
} from './lock-scenario.js'
import { LockWorld, type VirtualLockHost } from './lock-world.js'
import type { Transcript } from '../transcript.js'
import { ValueChecks } from './value-checks.js'
import { ValueWriters } from './value-writers.js'

export interface LockOutcome {
  readonly violations: readonly Violation[]
  readonly counts: LockCounts
  /** How often each exemption from a check was used. */
  readonly excused: Readonly<Record<string, number>>
  readonly traceHash: string
  readonly nodeHours: number
  /**
   * Time in the second phase until every agent had acquired every lock once, or null if that did
   * not happen.
   */
  readonly servedAfter: Millis | null
}

/** Time that a draining agent has to release its locks before it exits. */
const DRAIN_MS: Millis = 50
/**
 * After a reset of the lock state, new voters wait out the longest possible lease before they grant
 * a lock.
 */
const GRACE_PERIOD_MS: Millis = 60_000
/** Upper bound on the leases that must expire in sequence before all agents are served. */
const MAX_LEASE_EXPIRIES = 20
const POLL_INTERVAL_MS: Millis = 100
/** Query ID for listing locks, chosen so that no other query uses it. */
const LIST_QUERY_ID = 2 ** 40
/** Time after which a list query has either been answered or timed out. */
const LIST_TIMEOUT_MS: Millis = 1100
/**
 * The lock used to test a wait queue with crashed waiters, and how long its first holder keeps it.
 */
const QUEUE_LOCK_NAME = 'line'
const QUEUE_HOLD_MS: Millis = 4000
/**
 * After the release, all surviving waiters must get the lock within this time, plus an allowance
 * per agent.
 */
const QUEUE_DEADLINE_MS: Millis = 1000
const QUEUE_DEADLINE_PER_AGENT_MS: Millis = 50

/** Runs a lock scenario to completion. */
export function runLockScenario(
  scenario: LockScenario,
  seed: number,
  transcript?: Transcript,
): LockOutcome {
  const run = new LockRun(scenario, seed)
  transcript?.listen(run.world, () => run.checks.violations.length > 0)
  return run.run()
}

class LockRun {
  private readonly scenario: LockScenario
  readonly world: LockWorld
  readonly checks: LockChecks
  private readonly clients: SimulatedLockClients
  private readonly valueChecks: ValueChecks
  private readonly writers: ValueWriters
  private readonly random: Random
  /** Agents that an operator has removed permanently; bounded by the agents. */
  private readonly removedHosts = new Set<VirtualLockHost>()
  private nodeMillis = 0
  /** Whether the voters failed to respond to the list query. */
  private listTimedOut = false
  /** End of the grace period that new voters observe after a reset of the lock state. */
  private gracePeriodEnd: Millis = 0

  constructor(scenario: LockScenario, seed: number) {
    this.scenario = scenario
    this.random = Random.from(seed).fork('lock run')
    const world = new LockWorld({ ...scenario, seed })
    this.world = world
    this.checks = new LockChecks(
      () => world.now,
      {
        hasAccurateClocks: hasAccurateClocks(scenario),
        hasNoStaleDisks: hasNoStaleDisks(scenario),
      },
      (name) => world.isAwake(world.host(name)),
    )
    this.clients = new SimulatedLockClients(
      world,
      this.checks,
      this.random.fork('callers'),
      scenario.load,
    )
    this.valueChecks = new ValueChecks(this.checks, hasNoStaleDisks(scenario))
    this.writers = new ValueWriters(
      world,
      this.valueChecks,
      this.random.fork('texts'),
      scenario.register,
    )
    world.onEvent = ({ by, event }) => {
      if (event.kind === 'lock.unanswered' && event.query === LIST_QUERY_ID)
        this.listTimedOut = true
      this.clients.handleEvent(world.host(by), event)
      this.writers.handleEvent(event)
    }
    world.onStep = (host) => this.afterStep(host)
  }

  run(): LockOutcome {
    const { world, scenario, checks } = this
    world.hosts.forEach((host, index) => {
      host.maxExtraWriteLatency = scenario.maxWriteLatency
      world.setClockRate(host, scenario.clockRates[index] ?? 1)
      this.start(host)
    })
    for (const { at, action } of scenario.steps) {
      this.runUntil(at)
      if (checks.violations.length > 0) return this.createOutcome(null)
      this.perform(action)
    }
    this.runUntil(scenario.faultPhase)
    return this.createOutcome(checks.violations.length > 0 ? null : this.runLivenessPhase())
  }

  private afterStep(host: VirtualLockHost): void {
    const { world, checks } = this
    checks.checkMutualExclusion()
    const transferredEpoch = host.node?.locks.transferredEpoch ?? 0
    if (
      transferredEpoch === 0 ||
      world.isInLostRing(host) ||
      !world.configurations.recordTransfer(host.hostId, transferredEpoch)
    )
      return
    checks.count('state transfers')
    world.broadcastRecord()
  }

  private perform(fault: LockFault): void {
    const { world, checks } = this
    switch (fault.kind) {
      case 'graceful restart':
        return fault.nodes.forEach((name) => this.drain(world.host(name), fault.span))
      case 'new generation':
        checks.count('agents in a new generation')
        return fault.nodes.forEach((name) =>
          world.sendCommand(world.host(name), { kind: 'new generation' }),
        )
      case 'reconfigure':
        if (!world.configurations.reconfigure(this.findEligibleVoters(fault.nodes))) return
        checks.count('reconfigurations')
        return world.broadcastRecord()
      case 'force voters':
        return this.loseMajority(fault.nodes)
      case 'lose ring':
        return this.loseRing(world.host(fault.survivor), fault.span)
      case 'crash':
      case 'restart':
      case 'outage':
        if (fault.kind === 'restart' && fault.disk === 'old') this.rollBackRecords(fault.nodes)
        for (const name of fault.nodes) {
          this.clients.kill(world.host(name))
          this.releaseOnExit(world.host(name))
        }
        break
      default:
    }
    injectDisturbance(world, fault, (host) => this.start(host))
    if (fault.kind === 'disk' && fault.storing === 'hangs')
      this.restartAfterDiskHang(fault.nodes, fault.span)
  }

  /** A stale disk may also lack the ring records after the configuration that it last voted in. */
  private rollBackRecords(names: readonly string[]): void {
    const { world, checks } = this
    checks.count('stale disks')
    for (const host of names.map((name) => world.host(name))) {
      const restored = restoreLocks(host.backupDisk)
      const since = restored.kind === 'corrupt' ? 0 : restored.locks.status.configurationEpoch
      const index = world.configurations.history.findIndex(
        (configuration) => configuration.since >= since,
      )
      world.rollBackRecord(host, Math.max(0, index))
    }
  }

  /**
   * Simulates the release-on-exit helper, which notifies the voters once a crashed agent's commands
   * have stopped. Some messages are lost, and some arrive after the agent has restarted.
   */
  private releaseOnExit({ node, address }: VirtualLockHost): void {
    const { world, scenario, checks } = this
    const random = this.random.fork(`death at ${world.now}`)
    if (node === undefined || random.between(0, 1) >= scenario.releaseOnExitShare) return
    checks.count('crashes reported')
    for (const { to, bytes } of node.locks.createExitMessages())
      if (random.int(5) > 0)
        world.after(CLIENT_STOP_MS + random.pick([0, 50, 5000]), () =>
          world.inject(to, address, bytes),
        )
  }

  /** Restarts agents whose disks hung, because writes issued during the hang never complete. */
  private restartAfterDiskHang(names: readonly string[], durationMs: Millis): void {
    for (const name of names)
      this.world.after(durationMs, () => {
        if (this.world.host(name).node !== undefined)
          this.perform({ kind: 'restart', nodes: [name], disk: 'kept' })
      })
  }

  private start(host: VirtualLockHost): void {
    if (this.removedHosts.has(host)) return
    if (host.startCount > 0) this.checks.count('agents restarted')
    this.world.start(host)
    this.clients.startOnHost(host)
    this.writers.startOnHost(host)
  }

  private drain(host: VirtualLockHost, durationMs: Millis): void {
    const { world, clients, checks } = this
    if (host.node === undefined) return
    checks.count('agents drained')
    clients.stopOnHost(host)
    world.sendCommand(host, { kind: 'lock.end' })
    const startCount = host.startCount
    world.after(DRAIN_MS, () => host.startCount === startCount && world.crash(host))
    world.after(DRAIN_MS + durationMs, () => {
      if (host.startCount === startCount) this.start(host)
    })
  }

  /**
   * Permanently removes enough voters to lose the majority, then installs new voters with empty
   * lock state.
   */
  private loseMajority(names: readonly string[]): void {
    const { world } = this
    const { voters } = world.configurations.newest
    const activeVoters = this.findActiveVoters(voters)
    const crashCount = activeVoters.length + majority(voters.length) - voters.length
    for (const host of activeVoters.slice(0, Math.max(0, crashCount))) {
      this.clients.kill(host)
      world.crash(host)
      this.removedHosts.add(host)
    }
    this.resetLockState(names)
  }

  private loseRing(survivor: VirtualLockHost, durationMs: Millis): void {
    const { world, checks, valueChecks, scenario } = this
    const { voters, before } = world.configurations.newest
    // A survivor that is the only voter would be a majority and keep its ring alive, so it must
    // crash too.
    const isSoleVoter = [voters, before].some((voterIds) => voterIds.join() === survivor.hostId)
    const ended = world.hosts.filter(
      (host) => !this.removedHosts.has(host) && (isSoleVoter || host !== survivor),
    )
    if (ended.length === 0) return
    checks.count('ephemeral rings lost')
    valueChecks.recordReset()
    for (const host of ended) {
      this.clients.kill(host)
      world.crash(host)
    }
    world.bootstrapNewRing(ended, ended.length < 3 ? 1 : scenario.voters)
    for (const host of ended) this.start(host)
    world.after(durationMs, () => this.joinNewestRing())
  }

  /** Moves the agents that are still in a lost ring to the newest ring. */
  private joinNewestRing(): void {
    const { world } = this
    for (const host of world.hosts.filter(
      (each) => world.isInLostRing(each) && !this.removedHosts.has(each),
    )) {
      this.clients.kill(host)
      world.crash(host)
      world.assignNewIdentity(host)
      this.start(host)
    }
  }

  private resetLockState(names: readonly string[]): void {
    const { world } = this
    const newVoters = this.findEligibleVoters(names)
    if (newVoters.length === 0) return
    this.checks.count('lock state resets')
    this.valueChecks.recordReset()
    this.gracePeriodEnd = this.world.now + GRACE_PERIOD_MS
    world.configurations.reset(newVoters)
    world.broadcastRecord()
  }

  /** Returns the host IDs of the named agents that are able to vote. */
  private findEligibleVoters(names: readonly string[]): HostId[] {
    return names.flatMap((name) => {
      const host = this.world.host(name)
      return this.removedHosts.has(host) || hasStaleDisk(host) || this.world.isInLostRing(host)
        ? []
        : [host.hostId]
    })
  }

  /**
   * Runs the second phase.
   * @returns the time until every agent had acquired every lock, or null if that did not happen
   */
  private runLivenessPhase(): Millis | null {
    const { world, checks, clients, writers, scenario } = this
    clients.stop()
    writers.stop()
    // Let draining agents exit.
    world.run(DRAIN_MS + 1)
    this.joinNewestRing()
    world.network.links.link = FAULT_FREE_LINK
    for (const host of world.hosts) {
      host.maxExtraWriteLatency = 0
      world.setClockRate(host, 1)
      if (host.node === undefined) this.start(host)
    }
    world.deliverRecordToAll()
    if (this.findEligibleVoters(scenario.agents).length === 0) return null
    const limit = GRACE_PERIOD_MS + MAX_LEASE_EXPIRIES * scenario.ttl
    const from = world.now
    if (world.until(() => this.stabilizeVoters(), limit, POLL_INTERVAL_MS) === undefined) {
      checks.reportViolation(
        'settling',
        'all',
        `no voters: ${JSON.stringify(world.configurations.newest)}`,
      )
      return null
    }
    this.checkQueueProgress(limit)
    if (checks.violations.length > 0) return null
    this.crashMinority()
    // Value register requests may legitimately fail while restarted voters are in their startup
    // grace period.
    const isInStartupGrace = world.live.some(
      ({ node }) => node?.locks.isInStartupGrace(world.now) === true,
    )
    const names = Array.from({ length: scenario.load.names }, (_, number) => `lock ${number + 1}`)
    for (const host of world.live) {
      clients.requestFinalLocks(host, names)
      writers.requestFinalWrite(host)
    }
    const waiting = (): readonly string[] => [...clients.waiting, ...writers.waiting]
    const isServed = (): boolean => waiting().length === 0 || checks.violations.length > 0
    const served = world.until(isServed, limit, POLL_INTERVAL_MS)
    // The majority may be lost if a voter has only now detected that its disk is stale.
    const hasLostMajority = this.lacksMajority(world.configurations.newest.voters)
    if (
      writers.noQuorumCount > 0 &&
      !hasLostMajority &&
      !isInStartupGrace &&
      from >= this.gracePeriodEnd
    )
      checks.reportViolation(
        'texts',
        'all',
        'no quorum is reported, though a majority of the voters responds',
      )
    const after = world.now - from
    if (served !== undefined) {
      this.checkListQuery()
      return after
    }
    if (!hasLostMajority) checks.reportViolation('stuck', 'all', waiting().join(', '))
    return null
  }

  /**
   * Lists locks with a cursor and a prefix of random length. If locks can be acquired, the query
   * must get a response.
   */
  private checkListQuery(): void {
    const { world, checks } = this
    const random = this.random.fork('list')
    const randomName = (): string => 'x'.repeat(random.pick([0, 1, 255, 256, 5000]))
    const query = {
      kind: 'lock.list',
      query: LIST_QUERY_ID,
      after: randomName(),
      prefix: randomName(),
    } as const
    world.sendCommand(random.pick(world.live), { ...query, most: 10 })
    world.run(LIST_TIMEOUT_MS)
    if (this.listTimedOut)
      checks.reportViolation('list', 'all', `nobody answers ${JSON.stringify(query)}`)
  }

  /**
   * Queues the other agents behind one holder and crashes some of the waiters. The dead waiters are
   * not removed from the cluster, yet the survivors must get the lock soon after its release.
   */
  private checkQueueProgress(limit: Millis): void {
    const { world, clients, checks, scenario } = this
    const random = this.random.fork('line')
    const [holder, ...others] = random.sample(world.live, world.live.length)
    if (holder === undefined || others.length < 2) return
    // A session whose renewals were lost in the first phase may expire only now, which would make
    // its agent reacquire the lock.
    world.run(scenario.ttl)
    const isServed = (): boolean =>
      clients.hostsRequesting(QUEUE_LOCK_NAME).length === 0 || checks.violations.length > 0
    clients.requestFinalLocks(holder, [QUEUE_LOCK_NAME], QUEUE_HOLD_MS)
    if (world.until(() => clients.hasLock(QUEUE_LOCK_NAME), limit, 1) === undefined) return
    const releasedAt = world.now + QUEUE_HOLD_MS
    for (const host of others) clients.requestFinalLocks(host, [QUEUE_LOCK_NAME])
    world.run(QUEUE_HOLD_MS - 2 * POLL_INTERVAL_MS)
    for (const host of others.slice(1)) {
      const { voters } = world.configurations.newest
      const mayCrash =
        !voters.includes(host.hostId) ||
        this.findActiveVoters(voters).length > majority(voters.length)
      if (!mayCrash || random.int(4) === 0) continue
      checks.count('waiters crashed')
      clients.kill(host)
      world.crash(host)
    }
    const deadline = QUEUE_DEADLINE_MS + world.live.length * QUEUE_DEADLINE_PER_AGENT_MS
    if (world.until(isServed, releasedAt + deadline - world.now, POLL_INTERVAL_MS) !== undefined)
      return
    // A voter may detect its stale disk only when it receives these requests.
    if (this.lacksMajority(world.configurations.newest.voters)) return
    checks.reportViolation(
      'progress',
      'all',
      `free for long, and wanted by ${clients.hostsRequesting(QUEUE_LOCK_NAME).join(', ')}`,
    )
  }

  /**
   * Resets the lock state with new voters if the majority is lost.
   * @returns whether state transfer is complete and all live voters are voting
   */
  private stabilizeVoters(): boolean {
    const { voters, before } = this.world.configurations.newest
    if (this.lacksMajority(voters) || this.lacksMajority(before)) {
      this.resetLockState(this.scenario.agents)
      this.world.deliverRecordToAll()
      return false
    }
    const activeVoters = this.world.live.filter(
      (host) => voters.includes(host.hostId) && !hasStaleDisk(host),
    )
    return (
      before.length === 0 &&
      activeVoters.every(({ node }) => node?.locks.voterStatus.votes === true)
    )
  }

  private lacksMajority(hostIds: readonly HostId[]): boolean {
    return hostIds.length > 0 && this.findActiveVoters(hostIds).length < majority(hostIds.length)
  }

  /** Returns those of the given hosts that are running and may vote. */
  private findActiveVoters(hostIds: readonly HostId[]): VirtualLockHost[] {
    return this.world.live.filter((host) => hostIds.includes(host.hostId) && !hasStaleDisk(host))
  }

  /** Crashes one voter if the others still form a majority, and sometimes a non-voter too. */
  private crashMinority(): void {
    const { world, random } = this
    const { voters } = world.configurations.newest
    const activeVoters = this.findActiveVoters(voters)
    const others = world.live.filter(({ hostId }) => !voters.includes(hostId))
    const victims = [
      ...(activeVoters.length > majority(voters.length) ? [random.pick(activeVoters)] : []),
      ...(others.length > 1 && random.int(2) === 0 ? [random.pick(others)] : []),
    ]
    for (const host of victims) {
      this.clients.kill(host)
      world.crash(host)
    }
  }

  private runUntil(until: Millis): void {
    const { world } = this
    const durationMs = until - world.now
    if (durationMs <= 0) return
    this.nodeMillis += durationMs * world.live.length
    world.run(durationMs)
  }

  private createOutcome(servedAfter: Millis | null): LockOutcome {
    const { world, checks, nodeMillis } = this
    for (const host of world.live) if (hasStaleDisk(host)) checks.count('stale lock voters')
    return {
      violations: checks.violations,
      counts: checks.counts,
      excused: checks.exemptions.counts,
      traceHash: world.traceHash,
      nodeHours: nodeMillis / 3_600_000,
      servedAfter,
    }
  }
}

function hasStaleDisk({ node }: VirtualLockHost): boolean {
  return node?.locks.voterStatus.muted === true
}
