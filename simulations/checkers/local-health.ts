/**
 * Checks that the deaths of other members do not worsen a node's local health, as long as the
 * network works. That is what the nacks of relays are for (Lifeguard, section IV-A). A node may
 * distrust itself only after a probe whose relays were all dead, or too distant to respond in time.
 */
import type { Address, Millis } from '../../src/base/machine.ts'
import type { NodeEvent } from '../../src/node/node.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { SentMessage } from '../engine/network.ts'
import { isPermanentFault, getFaultDuration } from '../engine/scenario.ts'
import type { Check, HostStep } from './check.ts'
import type { CheckContext } from './check-context.ts'
import { RoundTrips } from './round-trips.ts'
import { findWorstLoss } from './time-bounds.ts'

/** After this time, a fault no longer affects local health. */
const HEALTH_RECOVERY_MS: Millis = 40_000

/** The fraction of `indirectProbeTimeout` that a relay leaves for the request and its nack to travel. */
const NACK_TRANSIT_FRACTION = 0.3

interface IndirectProbe {
  readonly seq: number
  readonly sentAt: Millis
  readonly relays: Address[]
}

export class LocalHealthCheck implements Check {
  readonly name = 'trust'
  private readonly context: CheckContext
  private readonly roundTrips: RoundTrips
  private readonly hasReliableLinks: boolean
  /** The periods of node starts and of faults other than deaths; bounded by the steps. */
  private readonly faultPeriods: readonly (readonly [from: Millis, to: Millis])[]
  private readonly firstDeathAt: Millis
  /** An indirect probe has ended after this time. */
  private readonly probeDuration: Millis
  /** The last local health score of each host; bounded by the hosts. */
  private readonly scores = new Map<VirtualHost, number>()
  /** Bounded by the addresses of the run. */
  private readonly hostsByAddress = new Map<Address, VirtualHost>()
  /** The recent indirect probes of each host; bounded by `probeDuration`. */
  private readonly probes = new Map<VirtualHost, IndirectProbe[]>()

  constructor(context: CheckContext) {
    this.context = context
    const { settings } = context
    const { links, nodes, steps } = context.scenario
    this.roundTrips = new RoundTrips(links)
    this.hasReliableLinks = findWorstLoss(links) === 0
    const deaths = steps.filter(({ fault }) => fault.kind === 'crash' || fault.kind === 'outage')
    const starts = nodes.map(({ startAt }) => [startAt ?? 0, startAt ?? 0] as const)
    const faults = steps
      .filter((step) => !deaths.includes(step))
      .map(
        ({ at, fault }) =>
          [at, isPermanentFault(fault) ? Infinity : at + getFaultDuration(fault)] as const,
      )
    this.faultPeriods = [...starts, ...faults]
    this.firstDeathAt = Math.min(...deaths.map(({ at }) => at))
    this.probeDuration = settings.indirectProbeTimeout + settings.slowMemberTimeout
  }

  onStart({ host, node }: HostStep): void {
    this.hostsByAddress.set(node.table.identity(SELF).address, host)
  }

  /** Decoding is costly, so it begins only with the probes that the first death can make fail. */
  onSend({ from, to, bytes, via, at }: SentMessage): void {
    if (!this.hasReliableLinks || via === 'stream') return
    if (at < this.firstDeathAt - this.probeDuration) return
    const message = decodeGossipMessage(bytes, bytes.length)
    if ('kind' in message || message.body.kind !== 'ping-req') return
    const { seq } = message.body
    const probes = this.listRecentProbes(from, at)
    const probe = probes.find((each) => each.seq === seq)
    if (probe === undefined) this.probes.set(from, [...probes, { seq, sentAt: at, relays: [to] }])
    else probe.relays.push(to)
  }

  onEvent(event: NodeEvent, host: VirtualHost, now: Millis): void {
    if (event.kind !== 'health.changed') return
    const before = this.scores.get(host) ?? 0
    this.scores.set(host, event.score)
    if (event.score <= before || this.takeFutileProbe(host, now) || this.isOutOfReach(host)) return
    const isUndisturbed =
      this.hasReliableLinks &&
      !this.faultPeriods.some(([from, to]) => now >= from && now <= to + HEALTH_RECOVERY_MS)
    if (
      isUndisturbed ||
      !this.context.exemptions.allow(
        'local health worsens during faults of the network or of other nodes',
      )
    )
      this.context.report(host, `distrusts itself: ${event.score}`)
  }

  /** Finds a recent probe to which no relay could respond in time. Each explains one worsening. */
  private takeFutileProbe(host: VirtualHost, now: Millis): boolean {
    const probes = this.listRecentProbes(host, now)
    const position = probes.findIndex(
      ({ relays }) => !relays.some((relay) => this.canNackInTime(relay, host)),
    )
    if (position >= 0) this.probes.set(host, probes.toSpliced(position, 1))
    return position >= 0
  }

  private isOutOfReach(host: VirtualHost): boolean {
    return ![...this.hostsByAddress.keys()].some((relay) => this.canNackInTime(relay, host))
  }

  private canNackInTime(address: Address, requester: VirtualHost): boolean {
    const { nacks, indirectProbes, indirectProbeTimeout } = this.context.settings
    const relay = this.hostsByAddress.get(address)
    if (!nacks || indirectProbes === 0) return false
    if (relay === requester || relay?.node?.running !== true) return false
    const roundTrip = this.roundTrips.findLongestBetween(requester, relay)
    return roundTrip < NACK_TRANSIT_FRACTION * indirectProbeTimeout
  }

  private listRecentProbes(host: VirtualHost, now: Millis): IndirectProbe[] {
    return this.probes.get(host)?.filter(({ sentAt }) => now - sentAt <= this.probeDuration) ?? []
  }
}
