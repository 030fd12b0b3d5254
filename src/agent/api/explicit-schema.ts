/** States what JSON Schema leaves implicit, because code generators assume something else. */
import type { JsonSchema } from '@valibot/to-json-schema'

/** Returns a schema that accepts the same JSON, with explicit keywords at every depth. */
export function makeExplicit(schema: JsonSchema): JsonSchema {
  const explicit = structuredClone(schema)
  addKeywords(explicit)
  return explicit
}

function addKeywords(schema: JsonSchema, parent: JsonSchema = {}): void {
  // openapi-python-client writes invalid code for a boolean constant without a type.
  const type = typeof schema.const
  if (type === 'boolean' || type === 'number' || type === 'string') schema.type = type

  // OpenAPI Generator assumes 32 bits, too few for timestamps, fencing tokens and byte counts.
  if (schema.type === 'integer') schema.format = 'int64'
  if (schema.type === 'number') schema.format = 'double'

  // Its Go clients would reject unknown fields, such as those of a later version.
  if (schema.type === 'object' && !isPartOfAlternative(schema, parent))
    schema.additionalProperties ??= true

  for (const each of listSubschemas(schema)) addKeywords(each, schema)
}

/**
 * Whether another alternative of a `oneOf` has all the required fields of this one. A Go client
 * ignores constants, so it can tell the two apart only by rejecting the other's further fields.
 */
function isPartOfAlternative(schema: JsonSchema, { oneOf = [] }: JsonSchema): boolean {
  return oneOf
    .filter((other) => typeof other === 'object')
    .some(
      (other) =>
        other !== schema && schema.required?.every((name) => other.required?.includes(name)),
    )
}

function listSubschemas(schema: JsonSchema): JsonSchema[] {
  const { properties = {}, additionalProperties, items, prefixItems, anyOf, oneOf } = schema
  return [Object.values(properties), additionalProperties, items, prefixItems, anyOf, oneOf]
    .flat()
    .filter((each) => typeof each === 'object')
}
