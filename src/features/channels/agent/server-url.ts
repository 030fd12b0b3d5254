/** Advertises the URL of the application's HTTP server to its other instances. */
import { joinAddress } from '../../../base/address.ts'
import type { Address } from '../../../base/machine.ts'
import { getReachableAddress } from '../../../agent/api/api-metadata.ts'
import type { HttpServer } from '../../../agent/process/server-shutdown.ts'

/** Sets the agent's `url` once the server listens, unless the application has set it. */
export function publishServerUrl(
  server: HttpServer,
  address: Address,
  agent: { url: string | undefined },
): void {
  const publish = (): void => {
    const listenAddress = server.address()
    if (listenAddress === null || typeof listenAddress === 'string') return
    const reachableAddress = getReachableAddress(
      joinAddress(listenAddress.address, listenAddress.port),
      address,
    )
    // Only TLS servers have this method.
    const scheme = 'setSecureContext' in server ? 'https' : 'http'
    if (reachableAddress !== undefined) agent.url ??= `${scheme}://${reachableAddress}`
  }
  if (server.address() === null) server.once('listening', publish)
  else publish()
}
