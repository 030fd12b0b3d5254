/**
 * The built-in transport of the data plane: frames over TCP, on the agent's port. Requests to a
 * peer share one connection per lane. Each stream has a connection to itself, so that requests do
 * not queue behind bulk data; the next stream may reuse it. If a connection breaks, its requests
 * fail, while a stream resumes on a new connection.
 *
 * A connection that is silent or stale is replaced, and its requests may still arrive. An ordered
 * lane therefore sends nothing more until the peer has read them.
 */
import type { Socket } from 'node:net'
import type { LinkObserver } from '../../../../base/link-observer.ts'
import type { Address, Millis } from '../../../../base/machine.ts'
import { RpcError } from '../../../../base/rpc.ts'
import type { CallOptions, StreamChunk, Rpc, Service } from '../../../../base/rpc.ts'
import { machineClock } from '../../../../agent/system/clock.ts'
import { ConnectionLimiter } from '../../../../agent/net/connection-limiter.ts'
import { STALE_SOCKET_EVENT } from '../../../../agent/net/transport-cipher.ts'
import { openResumableStream } from '../../core/rpc/resumable-stream.ts'
import { HeldRequests } from './held-requests.ts'
import { ServerConnection } from './rpc-server.ts'
import { ClientConnection } from './rpc-client.ts'
import type { RpcHandshake } from './rpc-handshake.ts'
import { RPC_MAGIC } from './rpc-handshake.ts'
import type { Traffic } from './rpc-socket.ts'
import { checkOptions, type OptionNames } from '../../../../base/settings/option-names.ts'

/**
 * Enough for two lanes to each node of a 1,000-node cluster. At the limit, opening a connection
 * closes an idle one.
 */
const MAX_REQUEST_CONNECTIONS = 2048
/**
 * A 1,000-node cluster needs two per node, plus some for streaming. At the limit, a new connection
 * evicts one that has not completed its handshake, or is rejected.
 */
export const MAX_INBOUND_RPC_CONNECTIONS = 4096
/** How long the connection of a finished stream is kept for the next stream to the same peer. */
const STREAM_CONNECTION_IDLE_MS: Millis = 5000

interface IdleConnection {
  readonly to: Address
  readonly cancelExpiry: () => void
}

/** Connection settings and limits of a `TcpRpc`. */
export interface RpcOptions {
  /**
   * Returns this node's identity. Called for each connection, because the node may have joined a
   * ring since the last one.
   */
  readonly introduce: () => RpcHandshake
  /** Starts connecting to a peer. */
  readonly dial: (to: Address) => Socket
  /** The maximum number of inbound connections. Defaults to `MAX_INBOUND_RPC_CONNECTIONS`. */
  readonly most?: number
  /**
   * Without it, a silent connection is replaced only when a request on it times out.
   * @internal
   */
  readonly links?: LinkObserver | undefined
}

const CALL_OPTIONS: OptionNames<CallOptions> = {
  timeout: true,
  lane: true,
  isOrdered: 'internal',
  bodyPrefix: 'internal',
}

/** An `Rpc` over TCP. */
export class TcpRpc implements Rpc {
  readonly traffic: Traffic = { bytesIn: 0, bytesOut: 0, junk: 0 }
  private readonly options: RpcOptions
  private service: Service | undefined
  /**
   * Outbound request connections by peer and lane, oldest first; at most `MAX_REQUEST_CONNECTIONS`.
   */
  private readonly requestConnections = new Map<string, ClientConnection>()
  /** By peer and lane, while a replaced connection is waited for; bounded by `clients`. */
  private readonly heldRequests = new Map<string, HeldRequests>()
  /** The connections of finished streams; bounded by the streams that were open at once. */
  private readonly idleStreamConnections = new Map<ClientConnection, IdleConnection>()
  /** Connections that are unresponsive or stale, and must not be reused. */
  private readonly outdatedConnections = new WeakSet<ClientConnection>()
  /** All outbound connections; bounded by `MAX_REQUEST_CONNECTIONS` plus the open streams. */
  private readonly clients = new Set<ClientConnection>()
  /**
   * Inbound connections. Each counts as idle, and so can be evicted, until its handshake completes.
   */
  private readonly servers: ConnectionLimiter<ServerConnection>
  private isClosed = false

  constructor(options: RpcOptions) {
    checkOptions(options, { introduce: true, dial: true, most: true, links: 'internal' })
    this.options = options
    this.servers = new ConnectionLimiter(options.most ?? MAX_INBOUND_RPC_CONNECTIONS, (server) =>
      server.destroy(),
    )
  }

  serve(service: Service): void {
    this.service = service
  }

  /**
   * Accepts a connection to the agent's port if its first byte marks it as a data-plane connection.
   * @returns whether it was accepted
   */
  claim(socket: Socket, first: Buffer): boolean {
    if (first[0] !== RPC_MAGIC[0]) return false
    this.accept(socket, first)
    return true
  }

  /**
   * Accepts an inbound connection.
   * @param first bytes that were already read from the socket
   */
  accept(socket: Socket, first?: Buffer): void {
    if (this.isClosed) {
      socket.destroy()
      return
    }
    const server = new ServerConnection(socket, {
      introduce: this.options.introduce,
      service: () => this.service,
      traffic: this.traffic,
      onHandshake: () => this.servers.setState(server, 'busy'),
      onClosed: () => this.servers.remove(server),
    })
    if (!this.servers.admit(server)) server.rejectOverLimit(this.connectionLimitMessage)
    else if (first !== undefined) server.receive(first)
  }

  async ask(
    to: Address,
    method: string,
    body: Uint8Array,
    options: CallOptions,
  ): Promise<Uint8Array> {
    checkOptions(options, CALL_OPTIONS)
    const { timeout, lane = '', isOrdered = false, bodyPrefix } = options
    const key = `${to} ${lane}`
    const held = isOrdered ? this.heldRequests.get(key) : undefined
    if (held !== undefined)
      return await held.add(timeout, (rest) =>
        this.ask(to, method, body, { ...options, timeout: rest }),
      )
    const client = this.getRequestConnection(to, key, isOrdered)
    return await client.request(method, body, timeout, bodyPrefix)
  }

  open(
    to: Address,
    method: string,
    body: Uint8Array,
    options: CallOptions,
  ): AsyncGenerator<StreamChunk, void, undefined> {
    checkOptions(options, CALL_OPTIONS)
    const { timeout } = options
    return openResumableStream(
      (from) => this.openStreamConnection(to, method, body, from, timeout),
      timeout,
      machineClock,
    )
  }

  close(): Promise<void> {
    this.isClosed = true
    for (const client of this.clients) client.close(createClosedError())
    this.servers.closeAll()
    return Promise.resolve()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Reads a stream over a dedicated connection. */
  private async *openStreamConnection(
    ...[to, ...request]: readonly [Address, string, Uint8Array, Uint8Array, Millis]
  ): AsyncGenerator<StreamChunk, void, undefined> {
    const client = this.takeIdleStreamConnection(to) ?? this.dial(to)
    let isFinished = false
    try {
      yield* client.open(...request)
      isFinished = true
    } finally {
      // Only closing the connection cancels an unfinished stream on the server.
      if (isFinished && this.clients.has(client)) this.keepForNextStream(to, client)
      else client.close(createClosedError())
    }
  }

  private keepForNextStream(to: Address, client: ClientConnection): void {
    const cancelExpiry = machineClock.after(STREAM_CONNECTION_IDLE_MS, () => {
      this.removeIdleStreamConnection(client)
      client.close(createClosedError())
    })
    this.idleStreamConnections.set(client, { to, cancelExpiry })
  }

  private takeIdleStreamConnection(to: Address): ClientConnection | undefined {
    for (const [client, idle] of this.idleStreamConnections) {
      if (idle.to !== to || this.outdatedConnections.has(client)) continue
      this.removeIdleStreamConnection(client)
      return client
    }
    return undefined
  }

  private removeIdleStreamConnection(client: ClientConnection): void {
    this.idleStreamConnections.get(client)?.cancelExpiry()
    this.idleStreamConnections.delete(client)
  }

  private get connectionLimitMessage(): string {
    return `this node has reached its limit of ${this.servers.size} incoming connections`
  }

  private getRequestConnection(to: Address, key: string, isOrdered: boolean): ClientConnection {
    const existing = this.requestConnections.get(key)
    if (existing !== undefined) return existing
    this.evictIdleIfFull()
    const client = this.dial(to, key, isOrdered)
    this.requestConnections.set(key, client)
    return client
  }

  /**
   * Connects to a node.
   * @param key the connection's key in the request pool; empty for a stream
   */
  private dial(to: Address, key = '', isOrdered = false): ClientConnection {
    if (this.isClosed) throw createClosedError()
    const { dial, introduce, links } = this.options
    const socket = dial(to)
    // New requests get a new connection. In-flight requests finish on the old one, each under its
    // own deadline.
    const replace = (): void => {
      this.outdatedConnections.add(client)
      if (!this.removeFromPool(key, client)) return
      if (isOrdered && !client.isIdle) void this.holdRequests(key, client)
      client.closeWhenIdle()
    }
    const client = new ClientConnection(socket, introduce(), this.traffic, {
      onUnresponsive: replace,
      onClosed: () => {
        this.clients.delete(client)
        this.removeIdleStreamConnection(client)
        this.removeFromPool(key, client)
      },
    })
    this.clients.add(client)
    if (links !== undefined) {
      client.watchForStalls(links, to)
      socket.once('error', () => links.reportFailure(to))
    }
    // Emitted when the connection's encryption keys are outdated, or the peer has a new instance.
    socket.once(STALE_SOCKET_EVENT, replace)
    return client
  }

  private async holdRequests(key: string, replaced: ClientConnection): Promise<void> {
    const held = new HeldRequests()
    this.heldRequests.set(key, held)
    await replaced.waitUntilRead()
    this.heldRequests.delete(key)
    held.release()
  }

  /**
   * Stops new requests from using a connection.
   * @returns whether it was in the request pool
   */
  private removeFromPool(key: string, client: ClientConnection): boolean {
    return this.requestConnections.get(key) === client && this.requestConnections.delete(key)
  }

  private evictIdleIfFull(): void {
    if (this.requestConnections.size < MAX_REQUEST_CONNECTIONS) return
    for (const [key, client] of this.requestConnections) {
      if (!client.isIdle) continue
      this.requestConnections.delete(key)
      client.close(createClosedError())
      return
    }
  }
}

function createClosedError(): RpcError {
  return new RpcError('closed', 'the RPC endpoint is closed')
}
