/**
 * The TCP transport, which exchanges frames with peers. A frame reuses the open connection to or
 * from exactly that address, or opens a new one. Idle connections close silently, and any other
 * close is reported. Liveness connections, which detect a peer's exit, are kept in a separate pool.
 */
import type { Server, Socket } from 'node:net'
import { getOrCompute } from '../../base/collections/cache.ts'
import { STREAM_IDLE_TIMEOUT_MS } from '../../base/machine.ts'
import type { Address, StreamCloseReason, StreamHoldMode, Millis } from '../../base/machine.ts'
import { Connection } from './connection.ts'
import { formatPeerAddress, type EndpointParser } from './endpoints.ts'
import { PLAINTEXT_CIPHER, STALE_SOCKET_EVENT, type TransportCipher } from './transport-cipher.ts'

/**
 * Twice what a 1,000-node cluster needs if every node connects to one. At the limit, a connection
 * that has sent no frame is evicted first, then the least recently used one.
 */
export const MAX_CONNECTIONS = 2048

/** Limit on the memory for incomplete frames, across all connections. */
export const MAX_PARTIAL_FRAME_BYTES = 128 * 1024 * 1024

export interface TcpStreamOptions {
  readonly onFrame: (from: Address, bytes: Uint8Array) => void
  readonly onClosed: (peer: Address, why: StreamCloseReason) => void
  /** Defaults to `STREAM_IDLE_TIMEOUT_MS`. */
  readonly idleTimeoutMs?: Millis
  /** Defaults to `MAX_CONNECTIONS`. */
  readonly maxConnections?: number
  /** Defaults to `MAX_PARTIAL_FRAME_BYTES`. */
  readonly maxPartialFrameBytes?: number
}

/**
 * Lets another protocol, such as the data plane's, share the port. Returns true if it has taken
 * over the connection.
 */
export type ConnectionInterceptor = (socket: Socket, first: Buffer) => boolean

export class StreamTransport {
  accepted = 0
  opened = 0
  framesIn = 0
  framesOut = 0
  bytesIn = 0
  bytesOut = 0
  /** Connections closed because of an oversized frame length. */
  oversized = 0
  /** Connections closed because their send buffer was full. */
  overflowed = 0
  /** Connections evicted before they had sent a frame. */
  anonymousEvictions = 0
  cipher: TransportCipher = PLAINTEXT_CIPHER
  /**
   * By peer, least recently used first. All three pools together are bounded by the connection
   * limit.
   */
  private readonly connections = new Map<Address, Connection>()
  /** By peer. Bounded by the same limit. */
  private readonly livenessConnections = new Map<Address, Connection>()
  /**
   * Accepted sockets that have not sent a complete frame yet, oldest first. Bounded by the same
   * limit.
   */
  private readonly anonymous = new Set<Socket>()
  /** The open sockets that this node has dialled, by peer. Their owners bound their number. */
  private readonly dialledSockets = new Map<Address, Set<Socket>>()
  private partialFrameBytes = 0
  private readonly server: Server
  private readonly endpoints: EndpointParser
  private readonly options: TcpStreamOptions
  private interceptor: ConnectionInterceptor | undefined
  private isClosing = false

  constructor(server: Server, endpoints: EndpointParser, options: TcpStreamOptions) {
    this.server = server
    this.endpoints = endpoints
    this.options = options
    server.on('connection', (socket: Socket) => this.accept(socket))
    server.on('error', () => undefined)
  }

  private get idleTimeoutMs(): Millis {
    return this.options.idleTimeoutMs ?? STREAM_IDLE_TIMEOUT_MS
  }

  get connectionCount(): number {
    return this.connections.size + this.livenessConnections.size + this.anonymous.size
  }

  send(to: Address, bytes: Uint8Array, hold?: StreamHoldMode): void {
    if (this.isClosing) return
    const pool = hold === 'own' ? this.livenessConnections : this.connections
    const connection = pool.get(to) ?? this.connect(to, pool)
    if (connection === undefined) {
      // Reported asynchronously, because an effect handler must not re-enter the driver.
      // oxlint-disable-next-line murmur/scoped -- hot path: part of sending a frame
      setImmediate(() => this.options.onClosed(to, 'lost'))
      return
    }
    this.markRecentlyUsed(connection)
    if (connection.send(bytes)) {
      this.framesOut++
      this.bytesOut += bytes.length + 4
      if (hold !== undefined) connection.keepOpen(hold)
    } else this.overflowed++
  }

  /** Starts connecting through the cipher. Returns undefined if the address is unusable. */
  dial(to: Address): Socket | undefined {
    const endpoint = this.endpoints.getEndpoint(to)
    if (endpoint === null) return undefined
    const socket = this.cipher.connect(endpoint)
    const sockets = getOrCompute(this.dialledSockets, to, () => new Set<Socket>())
    sockets.add(socket)
    socket.once('close', () => {
      sockets.delete(socket)
      if (sockets.size === 0) this.dialledSockets.delete(to)
    })
    return socket
  }

  /**
   * Makes further frames and requests to a peer use new connections. A liveness connection stays,
   * because it expects a reply and so detects a silent peer by itself.
   */
  retireConnections(to: Address): void {
    this.connections.get(to)?.retire()
    this.connections.delete(to)
    for (const socket of this.dialledSockets.get(to) ?? []) socket.emit(STALE_SOCKET_EVENT)
  }

  /** `interceptor` sees the first bytes of each incoming connection and may take it over. */
  setInterceptor(interceptor: ConnectionInterceptor): void {
    this.interceptor = interceptor
  }

  /** Closes all connections, after briefly letting buffered data go out. */
  close(): void {
    this.isClosing = true
    this.server.close()
    for (const socket of this.anonymous) socket.destroy()
    for (const pool of [this.connections, this.livenessConnections])
      for (const connection of pool.values()) connection.end()
  }

  private accept(socket: Socket): void {
    const { remoteAddress, remotePort } = socket
    if (this.isClosing || remoteAddress === undefined || remotePort === undefined) {
      socket.destroy()
      return
    }
    this.accepted++
    this.evictIfFull()
    const peer = formatPeerAddress(remoteAddress, remotePort)
    this.awaitFirstBytes(socket, (first) => {
      this.cipher.admit(socket, first, (inner) => {
        if (inner === socket) return this.routeConnection(peer, socket, first)
        this.anonymous.delete(socket)
        this.awaitFirstBytes(inner, (firstPlaintext) =>
          this.routeConnection(peer, inner, firstPlaintext),
        )
      })
    })
  }

  /** Closes the socket if no data arrives within the idle timeout. */
  private awaitFirstBytes(socket: Socket, onData: (first: Buffer) => void): void {
    const destroySocket = (): unknown => socket.destroy()
    this.anonymous.add(socket)
    socket.on('close', () => this.anonymous.delete(socket))
    socket.on('error', destroySocket)
    socket.setTimeout(this.idleTimeoutMs, destroySocket)
    socket.once('data', (first: Buffer) => {
      socket.setTimeout(0, destroySocket)
      onData(first)
    })
  }

  /** Offers a connection to the interceptor, and otherwise uses it for gossip. */
  private routeConnection(peer: Address, socket: Socket, first: Buffer): void {
    if (this.interceptor?.(socket, first) === true) this.anonymous.delete(socket)
    else this.wrapSocket(peer, socket).handleData(first)
  }

  private connect(to: Address, pool: Map<Address, Connection>): Connection | undefined {
    const socket = this.dial(to)
    if (socket === undefined) return undefined
    this.opened++
    this.evictIfFull()
    const connection = this.wrapSocket(to, socket)
    pool.set(to, connection)
    return connection
  }

  private wrapSocket(peer: Address, socket: Socket): Connection {
    const connection = new Connection(peer, socket, this.idleTimeoutMs, {
      onFrame: (bytes) => {
        this.framesIn++
        this.bytesIn += bytes.length + 4
        if (this.anonymous.delete(socket)) this.connections.set(peer, connection)
        else this.markRecentlyUsed(connection)
        this.options.onFrame(peer, bytes)
      },
      onOversized: () => {
        this.oversized++
      },
      onBufferChange: (change) => this.trackPartialFrameBytes(change, connection),
      onClosed: (why) => this.handleClosed(connection, why),
    })
    return connection
  }

  private markRecentlyUsed(connection: Connection): void {
    if (this.connections.get(connection.peer) !== connection) return
    this.connections.delete(connection.peer)
    this.connections.set(connection.peer, connection)
  }

  private evictIfFull(): void {
    if (
      this.connectionCount < (this.options.maxConnections ?? MAX_CONNECTIONS) ||
      this.evictAnonymous()
    )
      return
    const [leastRecent] = [...this.connections.values(), ...this.livenessConnections.values()]
    if (leastRecent === undefined) return
    this.remove(leastRecent)
    leastRecent.destroy()
  }

  /**
   * Over the memory limit, evicts an anonymous connection or, failing that, the one whose buffer
   * grew.
   */
  private trackPartialFrameBytes(change: number, connection: Connection): void {
    this.partialFrameBytes += change
    const limit = this.options.maxPartialFrameBytes ?? MAX_PARTIAL_FRAME_BYTES
    if (change > 0 && this.partialFrameBytes > limit && !this.evictAnonymous()) connection.destroy()
  }

  /**
   * Closes the oldest connection that has sent no complete frame.
   * @returns false if there is none
   */
  private evictAnonymous(): boolean {
    const [oldest] = this.anonymous
    if (oldest === undefined) return false
    this.anonymous.delete(oldest)
    this.anonymousEvictions++
    oldest.destroy()
    return true
  }

  private handleClosed(connection: Connection, why: StreamCloseReason | 'idle'): void {
    this.remove(connection)
    if (why !== 'idle' && !this.isClosing) this.options.onClosed(connection.peer, why)
  }

  private remove(connection: Connection): void {
    for (const pool of [this.connections, this.livenessConnections])
      if (pool.get(connection.peer) === connection) pool.delete(connection.peer)
  }
}
