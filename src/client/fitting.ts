/** Names and values as a request carries them. */
import { described } from '../base/described.js'
import { ClientError } from './client-error.js'
import { mistaken } from './mistaken.js'
import type { Declared } from './route.js'
import { routes, type Route } from './routes.js'

type Words = Readonly<Record<string, unknown>>

/**
 * Checks the names that stand in the path, before another row or route would be asked for than the one meant.
 *
 * @throws {ClientError} request.unknown, for text that no URL can hold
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
  // URLs drop the segments `.` and `..`, also where they are percent-encoded, and have no half characters.
  if (!['', '.', '..'].includes(text) && !/\p{Cs}/u.test(text)) return
  const message = `The ${name} ${JSON.stringify(text)} cannot be used in a URL path.`
  throw new ClientError({ code: 'request.unknown', message, next: `Choose another ${name}.` })
}

/**
 * What is written of a value. Programs in JavaScript pass more than text and bytes: released clients left that to
 * `fetch`, which takes a Blob or an ArrayBuffer, and makes text of other things.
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
