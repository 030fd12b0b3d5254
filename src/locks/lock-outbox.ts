/**
 * Collects the messages, disk writes and events of one step, so that requests to the voters and
 * replies to one agent can be batched.
 */
import type { Address, Effect, Ticket } from '../base/machine.ts'
import type { HostId } from '../gossip/identity.ts'
import type { LockEvent } from './lock-event.ts'
import type { LockReply, LockRequest, LockBody } from './lock-message.ts'

/**
 * How a message is sent: over the stream, as one datagram that may be lost, or as fragments.
 * Fragments are datagrams that are retransmitted until acknowledged, and suit latency-sensitive
 * messages.
 */
export type LockTransport = 'stream' | 'datagram' | 'fragments'

export interface LockEnvelope {
  readonly to: HostId
  readonly body: LockBody
  readonly via: LockTransport
  /** The configuration to name in the header, instead of the sender's own. */
  readonly configurationEpoch?: number
}

/** The sender of a request: an agent, its generation, and the transport to reply on. */
export interface Requester {
  readonly host: HostId
  readonly generation: number
  readonly via: LockTransport
}

export interface OutboxContents {
  /** Requests to broadcast to every voter. */
  readonly requests: readonly LockRequest[]
  readonly envelopes: readonly LockEnvelope[]
  readonly effects: readonly Effect<LockEvent>[]
}

export class LockOutbox {
  /** Requests to every voter; bounded by what one step produces. */
  private requests: LockRequest[] = []
  /** Messages to single nodes; bounded by what one step produces. */
  private envelopes: LockEnvelope[] = []
  /** Disk writes, datagrams and events; bounded by what one step produces. */
  private effects: Effect<LockEvent>[] = []
  private lastTicket: Ticket = 0

  broadcastRequest(request: LockRequest): void {
    this.requests.push(request)
  }

  sendMessage(to: HostId, body: LockBody, via: LockTransport = 'stream'): void {
    this.envelopes.push({ to, body, via })
  }

  /**
   * Asks an agent which configuration it is in. Agents of every version answer a request from an
   * outdated configuration with `newerConfiguration`, whatever the request is, and no configuration
   * has epoch 0.
   */
  probeConfiguration(to: HostId): void {
    this.envelopes.push({
      to,
      body: { kind: 'fetchRegisters', after: '' },
      via: 'stream',
      configurationEpoch: 0,
    })
  }

  /** Replies over the transport on which the request arrived. */
  sendReplies({ host, generation, via }: Requester, replies: readonly LockReply[]): void {
    if (replies.length > 0) this.sendMessage(host, { kind: 'replies', generation, replies }, via)
  }

  sendDatagram(to: Address, bytes: Uint8Array): void {
    this.effects.push({ kind: 'send', to, bytes })
  }

  /** @param bytes null deletes the key */
  persist(key: string, bytes: Uint8Array | null): Ticket {
    const ticket = ++this.lastTicket
    this.effects.push({ kind: 'persist', ticket, key, bytes })
    return ticket
  }

  event(event: LockEvent): void {
    this.effects.push({ kind: 'event', event })
  }

  get isEmpty(): boolean {
    return this.requests.length + this.envelopes.length + this.effects.length === 0
  }

  drain(): OutboxContents {
    const { requests, envelopes, effects } = this
    this.requests = []
    this.envelopes = []
    this.effects = []
    return { requests, envelopes, effects }
  }
}
