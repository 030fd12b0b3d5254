/** Node metrics, the cluster's feature level, and a controller for rolling upgrades. */
import { NEVER, type Address, type Millis } from '../../../src/base/machine.ts'
import type { Metrics, UpgradeAction, ObservedNode } from '../given/metrics.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import type { Rows } from './rows.ts'

// ANCHOR: monitor
export class Monitor extends Part {
  protected readonly rows: Rows
  private readonly program: number
  private readonly down = new Set<Address>()
  /** The version that each node advertises. */
  protected readonly versions = new Map<Address, number>()
  private counts = { leads: false, answered: 0, failed: 0 }

  constructor({ program, now }: Start, rows: Rows) {
    super()
    this.rows = rows
    this.program = program
    // Version 1 predates the metadata key `speaks`, so it advertises nothing.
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
      this.versions.set(event.of, Number(event.value))
  }

  override command(): void {
    const { members, stage } = this.rows.ring
    const metrics: Metrics = {
      program: this.program,
      level: this.level,
      isWhole: !members.some(({ name }) => this.down.has(name)),
      moving: stage !== 'settled',
      ...this.counts,
    }
    this.tell({ kind: 'answer', text: JSON.stringify(metrics) })
  }

  /** The feature level. A member that advertises no version counts as version 1. */
  get level(): number {
    return Math.min(...this.rows.ring.members.map(({ name }) => this.versions.get(name) ?? 1))
  }
}
// ANCHOR_END: monitor

// ANCHOR: order
/** Every request ends within three seconds. */
const DRAIN_MS = 3000

/** Returns the next action of the upgrade to version 2, or undefined to wait. */
export function nextAction(nodes: readonly ObservedNode[]): UpgradeAction | undefined {
  const isHealthy = nodes.every(({ metrics }) => metrics?.isWhole === true && !metrics.moving)
  const isCanaryFailing = nodes.some(({ metrics }) => metrics?.program === 2 && metrics.failed > 0)
  if (!isHealthy || isCanaryFailing) return undefined
  const old = nodes.filter(({ metrics }) => metrics?.program === 1)
  const [next] = old.filter(({ drained }) => drained !== undefined)
  if (next !== undefined) return (next.drained ?? 0) < DRAIN_MS ? undefined : { replace: next.name }
  // The leader goes last, because each election leaves the shard without one for seconds.
  const first = old.find(({ metrics }) => metrics?.leads === false) ?? old[0]
  return first && { drain: first.name }
}
// ANCHOR_END: order
