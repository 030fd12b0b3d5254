/**
 * Checks that every warning is true: it names a host to which something has just happened. An overload
 * never has a cause in such a life. But pauses can coincide, so a small share of the time is tolerated.
 */
import type { Millis } from '../../../../src/base/machine.ts'
import { BROKEN_LINKS_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { decodeBrokenLinks } from '../../../../src/gossip/probes/broken-links.ts'
import { SELF } from '../../../../src/gossip/table/members.ts'
import { findMetadataEntry } from '../../../../src/gossip/wire/metadata-set.ts'
import type { Node, NodeEvent } from '../../../../src/node/node.ts'
import type { CheckContext } from '../../../checkers/check-context.ts'
import type { Check, HostStep } from '../../../checkers/check.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { PlannedCauses } from './causes.ts'

const POLL_INTERVAL_MS: Millis = 1000
/** A warning may outlast its cause by this long, since rumors of it still travel. */
const MAX_AFTERMATH_MS: Millis = 15_000
/** Of the time of all members. */
const MAX_OVERLOADED_SHARE = 0.02
/** `doctor` reports an overload of a minute. */
const MAX_OVERLOAD_MS: Millis = 60_000

export class TrueWarningsCheck implements Check {
  readonly name = 'warnings'
  private readonly context: CheckContext
  private readonly causes: PlannedCauses
  /** Bounded by the hosts, like the other maps. */
  private readonly hosts = new Map<string, VirtualHost>()
  private readonly healthScores = new Map<VirtualHost, number>()
  private readonly lastCalmAt = new Map<VirtualHost, Millis>()
  /** The sum over all members. */
  private overloadedFor: Millis = 0
  private nextPollAt: Millis = 0

  constructor(context: CheckContext, causes: PlannedCauses) {
    this.context = context
    this.causes = causes
  }

  onStart({ host, now }: HostStep): void {
    this.hosts.set(host.name, host)
    this.healthScores.set(host, 0)
    this.lastCalmAt.set(host, now)
  }

  onEvent(event: NodeEvent, host: VirtualHost, now: Millis): void {
    const blamed = this.findBlamed(event, host)
    if (event.kind === 'health.changed') this.healthScores.set(host, event.score)
    if (blamed !== undefined && !this.causes.wasSilent(blamed, now - MAX_AFTERMATH_MS, now))
      this.context.report(host, `blames ${blamed} with ${event.kind}, without a cause`)
  }

  onStep({ now }: HostStep): void {
    if (now < this.nextPollAt) return
    this.nextPollAt += POLL_INTERVAL_MS
    for (const host of this.hosts.values()) {
      if (host.node === undefined) continue
      this.checkBrokenLinks(host, host.node, now)
      this.checkOverload(host, host.node, now)
    }
  }

  /** Returns the name of the host that an event blames, if it is a warning. */
  private findBlamed(event: NodeEvent, host: VirtualHost): string | undefined {
    switch (event.kind) {
      case 'member.suspect':
      case 'member.down':
        return event.member.name
      case 'node.stalled':
        return host.name
      case 'health.changed':
        return event.score > (this.healthScores.get(host) ?? 0) ? host.name : undefined
      case 'seed.silent':
        return [...this.hosts.values()].find(({ address }) => address === event.address)?.name
      default:
        return undefined
    }
  }

  private checkBrokenLinks(host: VirtualHost, { table }: Node, now: Millis): void {
    const report = findMetadataEntry(table.metadata(SELF), BROKEN_LINKS_METADATA_KEY)?.value
    for (const instanceId of decodeBrokenLinks(report)) {
      const name = this.context.truth.findInstance(instanceId)?.host.name ?? ''
      const causes = this.causes.list(host.name, now - MAX_AFTERMATH_MS, now)
      if (!causes.some(({ nodes }) => nodes.includes(name)))
        this.context.report(host, `reports its link to ${name} as broken, without a cause`)
    }
  }

  private checkOverload(host: VirtualHost, node: Node, now: Millis): void {
    if (node.getOverload(now) === 0) return void this.lastCalmAt.set(host, now)
    const { nodes, faultPhase } = this.context.scenario
    this.overloadedFor += POLL_INTERVAL_MS
    if (this.overloadedFor > MAX_OVERLOADED_SHARE * nodes.length * faultPhase)
      this.context.report(host, 'and the others have seen an overload for too much of the time')
    else if (now - (this.lastCalmAt.get(host) ?? now) >= MAX_OVERLOAD_MS)
      this.context.report(host, 'has seen an overload for a minute')
  }
}
