/**
 * Counts what all nodes send while a metadata update spreads: from its publication until the last
 * node has it. It counts every message, because the simulator cannot look into those of an arbitrary
 * protocol, and because a request that brings no news is a cost too.
 */
import type { Millis } from '../../../src/base/machine.js'
import type { Sender } from './traffic.js'

export interface UpdateCost {
  /** Datagrams and stream frames, whether or not they arrive. */
  readonly messages: number
  /** Including headers. */
  readonly bytes: number
}

export class UpdateCostMeter {
  /** The cost of the updates that have finished spreading. */
  total: UpdateCost = { messages: 0, bytes: 0 }
  /** What each node had sent after its last message; bounded by the nodes of the world. */
  private readonly bytesBySender = new Map<Sender, number>()
  private readonly sent = { messages: 0, bytes: 0 }
  private lastSendAt: Millis = -Infinity
  /** What was sent before `lastSendAt`. A publisher may send before its update is registered. */
  private readonly sentEarlier = { messages: 0, bytes: 0 }
  /** Undefined while no update spreads. */
  private sentAtStart: UpdateCost | undefined

  /** @param sender its counter already includes the message */
  recordMessage(sender: Sender, now: Millis): void {
    const { sent, sentEarlier } = this
    if (now > this.lastSendAt) {
      sentEarlier.messages = sent.messages
      sentEarlier.bytes = sent.bytes
      this.lastSendAt = now
    }
    sent.messages++
    sent.bytes += sender.bytesSent - (this.bytesBySender.get(sender) ?? 0)
    this.bytesBySender.set(sender, sender.bytesSent)
  }

  /** Starts counting, with the messages of this instant. Overlapping updates share one count. */
  start(now: Millis): void {
    this.sentAtStart ??= { ...(now > this.lastSendAt ? this.sent : this.sentEarlier) }
  }

  stop(): void {
    const { sent, sentAtStart, total } = this
    if (sentAtStart === undefined) return
    this.total = {
      messages: total.messages + sent.messages - sentAtStart.messages,
      bytes: total.bytes + sent.bytes - sentAtStart.bytes,
    }
    this.sentAtStart = undefined
  }
}
