/**
 * Protection against CSRF and DNS rebinding. A browser that can reach the API sends requests for
 * any page, so those of other sites are rejected, as are unknown host names. That includes reads:
 * one can fence a row. A site can point its
 * own name at this agent, but cannot claim an IP address, so IP addresses are safe.
 */
import type { IncomingMessage } from 'node:http'
import { isIP } from 'node:net'
import { isLoopback } from '../../base/address.ts'

export interface RequestHead {
  readonly host: string | undefined
  readonly origin: string | undefined
  /** The header `Sec-Fetch-Site`, which browsers send only to HTTPS and to loopback. */
  readonly site?: string | undefined
}

export function getRequestHead({ headers }: IncomingMessage): RequestHead {
  const site = headers['sec-fetch-site']
  // Chromium labels a prefetch that another site's page has asked for like a typed address.
  const isForeignPrefetch = headers['sec-purpose'] !== undefined && site !== 'same-origin'
  const { host, origin } = headers
  return { host, origin, site: isForeignPrefetch ? 'cross-site' : site }
}

export interface PermittedHosts {
  readonly boundToLoopback: boolean
  /** Accepted host names: those of this machine, and --api-hosts. */
  readonly names: readonly string[]
  /**
   * Whether non-browser clients may use any host name, unless the API is bound to loopback. Never
   * applies to requests with an `Origin` header, which come from web pages.
   */
  readonly anyName: boolean
}

/**
 * Returns `checkHostAndOrigin` for these hosts. It remembers the last `Host` header that passed
 * without a browser's headers, because nearly all requests repeat it.
 */
export function createOriginCheck(
  hosts: PermittedHosts,
): (request: RequestHead) => string | undefined {
  let allowedHost: string | null = null
  return (request) => {
    const { host = '', origin, site } = request
    const isPlain = origin === undefined && site === undefined
    if (isPlain && host === allowedHost) return undefined
    const reason = checkHostAndOrigin(request, hosts)
    if (isPlain && reason === undefined) allowedHost = host
    return reason
  }
}

/** Returns the reason to reject the request, or undefined if it is allowed. */
export function checkHostAndOrigin(
  request: RequestHead,
  hosts: PermittedHosts,
): string | undefined {
  const { host = '', origin, site } = request
  const name = normalizeHostName(host)
  const isLocalName = hosts.names.some((each) => each.toLowerCase().replace(/\.$/, '') === name)
  if (hosts.boundToLoopback && !isLoopback(name) && !isLocalName)
    return `The Host header ${host || '(none)'} is not allowed, because this API listens on loopback.`
  const isKnown = isIP(name) !== 0 || name === 'localhost' || isLocalName
  // A browser omits `Origin` from a same-origin GET, which is what a request looks like after DNS
  // rebinding. A request without `Origin` is therefore trusted only if `anyName` is set.
  if (!isKnown && (origin !== undefined || !hosts.anyName))
    return `The Host header ${host || '(none)'} is not a known name of this agent.`
  // `none` is an address that the user has typed. `same-site` may be another port of this host.
  if (site !== undefined && site !== 'same-origin' && site !== 'none')
    return 'Requests from other web sites are not allowed.'
  if (origin === undefined || isSameHost(origin, host)) return undefined
  return `Cross-origin requests from ${origin} are not allowed.`
}

/** Lowercases a `Host` header and strips the port, IPv6 brackets and a trailing dot. */
function normalizeHostName(host: string): string {
  const [, ipv6Host, plain = ''] = /^(?:\[(.*)\]|([^:]*))(?::\d+)?$/.exec(host) ?? []
  return (ipv6Host ?? plain).toLowerCase().replace(/\.$/, '')
}

function isSameHost(origin: string, host: string): boolean {
  return URL.canParse(origin) && new URL(origin).host === host.toLowerCase()
}
