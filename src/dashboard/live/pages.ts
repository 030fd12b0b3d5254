import { isLoopback, splitAddress } from '../../base/address.js'
import type { Info } from '../../client/answers.js'
import type { NodeOfView } from './view.js'

/**
 * Returns the URL of another agent's dashboard, or undefined if this browser cannot reach it. An
 * API on loopback is reachable only from its own host. The browser is on that host if it loaded
 * this page over loopback from an agent on the same host.
 */
export function pageOf(
  { api, address }: Pick<NodeOfView, 'api' | 'address'>,
  self: Pick<Info, 'address'>,
  { protocol, hostname }: Pick<Location, 'protocol' | 'hostname'>,
): string | undefined {
  const place = splitAddress(api ?? '')
  if (place === undefined) return undefined
  const isNear =
    isLoopback(hostname.replace(/^\[|\]$/g, '')) &&
    splitAddress(address)?.host === splitAddress(self.address)?.host
  if (isLoopback(place.host) && !isNear) return undefined
  // The other agent is assumed to use HTTPS if this one does.
  return `${protocol}//${api ?? ''}/`
}
