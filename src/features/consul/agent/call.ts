/** Helpers for parsing Consul API requests and building their responses and errors. */
import { tryParseJson } from '../../../base/wire/json.ts'
import type { Millis } from '../../../base/machine.ts'
import { redactSecrets } from '../../../base/text/secrets.ts'
import { HttpResponse } from '../../../agent/api/http-response.ts'
import { decodePathSegment } from '../../../agent/api/request-validation.ts'
import { tryParseGoDuration } from './duration.ts'

/** The same minimum as in Consul. */
export const MIN_SESSION_TTL_MS: Millis = 10_000

/** A request to Consul's API. */
export interface ConsulCall {
  readonly method: string
  /** Still percent-encoded. */
  readonly path: string
  readonly query: URLSearchParams
  readonly body: Uint8Array
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal
  /** Whether the caller may see the output of checks. Undefined if every caller may. */
  readonly mayReadOutput?: (() => boolean | Promise<boolean>) | undefined
}

/** A rejected request. Consul clients display the message. */
export class ConsulError extends Error {
  /** Limited to the codes that Patroni interprets correctly. See `listener.ts`. */
  readonly status: 400 | 404 | 500 | 501

  constructor(status: ConsulError['status'], message: string) {
    super(message)
    this.status = status
  }
}

export function decodePathSuffix(path: string, prefix: string): string {
  const rest = decodePathSegment(path.slice(prefix.length))
  if (rest !== undefined) return rest
  throw new ConsulError(400, `Invalid percent-encoding in the path ${path}`)
}

export function jsonResponse(value: unknown): HttpResponse {
  return new HttpResponse(200, JSON.stringify(value))
}

/** Indents the JSON if the request has the parameter `pretty`. */
export function formatJson({ query }: ConsulCall, value: unknown): string {
  return query.has('pretty') ? `${JSON.stringify(value, null, 4)}\n` : JSON.stringify(value)
}

/** The response headers of an endpoint that supports blocking queries. */
export function blockingQueryHeaders(index: number): Readonly<Record<string, string>> {
  return {
    'x-consul-index': String(index),
    'x-consul-knownleader': 'true',
    'x-consul-lastcontact': '0',
  }
}

export function textResponse(status: number, message: string): HttpResponse {
  return new HttpResponse(status, redactSecrets(message), {
    'content-type': 'text/plain; charset=utf-8',
  })
}

export function unsupportedError(what: string): ConsulError {
  const message =
    `Not supported: ${what}. This agent implements only the parts of Consul's API ` +
    'needed for Patroni and service discovery. Nothing was changed.'
  return new ConsulError(501, message)
}

/** Accepted on every key and session request. All datacenters share one key store. */
const COMMON_PARAMETERS = ['token', 'dc', 'pretty']

/** Rejects unknown parameters, because ignoring one would change the meaning of the request. */
export function checkQuery({ method, path, query }: ConsulCall, known: readonly string[]): void {
  for (const name of query.keys())
    if (![...COMMON_PARAMETERS, ...known].includes(name))
      throw unsupportedError(`${method} ${path} with the parameter ${name}`)
}

export function parseNumberParameter(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name)
  if (text === null) return undefined
  if (!/^\d{1,15}$/.test(text))
    throw new ConsulError(400, `Invalid ${name}=${text}: expected a non-negative integer`)
  return Number(text)
}

/**
 * Returns the fields of a JSON body with lowercase names and without nulls, because
 * Consul ignores case and null values.
 */
export function normalizeFields(body: Uint8Array): Readonly<Record<string, unknown>> {
  const parsed = tryParseJson(Buffer.from(body).toString())
  const fields = Object.entries(typeof parsed === 'object' && parsed !== null ? parsed : {})
  const nonNull = fields.filter(([, value]) => value !== null)
  return Object.fromEntries(nonNull.map(([name, value]) => [name.toLowerCase(), value]))
}

/** @throws {ConsulError} if the text is not a Go duration */
export function parseGoDuration(text: string): Millis {
  const duration = tryParseGoDuration(text)
  if (duration !== undefined) return duration
  throw new ConsulError(
    400,
    `Invalid duration ${JSON.stringify(text)}: expected a value such as 10s`,
  )
}
