/**
 * Strict validation of requests. A request that changes state or accesses rows is rejected if it
 * has an unknown condition, parameter or field, because ignoring one could change its meaning.
 * Other read-only routes ignore unknown input.
 */
import type { IncomingMessage } from 'node:http'
import { sentence } from '../../base/sentence.js'
import { nearest } from '../../base/nearest.js'
import type { Declared } from '../../client/route.js'
import { MEANT_CLUSTER, MEANT_HOST } from '../../client/meant.js'
import type { HttpAnswer } from './answer.js'
import { refuse } from './refusal.js'
import type { ApiSources } from './sources.js'

export interface Target {
  readonly path: string
  readonly query: URLSearchParams
}

/** Matches a target without special URL characters, which needs no parsing. */
const PLAIN = /^\/[\w/:@=,+~-]*$/
const NO_QUERY = new URLSearchParams()

/** Splits a request target into path and query. Returns undefined if it is not a valid URL. */
export function readTarget(text: string): Target | undefined {
  if (PLAIN.test(text)) return { path: text, query: NO_QUERY }
  try {
    const url = new URL(/^https?:\/\//i.test(text) ? text : `http://agent${text}`)
    return { path: url.pathname, query: url.searchParams }
  } catch {
    return undefined
  }
}

/** Decodes percent-encoding. Returns undefined if the result is not valid UTF-8. */
export function decoded(text: string): string | undefined {
  if (!text.includes('%')) return text
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}

/** Headers that make a write conditional or partial. None is supported. */
const CONDITIONS = [
  'if-match',
  'if-none-match',
  'if-modified-since',
  'if-unmodified-since',
  'if-range',
  'content-range',
] as const

/** Returns an error response if the path, headers or query contain something unsupported. */
export function misunderstood(
  declared: Declared,
  { method, headers }: Pick<IncomingMessage, 'method' | 'headers'>,
  { path, query }: Target,
): HttpAnswer | undefined {
  const reads = method === 'GET' || method === 'HEAD'
  if (reads && declared.exact !== true) return undefined
  if (decoded(path) === undefined)
    return refused(
      `The path ${path} is not valid percent-encoded UTF-8`,
      'Encode each path segment, for example with encodeURIComponent.',
    )
  const condition = reads ? undefined : CONDITIONS.find((name) => headers[name] !== undefined)
  if (condition !== undefined)
    return refused(
      `The conditional header ${condition} is not supported`,
      'Nothing was changed. Send the request without it.',
    )
  if (query.size === 0) return undefined
  const { ignores = [] } = declared
  const known = Object.keys(declared.query ?? {})
  const strange = [...query.keys()].find((name) => !known.includes(name) && !ignores.includes(name))
  return strange === undefined ? undefined : unknownName('parameter', strange, known)
}

/** Returns an error response if the body has a field that is not in `known`. */
export function strangeField(body: unknown, known: readonly string[] = []): HttpAnswer | undefined {
  const fields = typeof body === 'object' && body !== null ? Object.keys(body) : []
  const field = fields.find((name) => !known.includes(name))
  return field === undefined ? undefined : unknownName('field', field, known)
}

// ANCHOR: unknown-name
function unknownName(what: string, name: string, known: readonly string[]): HttpAnswer {
  const near = nearest(name, known)
  const list =
    known.length === 0 ? 'This route accepts none.' : `This route accepts: ${known.join(', ')}.`
  const next = near === undefined ? list : `Did you mean ${near}?`
  return refused(`Unknown ${what} ${JSON.stringify(name)}`, `Nothing was changed. ${next}`)
}
// ANCHOR_END: unknown-name

function refused(what: string, next: string): HttpAnswer {
  return refuse(400, 'request.unknown', sentence(what), sentence(next))
}

/**
 * Returns an error response if the request's headers name another agent or cluster. See
 * `src/client/meant.ts`.
 */
export function refusedAsMeant(
  { [MEANT_HOST]: host, [MEANT_CLUSTER]: cluster }: IncomingMessage['headers'],
  sources: ApiSources,
): HttpAnswer | undefined {
  const { name, hostId } = sources.journal.speaker
  const next = 'Nothing was changed. Check which agent is at this address now, then retry.'
  if (host !== undefined && host !== hostId) {
    const message = `The request was meant for another agent, but it reached ${name}.`
    return refuse(409, 'agent.other', message, next)
  }
  if (cluster === undefined || cluster === sources.ring().clusterId) return undefined
  const message = `The request was meant for another cluster than the one ${name} belongs to.`
  return refuse(409, 'cluster.other', message, next)
}
