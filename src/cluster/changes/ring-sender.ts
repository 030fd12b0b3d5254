/** Turns the messages of ring consensus into effects, and delivers those to this node itself. */
import type { Effect, Millis } from '../../base/machine.ts'
import type { HostId } from '../../gossip/identity.ts'
import type { RingMessageBody } from './wire/message.ts'
import type { RingConsensus } from './ring-consensus.ts'
import type { Peers } from './state/peers.ts'
import type { RingTask } from './state/ring-outbox.ts'

type SendTask = Extract<RingTask, { readonly kind: 'send' }>

export class RingSender {
  private readonly self: HostId
  private readonly consensus: RingConsensus
  private readonly peers: Peers
  /** Ring messages that this node has sent to itself. Bounded by what one step produces. */
  private loopbackMessages: RingMessageBody[] = []
  /** The last message encoded in this step, reused for further recipients. */
  private lastEncoded:
    | { readonly body: RingMessageBody; readonly bytes: Uint8Array | undefined }
    | undefined

  constructor(self: HostId, consensus: RingConsensus, peers: Peers) {
    this.self = self
    this.consensus = consensus
    this.peers = peers
  }

  /** Returns no effect if the message is for this node, or has no address, or is too large. */
  send({ to, body, fallbackAddress }: SendTask, now: Millis): Effect<never> | undefined {
    if (to === this.self) {
      this.loopbackMessages.push(body)
      return undefined
    }
    const address = this.peers.address(to) ?? fallbackAddress
    const bytes = address === '' ? undefined : this.encodeWithCache(body, now)
    return bytes === undefined ? undefined : { kind: 'stream', to: address, bytes }
  }

  /** Ends a batch of messages, and delivers those that this node has sent to itself. */
  flush(now: Millis): void {
    this.lastEncoded = undefined
    const loopback = this.loopbackMessages
    this.loopbackMessages = []
    const { header } = this.consensus
    for (const body of loopback) this.consensus.receive({ head: header, body }, '', now)
  }

  /** Encodes a message only once for many recipients, because a record may be large. */
  private encodeWithCache(body: RingMessageBody, now: Millis): Uint8Array | undefined {
    if (this.lastEncoded?.body !== body)
      this.lastEncoded = { body, bytes: this.consensus.encodeMessage(body, now) }
    return this.lastEncoded.bytes
  }
}
