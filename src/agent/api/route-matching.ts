/** Finds the declared route of a method and path. */
import type { RouteDeclaration } from '../../client/api/route-declaration.ts'
import { routes, type Route } from '../../client/api/routes.ts'
import { decodePathSegment } from './request-validation.ts'

interface RouteMatch {
  readonly route: Route
  /** Path parameters. */
  readonly params: Readonly<Record<string, string>>
}

interface RoutePattern {
  readonly route: Route
  /** Has one capture group per path parameter. */
  readonly pattern: RegExp
  readonly names: readonly string[]
}

/** The patterns of routes with path parameters, indexed by route prefix. */
const patternsByPrefix = Map.groupBy(
  Object.keys(routes)
    .filter(isRoute)
    .filter((route) => route.includes(':'))
    .map((route): RoutePattern => {
      const { takesEmptyName }: RouteDeclaration = routes[route]
      const part = takesEmptyName ? '([^/]*)' : '([^/]+)'
      const names = [...route.matchAll(/:(\w+)/g)].map(([, name = '']) => name)
      return { route, pattern: new RegExp(`^${route.replaceAll(/:\w+/g, part)}$`), names }
    }),
  ({ route }) => getRoutePrefix(route),
)

/**
 * Returns the method and the first two path segments, such as `GET /v1/kv`. No route has a
 * parameter in those segments.
 */
function getRoutePrefix(methodAndPath: string): string {
  const second = methodAndPath.indexOf('/', methodAndPath.indexOf('/') + 1)
  const end = methodAndPath.indexOf('/', second + 1)
  return end < 0 ? methodAndPath : methodAndPath.slice(0, end)
}

export function isRoute(name: string): name is Route {
  return Object.hasOwn(routes, name)
}

/** A map, because testing a new string as a property name would intern it. */
const routesWithoutParams = new Map<string, Route>(
  Object.keys(routes)
    .filter(isRoute)
    .filter((route) => !route.includes(':'))
    .map((route) => [route, route]),
)

export function matchRoute(method: string, path: string): RouteMatch | undefined {
  const methodAndPath = `${method} ${path}`
  const params: Record<string, string> = {}
  const exact = routesWithoutParams.get(methodAndPath)
  if (exact !== undefined) return { route: exact, params }
  const candidates = patternsByPrefix.get(getRoutePrefix(methodAndPath)) ?? []
  for (const { route, pattern, names } of candidates) {
    const groups = pattern.exec(methodAndPath)
    if (groups === null) continue
    names.forEach((name, i) => {
      const part = groups[i + 1] ?? ''
      params[name] = decodePathSegment(part) ?? part
    })
    return { route, params }
  }
  return undefined
}
