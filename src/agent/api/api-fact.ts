/**
 * Each node gossips the address of its API, so that a CLI command can contact the node that it
 * names.
 */
import { joinAddress, splitAddress } from '../../base/address.js'
import type { Address } from '../../base/machine.js'
import { readUtf8 } from '../../base/utf8.js'
import { API_FACT } from '../../client/address.js'
import type { MemberView } from '../../gossip/view.js'

/**
 * Encodes the API address as a metadata value. Returns null if the API does not listen on a TCP
 * port.
 */
export function apiFactBytes(api: Address, address: Address): Uint8Array | null {
  const reached = reachedAt(api, address)
  return reached === undefined ? null : Buffer.from(reached)
}

/**
 * Returns the address at which other hosts can reach a server in this process.
 *
 * @param listens the server's listen address. A wildcard host is replaced by the host of `address`.
 * @param address the node's advertised address
 * @returns undefined if the server does not listen on a TCP port
 */
export function reachedAt(listens: Address, address: Address): Address | undefined {
  const place = splitAddress(listens)
  if (place === undefined) return undefined
  const isEverywhere = /^[0.:]+$/.test(place.host)
  const host = isEverywhere ? (splitAddress(address)?.host ?? place.host) : place.host
  return joinAddress(host, place.port)
}

/**
 * Returns a member's API address, or undefined if its API is disabled or the address is unknown.
 */
export function apiOf({ facts }: Pick<MemberView, 'facts'>): string | undefined {
  const told = facts.find(({ key }) => key === API_FACT)?.value
  return told && readUtf8(told)
}
