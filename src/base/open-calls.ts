/**
 * Tracks the requests and streams in flight on one RPC connection. Each request has its own
 * deadline, and its timeout never aborts another call. If a request times out and nothing at all
 * was received since it started, the connection may be dead. It is then retired: new requests use
 * another connection, and this one closes after its last call finishes.
 */
import { NEVER, type Millis } from './machine.js'
import type { RpcError } from './rpc.js'
import type { ServiceClock } from './timers.js'

export interface OpenCall {
  fail(error: RpcError): void
  /** When the call times out. Absent if it has no timeout. */
  readonly until?: Millis
  late?(): void
  /** The connection's receive counter when the call started. */
  before?: number
}

/** Callbacks to the object that manages the connection. */
export interface CallOwner {
  /** A counter that increases whenever data arrives on the connection. */
  received(): number
  /**
   * Called if a request timed out and nothing was received since it started. The owner should call
   * `retire`.
   */
  silent(): void
  /** Called when a retired connection has no calls left. */
  idle(): void
}

export class OpenCalls<Call extends OpenCall> {
  private readonly clock: Pick<ServiceClock, 'now' | 'after'>
  private readonly owner: CallOwner
  /** Calls by ID; bounded by the number of waiting callers. */
  private readonly calls = new Map<number, Call>()
  private isRetiring = false
  private disarm = (): void => undefined
  /** The deadline for which the timer is set. */
  private armedFor: Millis = NEVER

  constructor(clock: Pick<ServiceClock, 'now' | 'after'>, owner: CallOwner) {
    this.clock = clock
    this.owner = owner
  }

  get size(): number {
    return this.calls.size
  }

  begin(number: number, call: Call): void {
    call.before = this.owner.received()
    this.calls.set(number, call)
    this.arm(call.until ?? NEVER)
  }

  get(number: number): Call | undefined {
    return this.calls.get(number)
  }

  finish(number: number): void {
    this.calls.delete(number)
    if (this.isRetiring) this.retire()
  }

  /**
   * Marks the connection for closing once all calls in flight have finished. The owner must not
   * start new calls on it.
   */
  retire(): void {
    this.isRetiring = true
    if (this.calls.size === 0) this.owner.idle()
  }

  /** Fails every pending call. Used when the connection closes. */
  failAll(error: RpcError): void {
    const calls = [...this.calls.values()]
    this.calls.clear()
    this.disarm()
    for (const call of calls) call.fail(error)
  }

  /**
   * Sets a single timer for the earliest deadline. Almost all requests complete long before theirs,
   * so a timer per request would be wasteful.
   */
  private arm(until: Millis): void {
    if (until >= this.armedFor) return
    this.disarm()
    this.armedFor = until
    this.disarm = this.clock.after(until - this.clock.now(), () => this.look())
  }

  private look(): void {
    this.armedFor = NEVER
    const now = this.clock.now()
    let next = NEVER
    for (const [number, call] of [...this.calls]) {
      const { until = NEVER, before = 0 } = call
      if (until > now) next = Math.min(next, until)
      else {
        this.finish(number)
        call.late?.()
        if (this.owner.received() === before) this.owner.silent()
      }
    }
    this.arm(next)
  }
}
