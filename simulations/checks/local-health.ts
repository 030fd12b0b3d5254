/**
 * Checks that the crash of a single member does not worsen the local health of the others, as long
 * as the network works. That is what the nacks of relays are for (Lifeguard, section IV-A).
 */
import type { Millis } from '../../src/base/machine.js'
import type { NodeEvent } from '../../src/cluster/node.js'
import { SELF, type ReadonlyMemberTable } from '../../src/gossip/table/members.js'
import { isPresent } from '../../src/gossip/precedence.js'
import { toMicros } from '../clock.js'
import type { VirtualHost } from '../host.js'
import { isPermanentFault, getFaultDuration } from '../scenario.js'
import type { Check } from './check.js'
import type { CheckContext } from './check-context.js'

/** After this time, a fault no longer affects local health. */
const HEALTH_RECOVERY_MS: Millis = 40_000

/** With fewer live members there are not enough relays. */
const MIN_LIVE_MEMBERS = 4

export class LocalHealthCheck implements Check {
  readonly name = 'trust'
  private readonly context: CheckContext
  private readonly hasReliableLinks: boolean
  /** The periods of node starts and of faults other than crashes; bounded by the steps. */
  private readonly faultPeriods: readonly (readonly [from: Millis, to: Millis])[]
  /** The last local health score of each host; bounded by the hosts. */
  private readonly scores = new Map<VirtualHost, number>()

  constructor(context: CheckContext) {
    this.context = context
    const { cores, links, nodes, steps } = context.scenario
    this.hasReliableLinks = links.every(
      ({ link }) => (link.loss ?? 0) === 0 && (link.late ?? 0) === 0,
    )
    const starts = nodes.map(({ startAt }) => [startAt ?? 0, startAt ?? 0] as const)
    const faults = steps
      .filter(({ fault }) => fault.kind !== 'crash' && fault.kind !== 'outage')
      .map(
        ({ at, fault }) =>
          [at, isPermanentFault(fault) ? Infinity : at + getFaultDuration(fault)] as const,
      )
    this.faultPeriods = cores === undefined ? [...starts, ...faults] : [[0, Infinity]]
  }

  onEvent(event: NodeEvent, host: VirtualHost, now: Millis): void {
    if (event.kind !== 'health.changed') return
    const before = this.scores.get(host) ?? 0
    this.scores.set(host, event.score)
    const table = host.node?.table
    if (event.score <= before || table === undefined) return
    if (!this.hasEnoughRelays(table, host.clock.at(toMicros(now)))) return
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

  /**
   * Whether at most one member in the table has exited, and enough others are alive to relay
   * probes. A member declared down in this step still counts, because the node probed it earlier.
   */
  private hasEnoughRelays(table: ReadonlyMemberTable, now: Millis): boolean {
    let live = 0
    let missing = 0
    for (let index = SELF; index < table.end; index++) {
      const wasPresent = isPresent(table.state(index)) || table.since(index) === now
      if (!table.has(index) || !wasPresent) continue
      const instance = this.context.truth.findInstance(table.identity(index).tag)
      if (instance !== undefined && this.context.truth.isAlive(instance)) live++
      else missing++
    }
    return live >= MIN_LIVE_MEMBERS && missing <= 1
  }
}
