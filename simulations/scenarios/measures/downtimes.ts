/** Records when the nodes of a run did not run. One that has left, or is draining, does not. */
import type { Millis } from '../../../src/base/machine.ts'

/** A restart is a downtime of no length. */
export interface Downtime {
  readonly name: string
  readonly from: Millis
  /** Null if the node never returned. */
  readonly to: Millis | null
  /** Whether the same process returned, and so still knew what it had learned. */
  readonly isSameProcess?: boolean
}

interface Host {
  readonly name: string
  readonly startCount: number
}

export class DowntimeLog {
  /** Bounded by the scenario. */
  private readonly ended: Downtime[] = []
  /** By name; bounded by the nodes of the world. */
  private readonly open = new Map<string, { readonly from: Millis; readonly startCount: number }>()

  /** A node that is down already stays so. */
  recordStop({ name, startCount }: Host, from: Millis): void {
    if (!this.open.has(name)) this.open.set(name, { from, startCount })
  }

  /** An agent's new process runs before it gossips, which waits for its disk. */
  recordStep(host: Host, now: Millis): void {
    const stop = this.open.size > 0 ? this.open.get(host.name) : undefined
    if (stop !== undefined && stop.from > 0 && stop.startCount !== host.startCount)
      this.recordStart(host, now)
  }

  recordStart({ name, startCount }: Host, to: Millis): void {
    const stop = this.open.get(name)
    if (stop === undefined) return
    this.open.delete(name)
    this.ended.push({ name, from: stop.from, to, isSameProcess: startCount === stop.startCount })
  }

  /** Those of each node are in order. */
  get downtimes(): Downtime[] {
    return [
      ...this.ended,
      ...Array.from(this.open, ([name, { from }]) => ({ name, from, to: null })),
    ]
  }
}
