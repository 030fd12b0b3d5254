/**
 * Converts protocol addresses to socket endpoints. Results are cached, because parsing costs more
 * than sending. Protocol addresses are always numeric, so `dgram` gets a lookup function that skips
 * DNS.
 */
import { isIP, isIPv4 } from 'node:net'
import { BoundedMap } from '../../base/collections/bounded-map.ts'
import { joinAddress, readAddress, splitAddress, writeAddress } from '../../base/address.ts'
import { Reader, Writer } from '../../base/wire/bytes.ts'
import type { Address } from '../../base/machine.ts'

export interface HostAndPort {
  readonly host: string
  readonly port: number
}

/** Four times the size of a 1,000-node cluster. */
const MAX_CACHED_ADDRESSES = 4096
/** The prefix with which an IPv6 socket addresses IPv4 hosts (RFC 4291, 2.5.5.2). */
const IPV4_MAPPED_PREFIX = '::ffff:'

export class EndpointParser {
  private readonly version: 4 | 6
  /** Bounded by `MAX_CACHED_ADDRESSES`. */
  private readonly cache = new BoundedMap<Address, HostAndPort | null>(MAX_CACHED_ADDRESSES)
  /** Addresses that are reached at another one; bounded by the member table. */
  private readonly routes = new Map<Address, Address>()

  /**
   * @param version the IP version of the sending sockets. IPv6 sockets reach IPv4 through mapped
   *   addresses.
   */
  constructor(version: 4 | 6) {
    this.version = version
  }

  /**
   * Sends all further traffic for `address` to `target`. If the target is undefined or unusable,
   * the address itself is used.
   */
  setRoute(address: Address, target: Address | undefined): void {
    if (target === undefined || this.parse(target) === null) this.routes.delete(address)
    else this.routes.set(address, target)
  }

  /** Returns the address to which traffic for `address` is sent. */
  getRoute(address: Address): Address {
    return this.routes.get(address) ?? address
  }

  /** Returns null if the address is not numeric, or is unreachable with this IP version. */
  getEndpoint(to: Address): HostAndPort | null {
    const address = this.getRoute(to)
    const cached = this.cache.get(address)
    if (cached !== undefined) return cached
    const endpoint = this.parse(address)
    this.cache.set(address, endpoint)
    return endpoint
  }

  private parse(address: Address): HostAndPort | null {
    const parts = splitAddress(address)
    if (parts === undefined || parts.port === 0 || isIP(parts.host) === 0) return null
    if (this.version === 4) return isIPv4(parts.host) ? parts : null
    return isIPv4(parts.host) ? { host: IPV4_MAPPED_PREFIX + parts.host, port: parts.port } : parts
  }
}

/**
 * Avoids Node's `isIP`, whose regular expression takes ten times as long to compile as binding a
 * socket.
 */
export function getIpVersion(host: string): 4 | 6 {
  return host.includes(':') ? 6 : 4
}

/** Formats a sender's address for the protocol, converting an IPv4-mapped address to plain IPv4. */
export function formatPeerAddress(host: string, port: number): Address {
  const inner = host.startsWith(IPV4_MAPPED_PREFIX) ? host.slice(IPV4_MAPPED_PREFIX.length) : ''
  return joinAddress(isIPv4(inner) ? inner : host, port)
}

/**
 * Normalizes an address to the form that the wire codec decodes: `[0:0::1]:7946` becomes
 * `[::1]:7946`.
 */
export function canonicalAddress(host: string, port: number): Address {
  const address = formatPeerAddress(host, port)
  if (getIpVersion(host) === 4) return address
  const out = new Writer(32)
  writeAddress(out, address)
  return readAddress(new Reader(out.take())) || address
}

/** A synchronous replacement for `dns.lookup`, for hosts that are already numeric. */
export function lookupNumeric(
  host: string,
  _options: unknown,
  callback: (error: null, host: string, family: number) => void,
): void {
  callback(null, host, getIpVersion(host))
}
