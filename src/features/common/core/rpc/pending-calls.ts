/**
 * Tracks the requests and streams in flight on one RPC connection. Each request has its own
 * deadline, and its timeout never aborts another call. If a request times out and nothing at all
 * was received since it started, the connection may be dead. It is then retired: new requests use
 * another connection, and this one closes after its last call finishes.
 */
import { InFlightMap } from '../../../../base/collections/in-flight-map.ts'
import { NEVER, type Millis } from '../../../../base/machine.ts'
import type { RpcError } from '../../../../base/rpc.ts'
import type { ServiceClock } from '../../../../base/timers.ts'

export interface PendingCall {
  fail(error: RpcError): void
  /** When the call times out. Absent if it has no timeout. */
  readonly deadline?: Millis
  onTimeout?(): void
  /** The connection's receive counter when the call started. */
  receivedAtStart?: number
}

/** Callbacks to the object that manages the connection. */
export interface ConnectionOwner {
  /** A counter that increases whenever data arrives on the connection. */
  receivedCount(): number
  /**
   * Called if a request timed out and nothing was received since it started. The owner should call
   * `retire`.
   */
  onUnresponsive(): void
  /** Called when a retired connection has no calls left. */
  onDrained(): void
}

export class PendingCalls<Call extends PendingCall> {
  private readonly clock: Pick<ServiceClock, 'now' | 'after'>
  private readonly owner: ConnectionOwner
  /** Calls by ID; bounded by the number of waiting callers. */
  private readonly calls = new InFlightMap<number, Call>()
  private isRetiring = false
  private cancelTimer = (): void => undefined
  /** The deadline for which the timer is set. */
  private timerDeadline: Millis = NEVER

  constructor(clock: Pick<ServiceClock, 'now' | 'after'>, owner: ConnectionOwner) {
    this.clock = clock
    this.owner = owner
  }

  get size(): number {
    return this.calls.size
  }

  add(callId: number, call: Call): void {
    call.receivedAtStart = this.owner.receivedCount()
    this.calls.set(callId, call)
    this.scheduleTimer(call.deadline ?? NEVER)
  }

  get(callId: number): Call | undefined {
    return this.calls.get(callId)
  }

  finish(callId: number): void {
    this.calls.delete(callId)
    if (this.isRetiring) this.retire()
  }

  /**
   * Marks the connection for closing once all calls in flight have finished. The owner must not
   * start new calls on it.
   */
  retire(): void {
    this.isRetiring = true
    if (this.calls.size === 0) this.owner.onDrained()
  }

  /** Fails every pending call. Used when the connection closes. */
  failAll(error: RpcError): void {
    const calls = this.calls.entries()
    for (const [callId] of calls) this.calls.delete(callId)
    this.cancelTimer()
    for (const [, call] of calls) call.fail(error)
  }

  /**
   * Sets a single timer for the earliest deadline. Almost all requests complete long before theirs,
   * so a timer per request would be wasteful.
   */
  private scheduleTimer(deadline: Millis): void {
    if (deadline >= this.timerDeadline) return
    this.cancelTimer()
    this.timerDeadline = deadline
    this.cancelTimer = this.clock.after(deadline - this.clock.now(), () => this.expireCalls())
  }

  private expireCalls(): void {
    this.timerDeadline = NEVER
    const now = this.clock.now()
    let next = NEVER
    for (const [callId, call] of this.calls.entries()) {
      const { deadline = NEVER, receivedAtStart = 0 } = call
      if (deadline > now) next = Math.min(next, deadline)
      else {
        this.finish(callId)
        call.onTimeout?.()
        if (this.owner.receivedCount() === receivedAtStart) this.owner.onUnresponsive()
      }
    }
    this.scheduleTimer(next)
  }
}
