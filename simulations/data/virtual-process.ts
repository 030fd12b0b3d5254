/**
 * The process environment of a simulated data plane: a clock, timers and RPC. The data plane is
 * async code, so its calls into the node are deferred to the node's next step.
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
  /** The timers, which are discarded when the host crashes. */
  readonly schedule = new Schedule()
  /** The time of the current step. */
  now: Millis
  /**
   * Signals that async code can resume. The simulator then drains the microtask queue and calls
   * `flush`.
   */
  readonly stir: () => void
  /** Actions deferred until the next `flush`; bounded by what one step causes. */
  private wanted: ProcessAct[] = []

  /**
   * @param origin the first RPC ID. IDs must not be reused after a restart, because a response to
   *   the previous process may still arrive.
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

  /** Defers an action to the node's next step. */
  want(act: ProcessAct): void {
    this.wanted.push(act)
  }

  get isWanting(): boolean {
    return this.wanted.length > 0
  }

  /** Runs the deferred actions. */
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
