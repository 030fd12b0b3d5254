/**
 * What a request asks for, and whom. Requests that change something, or touch rows, are carried out as they were
 * meant or not at all: a condition, a parameter or a field that is not known here is refused by its name. Routes that
 * only read ignore what they do not know.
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

/** Of these letters none means anything else in a URL, so the path of such a target is the target itself. */
const PLAIN = /^\/[\w/:@=,+~-]*$/
const NO_QUERY = new URLSearchParams()

/** The path of a request, and the parameters behind it; undefined for what is no URL. */
export function readTarget(text: string): Target | undefined {
  if (PLAIN.test(text)) return { path: text, query: NO_QUERY }
  try {
    const url = new URL(/^https?:\/\//i.test(text) ? text : `http://agent${text}`)
    return { path: url.pathname, query: url.searchParams }
  } catch {
    return undefined
  }
}

/** A part of a path as it was meant; undefined where it is no UTF-8. */
export function decoded(text: string): string | undefined {
  if (!text.includes('%')) return text
  try {
    return decodeURIComponent(text)
  } catch {
    return undefined
  }
}

/** Headers that make a write depend on something, or say that it is a part. */
const CONDITIONS = [
  'if-match',
  'if-none-match',
  'if-modified-since',
  'if-unmodified-since',
  'if-range',
  'content-range',
] as const

/** The refusal, undefined for what is understood. */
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

/** Of a body that may hold these fields alone. */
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

/** The refusal of a request that is meant for another agent, or for another cluster; see `src/client/meant.ts`. */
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
