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
import { errorText } from '../../base/thrown.js'
import type { Agent } from '../running.js'
import { ChannelError, type ChannelTrouble } from './channel-error.js'
import type { ProgramChannel } from './channels.js'
import { jsonBytes, readJsonBytes } from './json-bytes.js'

/** The required subset of a socket.io namespace. */
interface Namespace {
  readonly name: string
}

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
  agent: Pick<Agent, 'channel' | 'hostId'>,
  options: SocketAdapterOptions = {},
): (namespace: Namespace) => Adapter {
  const server = new SocketServer(agent, options.channel ?? 'socket.io')
  // socket.io calls it with `new`.
  return function adapterOf(namespace) {
    return new AgentAdapter(namespace, server, options)
  }
}

/** Rate limit for warnings about undelivered messages. */
const WARNINGS = 60_000

/** These need no warning: an instance that is gone or unresponsive has lost its sockets too. */
const USUAL: ReadonlySet<ChannelTrouble> = new Set([
  'channel.absent',
  'channel.unsure',
  'channel.closed',
])

/** The channel shared by all namespaces of one socket.io server. */
class SocketServer {
  readonly hostId: string
  private readonly agent: Pick<Agent, 'channel'>
  private readonly name: string
  /** By namespace. Bounded by the server's namespaces. */
  private readonly adapters = new Map<string, AgentAdapter>()
  /**
   * Each peer server's current host ID, which an ephemeral agent can change. Bounded: one per live
   * instance.
   */
  private readonly hosts = new Map<string, string>()
  /** Open while at least one namespace exists. */
  private channel: ProgramChannel | undefined
  private warnedAt = -WARNINGS

  constructor(agent: Pick<Agent, 'channel' | 'hostId'>, name: string) {
    this.agent = agent
    this.hostId = agent.hostId
    this.name = name
  }

  add(adapter: AgentAdapter): void {
    this.adapters.set(adapter.namespace, adapter)
    this.channel ??= this.agent.channel(this.name, {
      answer: (bytes, from) => {
        const message = readJsonBytes(bytes)
        if (!isMessage(message)) throw new Error('not a socket.io adapter message')
        this.hosts.set(message.uid, from)
        this.adapters.get(message.nsp)?.onMessage(message)
      },
      joined: ({ hostId }) => {
        for (const each of this.adapters.values()) each.greet(hostId)
      },
      left: ({ hostId }) => {
        for (const [uid, at] of this.hosts) {
          if (at !== hostId) continue
          this.hosts.delete(uid)
          for (const each of this.adapters.values()) each.forget(uid)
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
    this.deliver(message, to).catch((error: unknown) => this.tell(error))
  }

  private async deliver(message: object, to: string | undefined): Promise<void> {
    if (this.channel === undefined) return
    const bytes = jsonBytes(message)
    if (to !== undefined) await this.channel.send(this.hosts.get(to) ?? to, bytes)
    else for (const { error } of await this.channel.sendAll(bytes)) this.tell(error)
  }

  private tell(error: unknown): void {
    if (error === undefined || (error instanceof ChannelError && USUAL.has(error.code))) return
    if (performance.now() - this.warnedAt < WARNINGS) return
    this.warnedAt = performance.now()
    const why = error instanceof ChannelError ? `${error.message} ${error.next}` : errorText(error)
    process.emitWarning(`socket.io: ${why}`, { type: 'MurmurationWarning' })
  }
}

/** A shallow check, because cluster members are trusted. */
function isMessage(read: unknown): read is ClusterMessage {
  return typeof read === 'object' && read !== null && 'nsp' in read && 'type' in read
}

class AgentAdapter extends ClusterAdapterWithHeartbeat {
  protected override readonly uid: string
  readonly namespace: string
  private readonly server: SocketServer

  constructor(namespace: Namespace, server: SocketServer, options: SocketAdapterOptions) {
    super(namespace, options)
    this.uid = server.hostId
    this.namespace = namespace.name
    this.server = server
    server.add(this)
    // socket.io up to 4.8.1 does not call `init`, which would discover peers and start the
    // heartbeats.
    this.publish({ type: MessageType.INITIAL_HEARTBEAT })
  }

  override close(): void {
    super.close()
    this.server.remove(this)
  }

  /** Asks a new instance whether it has this namespace. */
  greet(hostId: string): void {
    const greeting = { type: MessageType.INITIAL_HEARTBEAT, uid: this.uid, nsp: this.namespace }
    this.server.send(greeting, hostId)
  }

  /** Stops waiting for responses from an instance that is gone. */
  forget(uid: string): void {
    this.onMessage({ type: MessageType.ADAPTER_CLOSE, uid, nsp: this.namespace })
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    this.server.send(message)
    // No offset, because there is no message log for connection state recovery.
    return Promise.resolve('')
  }

  protected override doPublishResponse(to: string, response: ClusterResponse): Promise<void> {
    this.server.send(response, to)
    return Promise.resolve()
  }
}
