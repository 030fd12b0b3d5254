import * as v from 'valibot'

/**
 * Adds a description to a schema, for `GET /v1/openapi.json` and docs/api.md. It is Markdown, with
 * links relative to docs/. Run `npm run regenerate -- references` after a change.
 *
 * A description changes neither what the schema accepts nor what it returns, so the schema keeps
 * its type. A schema that transforms its input must be described before the transformation.
 */
export function described<S extends v.GenericSchema>(schema: S, description: string): S {
  return { ...schema, ...v.pipe(schema, v.description(description)) }
}
