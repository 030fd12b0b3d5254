/**
 * Routes, authorizes and validates HTTP API requests. The routes are declared in `client/routes.ts`
 * and implemented in `handlers.ts` and by the features.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import * as v from 'valibot'
import { groupBy } from '../../base/group-by.js'
import { tryParseJson } from '../../base/json.js'
import { msg, setting } from '../../base/message.js'
import { getRequiredRole, type RouteDeclaration } from '../../client/route-declaration.js'
import { routes, type Route } from '../../client/routes.js'
import { errorMessage } from '../../base/error-details.js'
import type { AccessControl } from './api-security.js'
import { HttpResponse, REQUEST_ID_HEADER, sendResponse, ALREADY_SENT } from './http-response.js'
import { auditRequest, hasMisplacedToken, misplacedTokenResponse } from './audit.js'
import { discardRemainingBody, readText } from './body.js'
import { createOriginCheck, type PermittedHosts } from './origin-check.js'
import { createRequestIdGenerator } from './request-id.js'
import { RouteTable } from './route-table.js'
import { errorResponse } from './error-response.js'
import type { AgentSources } from '../feature.js'
import {
  decodePathSegment,
  rejectUnsupportedInput,
  parseRequestTarget,
  rejectMisdirectedRequest,
} from './request-validation.js'

export interface RequestHandler {
  handle(request: IncomingMessage, response: ServerResponse): Promise<void>
  close(): void
}

/**
 * @param hosts undefined if no browser can reach the listener
 * @param access undefined if authentication is disabled
 */
export function createRouter(
  sources: AgentSources,
  hosts: PermittedHosts | undefined,
  access: AccessControl | undefined,
): RequestHandler {
  const { log } = sources
  const table = new RouteTable(sources, access)
  const checkOrigin = hosts && createOriginCheck(hosts)
  const generateRequestId = createRequestIdGenerator()

  const dispatch = async (
    request: IncomingMessage,
    response: ServerResponse,
    requestId: string,
  ): Promise<HttpResponse> => {
    const { method = '', headers } = request
    const target = parseRequestTarget(request.url ?? '')
    if (target === undefined)
      return errorResponse(
        400,
        'request.unreadable',
        'The request target is not a valid path.',
        'Use a path such as /v1/status.',
      )
    // Reject cross-site requests from browsers.
    const { host, origin } = headers
    const originError = checkOrigin?.({ method, host, origin })
    if (originError !== undefined) {
      const next = msg`Use the agent's IP address or host name, or allow this name with
          ${setting('apiHosts')}.`
      return errorResponse(403, 'request.suspicious', originError, next)
    }
    const { path } = target
    const match = matchRoute(method === 'HEAD' ? 'GET' : method, path)
    const handler = match && (table.find(match.route) ?? (await table.load(match.route)))
    // The client may have disconnected meanwhile. A lock or stream opened for it now would leak.
    if (response.destroyed) return ALREADY_SENT
    if (match === undefined || handler === undefined) {
      const message = `Unknown route ${method} ${path}.`
      return errorResponse(
        404,
        'route.unknown',
        message,
        'GET /v1/openapi.json and docs/api.md list the routes.',
      )
    }
    const { route, params } = match
    const declared: RouteDeclaration = routes[route]
    // Reject parameters that the route does not declare.
    const parameterError = rejectUnsupportedInput(declared, request, target)
    if (parameterError !== undefined) return parameterError
    const requiredRole = getRequiredRole(route, declared)
    // Check that the token has the role that the route requires.
    const tokenName =
      requiredRole === 'anyone' ? undefined : access?.admit(request, response, requiredRole)
    if (tokenName instanceof HttpResponse) return tokenName
    const wrongTargetError = rejectMisdirectedRequest(headers, sources)
    if (wrongTargetError !== undefined) return wrongTargetError
    // Do not run the handler for HEAD, because an event stream never ends.
    if (method === 'HEAD' && respondsWithMedia(declared, 'text/event-stream'))
      return new HttpResponse(200, null, SSE_HEADERS)
    let query = parseQuery(target.query)
    // Streaming handlers write their own headers. For other routes, `sendResponse` adds the request
    // ID.
    if (streamingRoutes.has(route)) response.setHeader(REQUEST_ID_HEADER, requestId)
    let bodyText = ''
    let httpResponse: HttpResponse
    try {
      const text = isBodyReadByRouter(declared) ? await readText(request, response) : undefined
      if (typeof text === 'string') bodyText = text
      // `curl -d safe=true` sends a parameter as the body.
      if (bodyText !== '' && declared.query)
        query = { ...parseQuery(new URLSearchParams(bodyText)), ...query }
      const body = typeof text === 'string' ? parseBody(declared, text) : text
      if (isChangeVisible(route) && hasMisplacedToken(request.url ?? '', bodyText))
        httpResponse = misplacedTokenResponse()
      else if (body instanceof HttpResponse) httpResponse = body
      else {
        const result = handler({ request, response, params, query, body })
        // Most handlers are synchronous, so skip the cost of a microtask for those.
        const resolved = result instanceof Promise ? await result : result
        httpResponse = resolved instanceof HttpResponse ? resolved : new HttpResponse(200, resolved)
      }
    } catch (error) {
      // A bug in the agent. Log the stack and refer the client to the log.
      const why = error instanceof Error ? (error.stack ?? '') : errorMessage(error)
      log.say('error', `Request ${requestId}: ${method} ${path} failed. ${why}`)
      const next = `Search the agent's log for request ${requestId}.`
      httpResponse = errorResponse(500, 'internal', errorMessage(error), next)
    }
    // Audit operator actions. Dry runs, which return 200, are not audited.
    if (tokenName !== undefined && requiredRole === 'operate' && httpResponse.status !== 200) {
      const audited = { by: tokenName, request: `${method} ${path}`, requestId, wish: bodyText }
      auditRequest(sources, { ...audited, status: httpResponse.status })
    }
    return httpResponse
  }

  return {
    close: () => table.close(),
    handle: async (request, response) => {
      const clientId = request.headers[REQUEST_ID_HEADER]
      const isUsable = typeof clientId === 'string' && /^[\w.=-]{1,64}$/.test(clientId)
      const id = isUsable ? clientId : generateRequestId()
      if (log.writes('debug')) {
        const startedAt = performance.now()
        response.once('close', () => {
          const elapsedMs = Math.round(performance.now() - startedAt)
          const what = `${request.method ?? ''} ${(request.url ?? '').replace(/\?.*/s, '')}`
          log.say('debug', `Request ${id}: ${what}, ${response.statusCode} after ${elapsedMs} ms`)
        })
      }
      const httpResponse = await dispatch(request, response, id)
      const sent =
        httpResponse === ALREADY_SENT
          ? undefined
          : sendResponse(httpResponse, request, response, id)
      discardRemainingBody(request)
      // A stopping agent waits for streamed bodies through this promise.
      if (sent !== undefined) await sent
    },
  }
}

/** Whether the role `read` can see what the route changes. It cannot see rows. */
function isChangeVisible(route: Route): boolean {
  return !route.startsWith('GET ') && !route.includes(' /v1/kv/')
}

const SSE_HEADERS = { 'content-type': 'text/event-stream; charset=utf-8' }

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
const patternsByPrefix = groupBy(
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

const streamingRoutes = new Set(
  Object.keys(routes)
    .filter(isRoute)
    .filter((route) =>
      respondsWithMedia(routes[route], 'text/event-stream', 'application/x-ndjson'),
    ),
)

function isRoute(name: string): name is Route {
  return Object.hasOwn(routes, name)
}

/** A map, because testing a new string as a property name would intern it. */
const routesWithoutParams = new Map<string, Route>(
  Object.keys(routes)
    .filter(isRoute)
    .filter((route) => !route.includes(':'))
    .map((route) => [route, route]),
)

function matchRoute(method: string, path: string): RouteMatch | undefined {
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

/** If a parameter is repeated, its first value wins. */
function parseQuery(query: URLSearchParams): Readonly<Record<string, string>> {
  return query.size === 0 ? {} : Object.fromEntries([...query].reverse())
}

function respondsWithMedia({ responses }: RouteDeclaration, ...media: readonly string[]): boolean {
  return [responses[200] ?? []].flat().some((each) => 'media' in each && media.includes(each.media))
}

/** False for routes whose handlers read the body themselves. */
function isBodyReadByRouter({ body }: RouteDeclaration): boolean {
  return body !== undefined && (!('media' in body) || body.media === 'text/plain')
}

/** Parses the body with the route's schema, or returns a 400 response. */
function parseBody({ body, malformedBodyError }: RouteDeclaration, text: string): unknown {
  if (body === undefined || 'media' in body) return text
  const parsed = v.safeParse(body, tryParseJson(text))
  if (parsed.success) return parsed.output
  const fieldPath = v.getDotPath(parsed.issues[0])
  const [code, what, next] = malformedBodyError ?? [
    'request.malformed',
    'The request body',
    'See docs/api.md.',
  ]
  const why = `${fieldPath === null ? '' : `${fieldPath}: `}${parsed.issues[0].message}`
  return errorResponse(400, code, `${what} could not be parsed (${why}).`, next)
}
