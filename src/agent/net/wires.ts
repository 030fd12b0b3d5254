/**
 * An agent's UDP and TCP sockets. Packets that arrive before a receiver is set are dropped like any
 * lost packet, and their senders retry.
 */
import { isLoopback, joinAddress, splitAddress } from '../../base/address.js'
import type { Address, Channel, Ending } from '../../base/machine.js'
import { Datagrams } from './datagrams.js'
import { EndpointParser } from './endpoints.js'
import { isHere, isWildcard } from './own-address.js'
import type { Shield } from './shield.js'
import { isBoundTo, type ListeningAddress } from './listening-address.js'
import { bindUdp, listenOn, type Bound } from './sockets.js'
import { Streams } from './streams.js'

export interface Receiver {
  receive(from: Address, bytes: Uint8Array, via: Channel): void
  closed(peer: Address, why: Ending): void
}

export class Wires {
  readonly datagrams: Datagrams
  readonly streams: Streams
  /** Bounded: one for UDP and one for TCP. */
  readonly posts: readonly ListeningAddress[]
  private receiver: Receiver | undefined
  private readonly bound: Pick<Bound, 'host' | 'port'>

  constructor(bound: Bound) {
    this.bound = bound
    const endpoints = new EndpointParser(bound.version)
    this.datagrams = new Datagrams(bound.udp, endpoints, (from, bytes) => {
      this.receiver?.receive(from, bytes, 'datagram')
    })
    this.streams = new Streams(bound.tcp, endpoints, {
      onFrame: (from, bytes) => this.receiver?.receive(from, bytes, 'stream'),
      onClosed: (peer, why) => this.receiver?.closed(peer, why),
    })
    const { tcp, host, port } = bound
    const address = joinAddress(host, port)
    this.posts = [
      {
        address: `UDP ${address}`,
        stands: () => this.datagrams.standsAt(port),
        open: async () => this.datagrams.use(await bindUdp(host, port)),
      },
      {
        address: `TCP ${address}`,
        stands: () => isBoundTo(port, tcp),
        open: () => listenOn(tcp.close(), host, port, 'bind', true),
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
  leadsHere(address: Address, isNamed = false): boolean {
    const { host, port } = this.bound
    const place = splitAddress(address)
    if (place === undefined || place.port !== port) return false
    const isEverywhere = isWildcard(host)
    if (isLoopback(place.host) && !isLoopback(host)) return isEverywhere || isNamed
    if (!isEverywhere) return place.host === host
    return isHere(place.host)
  }

  /** Passes all further datagrams and connections through the cipher. */
  guard(shield: Shield): void {
    this.datagrams.shield = shield
    this.streams.shield = shield
  }

  connect(receiver: Receiver): void {
    this.receiver = receiver
  }

  close(): void {
    this.receiver = undefined
    this.datagrams.close()
    this.streams.close()
  }
}
