/**
 * Checks that joins, updates and deaths are known everywhere within the bounds of
 * `time-bounds.ts`. It judges the calm part of a run, which begins when the nodes have agreed after
 * the last disturbance. Packet loss on all links may last throughout.
 */
import { NEVER, type Millis } from '../../src/base/machine.ts'
import type { NodeEvent } from '../../src/node/node.ts'
import type { InstanceId } from '../../src/gossip/identity.ts'
import { isPresent } from '../../src/gossip/precedence.ts'
import { NO_MEMBER, SELF, type ReadonlyMemberTable } from '../../src/gossip/table/members.ts'
import { AGENT_CPU_COSTS_US } from '../engine/cpu-costs.ts'
import type { FaultStep } from '../engine/fault.ts'
import type { VirtualHost } from '../engine/host.ts'
import { STREAM_TIMEOUT_MS } from '../engine/links.ts'
import type { SentMessage } from '../engine/network.ts'
import { getFaultDuration, isPermanentFault, type Scenario } from '../engine/scenario.ts'
import { findLiveClusters, findLiveNodes, isConverged } from './agreement.ts'
import type { CheckContext } from './check-context.ts'
import type { Check, HostStep, MemberChange } from './check.ts'
import { DetectionStages, type Deaths } from './detection-stages.ts'
import { RoundTrips } from './round-trips.ts'
import {
  computeAckBound,
  computeCrashBound,
  computeJoinBound,
  computeSilenceBound,
  computeSpreadBound,
  findWorstLoss,
  LEARNING_TIME_MS,
  OVERLOAD_MEMORY_MS,
  type Conditions,
} from './time-bounds.ts'

const POLL_INTERVAL_MS: Millis = 250
/** After the nodes agree, they need this long to choose monitored peers and connect to them. */
const MONITORING_SETUP_MS: Millis = 3000

/** The last step of a scenario, if it ends members. */
interface DeathStep {
  readonly at: Millis
  readonly kind: 'crash' | 'outage'
  readonly nodes: readonly string[]
}

/** A metadata version that some member still lacks. */
interface PendingUpdate {
  readonly about: InstanceId
  readonly version: number
  readonly since: Millis
}

export class TimelinessCheck implements Check {
  readonly name = 'time bounds'
  private readonly context: CheckContext
  private readonly conditions: Conditions
  private readonly disturbedUntil: Millis
  /** Whether anything but starts precedes the calm part. */
  private readonly hasFaults: boolean
  private readonly roundTrips: RoundTrips
  private readonly stages: DetectionStages
  private readonly deathStep: DeathStep | undefined
  private deaths: (Deaths & { readonly since: Millis }) | undefined
  /** Bounded by the scenario, like the other collections. */
  private readonly hosts = new Set<VirtualHost>()
  private readonly lastInstances = new Map<string, InstanceId>()
  private readonly updates = new Map<VirtualHost, PendingUpdate>()
  private readonly suspected = new Set<InstanceId>()
  private healthScore = 0
  private calmFrom: Millis = NEVER
  private nextPollAt: Millis
  /** Anti-entropy waits for `syncDelay` after a member comes or goes. That time does not count. */
  private excludedTime: Millis = 0
  private excludedUntil: Millis = 0

  constructor(context: CheckContext) {
    this.context = context
    const { scenario, settings } = context
    this.roundTrips = new RoundTrips(scenario.links)
    this.stages = new DetectionStages(settings)
    const steps = scenario.steps.toSorted((one, other) => one.at - other.at)
    this.deathStep = toDeathStep(steps.at(-1))
    const disturbances = (this.deathStep === undefined ? steps : steps.slice(0, -1)).filter(
      (step) => step.fault.kind !== 'publish' && !isUniformLoss(step),
    )
    this.hasFaults = disturbances.some(({ fault }) => fault.kind !== 'start')
    this.disturbedUntil = Math.max(
      ...scenario.nodes.map(({ startAt }) => (startAt ?? 0) + computeStartupTime(scenario)),
      ...disturbances.map(({ at, fault }) =>
        isPermanentFault(fault) ? NEVER : at + getFaultDuration(fault),
      ),
    )
    this.nextPollAt = this.disturbedUntil + POLL_INTERVAL_MS
    const addedLoss = scenario.steps.flatMap((step) =>
      isUniformLoss(step) && step.fault.kind === 'link' ? [step.fault] : [],
    )
    const loss = findWorstLoss(scenario.links) + findWorstLoss(addedLoss)
    this.conditions = {
      settings,
      size: scenario.nodes.length,
      loss,
      roundTrip: this.roundTrips.longest,
      hasDatagramLimit: scenario.links.some(({ link }) => link.datagramLimit !== undefined),
    }
  }

  onStart({ host }: HostStep): void {
    this.hosts.add(host)
    this.stages.onStart(host)
  }

  onEvent(event: NodeEvent, host: VirtualHost, now: Millis): void {
    this.stages.onEvent(event, host, now)
    if (event.kind === 'health.changed') this.healthScore = Math.max(this.healthScore, event.score)
  }

  onChange(memberChange: MemberChange): void {
    this.stages.onChange(memberChange)
    const { change, now } = memberChange
    const { before, after } = change
    if (after === null) return
    if (after.state === 'suspect' && now < (this.deathStep?.at ?? NEVER))
      this.suspected.add(after.identity.tag)
    if (before !== null && isPresent(before.state) === isPresent(after.state)) return
    const until = now + this.context.settings.syncDelay
    this.excludedTime += until - Math.max(now, this.excludedUntil)
    this.excludedUntil = until
  }

  onSend(sent: SentMessage): void {
    if (this.deaths !== undefined) this.stages.onSend(sent, this.deaths)
  }

  onStep({ now }: HostStep): void {
    if (now < this.nextPollAt) return
    this.nextPollAt = now + POLL_INTERVAL_MS
    if (this.calmFrom === NEVER) return this.awaitAgreement(now)
    if (now < this.calmFrom) return
    for (const { host, table } of findLiveNodes([...this.hosts])) {
      this.lastInstances.set(host.name, table.identity(SELF).tag)
      this.checkUpdate(host, table, now)
    }
    this.checkDeaths(now)
  }

  private awaitAgreement(now: Millis): void {
    const [host] = this.hosts
    const bound = computeJoinBound(this.conditions)
    if (findLiveClusters([...this.hosts]).every(isConverged))
      this.calmFrom = now + MONITORING_SETUP_MS
    else if (!this.hasFaults && host !== undefined && now > this.disturbedUntil + bound)
      this.report(host, 'does not agree with the others since the last start', bound)
  }

  /** Follows one version of a member's metadata until all have it, and then its latest one. */
  private checkUpdate(owner: VirtualHost, table: ReadonlyMemberTable, now: Millis): void {
    const { about, version, since } = this.updates.get(owner) ?? {
      about: table.identity(SELF).tag,
      version: table.metadataVersion(SELF),
      since: this.readClock(now),
    }
    const behind = this.findHolder(about, (other, index) => other.metadataVersion(index) < version)
    if (behind === undefined) return void this.updates.delete(owner)
    this.updates.set(owner, { about, version, since })
    const bound = computeSpreadBound(this.conditions)
    if (this.readClock(now) - since > bound)
      this.report(behind, `lacks version ${version} of the metadata of ${owner.name}`, bound)
  }

  private checkDeaths(now: Millis): void {
    const { deathStep, conditions, healthScore } = this
    if (deathStep === undefined || now < deathStep.at) return
    this.deaths ??= { ...this.describeDeaths(deathStep), since: this.readClock(now) }
    const { members, since } = this.deaths
    const late = this.stages.findLateStage(this.deaths, now)
    if (late !== undefined) return this.report(late.host, late.what, late.bound)
    for (const [about, name] of members) {
      const unaware = this.findHolder(about, () => true)
      if (unaware === undefined) continue
      const wasIrregular = this.hasFaults || this.suspected.has(about)
      // A lost segment can break a liveness connection, which is reopened only much later.
      const isProvable =
        deathStep.kind === 'crash' && members.size === 1 && !wasIrregular && conditions.loss === 0
      const bound = isProvable
        ? computeCrashBound(conditions)
        : computeSilenceBound(conditions, { healthScore, wasIrregular }, members.size)
      if (this.readClock(now) - since > bound)
        return this.report(unaware, `has not noticed the death of ${name}`, bound)
    }
  }

  /** Leaves out members that were not running in the calm part. */
  private describeDeaths({ at, nodes }: DeathStep): Deaths {
    const { longest, jitter, lateness } = this.roundTrips
    const { settings, loss } = this.conditions
    const calmFor = at - this.disturbedUntil
    const isLearned = calmFor >= LEARNING_TIME_MS
    const isOverloaded = this.hasFaults && calmFor < OVERLOAD_MEMORY_MS
    // A start on shared cores delays acks, as a fault does.
    const hadCpuShortage = this.context.scenario.cores !== undefined && !isLearned
    const hasRegularAcks = !this.hasFaults && loss === 0 && !hadCpuShortage
    const instances = [...this.lastInstances].filter(([name]) => nodes.includes(name))
    return {
      members: new Map(instances.map(([name, instance]) => [instance, name])),
      // An ack may pass through a relay, or be retransmitted.
      silentFrom: at + 2 * (longest + lateness) + (loss > 0 ? STREAM_TIMEOUT_MS : 0),
      roundTripRise: isOverloaded ? Infinity : (isLearned ? jitter : longest) + lateness,
      ackBound: hasRegularAcks ? computeAckBound(settings, longest, isLearned) : undefined,
    }
  }

  /** Finds a running node that holds an instance as present, with an entry that matches. */
  private findHolder(
    about: InstanceId,
    matches: (table: ReadonlyMemberTable, index: number) => boolean,
  ): VirtualHost | undefined {
    for (const host of this.hosts) {
      if (host.node?.running !== true) continue
      const { table } = host.node
      const index = table.indexOfInstance(about)
      if (index !== NO_MEMBER && isPresent(table.state(index)) && matches(table, index)) return host
    }
    return undefined
  }

  /** The time that counts towards a bound. */
  private readClock(now: Millis): Millis {
    return Math.max(now, this.excludedUntil) - this.excludedTime
  }

  private report(host: VirtualHost, what: string, bound: Millis): void {
    this.context.report(host, `${what} after ${Math.round(bound)} ms`)
    this.nextPollAt = NEVER
  }
}

function isUniformLoss({ fault }: FaultStep): boolean {
  if (fault.kind !== 'link' || (fault.between ?? fault.from ?? fault.to) !== undefined) return false
  return Object.keys(fault.link).join() === 'loss'
}

function toDeathStep(step: FaultStep | undefined): DeathStep | undefined {
  if (step?.fault.kind !== 'crash' && step?.fault.kind !== 'outage') return undefined
  return { at: step.at, kind: step.fault.kind, nodes: step.fault.nodes }
}

/** The time that shared cores need to start all processes. */
function computeStartupTime({ nodes, cores = Infinity }: Scenario): Millis {
  return (nodes.length * AGENT_CPU_COSTS_US.start) / 1000 / cores
}
