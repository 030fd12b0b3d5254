/** Validates and converts the path parameters and bodies of requests. */
import { describeValue } from '../base/describe-value.js'
import { ClientError } from './client-error.js'
import { warnOnce } from '../base/warn-once.js'
import type { RouteDeclaration } from './route-declaration.js'
import { routes, type Route } from './routes.js'

type RequestInput = Readonly<Record<string, unknown>>

/**
 * Validates the path parameters, so that a request cannot address the wrong row or route.
 *
 * @throws {ClientError} `request.unknown` for a value that a URL path cannot represent
 */
export function validatePathParams(route: Route, input: RequestInput): void {
  const { takesEmptyName }: RouteDeclaration = routes[route]
  for (const [, name = ''] of route.matchAll(/:(\w+)/g))
    validatePathParam(name, input[name], takesEmptyName === true)
}

function validatePathParam(name: string, value: unknown, mayBeEmpty: boolean): void {
  const text = String(value)
  if (typeof value !== 'string' && typeof value !== 'number')
    warnOnce(
      `name ${name}`,
      `The ${name} must be a string, not ${describeValue(value)}. Using ${JSON.stringify(text)}.`,
    )
  if (text === '' && mayBeEmpty) return
  // URLs drop the segments `.` and `..`, even if percent-encoded, and cannot represent lone
  // surrogates.
  if (!['', '.', '..'].includes(text) && !/\p{Cs}/u.test(text)) return
  const message = `The ${name} ${JSON.stringify(text)} cannot be used in a URL path.`
  throw new ClientError({ code: 'request.unknown', message, next: `Choose another ${name}.` })
}

export function isRequestBody(value: unknown): value is string | Uint8Array {
  return typeof value === 'string' || value instanceof Uint8Array
}

/**
 * Converts a value to a request body. JavaScript callers may pass other types than strings and
 * bytes. For compatibility these are converted as `fetch` does: a Blob or ArrayBuffer gives its
 * bytes, and other values are stringified.
 */
export async function toRequestBody(value: string | Uint8Array): Promise<string | Uint8Array> {
  if (isRequestBody(value)) return value
  const bytes = new Uint8Array(await new Response(value).arrayBuffer())
  const text = new TextDecoder().decode(bytes)
  if (text === '' || text.startsWith('[object '))
    warnOnce(
      'value',
      `A value must be a string or bytes, not ${describeValue(value)}. Writing ` +
        `${JSON.stringify(text)}.`,
    )
  return bytes
}
