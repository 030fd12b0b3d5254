/** Validates and converts the path parameters and bodies of requests. */
import { described } from '../base/described.js'
import { ClientError } from './client-error.js'
import { mistaken } from './mistaken.js'
import type { Declared } from './route.js'
import { routes, type Route } from './routes.js'

type Words = Readonly<Record<string, unknown>>

/**
 * Validates the path parameters, so that a request cannot address the wrong row or route.
 *
 * @throws {ClientError} `request.unknown` for a value that a URL path cannot represent
 */
export function checkNames(route: Route, given: Words): void {
  const { takesEmptyName }: Declared = routes[route]
  for (const [, name = ''] of route.matchAll(/:(\w+)/g))
    checkName(name, given[name], takesEmptyName === true)
}

function checkName(name: string, value: unknown, mayBeEmpty: boolean): void {
  const text = String(value)
  if (typeof value !== 'string' && typeof value !== 'number')
    mistaken(
      `name ${name}`,
      `The ${name} must be a string, not ${described(value)}. Using ${JSON.stringify(text)}.`,
    )
  if (text === '' && mayBeEmpty) return
  // URLs drop the segments `.` and `..`, even if percent-encoded, and cannot represent lone
  // surrogates.
  if (!['', '.', '..'].includes(text) && !/\p{Cs}/u.test(text)) return
  const message = `The ${name} ${JSON.stringify(text)} cannot be used in a URL path.`
  throw new ClientError({ code: 'request.unknown', message, next: `Choose another ${name}.` })
}

/**
 * Converts a value to a request body. JavaScript callers may pass other types than strings and
 * bytes. For compatibility these are converted as `fetch` does: a Blob or ArrayBuffer gives its
 * bytes, and other values are stringified.
 */
export async function valueOf(value: string | Uint8Array): Promise<string | Uint8Array> {
  if (typeof value === 'string' || value instanceof Uint8Array) return value
  const bytes = new Uint8Array(await new Response(value).arrayBuffer())
  const text = new TextDecoder().decode(bytes)
  if (text === '' || text.startsWith('[object '))
    mistaken(
      'value',
      `A value must be a string or bytes, not ${described(value)}. Writing ` +
        `${JSON.stringify(text)}.`,
    )
  return bytes
}
