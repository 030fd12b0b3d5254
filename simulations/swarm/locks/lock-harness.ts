/**
 * The simulated agents of a lock run, with their clients and the checks that observe them. Both
 * phases of a run use it to start and kill agents, and to find out which of them can vote.
 */
import type { Millis } from '../../../src/base/machine.ts'
import { Random } from '../../../src/base/random.ts'
import { majority } from '../../../src/cluster/record/record.ts'
import type { HostId } from '../../../src/gossip/identity.ts'
import type { LockEvent } from '../../../src/locks/lock-event.ts'
import { LockChecks } from './checkers/lock-checks.ts'
import { SimulatedLockClients } from './simulated-parts/lock-clients.ts'
import { hasAccurateClocks, hasNoStaleDisks, type LockScenario } from './lock-scenario.ts'
import { LockWorld, type VirtualLockHost } from './simulated-parts/lock-world.ts'
import { ValueChecks } from './checkers/value-checks.ts'
import { ValueWriters } from './simulated-parts/value-writers.ts'

/** After a reset of the lock state, new voters wait out the longest possible lease. */
export const GRACE_PERIOD_MS: Millis = 60_000

export class LockHarness {
  readonly scenario: LockScenario
  readonly random: Random
  readonly world: LockWorld
  readonly checks: LockChecks
  readonly valueChecks: ValueChecks
  readonly clients: SimulatedLockClients
  readonly writers: ValueWriters
  /** Agents that an operator has removed permanently; bounded by the agents. */
  readonly removedHosts = new Set<VirtualLockHost>()
  /** The IDs of the queries that timed out; bounded by the run. */
  readonly unansweredQueries = new Set<number>()
  /** The end of the grace period after the last reset of the lock state. */
  gracePeriodEnd: Millis = 0
  /** The last event by which an agent has told a caller that too few voters respond. */
  lastQuorumWarning: { readonly by: string; readonly kind: string; readonly at: Millis } | undefined

  constructor(scenario: LockScenario, seed: number) {
    const random = Random.from(seed).fork('lock run')
    const world = new LockWorld({ ...scenario, seed })
    const checks = new LockChecks(
      () => world.now,
      {
        hasAccurateClocks: hasAccurateClocks(scenario),
        hasNoStaleDisks: hasNoStaleDisks(scenario),
      },
      (name) => world.isAwake(world.host(name)),
    )
    this.scenario = scenario
    this.random = random
    this.world = world
    this.checks = checks
    this.valueChecks = new ValueChecks(checks, hasNoStaleDisks(scenario))
    this.clients = new SimulatedLockClients(world, checks, random.fork('callers'), scenario.load)
    this.writers = new ValueWriters(
      world,
      this.valueChecks,
      random.fork('texts'),
      scenario.register,
    )
    world.onEvent = ({ by, event }) => {
      if (event.kind === 'lock.unanswered') this.unansweredQueries.add(event.query)
      this.checkWarning(by, event)
      this.clients.handleEvent(world.host(by), event)
      this.writers.handleEvent(event)
    }
    world.onStep = (host) => {
      checks.checkMutualExclusion()
      this.recordStateTransfer(host)
    }
  }

  get hasViolations(): boolean {
    return this.checks.violations.length > 0
  }

  /** Whether the newest voters have lost their majority. */
  get hasLostMajority(): boolean {
    return this.lacksMajority(this.world.configurations.newest.voters)
  }

  /** Starts an agent with its clients, unless it has been removed. */
  start(host: VirtualLockHost): void {
    if (this.removedHosts.has(host)) return
    if (host.startCount > 0) this.checks.count('agents restarted')
    this.world.start(host)
    this.clients.startOnHost(host)
    this.writers.startOnHost(host)
  }

  /** Crashes an agent together with its clients. */
  kill(host: VirtualLockHost): void {
    this.clients.kill(host)
    this.world.crash(host)
  }

  /** Moves the agents that are still in a lost ring to the newest ring. */
  joinNewestRing(): void {
    const { world, removedHosts } = this
    const stranded = world.hosts.filter(
      (host) => world.isInLostRing(host) && !removedHosts.has(host),
    )
    for (const host of stranded) {
      this.kill(host)
      world.assignNewIdentity(host)
      this.start(host)
    }
  }

  /** Makes those of the named agents that can vote the voters, with empty lock state. */
  resetLockState(names: readonly string[]): void {
    const { world } = this
    const voters = this.findEligibleVoters(names)
    if (voters.length === 0) return
    this.checks.count('lock state resets')
    this.valueChecks.recordReset(world.wallTime)
    this.gracePeriodEnd = world.now + GRACE_PERIOD_MS
    world.configurations.reset(voters)
    world.broadcastRecord()
  }

  /** Returns the host IDs of the named agents that could become voters. */
  findEligibleVoters(names: readonly string[]): HostId[] {
    const { world, removedHosts } = this
    return names
      .map((name) => world.host(name))
      .filter((host) => !removedHosts.has(host) && !hasStaleDisk(host) && !world.isInLostRing(host))
      .map(({ hostId }) => hostId)
  }

  /** Returns those of the given voters that are running and may vote. */
  findActiveVoters(voters: readonly HostId[]): VirtualLockHost[] {
    return this.world.live.filter((host) => voters.includes(host.hostId) && !hasStaleDisk(host))
  }

  lacksMajority(voters: readonly HostId[]): boolean {
    return voters.length > 0 && this.findActiveVoters(voters).length < majority(voters.length)
  }

  private checkWarning(by: string, event: LockEvent): void {
    if (event.kind === 'lock.muted' && hasNoStaleDisks(this.scenario))
      this.checks.reportViolation('warnings', by, 'reports a stale disk, but has never had one')
    const blamesVoters =
      (event.kind === 'lock.lost' && event.why === 'silence') ||
      (event.kind === 'lock.waiting' && event.why === 'majority')
    if (blamesVoters) this.lastQuorumWarning = { by, kind: event.kind, at: this.world.now }
  }

  /** Ends a reconfiguration once enough new voters have completed their state transfer. */
  private recordStateTransfer(host: VirtualLockHost): void {
    const { world } = this
    const epoch = host.node?.locks.transferredEpoch ?? 0
    if (epoch === 0 || world.isInLostRing(host)) return
    if (!world.configurations.recordTransfer(host.hostId, epoch)) return
    this.checks.count('state transfers')
    world.broadcastRecord()
  }
}

/** Whether a running agent has detected that its disk is stale, and has stopped voting. */
export function hasStaleDisk({ node }: VirtualLockHost): boolean {
  return node?.locks.voterStatus.muted === true
}
