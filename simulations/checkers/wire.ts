/**
 * Checks that messages can be decoded, respect the size limit, and carry their sender's
 * incarnation. That incarnation compensates for a lost refutation.
 */
import { decodeGossipMessage } from '../../src/gossip/wire/codec.ts'
import { SELF } from '../../src/gossip/table/members.ts'
import {
  ENCRYPTION_OVERHEAD_BYTES,
  MAX_SENT_FRAME_BYTES,
} from '../../src/gossip/dissemination/message-sender.ts'
import type { SentMessage } from '../engine/network.ts'
import type { Check } from './check.ts'
import type { CheckContext } from './check-context.ts'

/**
 * Only one in this many messages is decoded, because decoding costs more than simulating the send.
 */
const DECODE_SAMPLE_INTERVAL = 16

export class WireCheck implements Check {
  readonly name = 'wire'
  private readonly context: CheckContext
  private sentCount = 0

  constructor(context: CheckContext) {
    this.context = context
  }

  onSend(sent: SentMessage): void {
    const { from, bytes, via } = sent
    const limit =
      via === 'stream'
        ? MAX_SENT_FRAME_BYTES
        : this.context.settings.maxDatagramBytes - ENCRYPTION_OVERHEAD_BYTES
    if (bytes.length > limit) this.context.report(from, `a ${via} of ${bytes.length} bytes`)
    if (this.sentCount++ % DECODE_SAMPLE_INTERVAL === 0) this.checkDecoded(sent, limit)
  }

  private checkDecoded({ from, bytes }: SentMessage, limit: number): void {
    const message = decodeGossipMessage(bytes, limit)
    if ('kind' in message) return this.context.report(from, `sends junk: ${message.reason}`)
    const table = from.node?.table
    if (message.sender !== table?.identity(SELF).tag) return
    const minIncarnation = this.context.truth.findInstance(message.sender)?.incarnation ?? 0
    const maxIncarnation = table.incarnation(SELF)
    if (message.incarnation >= minIncarnation && message.incarnation <= maxIncarnation) return
    const detail = `its own is ${maxIncarnation}`
    this.context.report(from, `sends incarnation ${message.incarnation}, ${detail}`)
  }
}
