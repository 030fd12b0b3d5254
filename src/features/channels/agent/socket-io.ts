/**
 * A socket.io adapter without Redis: rooms, broadcasts, `fetchSockets`, `serverSideEmit` and the
 * rest reach the sockets of all application instances. socket.io-adapter implements the protocol.
 * This module carries its messages over a channel, and reports instances that the failure detector
 * finds gone. A server's uid is its agent's initial host ID.
 */
import {
  type Adapter,
  ClusterAdapterWithHeartbeat,
  MessageType,
  type ClusterAdapterOptions,
  type ClusterMessage,
  type ClusterResponse,
} from 'socket.io-adapter'
import { errorMessage } from '../../../base/error-details.js'
import type { AgentCore } from '../../../agent/agent-interface.js'
import type { ChannelsFacade } from '../index.js'
import { ChannelError, type ChannelErrorCode } from './channel-error.js'
import type { ProgramChannel } from './channels.js'
import { encodeBinaryJson, decodeBinaryJson } from './binary-json.js'

/** The required subset of a socket.io namespace. */
interface Namespace {
  readonly name: string
}

/** Options of `createAdapter`. */
export interface SocketAdapterOptions extends ClusterAdapterOptions {
  /** The channel name. Each socket.io server in an application needs its own. */
  readonly channel?: string
}

/**
 * Creates the value for the `adapter` option of a socket.io server.
 *
 * @example
 *   const io = new Server(httpServer, { adapter: createAdapter(agent) })
 */
export function createAdapter(
  agent: Pick<AgentCore & ChannelsFacade, 'channel' | 'hostId'>,
  options: SocketAdapterOptions = {},
): (namespace: Namespace) => Adapter {
  const hub = new AdapterHub(agent, options.channel ?? 'socket.io')
  // socket.io calls it with `new`.
  return function adapterOf(namespace) {
    return new AgentAdapter(namespace, hub, options)
  }
}

/** Rate limit for warnings about undelivered messages. */
const WARNING_INTERVAL_MS = 60_000

/** These need no warning: an instance that is gone or unresponsive has lost its sockets too. */
const EXPECTED_ERROR_CODES: ReadonlySet<ChannelErrorCode> = new Set([
  'channel.absent',
  'channel.unsure',
  'channel.closed',
])

/** The channel shared by all namespaces of one socket.io server. */
class AdapterHub {
  readonly hostId: string
  private readonly agent: Pick<ChannelsFacade, 'channel'>
  private readonly name: string
  /** By namespace. Bounded by the server's namespaces. */
  private readonly adapters = new Map<string, AgentAdapter>()
  /**
   * Each peer server's current host ID, which an ephemeral agent can change. Bounded: one per live
   * instance.
   */
  private readonly hostIdByUid = new Map<string, string>()
  /** Open while at least one namespace exists. */
  private channel: ProgramChannel | undefined
  private warnedAt = -WARNING_INTERVAL_MS

  constructor(agent: Pick<AgentCore & ChannelsFacade, 'channel' | 'hostId'>, name: string) {
    this.agent = agent
    this.hostId = agent.hostId
    this.name = name
  }

  add(adapter: AgentAdapter): void {
    this.adapters.set(adapter.namespace, adapter)
    this.channel ??= this.agent.channel(this.name, {
      answer: (bytes, from) => {
        const message = decodeBinaryJson(bytes)
        if (!isClusterMessage(message)) throw new Error('not a socket.io adapter message')
        this.hostIdByUid.set(message.uid, from)
        this.adapters.get(message.nsp)?.onMessage(message)
      },
      joined: ({ hostId }) => {
        for (const each of this.adapters.values()) each.sendInitialHeartbeat(hostId)
      },
      left: ({ hostId }) => {
        for (const [uid, at] of this.hostIdByUid) {
          if (at !== hostId) continue
          this.hostIdByUid.delete(uid)
          for (const each of this.adapters.values()) each.handlePeerLeft(uid)
        }
      },
    })
  }

  remove(adapter: AgentAdapter): void {
    // `io.adapter` may have replaced this adapter without closing it.
    if (this.adapters.get(adapter.namespace) === adapter) this.adapters.delete(adapter.namespace)
    if (this.adapters.size > 0) return
    this.channel?.close()
    this.channel = undefined
  }

  /**
   * Sends to one instance or to all, without awaiting responses, so that a paused instance cannot
   * delay the others.
   */
  send(message: object, to?: string): void {
    this.deliver(message, to).catch((error: unknown) => this.warnOfError(error))
  }

  private async deliver(message: object, to: string | undefined): Promise<void> {
    if (this.channel === undefined) return
    const bytes = encodeBinaryJson(message)
    if (to !== undefined) await this.channel.send(this.hostIdByUid.get(to) ?? to, bytes)
    else for (const { error } of await this.channel.sendAll(bytes)) this.warnOfError(error)
  }

  private warnOfError(error: unknown): void {
    if (
      error === undefined ||
      (error instanceof ChannelError && EXPECTED_ERROR_CODES.has(error.code))
    )
      return
    if (performance.now() - this.warnedAt < WARNING_INTERVAL_MS) return
    this.warnedAt = performance.now()
    const why =
      error instanceof ChannelError ? `${error.message} ${error.next}` : errorMessage(error)
    process.emitWarning(`socket.io: ${why}`, { type: 'MurmurationWarning' })
  }
}

/** A shallow check, because cluster members are trusted. */
function isClusterMessage(value: unknown): value is ClusterMessage {
  return typeof value === 'object' && value !== null && 'nsp' in value && 'type' in value
}

class AgentAdapter extends ClusterAdapterWithHeartbeat {
  protected override readonly uid: string
  readonly namespace: string
  private readonly hub: AdapterHub

  constructor(namespace: Namespace, hub: AdapterHub, options: SocketAdapterOptions) {
    super(namespace, options)
    this.uid = hub.hostId
    this.namespace = namespace.name
    this.hub = hub
    hub.add(this)
    // socket.io up to 4.8.1 does not call `init`, which would discover peers and start the
    // heartbeats.
    this.publish({ type: MessageType.INITIAL_HEARTBEAT })
  }

  override close(): void {
    super.close()
    this.hub.remove(this)
  }

  /** Asks a new instance whether it has this namespace. */
  sendInitialHeartbeat(hostId: string): void {
    const greeting = { type: MessageType.INITIAL_HEARTBEAT, uid: this.uid, nsp: this.namespace }
    this.hub.send(greeting, hostId)
  }

  /** Stops waiting for responses from an instance that is gone. */
  handlePeerLeft(uid: string): void {
    this.onMessage({ type: MessageType.ADAPTER_CLOSE, uid, nsp: this.namespace })
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    this.hub.send(message)
    // No offset, because there is no message log for connection state recovery.
    return Promise.resolve('')
  }

  protected override doPublishResponse(to: string, response: ClusterResponse): Promise<void> {
    this.hub.send(response, to)
    return Promise.resolve()
  }
}
