/** Dispatches requests to the service discovery routes of the Consul-compatible API. */
import type { HttpResponse } from '../../../agent/api/http-response.ts'
import { AGENT_ROUTES } from './agent-routes.ts'
import { ConsulError, decodePathSuffix, type ConsulCall } from './call.ts'
import { CATALOGUE_ROUTES } from './catalogue-routes.ts'
import { readQuery } from './field-reader.ts'
import type { DiscoveryRoutes, DiscoverySources } from './route.ts'
import { UPDATE_ROUTES } from './update-routes.ts'

export const DISCOVERY_ROUTES: ReadonlyMap<string, DiscoveryRoutes> = new Map([
  ['GET', { ...CATALOGUE_ROUTES, ...AGENT_ROUTES }],
  ['PUT', UPDATE_ROUTES],
])

/** Such paths begin like `agent/service/ID`, but are other routes. */
const SERVICE_ACTION_PATTERN = /^\/v1\/agent\/service\/(deregister|maintenance)\//

export function isServiceUpdate(method: string, path: string): boolean {
  return method === 'PUT' && findRoute(method, path) !== undefined
}

/**
 * @returns undefined if the request is not for service discovery
 * @throws {ConsulError}
 */
export async function handleDiscoveryCall(
  call: ConsulCall,
  sources: DiscoverySources,
): Promise<HttpResponse | undefined> {
  const match = findRoute(call.method, call.path)
  if (match === undefined) return undefined
  const { route, prefix, placeholder } = match
  const argument = decodePathSuffix(call.path, `${prefix}/`)
  if (placeholder !== undefined && argument === '')
    throw new ConsulError(400, `Missing ${placeholder} after ${prefix}/`)
  const getParameter = readQuery(call, route.parameters)
  return route.handle({ ...sources, call, argument, getParameter })
}

function findRoute(method: string, path: string) {
  if (method === 'GET' && SERVICE_ACTION_PATTERN.test(path)) return undefined
  for (const [pattern, route] of Object.entries(DISCOVERY_ROUTES.get(method) ?? {})) {
    const [, fixedPart = '', placeholder] = /^(.*?)(?:\/([A-Z]+))?$/.exec(pattern) ?? []
    const prefix = `/v1/${fixedPart}`
    const isMatch =
      placeholder === undefined
        ? [prefix, `${prefix}/`].includes(path)
        : path.startsWith(`${prefix}/`)
    if (isMatch) return { route, prefix, placeholder }
  }
  return undefined
}
