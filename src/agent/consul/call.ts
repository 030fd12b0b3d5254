/** Helpers for parsing Consul API requests and building their responses and errors. */
import { parsedJson } from '../../base/json.js'
import type { Millis } from '../../base/machine.js'
import { HttpAnswer } from '../api/answer.js'
import { decoded } from '../api/understood.js'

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
export class ConsulRefusal extends Error {
  /** Limited to the codes that Patroni interprets correctly. See `listener.ts`. */
  readonly status: 400 | 404 | 500 | 501

  constructor(status: ConsulRefusal['status'], message: string) {
    super(message)
    this.status = status
  }
}

export function restOf(path: string, start: string): string {
  const rest = decoded(path.slice(start.length))
  if (rest !== undefined) return rest
  throw new ConsulRefusal(400, `Invalid percent-encoding in the path ${path}`)
}

export function json(value: unknown): HttpAnswer {
  return new HttpAnswer(200, JSON.stringify(value))
}

/** The response headers of an endpoint that supports blocking queries. */
export function indexed(index: number): Readonly<Record<string, string>> {
  return {
    'x-consul-index': String(index),
    'x-consul-knownleader': 'true',
    'x-consul-lastcontact': '0',
  }
}

export function plain(status: number, message: string): HttpAnswer {
  return new HttpAnswer(status, message, { 'content-type': 'text/plain; charset=utf-8' })
}

export function unsupported(what: string): ConsulRefusal {
  const message =
    `Not supported: ${what}. This agent implements only the parts of Consul's API ` +
    'needed for Patroni and service discovery. Nothing was changed.'
  return new ConsulRefusal(501, message)
}

/** Accepted on every request. `dc` does not affect the key store, which all datacenters share. */
const COMMON = ['token', 'dc']

/** Rejects unknown parameters, because ignoring one would change the meaning of the request. */
export function checkQuery({ method, path, query }: ConsulCall, known: readonly string[]): void {
  for (const name of query.keys())
    if (![...COMMON, ...known].includes(name))
      throw unsupported(`${method} ${path} with the parameter ${name}`)
}

export function numberIn(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name)
  if (text === null) return undefined
  if (!/^\d{1,15}$/.test(text))
    throw new ConsulRefusal(400, `Invalid ${name}=${text}: expected a non-negative integer`)
  return Number(text)
}

/** Parses a boolean in the spellings that Go accepts. */
export function flagIn(query: URLSearchParams, name: string): boolean {
  const text = query.get(name) ?? ''
  if (/^(1|t|true|0|f|false)$/i.test(text)) return /^[1t]/i.test(text)
  throw new ConsulRefusal(400, `Invalid ${name}: expected ${name}=true or ${name}=false`)
}

/**
 * Returns the fields of an object or JSON body with lowercase names and without nulls, because
 * Consul ignores case and null values.
 */
export function lowered(given: unknown): Readonly<Record<string, unknown>> {
  const read = given instanceof Uint8Array ? parsedJson(Buffer.from(given).toString()) : given
  const fields = Object.entries(typeof read === 'object' && read !== null ? read : {})
  const meant = fields.filter(([, value]) => value !== null)
  return Object.fromEntries(meant.map(([name, value]) => [name.toLowerCase(), value]))
}

const UNITS: Readonly<Record<string, Millis>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000 }

/** Converts a Go duration, such as 9.8s or 1m30s, to milliseconds. */
export function spanOf(text: string): Millis {
  if (!/^(\d+(\.\d+)?(ms|s|m|h))+$/.test(text))
    throw new ConsulRefusal(
      400,
      `Invalid duration ${JSON.stringify(text)}: expected a value such as 10s`,
    )
  return [...text.matchAll(/([\d.]+)([a-z]+)/g)].reduce(
    (sum, [, number, unit = '']) => sum + Number(number) * (UNITS[unit] ?? 0),
    0,
  )
}
