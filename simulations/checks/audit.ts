/**
 * Periodically audits each member table: every host ID has one entry, the counts are correct, the
 * queues are within their bounds, and the emitted events imply the same membership as the table.
 */
import type { Node, NodeEvent } from '../../src/cluster/node.js'
import { SELF, type ReadonlyMemberTable } from '../../src/gossip/table/members.js'
import { isPresent } from '../../src/gossip/precedence.js'
import type { VirtualHost } from '../host.js'
import type { Check, HostStep } from './check.js'
import type { CheckContext } from './check-context.js'

/**
 * The interval between audits grows with the table, which keeps the amortized cost of a step
 * constant.
 */
const STEPS_A_ROW = 4
const STEPS_MIN = 32

interface Watched {
  readonly life: number
  steps: number
  /** Whether a host id is present according to the events since the start; bounded by the members. */
  readonly present: Map<string, boolean>
}

export class Audit implements Check {
  readonly name = 'audit'
  private readonly context: CheckContext
  /** By host index; bounded by the hosts. */
  private readonly watched: Watched[] = []
  /**
   * Nodes whose tables are preloaded with each other, and so emit no join events; bounded by the
   * hosts.
   */
  private readonly settled: ReadonlySet<string>

  constructor(context: CheckContext) {
    this.context = context
    const { nodes, settled } = context.scenario
    const first = settled === true ? nodes.filter(({ startAt }) => startAt === 0) : []
    this.settled = new Set(first.map(({ name }) => name))
  }

  told(event: NodeEvent, host: VirtualHost): void {
    const { present } = this.of(host)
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

  stepped({ host, node }: HostStep): void {
    const watched = this.of(host)
    if (++watched.steps < Math.max(STEPS_MIN, node.table.size * STEPS_A_ROW)) return
    watched.steps = 0
    this.recount(host, node)
    this.compare(host, node.table, watched.present)
    for (const { name, length, bound } of node.queues()) {
      if (length > bound) this.context.report(host, `${length} ${name}, at most ${bound}`)
    }
  }

  private of(host: VirtualHost): Watched {
    const held = this.watched[host.index]
    if (held?.life === host.life) return held
    const fresh = { life: host.life, steps: 0, present: new Map<string, boolean>() }
    this.watched[host.index] = fresh
    return fresh
  }

  private recount(host: VirtualHost, { table }: Node): void {
    const ids = new Set<string>()
    let [size, present] = [0, 0]
    for (let row = SELF; row < table.end; row++) {
      if (!table.has(row)) continue
      const { hostId, name } = table.identity(row)
      if (ids.has(hostId)) this.context.report(host, `two rows of ${name}`)
      if (table.rowOfHost(hostId) !== row) this.context.report(host, `${name} is not found`)
      ids.add(hostId)
      size++
      if (isPresent(table.state(row))) present++
    }
    if (size === table.size && present === table.present) return
    this.context.report(
      host,
      `counts ${table.size} and ${table.present}, not ${size} and ${present}`,
    )
  }

  private compare(
    host: VirtualHost,
    table: ReadonlyMemberTable,
    told: ReadonlyMap<string, boolean>,
  ): void {
    const settled = host.life === 1 && this.settled.has(host.name)
    for (let row = SELF + 1; row < table.end; row++) {
      if (!table.has(row)) continue
      const { hostId, name } = table.identity(row)
      const there = told.get(hostId) ?? (settled && this.settled.has(name))
      if (isPresent(table.state(row)) === there) continue
      const said = there ? 'is there' : 'is not there'
      this.context.report(host, `reported that ${name} ${said}, and holds it ${table.state(row)}`)
    }
  }
}
