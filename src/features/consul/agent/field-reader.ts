/** Validates the body and query of a request against the tables in `fields.ts`. */
import * as v from 'valibot'
import { tryParseJson } from '../../../base/wire/json.ts'
import { ConsulError, unsupportedError, type ConsulCall } from './call.ts'
import {
  QUERY_PARAMETERS,
  type Field,
  type FieldTable,
  type QueryParameter,
  type SupportedField,
} from './fields.ts'

/** Returns the value of a supported field, or undefined if the request does not set it. */
export type FieldValues = <T>(field: SupportedField<T>) => T | undefined

/** Parameters that apply to every route. */
const COMMON_PARAMETERS: readonly QueryParameter[] = ['token', 'dc', 'pretty']

export function parseJsonBody({ body }: ConsulCall): unknown {
  const value = tryParseJson(Buffer.from(body).toString())
  if (value === undefined) throw new ConsulError(400, 'Request decode failed: invalid JSON')
  return value
}

/**
 * Reads a JSON object. Names match in any case and with or without underscores, which covers both
 * of Consul's spellings. Null and '' mean unset, because client libraries send them for that.
 *
 * @param path the object's position in the body, for error messages: '' or a prefix like `Check.`
 * @throws {ConsulError} if a field is unknown, rejected or invalid
 */
export function readFields(table: FieldTable, input: unknown, path = ''): FieldValues {
  if (typeof input !== 'object' || input === null || Array.isArray(input))
    throw new ConsulError(400, `Invalid ${path.slice(0, -1) || 'request body'}: expected an object`)
  const fieldsByName = new Map(
    Object.entries(table).map(([name, field]) => [normalize(name), field]),
  )
  const values = new Map<Field, unknown>()
  for (const [name, value] of Object.entries(input)) {
    if (value === null || value === '') continue
    const field = fieldsByName.get(normalize(name))
    const label = `${path}${name}`
    if (field === undefined) {
      // An empty value asks for nothing, so fields of newer Consul versions may have one.
      if (isEmpty(value)) continue
      throw new ConsulError(400, `Request decode failed: unknown field ${JSON.stringify(label)}`)
    }
    if (field.support === 'rejected' && !isEmpty(value) && !isDefault(field.defaults, value))
      throw unsupportedError(`the field ${label} (${field.note})`)
    if (field.support !== 'supported') continue
    if (values.has(field) && JSON.stringify(values.get(field)) !== JSON.stringify(value))
      throw new ConsulError(400, `Invalid ${label}: it is set twice, in different spellings`)
    validate(field, value, label)
    values.set(field, value)
  }
  return createAccessor(values)
}

/**
 * Reads the query. Of a repeated parameter, the first value counts.
 *
 * @param applicable the supported parameters that the route uses, apart from the common ones
 * @throws {ConsulError} if a parameter is unknown, rejected, invalid or not applicable
 */
export function readQuery(call: ConsulCall, applicable: readonly QueryParameter[]): FieldValues {
  const table: FieldTable = QUERY_PARAMETERS
  const allowed = new Set<string>([...COMMON_PARAMETERS, ...applicable])
  const values = new Map<Field, unknown>()
  for (const [name, value] of call.query) {
    const field = Object.hasOwn(table, name) ? table[name] : undefined
    const description = `${call.method} ${call.path} with the parameter ${name}`
    if (field === undefined || (field.support === 'supported' && !allowed.has(name)))
      throw unsupportedError(description)
    if (field.support === 'rejected' && value !== '' && !isDefault(field.defaults, value))
      throw unsupportedError(`${description} (${field.note})`)
    if (field.support !== 'supported' || values.has(field)) continue
    validate(field, value, name)
    values.set(field, value)
  }
  return createAccessor(values)
}

/** Whether a JSON value is, or contains only, Go's zero values. */
export function isEmpty(value: unknown): boolean {
  return typeof value === 'object' && value !== null ? Object.values(value).every(isEmpty) : !value
}

function isDefault(defaults: readonly string[], value: unknown): boolean {
  return typeof value === 'string' && defaults.includes(value)
}

function normalize(name: string): string {
  return name.replaceAll('_', '').toLowerCase()
}

function validate({ schema }: SupportedField<unknown>, value: unknown, label: string): void {
  const [issue] = v.safeParse(schema, value).issues ?? []
  if (issue === undefined) return
  const position = v.getDotPath(issue)
  throw new ConsulError(400, `Invalid ${label}${position ? `.${position}` : ''}: ${issue.message}`)
}

function createAccessor(values: ReadonlyMap<Field, unknown>): FieldValues {
  return (field) => (values.has(field) ? v.parse(field.schema, values.get(field)) : undefined)
}
