/**
 * A service that is given as a mapping, such as `{ name: web, port: 8080, tags: [blue] }`. It is
 * converted to the one-line form, so that both forms are validated and stored alike.
 */
import * as v from 'valibot'
import { joinAddress } from '../../base/address.ts'
import { dictionary } from '../../client/api/common-schemas.ts'
import { formatOption } from './service-syntax.ts'

const scalar = v.pipe(
  v.union([v.string(), v.number(), v.boolean()], 'expected a single value'),
  v.transform(String),
)
const matching = (pattern: RegExp, message: string) => v.pipe(scalar, v.regex(pattern, message))

const FIELDS = {
  name: matching(/^[^\s:]+$/, 'expected a name without spaces or colons'),
  port: matching(/^\d+$/, 'expected a port number'),
  host: v.optional(matching(/^\S+$/, 'expected an IP address or a hostname')),
  tags: v.optional(v.array(scalar, 'expected a list'), []),
  texts: v.optional(
    dictionary(
      v.pipe(v.string(), v.regex(/^[^\s=]+$/, 'expected a key without spaces or "="')),
      scalar,
    ),
    {},
  ),
  http: v.optional(scalar),
  https: v.optional(scalar),
  every: v.optional(scalar),
  heartbeat: v.optional(scalar),
  command: v.optional(matching(/\S/, 'expected a command line')),
}

export function formatServiceMapping(
  mapping: Readonly<Record<string, unknown>>,
): string | { readonly problem: string } {
  const unknownKey = Object.keys(mapping).find((key) => !Object.hasOwn(FIELDS, key))
  if (unknownKey !== undefined) {
    const valid = Object.keys(FIELDS).join(', ')
    return { problem: `unknown service key ${JSON.stringify(unknownKey)}; valid keys are ${valid}` }
  }
  const parsed = v.safeParse(v.object(FIELDS, 'is missing'), mapping)
  if (!parsed.success) {
    const [issue] = parsed.issues
    return { problem: `${v.getDotPath(issue) ?? ''} of a service: ${issue.message}` }
  }
  const { name, host, port, tags, texts, command, ...checks } = parsed.output
  return [
    `${name}:${host === undefined ? port : joinAddress(host, Number(port))}`,
    ...tags.map((tag) => formatOption('tag', tag)),
    ...Object.entries(texts).map(([key, text]) => formatOption(`text.${key}`, text)),
    ...Object.entries({ ...checks, command }).flatMap(([key, value]) =>
      value === undefined ? [] : formatOption(key, value),
    ),
  ].join(' ')
}
