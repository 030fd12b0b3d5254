/**
 * The UDP side of the DNS server. A response must come from the address that was queried (RFC 2181,
 * 4.1), but Node does not report that address for a wildcard socket. So a wildcard listener also
 * binds a socket to each local address, which the kernel prefers. A query that still reaches the
 * wildcard socket indicates a new address, and triggers another scan.
 */
import type { RemoteInfo, Socket } from 'node:dgram'
import { networkInterfaces } from 'node:os'
import { isBoundTo } from '../../../agent/net/listening-address.ts'
import { bindUdp } from '../../../agent/net/sockets.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import type { Millis } from '../../../base/machine.ts'
import type { Scope } from '../../../agent/system/scope.ts'

/** @returns the response, or undefined to send none */
export type DatagramHandler = (query: Buffer) => Promise<Buffer | undefined>

const MIN_SCAN_INTERVAL_MS: Millis = 500
/**
 * Linux accepts all of 127.0.0.0/8, but lists only 127.0.0.1. Several nodes on one host usually
 * take the next few addresses.
 */
const UNLISTED_LOOPBACK_ADDRESSES =
  process.platform === 'linux' ? Array.from({ length: 8 }, (_, i) => `127.0.0.${i + 2}`) : []

export class UdpListener {
  private readonly scope: Scope
  private readonly host: string
  private readonly port: number
  private readonly handler: DatagramHandler
  private socket: Socket | undefined
  /** By local address. Undefined while binding, or if that failed. Bounded by the addresses. */
  private readonly addressSockets = new Map<string, Socket | undefined>()
  private scannedAt: Millis = -Infinity

  /** @param host an IP address */
  constructor(scope: Scope, host: string, port: number, handler: DatagramHandler) {
    this.scope = scope
    this.host = host
    this.port = port
    this.handler = handler
    scope.defer(() => {
      for (const socket of [this.socket, ...this.addressSockets.values()]) this.closeSocket(socket)
    })
  }

  get isListening(): boolean {
    return this.socket !== undefined && isBoundTo(this.port, this.socket)
  }

  /** @throws the system error, such as EADDRINUSE */
  async listen(): Promise<void> {
    this.socket = await this.bind(this.host)
    if (!this.isWildcard) return
    this.socket?.on('message', () => {
      if (monotonic() - this.scannedAt >= MIN_SCAN_INTERVAL_MS) void this.scanAddresses()
    })
    await this.scanAddresses()
  }

  private get isWildcard(): boolean {
    return /^[0.:]+$/.test(this.host)
  }

  private async scanAddresses(): Promise<void> {
    this.scannedAt = monotonic()
    const addresses = listLocalAddresses(this.host.includes(':'))
    for (const [address, socket] of this.addressSockets) {
      if (addresses.has(address)) continue
      this.closeSocket(socket)
      this.addressSockets.delete(address)
    }
    const added = [...addresses].filter((address) => !this.addressSockets.has(address))
    await Promise.all(
      added.map(async (address) => {
        this.addressSockets.set(address, undefined)
        // Until a later scan succeeds, the wildcard socket serves the address.
        await this.bind(address).then(
          (socket) => this.addressSockets.set(address, socket),
          () => this.addressSockets.delete(address),
        )
      }),
    )
  }

  /** @returns undefined if the listener was closed meanwhile */
  private async bind(address: string): Promise<Socket | undefined> {
    const socket = await bindUdp(address, this.port, { reuseAddr: this.isWildcard })
    if (this.scope.isClosed) return void socket.close()
    const respond = async (query: Buffer, client: RemoteInfo): Promise<void> => {
      const response = await this.handler(query)
      if (response !== undefined) socket.send(response, client.port, client.address)
    }
    // Sending fails if the socket was closed or the query came from port 0. Clients retry.
    socket.on('message', (query, client) => void respond(query, client).catch(() => undefined))
    return socket.on('error', () => undefined)
  }

  private closeSocket(socket: Socket | undefined): void {
    if (socket !== undefined && isBoundTo(this.port, socket)) socket.close()
  }
}

/** @param includesIpv6 an IPv6 wildcard socket receives both versions */
function listLocalAddresses(includesIpv6: boolean): ReadonlySet<string> {
  try {
    const listed = Object.values(networkInterfaces())
      .flatMap((each) => each ?? [])
      // A link-local address cannot be bound without its interface.
      .filter(({ family, scopeid }) => family === 'IPv4' || (includesIpv6 && scopeid === 0))
    return new Set([...listed.map(({ address }) => address), ...UNLISTED_LOOPBACK_ADDRESSES])
  } catch {
    // A sandbox may forbid listing the interfaces.
    return new Set()
  }
}
