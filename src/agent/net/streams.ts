/**
 * The TCP transport, which exchanges frames with peers. A frame reuses the open connection to or
 * from exactly that address, or opens a new one. Idle connections close silently, and any other
 * close is reported. Liveness connections, which detect a peer's exit, are kept in a separate pool.
 */
import type { Server, Socket } from 'node:net'
import type { Address, Ending, Hold, Millis } from '../../base/machine.js'
import { Connection } from './connection.js'
import { addressFrom, type EndpointParser } from './endpoints.js'
import { unshielded, type Shield } from './shield.js'

/**
 * Twice what a 1,000-node cluster needs if every node connects to one. At the limit, a connection
 * that has sent no frame is evicted first, then the least recently used one.
 */
export const STREAMS = 2048

/** Limit on the memory for incomplete frames, across all connections. */
export const UNFINISHED = 128 * 1024 * 1024

export interface StreamOptions {
  readonly onFrame: (from: Address, bytes: Uint8Array) => void
  readonly onClosed: (peer: Address, why: Ending) => void
  /** Defaults to `IDLE`. */
  readonly idle?: Millis
  /** Defaults to `STREAMS`. */
  readonly most?: number
  /** Defaults to `UNFINISHED`. */
  readonly unfinished?: number
}

/**
 * Longer than a push-pull exchange takes, but short enough that idle connections do not pile up.
 */
const IDLE: Millis = 5000

/**
 * Lets another protocol, such as the data plane's, share the port. Returns true if it has taken
 * over the connection.
 */
export type ConnectionClaim = (socket: Socket, first: Buffer) => boolean

export class Streams {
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
  silent = 0
  shield: Shield = unshielded
  /**
   * By peer, least recently used first. All three pools together are bounded by the connection
   * limit.
   */
  private readonly connections = new Map<Address, Connection>()
  /** By peer. Bounded by the same limit. */
  private readonly lines = new Map<Address, Connection>()
  /**
   * Accepted sockets that have not sent a complete frame yet, oldest first. Bounded by the same
   * limit.
   */
  private readonly strangers = new Set<Socket>()
  private unfinished = 0
  private readonly server: Server
  private readonly endpoints: EndpointParser
  private readonly options: StreamOptions
  private claim: ConnectionClaim | undefined
  private closing = false

  constructor(server: Server, endpoints: EndpointParser, options: StreamOptions) {
    this.server = server
    this.endpoints = endpoints
    this.options = options
    server.on('connection', (socket: Socket) => this.accept(socket))
    server.on('error', () => undefined)
  }

  private get idle(): Millis {
    return this.options.idle ?? IDLE
  }

  get open(): number {
    return this.connections.size + this.lines.size + this.strangers.size
  }

  send(to: Address, bytes: Uint8Array, hold?: Hold): void {
    if (this.closing) return
    const among = hold === 'own' ? this.lines : this.connections
    const connection = among.get(to) ?? this.connect(to, among)
    if (connection === undefined) {
      // Reported asynchronously, because an effect handler must not re-enter the driver.
      setImmediate(() => this.options.onClosed(to, 'lost'))
      return
    }
    this.touch(connection)
    if (connection.send(bytes)) {
      this.framesOut++
      this.bytesOut += bytes.length + 4
      if (hold !== undefined) connection.hold(hold)
    } else this.overflowed++
  }

  /** Starts connecting through the cipher. Returns undefined if the address is unusable. */
  dial(to: Address): Socket | undefined {
    const endpoint = this.endpoints.of(to)
    return endpoint === null ? undefined : this.shield.connect(endpoint)
  }

  /** `claim` sees the first bytes of each incoming connection and may take it over. */
  share(claim: ConnectionClaim): void {
    this.claim = claim
  }

  /** Closes all connections, after briefly letting buffered data go out. */
  close(): void {
    this.closing = true
    this.server.close()
    for (const socket of this.strangers) socket.destroy()
    for (const open of [this.connections, this.lines])
      for (const connection of open.values()) connection.end()
  }

  private accept(socket: Socket): void {
    const { remoteAddress, remotePort } = socket
    if (this.closing || remoteAddress === undefined || remotePort === undefined) {
      socket.destroy()
      return
    }
    this.accepted++
    this.makeRoom()
    const peer = addressFrom(remoteAddress, remotePort)
    this.hear(socket, (first) => {
      this.shield.admit(socket, first, (inner) => {
        if (inner === socket) return this.judge(peer, socket, first)
        this.strangers.delete(socket)
        this.hear(inner, (word) => this.judge(peer, inner, word))
      })
    })
  }

  /** Closes the socket if no data arrives within the idle timeout. */
  private hear(socket: Socket, then: (first: Buffer) => void): void {
    const giveUp = (): unknown => socket.destroy()
    this.strangers.add(socket)
    socket.on('close', () => this.strangers.delete(socket))
    socket.on('error', giveUp)
    socket.setTimeout(this.idle, giveUp)
    socket.once('data', (first: Buffer) => {
      socket.setTimeout(0, giveUp)
      then(first)
    })
  }

  /** Offers a connection to the interceptor, and otherwise uses it for gossip. */
  private judge(peer: Address, socket: Socket, first: Buffer): void {
    if (this.claim?.(socket, first) === true) this.strangers.delete(socket)
    else this.adopt(peer, socket).take(first)
  }

  private connect(to: Address, among: Map<Address, Connection>): Connection | undefined {
    const socket = this.dial(to)
    if (socket === undefined) return undefined
    this.opened++
    this.makeRoom()
    const connection = this.adopt(to, socket)
    among.set(to, connection)
    return connection
  }

  private adopt(peer: Address, socket: Socket): Connection {
    const connection = new Connection(peer, socket, this.idle, {
      frame: (bytes) => {
        this.framesIn++
        this.bytesIn += bytes.length + 4
        if (this.strangers.delete(socket)) this.connections.set(peer, connection)
        else this.touch(connection)
        this.options.onFrame(peer, bytes)
      },
      oversized: () => {
        this.oversized++
      },
      holds: (change) => this.hold(change, connection),
      ended: (why) => this.forget(connection, why),
    })
    return connection
  }

  private touch(connection: Connection): void {
    if (this.connections.get(connection.peer) !== connection) return
    this.connections.delete(connection.peer)
    this.connections.set(connection.peer, connection)
  }

  private makeRoom(): void {
    if (this.open < (this.options.most ?? STREAMS) || this.endStranger()) return
    const [quietest] = [...this.connections.values(), ...this.lines.values()]
    if (quietest === undefined) return
    this.remove(quietest)
    quietest.drop()
  }

  /**
   * Over the memory limit, evicts an anonymous connection or, failing that, the one whose buffer
   * grew.
   */
  private hold(change: number, by: Connection): void {
    this.unfinished += change
    const most = this.options.unfinished ?? UNFINISHED
    if (change > 0 && this.unfinished > most && !this.endStranger()) by.drop()
  }

  /**
   * Closes the oldest connection that has sent no complete frame.
   * @returns false if there is none
   */
  private endStranger(): boolean {
    const [longest] = this.strangers
    if (longest === undefined) return false
    this.strangers.delete(longest)
    this.silent++
    longest.destroy()
    return true
  }

  private forget(connection: Connection, why: Ending | 'idle'): void {
    this.remove(connection)
    if (why !== 'idle' && !this.closing) this.options.onClosed(connection.peer, why)
  }

  private remove(connection: Connection): void {
    for (const open of [this.connections, this.lines])
      if (open.get(connection.peer) === connection) open.delete(connection.peer)
  }
}
