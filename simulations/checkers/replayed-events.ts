/**
 * Checks an agent as the handlers of `murmur on` see it: in the end, its events, replayed across all
 * its restarts, show the same members as up as its `status` does.
 */
import type { Millis } from '../../src/base/machine.ts'
import type { NodeEvent } from '../../src/node/node.ts'
import { createClusterStatus } from '../../src/reports/status.ts'
import type { HostId } from '../../src/gossip/identity.ts'
import { isExpectedBack } from '../../src/gossip/role.ts'
import { restoreGossipState } from '../../src/gossip/table/persisted-state.ts'
import { toMicros } from '../engine/clock.ts'
import type { VirtualHost } from '../engine/host.ts'
import { findLiveNodes } from './agreement.ts'
import type { Check, HostStep } from './check.ts'
import type { CheckContext } from './check-context.ts'

/** A healthy disk holds a new member this long after its event. */
const PERSIST_DELAY_MS: Millis = 100

interface ReportedMember {
  readonly name: string
  readonly since: Millis
  /** Why the agent may not remember the member. */
  exemption?: string
}

interface Difference {
  readonly host: VirtualHost
  readonly what: string
  readonly exemption?: string | undefined
}

export class ReplayedEventsCheck implements Check {
  readonly name = 'replayed events'
  private readonly context: CheckContext
  /** The members that each agent has last reported as up, by its host ID; bounded by the run. */
  private readonly reported = new Map<HostId, Map<HostId, ReportedMember>>()
  /** By host ID; bounded by the run. */
  private readonly lastStepAt = new Map<HostId, Millis>()
  private readonly hostsWithDiskFault: ReadonlySet<string>

  constructor(context: CheckContext) {
    this.context = context
    this.hostsWithDiskFault = new Set(
      context.scenario.steps.flatMap(({ fault }) =>
        fault.kind === 'disk' || fault.kind === 'slow disk' ? fault.nodes : [],
      ),
    )
  }

  onStart(step: HostStep): void {
    const { host } = step
    const isTableTooOld = this.isStoredTableTooOld(step)
    const endedAt = this.lastStepAt.get(host.hostId) ?? 0
    for (const member of this.getReported(host).values()) {
      if (host.hadStaleDisk || this.hostsWithDiskFault.has(host.name))
        member.exemption = 'a stale, slow or failing disk forgets a member that was reported up'
      else if (endedAt - member.since < PERSIST_DELAY_MS)
        member.exemption = 'an agent stops before it has stored a member that it reported up'
      else if (isTableTooOld)
        member.exemption = 'a stored table that has outlived tombstones cannot tell down from left'
    }
  }

  /** A clock that was set back hides the table's age. */
  private isStoredTableTooOld({ host, node, now }: HostStep): boolean {
    const stored = restoreGossipState(host.disk, host.cluster ?? this.context.cluster)
    if (stored.kind !== 'restored') return false
    const age = node.time(host.clock.at(toMicros(now))) - stored.restored.seen
    return age < 0 || age >= this.context.settings.minTombstoneAge
  }

  onStep({ host, now }: HostStep): void {
    this.lastStepAt.set(host.hostId, now)
  }

  onEvent(event: NodeEvent, host: VirtualHost, now: Millis): void {
    switch (event.kind) {
      case 'member.up':
        if (isExpectedBack(event.member))
          this.getReported(host).set(event.member.hostId, { name: event.member.name, since: now })
        break
      case 'member.down':
      case 'member.left':
      case 'member.removed':
        this.getReported(host).delete(event.member.hostId)
        break
      default:
    }
  }

  /** A restarted agent waits for its members before it reports them. */
  isPending(hosts: readonly VirtualHost[], now: Millis): boolean {
    return this.listDifferences(hosts, now).some(({ exemption }) => exemption === undefined)
  }

  onEnd(hosts: readonly VirtualHost[], now: Millis): void {
    for (const { host, what, exemption } of this.listDifferences(hosts, now))
      if (exemption === undefined || !this.context.exemptions.allow(exemption))
        this.context.report(host, what)
  }

  private listDifferences(hosts: readonly VirtualHost[], now: Millis): Difference[] {
    return findLiveNodes(hosts).flatMap(({ host }) => {
      if (host.isGossipOnly || host.node === undefined) return []
      const { nodes } = createClusterStatus(host.node.view(host.clock.at(toMicros(now))))
      const up = nodes.filter(({ liveness }) => liveness !== 'down')
      const reported = this.getReported(host)
      const unreported = up.filter(({ hostId }) => !reported.has(hostId))
      const outdated = [...reported].filter(([id]) => !up.some(({ hostId }) => hostId === id))
      return [
        ...unreported.map(({ name }) => ({ host, what: `shows ${name} as up without an event` })),
        ...outdated.map(([, { name, exemption }]) => {
          return { host, what: `last reported ${name} as up, but does not show it so`, exemption }
        }),
      ]
    })
  }

  private getReported({ hostId }: VirtualHost): Map<HostId, ReportedMember> {
    const members = this.reported.get(hostId) ?? new Map<HostId, ReportedMember>()
    this.reported.set(hostId, members)
    return members
  }
}
