/**
 * Carries the messages of all namespaces of one socket.io server over one channel.
 *
 * A namespace finds its peers by greeting each instance with INITIAL_HEARTBEAT. The response to a
 * request lists the greeted namespaces that exist at the recipient, so that the sender also learns
 * when an instance lacks one.
 */
import { MessageType, type ClusterMessage } from 'socket.io-adapter'
import * as v from 'valibot'
import type { AgentCore } from '../../../agent/agent-interface.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { ChannelsFacade } from '../index.ts'
import { decodeBinaryJson, encodeBinaryJson } from './binary-json.ts'
import { ChannelError, type ChannelErrorCode } from './channel-error.ts'
import type { ProgramChannel } from './channels.ts'
import { decodeBatch, InstanceOutbox, OutboxBudget, type DeliveryListener } from './outbox.ts'

/** The adapter of one namespace, as the hub sees it. */
export interface NamespaceAdapter {
  readonly namespace: string
  /** @param from the sender's current host ID */
  handleMessage(message: ClusterMessage, from: HostId): void
  handlePeerJoined(hostId: HostId): void
  handlePeerLeft(uid: string): void
}

const Receipt = v.object({ uid: v.string(), namespaces: v.array(v.string()) })

/** Rate limit for warnings about undelivered messages. */
const WARNING_INTERVAL_MS: Millis = 60_000

/** These need no warning: an instance that is gone or unresponsive has lost its sockets too. */
const EXPECTED_ERROR_CODES: ReadonlySet<ChannelErrorCode> = new Set([
  'channel.absent',
  'channel.unsure',
  'channel.closed',
])

export class AdapterHub {
  /** This server's ID in adapter messages: the initial host ID of its agent. */
  readonly uid: string
  private readonly agent: Pick<ChannelsFacade, 'channel'>
  private readonly channelName: string
  /** By namespace. Bounded by the server's namespaces. */
  private readonly adapters = new Map<string, NamespaceAdapter>()
  /** An ephemeral agent can change its host ID. Bounded: one entry per live instance. */
  private readonly hostIdByUid = new Map<string, HostId>()
  /**
   * Instances that have sent a message although gossip does not list them yet. socket.io already
   * expects their responses, so they must receive requests. Each stays until gossip lists it or a
   * message to it fails.
   */
  private readonly unlistedPeers = new Set<HostId>()
  /** Bounded: one per live instance. */
  private readonly outboxes = new Map<HostId, InstanceOutbox>()
  private readonly budget = new OutboxBudget()
  /** Open while at least one namespace exists. */
  private channel: ProgramChannel | undefined
  private warnedAt: Millis = -Infinity

  constructor(agent: Pick<AgentCore & ChannelsFacade, 'channel' | 'hostId'>, channelName: string) {
    this.agent = agent
    this.uid = agent.hostId
    this.channelName = channelName
  }

  /** The other instances that have the channel open. */
  get peers(): readonly HostId[] {
    const listed = this.channel?.others.map(({ hostId }) => hostId) ?? []
    return this.unlistedPeers.size === 0 ? listed : [...new Set([...listed, ...this.unlistedPeers])]
  }

  add(adapter: NamespaceAdapter): void {
    this.adapters.set(adapter.namespace, adapter)
    this.channel ??= this.agent.channel(this.channelName, {
      answer: (request, from) => this.handleRequest(request, from),
      joined: ({ hostId }) => {
        this.unlistedPeers.delete(hostId)
        for (const each of this.adapters.values()) each.handlePeerJoined(hostId)
      },
      left: ({ hostId }) => this.handlePeerLeft(hostId),
    })
  }

  /** After the last namespace, delivers the remaining messages and closes the channel. */
  async remove(adapter: NamespaceAdapter): Promise<void> {
    // `io.adapter` may have replaced this adapter without closing it.
    if (this.adapters.get(adapter.namespace) === adapter) this.adapters.delete(adapter.namespace)
    if (this.adapters.size > 0) return
    const outboxes = [...this.outboxes.values()]
    const drained = Promise.all(outboxes.map((outbox) => outbox.drain()))
    // Usually all messages are in flight now, and the next server can open the channel at once.
    if (outboxes.some(({ hasUnsentMessages }) => hasUnsentMessages)) await drained
    if (this.adapters.size === 0) {
      this.channel?.close()
      this.channel = undefined
      this.outboxes.clear()
      this.unlistedPeers.clear()
    }
    await drained
  }

  /** Each instance has its own queue, so that a paused one cannot delay the others. */
  sendToAll(message: object): void {
    this.send(message, this.peers)
  }

  sendToServer(uid: string, message: object): void {
    this.send(message, [this.hostIdByUid.get(uid) ?? uid])
  }

  /** @param onResult receives the instance's uid if it has confirmed that it has the namespace */
  greet(hostId: HostId, namespace: string, onResult: (uid: string | undefined) => void): void {
    const greeting = { type: MessageType.INITIAL_HEARTBEAT, uid: this.uid, nsp: namespace }
    this.send(greeting, [hostId], (response) => {
      const receipt = response && decodeBinaryJson(response)
      if (!v.is(Receipt, receipt)) return onResult(undefined)
      this.hostIdByUid.set(receipt.uid, hostId)
      onResult(receipt.namespaces.includes(namespace) ? receipt.uid : undefined)
    })
  }

  private send(
    message: object,
    recipients: readonly HostId[],
    onDelivery?: DeliveryListener,
  ): void {
    const { channel } = this
    if (channel === undefined || recipients.length === 0) return onDelivery?.(undefined)
    try {
      // Encoded now, because the caller may modify its arguments afterwards.
      const bytes = encodeBinaryJson(message)
      for (const hostId of recipients) this.openOutbox(channel, hostId).push(bytes, onDelivery)
    } catch (error) {
      this.warnOfError(error)
    }
  }

  private openOutbox(channel: ProgramChannel, hostId: HostId): InstanceOutbox {
    let outbox = this.outboxes.get(hostId)
    if (outbox === undefined) {
      outbox = new InstanceOutbox({
        budget: this.budget,
        send: (bytes) => channel.send(hostId, bytes),
        onError: (error) => {
          if (this.unlistedPeers.has(hostId)) this.handlePeerLeft(hostId)
          this.warnOfError(error)
        },
        onOverflow: (bytes) => this.warnOfOverflow(bytes),
      })
      this.outboxes.set(hostId, outbox)
    }
    return outbox
  }

  private handleRequest(request: Uint8Array, from: HostId): Uint8Array {
    if (!this.peers.includes(from)) this.unlistedPeers.add(from)
    const namespaces: string[] = []
    for (const message of decodeBatch(request)) {
      if (!isClusterMessage(message)) throw new Error('not a socket.io adapter message')
      this.hostIdByUid.set(message.uid, from)
      const adapter = this.adapters.get(message.nsp)
      if (adapter === undefined) continue
      if (message.type === MessageType.INITIAL_HEARTBEAT) namespaces.push(message.nsp)
      try {
        adapter.handleMessage(message, from)
      } catch (error) {
        // A listener of the application has thrown. The rest of the batch is still delivered.
        this.warnOfError(error)
      }
    }
    return encodeBinaryJson({ uid: this.uid, namespaces })
  }

  private handlePeerLeft(hostId: HostId): void {
    this.unlistedPeers.delete(hostId)
    this.outboxes.get(hostId)?.clear()
    this.outboxes.delete(hostId)
    for (const [uid, current] of this.hostIdByUid) {
      if (current !== hostId) continue
      this.hostIdByUid.delete(uid)
      for (const adapter of this.adapters.values()) adapter.handlePeerLeft(uid)
    }
  }

  private get isWarningDue(): boolean {
    return performance.now() - this.warnedAt >= WARNING_INTERVAL_MS
  }

  private warnOfOverflow(queuedBytes: number): void {
    // An error is too expensive to create for each of millions of dropped messages.
    if (!this.isWarningDue) return
    const message = `An instance has not yet accepted ${queuedBytes} bytes of messages.`
    this.warnOfError(new ChannelError('channel.busy', message))
  }

  private warnOfError(error: unknown): void {
    if (error instanceof ChannelError && EXPECTED_ERROR_CODES.has(error.code)) return
    if (!this.isWarningDue) return
    this.warnedAt = performance.now()
    warn(error instanceof ChannelError ? `${error.message} ${error.next}` : errorMessage(error))
  }
}

export function warn(text: string): void {
  process.emitWarning(`socket.io: ${text}`, { type: 'MurmurationWarning' })
}

/** A shallow check, because cluster members are trusted. */
function isClusterMessage(value: unknown): value is ClusterMessage {
  return typeof value === 'object' && value !== null && 'nsp' in value && 'type' in value
}
