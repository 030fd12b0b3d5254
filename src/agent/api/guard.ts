/**
 * A browser that reaches the API carries any page's requests there. So what a page of another site
 * asks is refused, and so is what came by a name that is not known to be this agent's: a site can
 * let its own name point here (DNS rebinding), but no page can own an IP address.
 */
import { isIP } from 'node:net'
import { isLoopback } from '../../base/address.js'

export interface RequestHead {
  readonly method: string
  readonly host: string | undefined
  readonly origin: string | undefined
}

export interface PermittedHosts {
  readonly boundToLoopback: boolean
  /** Names by which this agent may be asked: those of its host, and --api-hosts. */
  readonly names: readonly string[]
  /**
   * Programs may use any other name too, unless the API is bound to loopback. Pages may not: a request
   * with an `Origin` comes from one.
   */
  readonly anyName: boolean
}

/** Why a request must not be answered, undefined when it may. */
export function suspicious(request: RequestHead, hosts: PermittedHosts): string | undefined {
  const { method, host = '', origin } = request
  const name = nameIn(host)
  const isOwn = hosts.names.some((each) => each.toLowerCase().replace(/\.$/, '') === name)
  if (hosts.boundToLoopback && !isLoopback(name) && !isOwn)
    return `The Host header ${host || '(none)'} is not allowed, because this API listens on loopback.`
  const isKnown = isIP(name) !== 0 || name === 'localhost' || isOwn
  // A browser sends no `Origin` with a GET to what it takes for the page's own site, as after a rebinding.
  // So a request without one counts as a program's only where `anyName` says so.
  if (!isKnown && (origin !== undefined || !hosts.anyName))
    return `The Host header ${host || '(none)'} is not a known name of this agent.`
  // A browser does not show a page what it reads from another site, so reading is allowed.
  const reads = method === 'GET' || method === 'HEAD'
  if (origin === undefined || reads || sameHost(origin, host)) return undefined
  return `Cross-origin requests from ${origin} are not allowed.`
}

/** The host of a `Host` header without port, brackets and a dot at its end, in small letters. */
function nameIn(host: string): string {
  const [, inner, plain = ''] = /^(?:\[(.*)\]|([^:]*))(?::\d+)?$/.exec(host) ?? []
  return (inner ?? plain).toLowerCase().replace(/\.$/, '')
}

function sameHost(origin: string, host: string): boolean {
  return URL.canParse(origin) && new URL(origin).host === host.toLowerCase()
}
