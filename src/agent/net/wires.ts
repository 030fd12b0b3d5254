/**
 * The UDP and TCP sockets of one agent. Packets that arrive before the node is connected are dropped, as the
 * network might have done: their senders repeat them.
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
  /** Bounded: one for datagrams and one for streams. */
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
   * Whether an address leads back to these sockets. The name of a host often stands for 127.0.1.1 on that host itself,
   * and sockets that listen everywhere are there too.
   *
   * @param isNamed whether a name stood for the address: from other hosts the same name leads here, wherever these listen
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

  /** Lets datagrams and streams pass through a shield from now on. */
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
