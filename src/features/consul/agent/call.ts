/** Helpers for parsing Consul API requests and building their responses and errors. */
import { tryParseJson } from '../../../base/json.js'
import type { Millis } from '../../../base/machine.js'
import { HttpResponse } from '../../../agent/api/http-response.js'
import { decodePathSegment } from '../../../agent/api/request-validation.js'

/** A request to Consul's API. */
export interface ConsulCall {
  readonly method: string
  /** Still percent-encoded. */
  readonly path: string
  readonly query: URLSearchParams
  readonly body: Uint8Array
  /** Aborts when the client disconnects. */
  readonly signal: AbortSignal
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

/** The response headers of an endpoint that supports blocking queries. */
export function blockingQueryHeaders(index: number): Readonly<Record<string, string>> {
  return {
    'x-consul-index': String(index),
    'x-consul-knownleader': 'true',
    'x-consul-lastcontact': '0',
  }
}

export function textResponse(status: number, message: string): HttpResponse {
  return new HttpResponse(status, message, { 'content-type': 'text/plain; charset=utf-8' })
}

export function unsupportedError(what: string): ConsulError {
  const message =
    `Not supported: ${what}. This agent implements only the parts of Consul's API ` +
    'needed for Patroni and service discovery. Nothing was changed.'
  return new ConsulError(501, message)
}

/** Accepted on every request. `dc` does not affect the key store, which all datacenters share. */
const COMMON_PARAMETERS = ['token', 'dc']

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

/** Parses a boolean in the spellings that Go accepts. */
export function parseFlagParameter(query: URLSearchParams, name: string): boolean {
  const text = query.get(name) ?? ''
  if (/^(1|t|true|0|f|false)$/i.test(text)) return /^[1t]/i.test(text)
  throw new ConsulError(400, `Invalid ${name}: expected ${name}=true or ${name}=false`)
}

/**
 * Returns the fields of an object or JSON body with lowercase names and without nulls, because
 * Consul ignores case and null values.
 */
export function normalizeFields(input: unknown): Readonly<Record<string, unknown>> {
  const read = input instanceof Uint8Array ? tryParseJson(Buffer.from(input).toString()) : input
  const fields = Object.entries(typeof read === 'object' && read !== null ? read : {})
  const nonNull = fields.filter(([, value]) => value !== null)
  return Object.fromEntries(nonNull.map(([name, value]) => [name.toLowerCase(), value]))
}

const MS_PER_UNIT: Readonly<Record<string, Millis>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 }

/** Converts a Go duration, such as 9.8s or 1m30s, to milliseconds. */
export function parseGoDuration(text: string): Millis {
  if (!/^(\d+(\.\d+)?(ms|s|m|h))+$/.test(text))
    throw new ConsulError(
      400,
      `Invalid duration ${JSON.stringify(text)}: expected a value such as 10s`,
    )
  return [...text.matchAll(/([\d.]+)([a-z]+)/g)].reduce(
    (sum, [, number, unit = '']) => sum + Number(number) * (MS_PER_UNIT[unit] ?? 0),
    0,
  )
}
