/**
 * Checks that the crash of a single member does not worsen the local health of the others, as long as the network works.
 * That is what the nacks of relays are for (Lifeguard, section IV-A).
 */
import type { Millis } from '../../src/base/machine.js'
import type { NodeEvent } from '../../src/cluster/node.js'
import { SELF, type ReadonlyMemberTable } from '../../src/gossip/table/members.js'
import { isPresent } from '../../src/gossip/precedence.js'
import { microsOf } from '../clock.js'
import type { VirtualHost } from '../host.js'
import { isForGood, spanOf } from '../scenario.js'
import type { Check } from './check.js'
import type { CheckContext } from './check-context.js'

/** After this time, a fault no longer affects local health. */
const QUIET: Millis = 40_000

/** With fewer live members there are not enough relays. */
const LEAST = 4

export class Trust implements Check {
  readonly name = 'trust'
  private readonly context: CheckContext
  private readonly whole: boolean
  /** The periods of node starts and of faults other than crashes; bounded by the steps. */
  private readonly disturbed: readonly (readonly [from: Millis, to: Millis])[]
  /** The last local health score of each host; bounded by the hosts. */
  private readonly scores = new Map<VirtualHost, number>()

  constructor(context: CheckContext) {
    this.context = context
    const { links, nodes, steps } = context.scenario
    this.whole = links.every(({ link }) => (link.loss ?? 0) === 0 && (link.late ?? 0) === 0)
    const starts = nodes.map(({ startAt }) => [startAt ?? 0, startAt ?? 0] as const)
    const others = steps
      .filter(({ fault }) => fault.kind !== 'crash' && fault.kind !== 'outage')
      .map(({ at, fault }) => [at, isForGood(fault) ? Infinity : at + spanOf(fault)] as const)
    this.disturbed = [...starts, ...others]
  }

  told(event: NodeEvent, host: VirtualHost, now: Millis): void {
    if (event.kind !== 'health.changed') return
    const before = this.scores.get(host) ?? 0
    this.scores.set(host, event.score)
    const table = host.node?.table
    if (event.score <= before || table === undefined) return
    if (!this.canBeHelped(table, host.clock.at(microsOf(now)))) return
    const isWhole =
      this.whole && !this.disturbed.some(([from, to]) => now >= from && now <= to + QUIET)
    if (isWhole || !this.context.excuses.allow('health while the network or others fail'))
      this.context.report(host, `distrusts itself: ${event.score}`)
  }

  /**
   * Whether at most one member in the table has exited, and enough others are alive to relay
   * probes. A member declared down in this step still counts, because the node probed it earlier.
   */
  private canBeHelped(table: ReadonlyMemberTable, now: Millis): boolean {
    let [there, missing] = [0, 0]
    for (let row = SELF; row < table.end; row++) {
      const counts = isPresent(table.state(row)) || table.since(row) === now
      if (!table.has(row) || !counts) continue
      const instance = this.context.truth.of(table.identity(row).tag)
      if (instance !== undefined && this.context.truth.lives(instance)) there++
      else missing++
    }
    return there >= LEAST && missing <= 1
  }
}
