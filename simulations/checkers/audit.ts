/**
 * Periodically audits each member table: every host ID has one entry, the counts are correct, the
 * queues are within their bounds, and the emitted events imply the same membership as the table.
 */
import type { Node, NodeEvent } from '../../src/node/node.ts'
import { SELF, type ReadonlyMemberTable } from '../../src/gossip/table/members.ts'
import { isPresent } from '../../src/gossip/precedence.ts'
import type { VirtualHost } from '../engine/host.ts'
import type { Check, HostStep } from './check.ts'
import type { CheckContext } from './check-context.ts'

/**
 * The interval between audits grows with the table, which keeps the amortized cost of a step
 * constant.
 */
const AUDIT_STEPS_PER_MEMBER = 4
const MIN_STEPS_BETWEEN_AUDITS = 32

interface HostAuditState {
  readonly startCount: number
  steps: number
  /**
   * Whether a host id is present according to the events since the start; bounded by the members.
   */
  readonly present: Map<string, boolean>
}

export class TableAuditCheck implements Check {
  readonly name = 'audit'
  private readonly context: CheckContext
  /** By host index; bounded by the hosts. */
  private readonly states: HostAuditState[] = []
  /**
   * Nodes whose tables are preloaded with each other, and so emit no join events; bounded by the
   * hosts.
   */
  private readonly preloaded: ReadonlySet<string>

  constructor(context: CheckContext) {
    this.context = context
    const { nodes, settled } = context.scenario
    const initialNodes = settled === true ? nodes.filter(({ startAt }) => startAt === 0) : []
    this.preloaded = new Set(initialNodes.map(({ name }) => name))
  }

  onEvent(event: NodeEvent, host: VirtualHost): void {
    const { present } = this.getState(host)
    switch (event.kind) {
      case 'member.up':
        present.set(event.member.hostId, true)
        return
      case 'member.down':
      case 'member.left':
      case 'member.removed':
        present.set(event.member.hostId, false)
        return
      default:
        return
    }
  }

  onStep({ host, node }: HostStep): void {
    const state = this.getState(host)
    if (
      ++state.steps < Math.max(MIN_STEPS_BETWEEN_AUDITS, node.table.size * AUDIT_STEPS_PER_MEMBER)
    )
      return
    state.steps = 0
    this.checkCounts(host, node)
    this.checkAgainstEvents(host, node.table, state.present)
    for (const { name, length, bound } of node.queues()) {
      if (length > bound) this.context.report(host, `${length} ${name}, at most ${bound}`)
    }
  }

  private getState(host: VirtualHost): HostAuditState {
    const existing = this.states[host.index]
    if (existing?.startCount === host.startCount) return existing
    const fresh = { startCount: host.startCount, steps: 0, present: new Map<string, boolean>() }
    this.states[host.index] = fresh
    return fresh
  }

  private checkCounts(host: VirtualHost, { table }: Node): void {
    const ids = new Set<string>()
    let size = 0
    let present = 0
    for (let index = SELF; index < table.end; index++) {
      if (!table.has(index)) continue
      const { hostId, name } = table.identity(index)
      if (ids.has(hostId)) this.context.report(host, `two entries for ${name}`)
      if (table.indexOfHost(hostId) !== index) this.context.report(host, `${name} is not found`)
      ids.add(hostId)
      size++
      if (isPresent(table.state(index))) present++
    }
    if (size === table.size && present === table.present) return
    this.context.report(
      host,
      `counts ${table.size} and ${table.present}, not ${size} and ${present}`,
    )
  }

  private checkAgainstEvents(
    host: VirtualHost,
    table: ReadonlyMemberTable,
    presentByEvents: ReadonlyMap<string, boolean>,
  ): void {
    const isPreloaded = host.startCount === 1 && this.preloaded.has(host.name)
    for (let index = SELF + 1; index < table.end; index++) {
      if (!table.has(index)) continue
      const { hostId, name } = table.identity(index)
      const isReportedPresent =
        presentByEvents.get(hostId) ?? (isPreloaded && this.preloaded.has(name))
      if (isPresent(table.state(index)) === isReportedPresent) continue
      const reported = isReportedPresent ? 'is there' : 'is not there'
      this.context.report(
        host,
        `reported that ${name} ${reported}, and holds it ${table.state(index)}`,
      )
    }
  }
}
