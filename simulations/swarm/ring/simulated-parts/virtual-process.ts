/**
 * The process environment of a simulated agent: clocks, timers and RPC. What async code sends is
 * deferred to the node's next step.
 */
import type { AgentClock } from '../../../../src/agent/system/clock.ts'
import type { Address, Millis } from '../../../../src/base/machine.ts'
import { encodeDataFrame } from './frames.ts'
import { TimerQueue, type NodeEffects } from './timer-queue.ts'
import { VirtualRpc } from './virtual-rpc.ts'

export type StepAction = (step: NodeEffects, now: Millis) => void

export class VirtualProcess {
  readonly time: AgentClock
  readonly rpc: VirtualRpc
  /** The timers, which are discarded when the host crashes. */
  readonly timers = new TimerQueue()
  /** The wall clock's reading, less `now`. */
  wallOffset: Millis = 0
  /**
   * Signals that async code can resume. The simulator then drains the microtask queue and calls
   * `flush`.
   */
  readonly markRunnable: () => void
  private readonly readClock: () => Millis
  /** Actions deferred until the next `flush`; bounded by what one step causes. */
  private pending: StepAction[] = []

  /**
   * @param firstRpcId the first RPC ID. IDs must not be reused after a restart, because a response
   *   to the previous process may still arrive.
   */
  constructor(firstRpcId: number, readClock: () => Millis, markRunnable: () => void) {
    this.readClock = readClock
    this.markRunnable = markRunnable
    this.time = {
      now: readClock,
      wall: () => Math.floor(this.now + this.wallOffset),
      sleep: (delay, stop) =>
        new Promise<void>((resolve) => {
          const cancelTimer = this.after(delay, () => {
            unsubscribe?.()
            resolve()
          })
          const unsubscribe = stop?.onStop(() => {
            cancelTimer()
            this.after(0, resolve)
          })
        }),
      after: (delay, action) => this.after(delay, action),
    }
    this.rpc = new VirtualRpc(this.time, firstRpcId, (to, bytes) => this.send(to, bytes))
  }

  /** The reading of the host's monotonic clock. */
  get now(): Millis {
    return this.readClock()
  }

  /** Defers an action to the node's next step. */
  defer(action: StepAction): void {
    this.pending.push(action)
  }

  get hasPendingWork(): boolean {
    return this.pending.length > 0
  }

  /** Runs the deferred actions. */
  flush(step: NodeEffects, now: Millis): void {
    const { pending } = this
    this.pending = []
    for (const action of pending) action(step, now)
  }

  private after(delay: Millis, action: () => void): () => void {
    return this.timers.add(this.now + Math.max(0, delay), () => {
      action()
      this.markRunnable()
    })
  }

  private send(to: Address, bytes: Uint8Array): void {
    this.defer((step) => {
      step.push({ kind: 'stream', to, bytes: encodeDataFrame(bytes) })
    })
  }
}
