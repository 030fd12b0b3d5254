/**
 * Checks that a cluster becomes calm after its last fault: its nodes raise no false warning, and each
 * overload and local health score ends. It does not judge a run with lasting loss, slow links or
 * limited CPU time, which are true causes of those.
 */
import { NEVER, type Millis } from '../../src/base/machine.ts'
import type { NodeEvent } from '../../src/node/node.ts'
import { toMicros } from '../engine/clock.ts'
import type { VirtualHost } from '../engine/host.ts'
import { getFaultDuration, isPermanentFault } from '../engine/scenario.ts'
import { findLiveClusters, isConverged } from './agreement.ts'
import type { CheckContext } from './check-context.ts'
import type { Check, HostStep } from './check.ts'
import { RoundTrips } from './round-trips.ts'
import { findWorstLoss } from './time-bounds.ts'

/** The probes and heartbeats that a fault has disturbed have ended this long after it. */
const AFTERMATH_MS: Millis = 10_000
const POLL_INTERVAL_MS: Millis = 1000

export class CalmCheck implements Check {
  readonly name = 'calm'
  private readonly context: CheckContext
  private readonly hasLastingCause: boolean
  /** Bounded by the scenario. */
  private readonly hosts = new Set<VirtualHost>()
  private hasAgreed = false
  private nextPollAt: Millis

  constructor(context: CheckContext) {
    this.context = context
    const { links, cores, steps, nodes } = context.scenario
    this.hasLastingCause =
      cores !== undefined ||
      findWorstLoss(links) > 0 ||
      new RoundTrips(links).longest >= context.settings.initialProbeTimeout ||
      steps.some(({ fault }) => isPermanentFault(fault))
    // A death or an update is no reason for a warning about a running member.
    const ends = steps
      .filter(({ fault }) => !['crash', 'outage', 'publish'].includes(fault.kind))
      .map(({ at, fault }) => at + getFaultDuration(fault))
    const lastEnd = Math.max(...ends, ...nodes.map(({ startAt }) => startAt ?? 0))
    this.nextPollAt = this.hasLastingCause ? NEVER : lastEnd + AFTERMATH_MS
  }

  onStart({ host }: HostStep): void {
    this.hosts.add(host)
  }

  onStep({ now }: HostStep): void {
    if (now < this.nextPollAt) return
    this.hasAgreed = findLiveClusters([...this.hosts]).every(isConverged)
    this.nextPollAt = this.hasAgreed ? NEVER : now + POLL_INTERVAL_MS
  }

  onEvent(event: NodeEvent, host: VirtualHost): void {
    if (!this.hasAgreed) return
    if (event.kind === 'node.stalled') this.context.report(host, 'reports a pause without a cause')
    if (event.kind !== 'member.suspect' && event.kind !== 'member.down') return
    const { truth } = this.context
    const instance = truth.findInstance(event.member.tag)
    // A process whose disk has never stored its generation does not gossip.
    if (instance?.host.node?.running === true && truth.isAlive(instance))
      this.context.report(host, `blames ${event.member.name} with ${event.kind}, without a cause`)
  }

  isPending(hosts: readonly VirtualHost[], now: Millis): boolean {
    return this.listConditions(hosts, now).length > 0
  }

  onEnd(hosts: readonly VirtualHost[], now: Millis): void {
    for (const { host, what } of this.listConditions(hosts, now)) this.context.report(host, what)
  }

  /** Only acks improve local health, so a node without a running peer keeps its score. */
  private listConditions(
    hosts: readonly VirtualHost[],
    now: Millis,
  ): { host: VirtualHost; what: string }[] {
    if (this.hasLastingCause) return []
    return findLiveClusters(hosts).flatMap((cluster) =>
      cluster.flatMap(({ host }) => {
        const { overload = 0, health = 0 } = host.node?.view(host.clock.at(toMicros(now))) ?? {}
        if (overload > 0) return { host, what: 'still sees an overload' }
        return health > 0 && cluster.length > 1 ? { host, what: 'still distrusts itself' } : []
      }),
    )
  }
}
