/**
 * An adapter for socket.io: rooms, broadcasts, `fetchSockets`, `serverSideEmit` and the rest reach the sockets at all copies
 * of a program, without Redis. socket.io-adapter has the protocol; here its messages are sent, and the failure detector of
 * the agents tells it which copies are gone. A server is named by the first host id of its agent.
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

/** What is needed of a namespace of socket.io. */
interface Namespace {
  readonly name: string
}

export interface SocketAdapterOptions extends ClusterAdapterOptions {
  /** The name of the channel; each socket.io server of a program needs one of its own. */
  readonly channel?: string
}

/**
 * For the option `adapter` of a socket.io server.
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

/** Between two warnings of messages that were not taken: there may be many. */
const WARNINGS = 60_000

/** A copy that is gone, or went silent, has lost its sockets too. Anything else is worth a word. */
const USUAL: ReadonlySet<ChannelTrouble> = new Set([
  'channel.absent',
  'channel.unsure',
  'channel.closed',
])

/** What the namespaces of a socket.io server share. */
class SocketServer {
  readonly hostId: string
  private readonly agent: Pick<Agent, 'channel'>
  private readonly name: string
  /** By namespace; bounded by those of the server. */
  private readonly adapters = new Map<string, AgentAdapter>()
  /**
   * Where each other server is now: an agent that keeps nothing may go on under another host id. At most one for each copy
   * that is there.
   */
  private readonly hosts = new Map<string, string>()
  /** Open while there are namespaces. */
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
    // `io.adapter` puts another in its place without closing it.
    if (this.adapters.get(adapter.namespace) === adapter) this.adapters.delete(adapter.namespace)
    if (this.adapters.size > 0) return
    this.channel?.close()
    this.channel = undefined
  }

  /** Sends to one copy, or to all. Nobody waits for the answers: a copy that stands still would delay the others. */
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

/** Members of the cluster are trusted with the rest. */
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
    // Up to 4.8.1 socket.io does not call `init`, which asks for the others and begins the heartbeats.
    this.publish({ type: MessageType.INITIAL_HEARTBEAT })
  }

  override close(): void {
    super.close()
    this.server.remove(this)
  }

  /** Asks a copy that has come whether it has this namespace. */
  greet(hostId: string): void {
    const greeting = { type: MessageType.INITIAL_HEARTBEAT, uid: this.uid, nsp: this.namespace }
    this.server.send(greeting, hostId)
  }

  /** Waits no longer for answers of a copy that is gone. */
  forget(uid: string): void {
    this.onMessage({ type: MessageType.ADAPTER_CLOSE, uid, nsp: this.namespace })
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    this.server.send(message)
    // The place of a message in a log, from which sockets could catch up: none is kept.
    return Promise.resolve('')
  }

  protected override doPublishResponse(to: string, response: ClusterResponse): Promise<void> {
    this.server.send(response, to)
    return Promise.resolve()
  }
}
