/** Node metrics, the cluster's feature level, and a controller for rolling upgrades. */
import { NEVER, type Millis } from '../../../src/base/machine.ts'
import type { Metrics, UpgradeAction, ObservedNode } from '../given/metrics.ts'
import { Part, type Start, type NodeEvent } from '../given/node.ts'
import type { Rows } from './rows.ts'

// ANCHOR: monitor
export class Monitor extends Part {
  protected readonly rows: Rows
  private readonly program: number

  constructor({ program, now }: Start, rows: Rows) {
    super()
    this.rows = rows
    this.program = program
    // Version 1 predates the metadata key `speaks`, so it advertises nothing.
    if (program > 1) this.wakeAt = now
  }

  override due(_now: Millis): void {
    this.wakeAt = NEVER
    // 2. Publish this node's version under the key `speaks`.
  }

  override noticed(_event: NodeEvent): void {
    // 1. Track the events of the other modules: acked, read, failed, up, down, leads, stops.
    // 2. Record the version that each node advertises.
  }

  override command(): void {
    // 1. Respond to any command with the current metrics.
    const metrics: Metrics = {
      program: this.program,
      level: this.level,
      isWhole: false,
      moving: this.rows.ring.stage !== 'settled',
      leads: false,
      answered: 0,
      failed: 0,
    }
    this.tell({ kind: 'answer', text: JSON.stringify(metrics) })
  }

  /** The feature level. Other modules check it before they use a new message. */
  get level(): number {
    // 2. The lowest version among the members of the ring.
    return this.program
  }
}
// ANCHOR_END: monitor

// ANCHOR: order
/** Returns the next action of the upgrade to version 2, or undefined to wait. */
export function nextAction(_nodes: readonly ObservedNode[]): UpgradeAction | undefined {
  // 3. Wait while the cluster is unhealthy, or a node does not respond.
  // 4. Drain an old node, and replace it once its requests have ended.
  // 5. Upgrade the leader last.
  return undefined
}
// ANCHOR_END: order
