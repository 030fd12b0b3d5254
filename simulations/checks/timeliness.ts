/**
 * Checks that joins, updates and a member's death are known everywhere within the bounds of
 * `time-bounds.ts`. It judges the calm part of a run, which begins when the nodes have agreed after
 * the last disturbance. Packet loss on all links may last throughout.
 */
import { NEVER, type Millis } from '../../src/base/machine.js'
import type { NodeEvent } from '../../src/cluster/node.js'
import type { InstanceId } from '../../src/gossip/identity.js'
import { isPresent } from '../../src/gossip/precedence.js'
import { NO_MEMBER, SELF, type ReadonlyMemberTable } from '../../src/gossip/table/members.js'
import type { FaultStep } from '../fault.js'
import type { VirtualHost } from '../host.js'
import { getFaultDuration, isPermanentFault, type Scenario } from '../scenario.js'
import { findLiveClusters, findLiveNodes, isConverged } from './agreement.js'
import type { CheckContext } from './check-context.js'
import type { Check, HostStep, MemberChange } from './check.js'
import {
  computeCrashBound,
  computeJoinBound,
  computeSilenceBound,
  computeSpreadBound,
  findWorstLoss,
  type Conditions,
} from './time-bounds.js'

const POLL_INTERVAL_MS: Millis = 250
/** After the nodes agree, they need this long to choose monitored peers and connect to them. */
const MONITORING_SETUP_MS: Millis = 3000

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
  /** The last step, if it ends one member. Several deaths are detected one after another. */
  private readonly deathStep: FaultStep | undefined
  private death: { readonly about: InstanceId; readonly since: Millis } | undefined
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
    this.deathStep = findLoneDeath(scenario)
    const disturbances = scenario.steps.filter(
      (step) => step !== this.deathStep && step.fault.kind !== 'publish' && !isUniformLoss(step),
    )
    this.hasFaults = disturbances.some(({ fault }) => fault.kind !== 'start')
    this.disturbedUntil = Math.max(
      scenario.cores === undefined ? 0 : NEVER,
      ...scenario.nodes.map(({ startAt }) => startAt ?? 0),
      ...disturbances.map(({ at, fault }) =>
        isPermanentFault(fault) ? NEVER : at + getFaultDuration(fault),
      ),
    )
    this.nextPollAt = this.disturbedUntil + POLL_INTERVAL_MS
    const addedLoss = scenario.steps.flatMap((step) =>
      isUniformLoss(step) && step.fault.kind === 'link' ? [step.fault] : [],
    )
    const loss = findWorstLoss(scenario.links) + findWorstLoss(addedLoss)
    this.conditions = { settings, size: scenario.nodes.length, loss }
  }

  onStart({ host }: HostStep): void {
    this.hosts.add(host)
  }

  onEvent(event: NodeEvent): void {
    if (event.kind === 'health.changed') this.healthScore = Math.max(this.healthScore, event.score)
  }

  onChange({ change: { before, after }, now }: MemberChange): void {
    if (after === null) return
    if (after.state === 'suspect' && now < (this.deathStep?.at ?? NEVER))
      this.suspected.add(after.identity.tag)
    if (before !== null && isPresent(before.state) === isPresent(after.state)) return
    const until = now + this.context.settings.syncDelay
    this.excludedTime += until - Math.max(now, this.excludedUntil)
    this.excludedUntil = until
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
    this.checkDeath(now)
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

  private checkDeath(now: Millis): void {
    const { deathStep, conditions, healthScore } = this
    if (deathStep === undefined || now < deathStep.at || !('nodes' in deathStep.fault)) return
    const [name = ''] = deathStep.fault.nodes
    const about = this.lastInstances.get(name)
    if (about === undefined) return
    this.death ??= { about, since: this.readClock(now) }
    const unaware = this.findHolder(about, () => true)
    const wasIrregular = this.hasFaults || this.suspected.has(about)
    // A lost segment can break a liveness connection, which is reopened only much later.
    const isProvable = deathStep.fault.kind === 'crash' && !wasIrregular && conditions.loss === 0
    const bound = isProvable
      ? computeCrashBound(conditions)
      : computeSilenceBound(conditions, { healthScore, wasIrregular })
    if (unaware !== undefined && this.readClock(now) - this.death.since > bound)
      this.report(unaware, `has not noticed the death of ${name}`, bound)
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

function findLoneDeath({ steps }: Scenario): FaultStep | undefined {
  const last = steps.toSorted((one, other) => one.at - other.at).at(-1)
  if (last?.fault.kind !== 'crash' && last?.fault.kind !== 'outage') return undefined
  return last.fault.nodes.length === 1 ? last : undefined
}
