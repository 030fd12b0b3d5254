/**
 * Decides when a simulated agent sets datagrams aside, and when it handles them. This follows
 * `src/agent/datagram-backlog.ts`, whose loop cannot wait for a simulated core.
 */
import { DATAGRAM_TURN_MS, DatagramStack, SLOW_DATAGRAM_MS } from '../../src/base/datagram-stack.js'
import { NEVER, type Millis } from '../../src/base/machine.js'

export class DatagramTurns<Datagram> {
  private readonly waiting = new DatagramStack<Datagram>()
  /** When the process began the datagram that it handles directly, if any. */
  private startedAt: Millis = NEVER
  private isTurnScheduled = false
  private turnEndsAt: Millis = NEVER

  /** Called whenever the process is ready for its next input. */
  endStep(now: Millis): void {
    this.isTurnScheduled ||= now - this.startedAt >= SLOW_DATAGRAM_MS
    this.startedAt = NEVER
  }

  /** @returns false if the datagram must be handled now */
  setAside(datagram: Datagram, now: Millis): boolean {
    if (this.isTurnScheduled) this.waiting.push(datagram, now)
    else this.startedAt = now
    return this.isTurnScheduled
  }

  /** Returns the next datagram of the turn that ends an iteration of the event loop. */
  takeInTurn(now: Millis): Datagram | undefined {
    this.turnEndsAt = Math.min(this.turnEndsAt, now + DATAGRAM_TURN_MS)
    const datagram = now < this.turnEndsAt ? this.waiting.takeNewest(now) : undefined
    if (datagram !== undefined) return datagram
    this.turnEndsAt = NEVER
    this.isTurnScheduled = !this.isEmpty
    return undefined
  }

  get isEmpty(): boolean {
    return this.waiting.isEmpty
  }
}
