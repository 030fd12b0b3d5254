/**
 * Strict validation of requests. A request that changes state or accesses rows is rejected if it
 * has an unknown condition, parameter or field, because ignoring one could change its meaning.
 * Other read-only routes ignore unknown input.
 */
import type { IncomingMessage } from 'node:http'
import { toSentence } from '../../base/text/sentence.ts'
import { findClosestName } from '../../base/text/closest-name.ts'
import type { RouteDeclaration } from '../../client/api/route-declaration.ts'
import { CLUSTER_ID_HEADER, HOST_ID_HEADER } from '../../client/api/identity-headers.ts'
import type { HttpResponse } from './http-response.ts'
import { errorResponse } from './error-response.ts'
import type { ApiSources } from './sources.ts'

export interface RequestTarget {
  readonly path: string
  readonly query: URLSearchParams
}

/** Matches a target without special URL characters, which needs no parsing. */
const PLAIN_PATH_PATTERN = /^\/[\w/:@=,+~-]*$/
const NO_QUERY = new URLSearchParams()

/** Splits a request target into path and query. Returns undefined if it is not a valid URL. */
export function parseRequestTarget(text: string): RequestTarget | undefined {
  if (PLAIN_PATH_PATTERN.test(text)) return { path: text, query: NO_QUERY }
  try {
    const url = new URL(/^https?:\/\//i.test(text) ? text : `http://agent${text}`)
    return { path: url.pathname, query: url.searchParams }
  } catch {
    return undefined
  }
}

/** Decodes percent-encoding. Returns undefined if the result is not valid UTF-8. */
export function decodePathSegment(text: string): string | undefined {
  if (!text.includes('%')) return text
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}

/** Headers that make a write conditional or partial. None is supported. */
const CONDITIONAL_HEADERS = [
  'if-match',
  'if-none-match',
  'if-modified-since',
  'if-unmodified-since',
  'if-range',
  'content-range',
] as const

/** Returns an error response if the path, headers or query contain something unsupported. */
export function rejectUnsupportedInput(
  declared: RouteDeclaration,
  { method, headers }: Pick<IncomingMessage, 'method' | 'headers'>,
  { path, query }: RequestTarget,
): HttpResponse | undefined {
  const isRead = method === 'GET' || method === 'HEAD'
  if (isRead && declared.rejectsUnknownQuery !== true) return undefined
  if (decodePathSegment(path) === undefined)
    return badRequest(
      `The path ${path} is not valid percent-encoded UTF-8`,
      'Encode each path segment, for example with encodeURIComponent.',
    )
  const condition = isRead
    ? undefined
    : CONDITIONAL_HEADERS.find((name) => headers[name] !== undefined)
  if (condition !== undefined)
    return badRequest(
      `The conditional header ${condition} is not supported`,
      'Nothing was changed. Send the request without it.',
    )
  if (query.size === 0) return undefined
  const { ignoredQuery = [] } = declared
  const knownParameters = Object.keys(declared.query ?? {})
  const unknownParameter = [...query.keys()].find(
    (name) => !knownParameters.includes(name) && !ignoredQuery.includes(name),
  )
  return unknownParameter === undefined
    ? undefined
    : rejectUnknownName('parameter', unknownParameter, knownParameters)
}

/** Returns an error response if the body has a field that is not in `known`. */
export function rejectUnknownField(
  body: unknown,
  known: readonly string[] = [],
): HttpResponse | undefined {
  const fields = typeof body === 'object' && body !== null ? Object.keys(body) : []
  const field = fields.find((name) => !known.includes(name))
  return field === undefined ? undefined : rejectUnknownName('field', field, known)
}

// ANCHOR: unknown-name
function rejectUnknownName(what: string, name: string, known: readonly string[]): HttpResponse {
  const near = findClosestName(name, known)
  const list =
    known.length === 0 ? 'This route accepts none.' : `This route accepts: ${known.join(', ')}.`
  const next = near === undefined ? list : `Did you mean ${near}?`
  return badRequest(`Unknown ${what} ${JSON.stringify(name)}`, `Nothing was changed. ${next}`)
}
// ANCHOR_END: unknown-name

function badRequest(what: string, next: string): HttpResponse {
  return errorResponse(400, 'request.unknown', toSentence(what), toSentence(next))
}

/**
 * Returns an error response if the request's headers name another agent or cluster. See
 * `src/client/api/identity-headers.ts`.
 */
export function rejectMisdirectedRequest(
  { [HOST_ID_HEADER]: host, [CLUSTER_ID_HEADER]: cluster }: IncomingMessage['headers'],
  sources: ApiSources,
): HttpResponse | undefined {
  const { name, hostId } = sources.journal.localNode
  const next = 'Nothing was changed. Check which agent is at this address now, then retry.'
  if (host !== undefined && host !== hostId) {
    const message = `The request was meant for another agent, but it reached ${name}.`
    return errorResponse(409, 'agent.other', message, next)
  }
  if (cluster === undefined || cluster === sources.ring().clusterId) return undefined
  const message = `The request was meant for another cluster than the one ${name} belongs to.`
  return errorResponse(409, 'cluster.other', message, next)
}
