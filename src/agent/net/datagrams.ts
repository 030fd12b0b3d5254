/**
 * The UDP transport, with traffic counters. All addresses are numeric. A datagram that cannot be
 * sent is treated as lost.
 */
import type { RemoteInfo, Socket } from 'node:dgram'
// oxlint-disable-next-line murmur/scoped -- awaited briefly, and does not keep the process alive
import { setTimeout as sleep } from 'node:timers/promises'
import type { Address, Millis } from '../../base/machine.ts'
import { deferred, within } from '../system/deferred.ts'
import { formatPeerAddress, type EndpointParser, type HostAndPort } from './endpoints.ts'
import { isBoundTo } from './listening-address.ts'
import { PLAINTEXT_CIPHER, type TransportCipher } from './transport-cipher.ts'

export class DatagramTransport {
  received = 0
  receivedBytes = 0
  sent = 0
  sentBytes = 0
  /** Datagrams not sent because of an unusable address or a socket error. */
  sendFailures = 0
  cipher: TransportCipher = PLAINTEXT_CIPHER
  private socket: Socket
  private readonly onDatagram: (from: Address, bytes: Uint8Array) => void
  private readonly endpoints: EndpointParser
  /** Each returns whether a datagram is its reply. Bounded by the calls of `sendAndAwaitReply`. */
  private readonly awaitedReplies = new Set<(bytes: Uint8Array) => boolean>()
  /** Without a callback, Node discards the error of a send, such as an unreachable network. */
  private readonly countSend = (error: Error | null, bytes: number): void => {
    if (error === null) {
      this.sent++
      this.sentBytes += bytes
    } else this.sendFailures++
  }

  constructor(
    socket: Socket,
    endpoints: EndpointParser,
    onDatagram: (from: Address, bytes: Uint8Array) => void,
  ) {
    this.endpoints = endpoints
    this.onDatagram = onDatagram
    this.socket = this.attachListeners(socket)
  }

  isListeningAt(port: number): boolean {
    return isBoundTo(port, this.socket)
  }

  /** Switches to a new socket after the previous one was closed. */
  replaceSocket(socket: Socket): void {
    this.socket = this.attachListeners(socket)
  }

  private attachListeners(socket: Socket): Socket {
    socket.on('message', (bytes: Buffer, from: RemoteInfo) => {
      this.received++
      this.receivedBytes += bytes.length
      const address = formatPeerAddress(from.address, from.port)
      const content = this.cipher.open(bytes, address)
      if (content === undefined) return
      for (const takeReply of this.awaitedReplies) if (takeReply(content)) return
      this.onDatagram(address, content)
    })
    // Any other error also affects only one datagram.
    socket.on('error', () => {
      this.sendFailures++
    })
    return socket
  }

  /** Whether the address is numeric and of an IP version that the socket supports. */
  canSendTo(to: Address): boolean {
    return this.endpoints.getEndpoint(to) !== null
  }

  send(to: Address, bytes: Uint8Array): void {
    this.sendEncoded(to, this.cipher.seal(bytes))
  }

  /**
   * Sends a datagram.
   * @returns whether that same datagram arrived at this socket within `waitMs`
   */
  async sendAndAwaitEcho(to: Address, bytes: Uint8Array, waitMs: Millis): Promise<boolean> {
    const { socket } = this
    const sealed = this.cipher.seal(bytes)
    let isEchoed = false
    const compare = (datagram: Buffer): void => {
      isEchoed ||= datagram.equals(sealed)
    }
    socket.on('message', compare)
    this.sendEncoded(to, sealed)
    await sleep(waitMs, undefined, { ref: false })
    socket.off('message', compare)
    return isEchoed
  }

  /**
   * Sends a datagram. Its reply is not passed to the receiver.
   * @returns whether a reply arrived within `waitMs`
   */
  async sendAndAwaitReply(
    to: Address,
    bytes: Uint8Array,
    isReply: (bytes: Uint8Array) => boolean,
    waitMs: Millis,
  ): Promise<boolean> {
    const reply = deferred<true>()
    const takeReply = (received: Uint8Array): boolean => {
      if (!isReply(received)) return false
      reply.resolve(true)
      return true
    }
    this.awaitedReplies.add(takeReply)
    this.send(to, bytes)
    const hasReplied = await within(reply.promise, waitMs)
    this.awaitedReplies.delete(takeReply)
    return hasReplied ?? false
  }

  private sendEncoded(to: Address, sealed: Uint8Array): void {
    const endpoint = this.endpoints.getEndpoint(to)
    if (endpoint === null) {
      this.sendFailures++
      return
    }
    try {
      this.socket.send(sealed, endpoint.port, endpoint.host, this.countSend)
    } catch {
      // The socket is closed. If the operating system did that, the listener watchdog reopens it.
      this.sendFailures++
    }
  }

  /**
   * Prepares a datagram that another process on this host can send at any later time. Undefined if
   * the address is unusable.
   */
  prepareDetachedDatagram(
    to: Address,
    bytes: Uint8Array,
  ): (HostAndPort & { readonly bytes: Uint8Array }) | undefined {
    const endpoint = this.endpoints.getEndpoint(to)
    return endpoint === null ? undefined : { ...endpoint, bytes: this.cipher.sealDetached(bytes) }
  }

  close(): void {
    try {
      this.socket.close()
    } catch {
      // Already closed.
    }
  }
}
