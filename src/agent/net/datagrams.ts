/**
 * The UDP side: numeric addresses in both directions, and counts. A datagram that cannot be sent is
 * a lost one.
 */
import type { RemoteInfo, Socket } from 'node:dgram'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Address, Millis } from '../../base/machine.js'
import { addressFrom, type EndpointParser, type HostAndPort } from './endpoints.js'
import { isBoundTo } from './listening-address.js'
import { unshielded, type Shield } from './shield.js'

export class Datagrams {
  received = 0
  receivedBytes = 0
  sent = 0
  sentBytes = 0
  /** Not handed to the system: no numeric address, or an error of the socket. */
  unsent = 0
  shield: Shield = unshielded
  private socket: Socket
  private readonly onDatagram: (from: Address, bytes: Uint8Array) => void
  private readonly endpoints: EndpointParser
  private closed = false

  constructor(
    socket: Socket,
    endpoints: EndpointParser,
    onDatagram: (from: Address, bytes: Uint8Array) => void,
  ) {
    this.endpoints = endpoints
    this.onDatagram = onDatagram
    this.socket = this.hear(socket)
  }

  /** Whether the socket is open at this port. */
  standsAt(port: number): boolean {
    return isBoundTo(port, this.socket)
  }

  /** Goes on with another socket, after the former one was closed. */
  use(socket: Socket): void {
    this.socket = this.hear(socket)
  }

  private hear(socket: Socket): Socket {
    socket.on('message', (bytes: Buffer, from: RemoteInfo) => {
      this.received++
      this.receivedBytes += bytes.length
      const address = addressFrom(from.address, from.port)
      const content = this.shield.open(bytes, address)
      if (content !== undefined) this.onDatagram(address, content)
    })
    // An error of one datagram, such as an unreachable network, is no reason to stop.
    socket.on('error', () => {
      this.unsent++
    })
    return socket
  }

  /** Whether its socket can send to an address at all. */
  sendsTo(to: Address): boolean {
    return this.endpoints.of(to) !== null
  }

  send(to: Address, bytes: Uint8Array): void {
    this.sendSealed(to, this.shield.seal(bytes))
  }

  /** Sends a datagram. @returns whether the same one has arrived at this socket after so long */
  async comesBack(to: Address, bytes: Uint8Array, after: Millis): Promise<boolean> {
    const { socket } = this
    const sealed = this.shield.seal(bytes)
    let isBack = false
    const compare = (arrived: Buffer): void => {
      isBack ||= arrived.equals(sealed)
    }
    socket.on('message', compare)
    this.sendSealed(to, sealed)
    await sleep(after, undefined, { ref: false })
    socket.off('message', compare)
    return isBack
  }

  private sendSealed(to: Address, sealed: Uint8Array): void {
    const endpoint = this.endpoints.of(to)
    if (endpoint === null || this.closed) {
      this.unsent++
      return
    }
    try {
      this.socket.send(sealed, endpoint.port, endpoint.host)
      this.sent++
      this.sentBytes += sealed.length
    } catch {
      // The system has closed the socket: `Upkeep` opens another one before long.
      this.unsent++
    }
  }

  /** A datagram for another process of this host, which may send it at any time; undefined without a numeric address. */
  apart(
    to: Address,
    bytes: Uint8Array,
  ): (HostAndPort & { readonly bytes: Uint8Array }) | undefined {
    const endpoint = this.endpoints.of(to)
    return endpoint === null ? undefined : { ...endpoint, bytes: this.shield.sealAlone(bytes) }
  }

  close(): void {
    if (this.closed) return
    this.closed = true
    try {
      this.socket.close()
    } catch {
      // It was closed already.
    }
  }
}
