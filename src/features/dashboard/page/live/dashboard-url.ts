import { isLoopback, splitAddress } from '../../../../base/address.ts'
import type { InfoResponse } from '../../../../client/api/response-schemas.ts'
import type { ViewNode } from './view.ts'

/**
 * Returns the URL of another agent's dashboard, or undefined if this browser cannot reach it. An
 * API on loopback is reachable only from its own host. The browser is on that host if it loaded
 * this page over loopback from an agent on the same host.
 */
export function getDashboardUrl(
  { api, address }: Pick<ViewNode, 'api' | 'address'>,
  self: Pick<InfoResponse, 'address'>,
  { protocol, hostname }: Pick<Location, 'protocol' | 'hostname'>,
): string | undefined {
  const apiAddress = splitAddress(api ?? '')
  if (apiAddress === undefined) return undefined
  const isOnSameHost =
    isLoopback(hostname.replace(/^\[|\]$/g, '')) &&
    splitAddress(address)?.host === splitAddress(self.address)?.host
  if (isLoopback(apiAddress.host) && !isOnSameHost) return undefined
  // The other agent is assumed to use HTTPS if this one does.
  return `${protocol}//${api ?? ''}/`
}
