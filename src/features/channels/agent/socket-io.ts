/**
 * A socket.io adapter without Redis: rooms, broadcasts, `fetchSockets`, `serverSideEmit` and the
 * rest reach the sockets of all application instances. socket.io-adapter implements the protocol,
 * and `AdapterHub` carries its messages.
 */
import {
  Adapter,
  ClusterAdapterWithHeartbeat,
  MessageType,
  type BroadcastOptions,
  type ClusterAdapterOptions,
  type ClusterMessage,
  type ClusterResponse,
  type Room,
} from 'socket.io-adapter'
import type { AgentCore } from '../../../agent/agent-interface.ts'
import { deferred, within, type Deferred } from '../../../agent/system/deferred.ts'
import type { Millis } from '../../../base/machine.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { ChannelsFacade } from '../index.ts'
import { AdapterHub, warn, type NamespaceAdapter } from './socket-io-hub.ts'

/** The required subset of a socket.io namespace. */
interface Namespace {
  readonly name: string
}

/** Options of `createAdapter`. */
export interface SocketAdapterOptions extends ClusterAdapterOptions {
  /** The channel name. Each socket.io server in an application needs its own. */
  readonly channel?: string
}

/** How long a request waits for instances to answer a greeting. It is socket.io's usual timeout. */
const DISCOVERY_TIMEOUT_MS: Millis = 5000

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
  return function createNamespaceAdapter(namespace) {
    if (namespace.name === '/' && usesStateRecovery(namespace))
      warn('connectionStateRecovery has no effect, because this adapter stores no messages.')
    return new AgentAdapter(namespace, hub, options)
  }
}

function usesStateRecovery(
  namespace: Namespace & { server?: { _opts?: { connectionStateRecovery?: unknown } } },
): boolean {
  return Boolean(namespace.server?._opts?.connectionStateRecovery)
}

/**
 * The base class applies an operation to local sockets only after it has awaited the publication.
 * This one applies it during the call, like socket.io's default adapter, so that `emit` followed by
 * `leave` or `disconnect` still delivers.
 */
class AgentAdapter extends ClusterAdapterWithHeartbeat implements NamespaceAdapter {
  protected override readonly uid: string
  readonly namespace: string
  private readonly hub: AdapterHub
  /** The instances that have not answered a greeting yet. Bounded by the live instances. */
  private readonly pendingGreetings = new Map<HostId, Deferred<undefined>>()

  constructor(namespace: Namespace, hub: AdapterHub, options: SocketAdapterOptions) {
    super(namespace, options)
    this.uid = hub.uid
    this.namespace = namespace.name
    this.hub = hub
    hub.add(this)
    // socket.io up to 4.8.1 does not call `init`, which would discover peers and start the
    // heartbeats.
    this.publish({ type: MessageType.INITIAL_HEARTBEAT })
  }

  // socket.io awaits the result, as `Adapter` declares. Only the cluster base class returns void.
  // oxlint-disable-next-line typescript/no-misused-promises
  override close(): Promise<void> {
    super.close()
    return this.hub.remove(this)
  }

  override broadcast(packet: unknown, opts: BroadcastOptions): Promise<void> {
    if (opts.flags?.local !== true)
      this.publishOperation({
        type: MessageType.BROADCAST,
        data: { packet, opts: encodeOptions(opts) },
      })
    this.broadcastLocally(packet, opts)
    return Promise.resolve()
  }

  override addSockets(opts: BroadcastOptions, rooms: Room[]): Promise<void> {
    if (opts.flags?.local !== true)
      this.publishOperation({
        type: MessageType.SOCKETS_JOIN,
        data: { opts: encodeOptions(opts), rooms },
      })
    Adapter.prototype.addSockets.call(this, opts, rooms)
    return Promise.resolve()
  }

  override delSockets(opts: BroadcastOptions, rooms: Room[]): Promise<void> {
    if (opts.flags?.local !== true)
      this.publishOperation({
        type: MessageType.SOCKETS_LEAVE,
        data: { opts: encodeOptions(opts), rooms },
      })
    Adapter.prototype.delSockets.call(this, opts, rooms)
    return Promise.resolve()
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): Promise<void> {
    const data = { opts: encodeOptions(opts), close }
    if (opts.flags?.local !== true)
      this.publishOperation({ type: MessageType.DISCONNECT_SOCKETS, data })
    Adapter.prototype.disconnectSockets.call(this, opts, close)
    return Promise.resolve()
  }

  /** `emitWithAck` waits for as many servers as this returns. */
  override async serverCount(): Promise<number> {
    await this.waitForDiscovery()
    return super.serverCount()
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    // The base class would wait for `serverCount` even if only local sockets are wanted.
    if (opts.flags?.local === true) return Adapter.prototype.fetchSockets.call(this, opts)
    return super.fetchSockets(opts)
  }

  override async serverSideEmit(packet: unknown[]): Promise<unknown> {
    const wantsAcks = typeof packet.at(-1) === 'function'
    if (wantsAcks && this.pendingGreetings.size > 0) await this.waitForDiscovery()
    return super.serverSideEmit(packet)
  }

  handleMessage(message: ClusterMessage, from: HostId): void {
    this.endGreeting(from)
    if (message.type !== MessageType.BROADCAST || message.data.requestId !== undefined)
      return this.onMessage(message)
    // With connectionStateRecovery, the base class would append an offset to the event's arguments.
    this.markPeerAlive(message.uid)
    const { packet, opts } = message.data
    this.broadcastLocally(packet, {
      ...opts,
      rooms: new Set(opts.rooms),
      except: new Set(opts.except),
    })
  }

  /** Asks an instance whether it has this namespace. */
  handlePeerJoined(hostId: HostId): void {
    const greeting = this.pendingGreetings.get(hostId) ?? deferred()
    this.pendingGreetings.set(hostId, greeting)
    this.hub.greet(hostId, this.namespace, (uid) => {
      // A message from the instance, such as ADAPTER_CLOSE, may be newer than this response.
      if (this.pendingGreetings.get(hostId) !== greeting) return
      if (uid !== undefined) this.markPeerAlive(uid)
      this.endGreeting(hostId)
    })
  }

  /** Stops waiting for responses from an instance that is gone. */
  handlePeerLeft(uid: string): void {
    this.onMessage({ type: MessageType.ADAPTER_CLOSE, uid, nsp: this.namespace })
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    if (message.type !== MessageType.INITIAL_HEARTBEAT) this.hub.sendToAll(message)
    else for (const hostId of this.hub.peers) this.handlePeerJoined(hostId)
    // No offset, because there is no message log for connection state recovery.
    return Promise.resolve('')
  }

  protected override doPublishResponse(uid: string, response: ClusterResponse): Promise<void> {
    this.hub.sendToServer(uid, response)
    return Promise.resolve()
  }

  /**
   * Unlike `publish`, attaches no callback to a promise. The callbacks of a synchronous burst stay
   * on the heap until it ends, and the limit on queued messages does not count them.
   */
  private publishOperation(message: { type: MessageType; data: object }): void {
    this.hub.sendToAll({ ...message, uid: this.uid, nsp: this.namespace })
  }

  private broadcastLocally(packet: unknown, opts: BroadcastOptions): void {
    // Most rooms are on other instances, and encoding the packet would be wasted.
    if (opts.rooms.size > 0 && ![...opts.rooms].some((room) => this.rooms.has(room))) return
    Adapter.prototype.broadcast.call(this, packet, opts)
  }

  private markPeerAlive(uid: string): void {
    this.onMessage({ type: MessageType.HEARTBEAT, uid, nsp: this.namespace })
  }

  private endGreeting(hostId: HostId): void {
    this.pendingGreetings.get(hostId)?.resolve(undefined)
    this.pendingGreetings.delete(hostId)
  }

  /** Without this, the first request in a namespace would succeed with a partial result. */
  private async waitForDiscovery(): Promise<void> {
    const greetings = [...this.pendingGreetings.values()].map(({ promise }) => promise)
    if (greetings.length > 0) await within(Promise.all(greetings), DISCOVERY_TIMEOUT_MS)
  }
}

function encodeOptions({ rooms, except = new Set(), flags = {} }: BroadcastOptions) {
  return { rooms: [...rooms], except: [...except], flags }
}
