/**
 * Collects the messages, disk writes and events of one step, so that requests to the voters and
 * replies to one agent can be batched.
 */
import type { Address, Effect, Ticket } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { LockEvent } from './lock-event.js'
import type { LockAnswer, LockAsk, LockBody } from './lock-message.js'

/**
 * How a message is sent: over the stream, as one datagram that may be lost, or as fragments.
 * Fragments are datagrams that are retransmitted until acknowledged, and suit latency-sensitive
 * messages.
 */
export type LetterWay = 'stream' | 'datagram' | 'fragments'

export interface Letter {
  readonly to: HostId
  readonly body: LockBody
  readonly via: LetterWay
  /** The configuration to name in the header, instead of the sender's own. */
  readonly since?: number
}

/** The sender of a request: an agent, its generation, and the transport to reply on. */
export interface Asker {
  readonly host: HostId
  readonly life: number
  readonly via: LetterWay
}

export interface Drained {
  /** Requests to broadcast to every voter. */
  readonly asks: readonly LockAsk[]
  readonly letters: readonly Letter[]
  readonly effects: readonly Effect<LockEvent>[]
}

export class LockOutbox {
  /** Requests to every voter; bounded by what one step produces. */
  private asks: LockAsk[] = []
  /** Messages to single nodes; bounded by what one step produces. */
  private letters: Letter[] = []
  /** Disk writes, datagrams and events; bounded by what one step produces. */
  private effects: Effect<LockEvent>[] = []
  private tickets: Ticket = 0

  ask(ask: LockAsk): void {
    this.asks.push(ask)
  }

  say(to: HostId, body: LockBody, via: LetterWay = 'stream'): void {
    this.letters.push({ to, body, via })
  }

  /**
   * Asks an agent which configuration it is in. Agents of every version answer a request from an
   * outdated configuration with `newer`, whatever the request is, and no configuration has epoch 0.
   */
  probeConfiguration(to: HostId): void {
    this.letters.push({ to, body: { kind: 'copy', after: '' }, via: 'stream', since: 0 })
  }

  /** Replies over the transport on which the request arrived. */
  answer({ host, life, via }: Asker, answers: readonly LockAnswer[]): void {
    if (answers.length > 0) this.say(host, { kind: 'answers', life, answers }, via)
  }

  send(to: Address, bytes: Uint8Array): void {
    this.effects.push({ kind: 'send', to, bytes })
  }

  /** @param bytes null deletes the key */
  persist(key: string, bytes: Uint8Array | null): Ticket {
    const ticket = ++this.tickets
    this.effects.push({ kind: 'persist', ticket, key, bytes })
    return ticket
  }

  event(event: LockEvent): void {
    this.effects.push({ kind: 'event', event })
  }

  get empty(): boolean {
    return this.asks.length + this.letters.length + this.effects.length === 0
  }

  drain(): Drained {
    const { asks, letters, effects } = this
    this.asks = []
    this.letters = []
    this.effects = []
    return { asks, letters, effects }
  }
}
