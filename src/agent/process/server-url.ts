/** Advertises the URL of the application's HTTP server to its other instances. */
import { joinAddress } from '../../base/address.js'
import { reachedAt } from '../api/api-fact.js'
import type { Agent } from '../running.js'
import type { HttpServer } from './last-requests.js'

/** Sets the agent's `url` once the server listens, unless the application has set it. */
export function tellUrlOf(server: HttpServer, agent: Pick<Agent, 'address' | 'url'>): void {
  const tell = (): void => {
    const place = server.address()
    if (place === null || typeof place === 'string') return
    const reached = reachedAt(joinAddress(place.address, place.port), agent.address)
    // Only TLS servers have this method.
    const scheme = 'setSecureContext' in server ? 'https' : 'http'
    if (reached !== undefined) agent.url ??= `${scheme}://${reached}`
  }
  if (server.address() === null) server.once('listening', tell)
  else tell()
}
