/**
 * Holds lock messages that arrive just before this node can handle them: it has not applied the
 * ring record that changes the voters yet, or is still fetching its registers. Without this, every
 * change of voters would pause the locks until the senders' retry timers fire.
 *
 * Holding a message is safe, because the protocol tolerates any delay and any duplicate.
 */
import type { Millis } from '../base/machine.ts'
import type { LockMessage } from './lock-message.ts'
import type { LockTransport } from './lock-outbox.ts'

export interface EarlyMessage {
  readonly message: LockMessage
  readonly via: LockTransport
  /** The encoded size. */
  readonly bytes: number
  readonly receivedAt: Millis
}

/** By then the sender has retried, so an older message would only cause work. */
const MAX_AGE_MS: Millis = 500
const MAX_BYTES = 256 * 1024

export class EarlyMessages {
  /** In order of arrival; bounded by `MAX_BYTES`. */
  private held: EarlyMessage[] = []
  private heldBytes = 0

  /** Holds a message, and drops the oldest ones if there is no room. */
  add(early: EarlyMessage): void {
    this.held.push(early)
    this.heldBytes += early.bytes
    while (this.heldBytes > MAX_BYTES) this.heldBytes -= this.held.shift()?.bytes ?? 0
  }

  /** Removes all messages, and returns those that are still recent. */
  takeRecent(now: Millis): EarlyMessage[] {
    const recent = this.held.filter(({ receivedAt }) => now - receivedAt < MAX_AGE_MS)
    this.held = []
    this.heldBytes = 0
    return recent
  }
}
