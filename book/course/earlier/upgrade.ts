/** Node metrics, and a rolling upgrade that uses them while clients write. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.js'
import type { Metrics, UpgradeAction, ObservedNode } from '../given/metrics.js'
import { Part, type Start, type NodeEvent } from '../given/node.js'
import type { Rows } from './rows.js'

export class Monitor extends Part {
  protected readonly rows: Rows
  private readonly program: number
  private readonly down = new Set<Address>()
  /** The version that each node has published. */
  protected readonly speaks = new Map<Address, number>()
  private counts = { leads: false, answered: 0, failed: 0 }

  constructor({ program, now }: Start, rows: Rows) {
    super()
    this.rows = rows
    this.program = program
    // The old version does not know this command, and publishes nothing.
    if (program > 1) this.wakeAt = now
  }

  override due(now: Millis): void {
    this.wakeAt = NEVER
    this.pass('facts', ['publish', 'speaks', String(this.program)], now)
  }

  override noticed(event: NodeEvent): void {
    const { counts } = this
    if (event.kind === 'down') this.down.add(event.peer)
    if (event.kind === 'up') this.down.delete(event.peer)
    if (event.kind === 'leads' || event.kind === 'stops') counts.leads = event.kind === 'leads'
    if (event.kind === 'acked' || event.kind === 'read') counts.answered++
    if (event.kind === 'failed') counts.failed++
    if (event.kind === 'fact' && event.key === 'speaks')
      this.speaks.set(event.of, Number(event.value))
  }

  override command(): void {
    const { members, stage } = this.rows.ring
    const metrics: Metrics = {
      program: this.program,
      level: this.level,
      isWhole: !members.some(({ name }) => this.down.has(name)),
      moving: stage !== -1,
      ...this.counts,
    }
    this.tell({ kind: 'answer', text: JSON.stringify(metrics) })
  }

  /** Modules check this before they send a new message. A node that publishes nothing is old. */
  get level(): number {
    return Math.min(...this.rows.ring.members.map(({ name }) => this.speaks.get(name) ?? 1))
  }
}

/** A request times out after three seconds. */
const REQUEST_TIMEOUT = 3000

/** Returns the next step of the upgrade to version 2; undefined to wait. */
export function nextAction(nodes: readonly ObservedNode[]): UpgradeAction | undefined {
  const isWell = nodes.every(({ metrics }) => metrics?.isWhole === true && !metrics.moving)
  const isWorse = nodes.some(({ metrics }) => metrics?.program === 2 && metrics.failed > 0)
  if (!isWell || isWorse) return undefined
  const old = nodes.filter(({ metrics }) => metrics?.program === 1)
  const [next] = old.filter(({ drained }) => drained !== undefined)
  if (next !== undefined)
    return (next.drained ?? 0) < REQUEST_TIMEOUT ? undefined : { replace: next.name }
  // The leader is last, because each election makes the shard unavailable for some seconds.
  const first = old.find(({ metrics }) => metrics?.leads === false) ?? old[0]
  return first && { drain: first.name }
}
