/**
 * An agent's UDP and TCP sockets. Packets that arrive before a receiver is set are dropped like any
 * lost packet, and their senders retry.
 */
import { isLoopback, joinAddress, splitAddress } from '../../base/address.ts'
import type { Address, Channel, StreamCloseReason } from '../../base/machine.ts'
import { DatagramTransport } from './datagrams.ts'
import { EndpointParser } from './endpoints.ts'
import { isLocalAddress, isWildcard } from './advertised-address.ts'
import type { TransportCipher } from './transport-cipher.ts'
import { isBoundTo, type ListeningAddress } from './listening-address.ts'
import { bindUdp, listenTcp, type BoundSockets } from './sockets.ts'
import { StreamTransport } from './streams.ts'

export interface Receiver {
  receive(from: Address, bytes: Uint8Array, via: Channel): void
  closed(peer: Address, why: StreamCloseReason): void
}

export class AgentTransport {
  readonly endpoints: EndpointParser
  readonly datagrams: DatagramTransport
  readonly streams: StreamTransport
  /** Bounded: one for UDP and one for TCP. */
  readonly listeners: readonly ListeningAddress[]
  private receiver: Receiver | undefined
  readonly bound: Pick<BoundSockets, 'host' | 'port' | 'version'>

  constructor(bound: BoundSockets) {
    this.bound = bound
    const endpoints = new EndpointParser(bound.version)
    this.endpoints = endpoints
    this.datagrams = new DatagramTransport(bound.udp, endpoints, (from, bytes) => {
      this.receiver?.receive(from, bytes, 'datagram')
    })
    this.streams = new StreamTransport(bound.tcp, endpoints, {
      onFrame: (from, bytes) => this.receiver?.receive(from, bytes, 'stream'),
      onClosed: (peer, why) => this.receiver?.closed(peer, why),
    })
    const { tcp, host, port } = bound
    const address = joinAddress(host, port)
    this.listeners = [
      {
        address: `UDP ${address}`,
        isListening: () => this.datagrams.isListeningAt(port),
        reopen: async () => this.datagrams.replaceSocket(await bindUdp(host, port)),
      },
      {
        address: `TCP ${address}`,
        isListening: () => isBoundTo(port, tcp),
        reopen: () => listenTcp(tcp.close(), host, port, 'bind', true),
      },
    ]
  }

  /**
   * Whether an address refers to these sockets. A host's own name often resolves to 127.0.1.1
   * locally, which a wildcard bind covers.
   *
   * @param isNamed whether the address came from a DNS name. Other hosts resolve that name to this
   *   host, so a loopback result counts for any bind address.
   */
  isOwnAddress(address: Address, isNamed = false): boolean {
    const { host, port } = this.bound
    const target = splitAddress(address)
    if (target === undefined || target.port !== port) return false
    const isWildcardBind = isWildcard(host)
    if (isLoopback(target.host) && !isLoopback(host)) return isWildcardBind || isNamed
    if (!isWildcardBind) return target.host === host
    return isLocalAddress(target.host)
  }

  /** Passes all further datagrams and connections through the cipher. */
  setCipher(cipher: TransportCipher): void {
    this.datagrams.cipher = cipher
    this.streams.cipher = cipher
  }

  setReceiver(receiver: Receiver): void {
    this.receiver = receiver
  }

  close(): void {
    this.receiver = undefined
    this.datagrams.close()
    this.streams.close()
  }
}
