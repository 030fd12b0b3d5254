/**
 * The UDP transport, with traffic counters. All addresses are numeric. A datagram that cannot be
 * sent is treated as lost.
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
  /** Datagrams not sent because of an unusable address or a socket error. */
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

  standsAt(port: number): boolean {
    return isBoundTo(port, this.socket)
  }

  /** Switches to a new socket after the previous one was closed. */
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
    // Errors such as an unreachable network affect only one datagram.
    socket.on('error', () => {
      this.unsent++
    })
    return socket
  }

  /** Whether the address is numeric and of an IP version that the socket supports. */
  sendsTo(to: Address): boolean {
    return this.endpoints.of(to) !== null
  }

  send(to: Address, bytes: Uint8Array): void {
    this.sendSealed(to, this.shield.seal(bytes))
  }

  /**
   * Sends a datagram.
   * @returns whether that same datagram arrived at this socket within `after`
   */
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
      // The operating system closed the socket. The listener watchdog will reopen it.
      this.unsent++
    }
  }

  /**
   * Prepares a datagram that another process on this host can send at any later time. Undefined if
   * the address is unusable.
   */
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
      // Already closed.
    }
  }
}
