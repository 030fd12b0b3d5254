/**
 * The embedded transport of the data plane: frames over TCP, on the port of the agent. Questions to one peer
 * share a connection, or one for each lane. Every stream has a connection of its own, so that questions do not
 * wait behind bulk data. After a connection has broken, a stream goes on over a new one; questions fail.
 */
import type { Socket } from 'node:net'
import type { Address, Millis } from '../../base/machine.js'
import { RpcError } from '../../base/rpc.js'
import type { CallOptions, Piece, Rpc, Service } from '../../base/rpc.js'
import { machineClock } from '../system/clock.js'
import { Seats } from '../net/seats.js'
import { STALE } from '../net/shield.js'
import { resumed } from '../../base/resumed.js'
import { ServerConnection } from './rpc-server.js'
import { ClientConnection } from './rpc-client.js'
import type { Introduction } from './rpc-hello.js'
import { MAGIC } from './rpc-hello.js'
import type { Traffic } from './rpc-wire.js'

/**
 * The most connections for questions: enough for two lanes to each node of a cluster of 1,000. A further one
 * closes a connection on which nothing is under way.
 */
const PEERS = 2048
/**
 * The most connections from other nodes: a cluster of 1,000 needs two for each, and some for movements. A further
 * one takes the place of one that has not introduced itself, or is refused.
 */
export const ANSWERED = 4096

/** How a `TcpRpc` reaches other agents, and what limits it. */
export interface RpcOptions {
  /** Who this node is: called for each connection, because a node may join a ring meanwhile. */
  readonly introduce: () => Introduction
  /** Begins to connect. */
  readonly dial: (to: Address) => Socket
  /** The most connections from other nodes, instead of ANSWERED. */
  readonly most?: number
}

/** An `Rpc` over TCP. */
export class TcpRpc implements Rpc {
  readonly traffic: Traffic = { bytesIn: 0, bytesOut: 0, junk: 0 }
  private readonly options: RpcOptions
  private service: Service | undefined
  /** The connections for questions by peer and lane, oldest first; at most PEERS. */
  private readonly forQuestions = new Map<string, ClientConnection>()
  /** All connections that this node has made, those of streams too; bounded by PEERS and the streams. */
  private readonly clients = new Set<ClientConnection>()
  /** The connections of other nodes. One that has not introduced itself counts as idle. */
  private readonly servers: Seats<ServerConnection>
  private closed = false

  constructor(options: RpcOptions) {
    this.options = options
    this.servers = new Seats(options.most ?? ANSWERED, (server) => server.drop())
  }

  serve(service: Service): void {
    this.service = service
  }

  /** Takes a connection to the agent's port if it is one of the data plane. @returns whether it is */
  claim(socket: Socket, first: Buffer): boolean {
    if (first[0] !== MAGIC[0]) return false
    this.accept(socket, first)
    return true
  }

  /** Takes a connection of another node. @param first the bytes that were read already */
  accept(socket: Socket, first?: Buffer): void {
    if (this.closed) {
      socket.destroy()
      return
    }
    const server = new ServerConnection(socket, {
      introduce: this.options.introduce,
      service: () => this.service,
      traffic: this.traffic,
      introduced: () => this.servers.turn(server, 'busy'),
      ended: () => this.servers.leave(server),
    })
    if (!this.servers.take(server)) server.turnAway(this.crowded)
    else if (first !== undefined) server.take(first)
  }

  async ask(
    to: Address,
    method: string,
    body: Uint8Array,
    { timeout, lane = '' }: CallOptions,
  ): Promise<Uint8Array> {
    return await this.clientTo(to, lane).ask(method, body, timeout)
  }

  open(
    to: Address,
    method: string,
    body: Uint8Array,
    { timeout }: CallOptions,
  ): AsyncGenerator<Piece, void, undefined> {
    return resumed((from) => this.pieces(to, method, body, from, timeout), timeout, machineClock)
  }

  close(): Promise<void> {
    this.closed = true
    for (const client of this.clients) client.close(closed())
    this.servers.endAll()
    return Promise.resolve()
  }

  /** A stream over a connection of its own. */
  private async *pieces(
    ...[to, ...question]: readonly [Address, string, Uint8Array, Uint8Array, Millis]
  ): AsyncGenerator<Piece, void, undefined> {
    const client = this.dial(to)
    try {
      yield* client.open(...question)
    } finally {
      client.close(closed())
    }
  }

  private get crowded(): string {
    return `this node has reached its limit of ${this.servers.taken} incoming connections`
  }

  private clientTo(to: Address, lane: string): ClientConnection {
    const key = `${to} ${lane}`
    const held = this.forQuestions.get(key)
    if (held !== undefined) return held
    this.makeRoom()
    const client = this.dial(to, key)
    this.forQuestions.set(key, client)
    return client
  }

  /** Connects to a node. @param key under which `forQuestions` has the connection; '' for a stream */
  private dial(to: Address, key = ''): ClientConnection {
    if (this.closed) throw closed()
    const { dial, introduce } = this.options
    const socket = dial(to)
    // Further questions get a new connection. Those under way go on to their end, for each has a deadline of its own.
    const replace = (): void => {
      if (this.forget(key, client)) client.retire()
    }
    const client = new ClientConnection(socket, introduce(), this.traffic, {
      silent: replace,
      ended: () => {
        this.clients.delete(client)
        this.forget(key, client)
      },
    })
    this.clients.add(client)
    // The keys of this connection are outdated.
    socket.once(STALE, replace)
    return client
  }

  /** Keeps further questions off a connection. @returns whether it was one for questions */
  private forget(key: string, client: ClientConnection): boolean {
    return this.forQuestions.get(key) === client && this.forQuestions.delete(key)
  }

  private makeRoom(): void {
    if (this.forQuestions.size < PEERS) return
    for (const [key, client] of this.forQuestions) {
      if (!client.idle) continue
      this.forQuestions.delete(key)
      client.close(closed())
      return
    }
  }
}

function closed(): RpcError {
  return new RpcError('closed', 'the RPC endpoint is closed')
}
