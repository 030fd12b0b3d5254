/**
 * Each node gossips the address of its API, so that a CLI command can contact the node that it
 * names.
 */
import { API_METADATA_KEY, findMetadataValue } from '../../base/metadata-keys.ts'
import { joinAddress, splitAddress } from '../../base/address.ts'
import type { Address } from '../../base/machine.ts'
import { readUtf8 } from '../../base/utf8.ts'
import type { MemberView } from '../../gossip/view.ts'

/**
 * Encodes the API address as a metadata value. Returns null if the API does not listen on a TCP
 * port.
 */
export function encodeApiAddress(api: Address, address: Address): Uint8Array | null {
  const reachable = getReachableAddress(api, address)
  return reachable === undefined ? null : Buffer.from(reachable)
}

/**
 * Returns the address at which other hosts can reach a server in this process.
 *
 * @param listenAddress the server's listen address. A wildcard host is replaced by the host of
 *   `address`.
 * @param address the node's advertised address
 * @returns undefined if the server does not listen on a TCP port
 */
export function getReachableAddress(listenAddress: Address, address: Address): Address | undefined {
  const endpoint = splitAddress(listenAddress)
  if (endpoint === undefined) return undefined
  const isWildcard = /^[0.:]+$/.test(endpoint.host)
  const host = isWildcard ? (splitAddress(address)?.host ?? endpoint.host) : endpoint.host
  return joinAddress(host, endpoint.port)
}

/**
 * Returns a member's API address, or undefined if its API is disabled or the address is unknown.
 */
export function getMemberApiAddress({ facts }: Pick<MemberView, 'facts'>): string | undefined {
  const encoded = findMetadataValue(facts, API_METADATA_KEY)
  return encoded && readUtf8(encoded)
}
