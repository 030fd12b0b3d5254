/**
 * The datagrams that a process has read from its socket, but has had no time for. The agent
 * (`agent/datagram-backlog.ts`) and the simulator's event loop share this order and these limits.
 */
import type { Millis } from './machine.js'

/** A datagram normally takes well under a millisecond. After this long, others are probably waiting. */
export const SLOW_DATAGRAM_MS: Millis = 50
/** Below the time in which a probe fails. Shorter turns would batch fewer writes. */
export const DATAGRAM_TURN_MS: Millis = 400
/** Beyond this, the oldest is dropped. */
const MAX_WAITING = 1024
/** An older datagram is dropped, well before its timestamp could be taken for a wrong clock. */
const MAX_AGE_MS: Millis = 20_000

export class DatagramStack<Datagram> {
  /** Oldest first. */
  private waiting: { readonly datagram: Datagram; readonly receivedAt: Millis }[] = []

  push(datagram: Datagram, now: Millis): void {
    if (this.waiting.push({ datagram, receivedAt: now }) > MAX_WAITING) this.waiting.shift()
  }

  takeNewest(now: Millis): Datagram | undefined {
    const newest = this.waiting.pop()
    if (newest !== undefined && now - newest.receivedAt <= MAX_AGE_MS) return newest.datagram
    this.clear()
    return undefined
  }

  get isEmpty(): boolean {
    return this.waiting.length === 0
  }

  clear(): void {
    this.waiting = []
  }
}
