/**
 * Runs a gossip scenario in two phases. In the fault phase, the safety invariants must hold at
 * every step. The recovery phase has no faults, and by its end all live nodes must agree. The same
 * scenario and seed give the same outcome on every machine.
 */
import type { Millis } from '../../src/base/machine.ts'
import { ringSettings } from '../../src/cluster/ring-settings.ts'
import type { Check, Violation } from '../checkers/check.ts'
import type { CheckContext } from '../checkers/check-context.ts'
import { isConverged, findLiveClusters } from '../checkers/agreement.ts'
import { Inspector } from '../checkers/inspector.ts'
import { checksBesideRing, gossipChecks } from '../checkers/properties.ts'
import { RunTally, type RunCounts } from '../checkers/tally.ts'
import { injectFault } from '../engine/fault.ts'
import { skipIdleTime } from '../engine/idle-time.ts'
import { preloadPlannedRing } from '../engine/preloaded-ring.ts'
import { ScenarioOperator } from '../engine/ring-requests.ts'
import {
  getClusterSize,
  getFaultPhaseEnd,
  getPlannedEnd,
  listStepTimes,
  type Scenario,
} from '../engine/scenario.ts'
import { SizedStreams } from '../engine/sized-streams.ts'
import { World } from '../engine/world.ts'

export interface RunOptions {
  /** Factories for additional checks or measurements. */
  readonly extraChecks?: readonly ((context: CheckContext) => Check)[]
  /**
   * Whether to check the protocol's invariants; true by default. Large runs that only measure turn
   * this off.
   */
  readonly checked?: boolean
  /** Whether to stop at the first violation, or soon after convergence. */
  readonly stopEarly?: boolean
  /**
   * Called after each second of virtual time.
   * @returns whether to continue
   */
  readonly onSecond?: (now: Millis, end: Millis) => boolean
  /** Called with the completed fraction while the formed cluster is being set up. */
  readonly onSetup?: (fraction: number) => void
  /** Lets the run continue for up to `limit` after its planned end. */
  readonly overtime?: { readonly limit: Millis; readonly isNeeded: () => boolean }
  /** Whether it is an error if a scenario that skips idle time finds none; true by default. */
  readonly mustBecomeIdle?: boolean
  /** Records the nodes' messages. */
  readonly transcript?: { listen(world: World, hasFailed: () => boolean): void } | undefined
}

export interface RunMeasures {
  /** Virtual time of the run. */
  readonly seconds: number
  readonly nodeHours: number
  /** The bytes that all nodes have sent, with headers. */
  readonly bytes: number
  /** The time from the last fault until all live nodes agreed; null if they never did. */
  readonly agreedAfter: Millis | null
}

export interface RunOutcome {
  readonly scenario: string
  readonly nodes: number
  readonly seed: number
  readonly traceHash: string
  readonly passed: boolean
  readonly violations: readonly Violation[]
  readonly counts: RunCounts
  /** How often the checks applied each exemption, by reason. */
  readonly excused: Readonly<Record<string, number>>
  readonly measures: RunMeasures
}

const CLUSTER_NAME = 'world'

/** The interval between convergence checks. */
const CHECK_INTERVAL_MS: Millis = 1000
/** A run that may stop early ends once the nodes have agreed for this long. */
const STABLE_CONVERGENCE_MS: Millis = 5000

/** Agents re-resolve their seeds at this interval, and so find hosts that have moved. */
const SEED_RESOLVE_INTERVAL_MS: Millis = 30_000

export function runScenario(
  scenario: Scenario,
  seed: number,
  options: RunOptions = {},
): RunOutcome {
  const run = new GossipRun(scenario, seed, options)
  while (run.step(CHECK_INTERVAL_MS)) continue
  return run.outcome()
}

/** A run that advances incrementally, so that callers can inspect it in between. */
export class GossipRun {
  readonly world: World
  /** Present if the scenario has a ring. */
  readonly ring: { readonly operator: ScenarioOperator; readonly streams: SizedStreams } | undefined
  /** Moves only during overtime. */
  end: Millis
  /** The idle time that the run has jumped over. */
  skippedMs: Millis = 0
  private readonly latestEnd: Millis
  private readonly faultsEndAt: Millis
  private readonly scenario: Scenario
  private readonly seed: number
  private readonly options: RunOptions
  private readonly inspector: Inspector
  private readonly tally = new RunTally()
  private nodeMillis = 0
  /** A step that reaches its event limit at exactly this time leaves the check to the next step. */
  private nextCheckAt: Millis
  /** The first of the latest checks that all found agreement, and the change that had brought it. */
  private convergence: { readonly checkedAt: Millis; readonly reachedAt: Millis } | null = null

  constructor(scenario: Scenario, seed: number, options: RunOptions) {
    this.scenario = scenario
    this.seed = seed
    this.options = options
    const { profile, ...settings } = scenario.settings
    const { ring } = scenario
    const ofNodes = Object.entries(ring?.settings ?? {}).filter(([name]) => name in ringSettings)
    this.world = new World({
      seed,
      profile,
      settings,
      ringSettings: Object.fromEntries(ofNodes),
      baseline: scenario.baseline,
      links: scenario.links,
      dnsLag: scenario.dnsLag,
      cluster: CLUSTER_NAME,
      ...(ring && { tokens: ring.tokens, keepsData: ring.dataBytes > 0 }),
    })
    const invariants = scenario.ring === undefined ? gossipChecks : checksBesideRing
    const checks = options.checked === false ? [] : invariants
    const factories = [() => this.tally, ...checks, ...(options.extraChecks ?? [])]
    this.inspector = new Inspector(this.world, scenario, CLUSTER_NAME, factories)
    const { violations } = this.inspector
    options.transcript?.listen(this.world, () => violations.length > 0)
    this.faultsEndAt = getFaultPhaseEnd(scenario)
    this.end = getPlannedEnd(scenario)
    this.latestEnd = this.end + (options.overtime?.limit ?? 0)
    this.prepare()
    this.ring = ring && {
      operator: new ScenarioOperator(this.world, ring),
      streams: new SizedStreams(this.world, ring, this.faultsEndAt),
    }
    // Preloading the nodes has already advanced time by a few milliseconds.
    this.nextCheckAt = (Math.floor(this.world.now / CHECK_INTERVAL_MS) + 1) * CHECK_INTERVAL_MS
  }

  /**
   * Advances by at most `span` of virtual time and `maxEvents` events.
   * @returns whether the run continues
   */
  step(span: Millis, maxEvents = Infinity): boolean {
    const { world } = this
    const checkAt = Math.min(this.end, this.nextCheckAt)
    const hasElapsed = world.run(Math.min(span, checkAt - world.now), maxEvents)
    if (!hasElapsed || world.now < checkAt) return true
    this.checkConvergence()
    const skippedChecks = Math.floor((world.now - checkAt) / CHECK_INTERVAL_MS)
    this.nextCheckAt = checkAt + (1 + skippedChecks) * CHECK_INTERVAL_MS
    if (world.now >= this.end && this.end < this.latestEnd && this.options.overtime?.isNeeded())
      this.end += CHECK_INTERVAL_MS
    return world.now < this.end && this.shouldContinue()
  }

  /** The outcome so far. The final agreement check runs only once the run is over. */
  outcome(): RunOutcome {
    const { violations } = this.inspector
    if (violations.length === 0 && this.isFinished) this.inspector.end()
    const { world, scenario, seed, tally } = this
    return {
      scenario: scenario.name,
      nodes: getClusterSize(scenario),
      seed,
      traceHash: world.traceHash,
      passed: violations.length === 0,
      violations,
      counts: tally.counts,
      excused: this.inspector.exemptions.counts,
      measures: this.computeMeasures(),
    }
  }

  private prepare(): void {
    const { world, scenario } = this
    const hosts = scenario.nodes.map(({ name, ...location }) => world.add(name, location))
    const initialHosts = hosts.filter((_, i) => scenario.nodes[i]?.startAt === 0)
    if (scenario.ring !== undefined) preloadPlannedRing(initialHosts, scenario.ring)
    if (scenario.settled === true) world.settle(initialHosts, this.options.onSetup)
    if (scenario.cores !== undefined) world.limitCpu(scenario.cores)
    for (const { name, startAt } of scenario.nodes) {
      if (startAt === null || (scenario.settled === true && startAt === 0)) continue
      this.scheduleAt(startAt, () => injectFault(world, { kind: 'start', nodes: [name] }))
    }
    for (const { at, fault } of scenario.steps) this.scheduleAt(at, () => injectFault(world, fault))
    const times = scenario.skipsIdleTime === true ? listStepTimes(scenario) : []
    const { mustBecomeIdle } = this.options
    for (const [i, end] of times.entries())
      skipIdleTime(
        world,
        times[i - 1] ?? 0,
        Math.min(end, this.end),
        undefined,
        (duration) => (this.skippedMs += duration),
        mustBecomeIdle,
      )
  }

  /** Calls `callback` at the given time, or immediately if that has passed. */
  scheduleAt(time: Millis, callback: () => void): void {
    this.world.after(Math.max(0, time - this.world.now), callback)
  }

  /** A run whose duration cuts the recovery phase short never is, so its nodes need not agree. */
  private get isFinished(): boolean {
    const { duration = Infinity, recoveryPhase } = this.scenario
    if (duration < this.faultsEndAt + recoveryPhase) return false
    return this.world.now >= this.end || this.canStopEarly
  }

  private checkConvergence(): void {
    const { world, scenario } = this
    if (world.now % SEED_RESOLVE_INTERVAL_MS === 0 && scenario.settled !== true) this.resolveSeeds()
    this.nodeMillis += CHECK_INTERVAL_MS * world.live.length
    const sinceFaults = world.now - this.faultsEndAt
    if (sinceFaults < 0) return
    if (!this.isConverged()) this.convergence = null
    else this.convergence ??= { checkedAt: world.now, reachedAt: this.tally.lastChangeAt }
  }

  private resolveSeeds(): void {
    const { world } = this
    for (const host of world.live) {
      world.sendCommand(host, world.resolveSeeds(host, world.seedsOf(host)))
    }
  }

  private isConverged(): boolean {
    return findLiveClusters(this.world.hosts).every(isConverged)
  }

  private shouldContinue(): boolean {
    const { world, options, inspector } = this
    if (options.stopEarly === true && inspector.violations.length > 0) return false
    if (options.onSecond?.(world.now, this.end) === false) return false
    return !this.canStopEarly
  }

  private get canStopEarly(): boolean {
    const { world, options, convergence } = this
    return (
      options.stopEarly === true &&
      convergence !== null &&
      world.now - convergence.checkedAt >= STABLE_CONVERGENCE_MS &&
      !this.inspector.hasPendingCheck
    )
  }

  private computeMeasures(): RunMeasures {
    const { world, convergence, faultsEndAt } = this
    return {
      seconds: world.now / 1000,
      nodeHours: this.nodeMillis / 3_600_000,
      bytes: world.hosts.reduce((sum, { bytesSent }) => sum + bytesSent, 0),
      agreedAfter: convergence && Math.max(0, Math.round(convergence.reachedAt - faultsEndAt)),
    }
  }
}
