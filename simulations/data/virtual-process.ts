/**
 * What the process of a simulated agent gives the parts that keep rows: a clock with timers, and connections to other
 * nodes. These parts use promises. What they ask of the node while promises go on is done in its next step.
 */
import type { Address, Millis } from '../../src/base/machine.js'
import type { ServiceClock } from '../../src/base/timers.js'
import { frameBytes } from './frames.js'
import { Schedule, type NodeEffects } from './schedule.js'
import { VirtualRpc } from './virtual-rpc.js'

export type ProcessAct = (step: NodeEffects, now: Millis) => void

export class VirtualProcess {
  readonly time: ServiceClock
  readonly rpc: VirtualRpc
  /** The timers, which end when the host crashes. */
  readonly schedule = new Schedule()
  /** The time of the present step. */
  now: Millis
  /** Called when promises can go on. The caller then lets them, and calls `flush`. */
  readonly stir: () => void
  /** What promises have asked for, until the next `flush`; bounded by what one step causes. */
  private wanted: ProcessAct[] = []

  /**
   * @param origin questions are numbered from here on. No number may come again after a restart: an answer to the
   * former process may still arrive
   */
  constructor(origin: number, now: Millis, stir: () => void) {
    this.now = now
    this.stir = stir
    this.time = {
      now: () => this.now,
      sleep: (span, stop) =>
        new Promise<void>((resolve) => {
          const disarm = this.after(span, () => {
            forget?.()
            resolve()
          })
          const forget = stop?.onStop(() => {
            disarm()
            this.after(0, resolve)
          })
        }),
      after: (span, act) => this.after(span, act),
    }
    this.rpc = new VirtualRpc(this.time, origin, (to, bytes) => this.say(to, bytes))
  }

  /** Does something in the next step of the node. */
  want(act: ProcessAct): void {
    this.wanted.push(act)
  }

  get isWanting(): boolean {
    return this.wanted.length > 0
  }

  /** Does what promises have asked for. */
  flush(step: NodeEffects, now: Millis): void {
    const { wanted } = this
    this.wanted = []
    for (const act of wanted) act(step, now)
  }

  private after(span: Millis, act: () => void): () => void {
    return this.schedule.add(this.now + Math.max(0, span), () => {
      act()
      this.stir()
    })
  }

  private say(to: Address, bytes: Uint8Array): void {
    this.want((step) => {
      step.push({ kind: 'stream', to, bytes: frameBytes({ kind: 'rpc', id: 0, bytes }) })
    })
  }
}
