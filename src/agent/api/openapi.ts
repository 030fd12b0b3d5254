/**
 * `GET /v1/openapi.json`: generates an OpenAPI 3.1 document from the route table and its validation
 * schemas. Imported on first use.
 */
import { toJsonSchema, toJsonSchemaDefs, type ConversionConfig } from '@valibot/to-json-schema'
import * as v from 'valibot'
import {
  getRequiredRole,
  type RouteDeclaration,
  type MediaBody,
  type Schema,
} from '../../client/api/route-declaration.ts'
import { namedSchemas, routes } from '../../client/api/routes.ts'
import { makeExplicit } from './explicit-schema.ts'

type Body = Schema | MediaBody
type Responses = RouteDeclaration['responses']

/** Uses the schemas' input types, which describe the JSON on the wire before any transformation. */
const SCHEMA_CONVERSION = {
  typeMode: 'input',
  target: 'draft-2020-12',
  errorMode: 'ignore',
  overrideRef: ({ referenceId }) => schemaRef(referenceId),
  overrideAction: ({ valibotAction, jsonSchema }) =>
    valibotAction.type === 'description'
      ? { ...jsonSchema, description: replaceLinks(jsonSchema.description ?? '') }
      : undefined,
} satisfies ConversionConfig

const definitions = Object.fromEntries(
  Object.entries(namedSchemas).map(([name, shape]) => [capitalize(name), shape]),
)

export function createOpenApiDocument(release: string) {
  const paths: Record<string, Record<string, object>> = {}
  for (const [route, declared] of Object.entries<RouteDeclaration>(routes)) {
    const [method = '', path = ''] = route.split(' ')
    const methods = (paths[path.replaceAll(/:(\w+)/g, '{$1}')] ??= {})
    methods[method.toLowerCase()] = describeOperation(
      path,
      getRequiredRole(route, declared),
      declared,
    )
  }
  const schemas = Object.entries(toJsonSchemaDefs(definitions, SCHEMA_CONVERSION))
  return {
    openapi: '3.1.0',
    info: { title: 'Murmuration', version: release, description: API_DESCRIPTION },
    paths,
    components: {
      schemas: Object.fromEntries(schemas.map(([name, schema]) => [name, makeExplicit(schema)])),
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    },
  }
}

const API_DESCRIPTION =
  'The HTTP API of a Murmuration agent. Any agent can answer requests about the whole ' +
  'cluster. Later versions may add fields, so ignore unknown ones. They rename or remove a ' +
  "field only with a step in the changelog, as with the keys of settings or of a finding's " +
  'evidence. If the agent has a tokens file, requests require an API token.'

function describeOperation(
  path: string,
  requiredRole: string,
  { name, summary, description, query = {}, body, responses }: RouteDeclaration,
) {
  const security = requiredRole === 'anyone' ? [] : [{}, { token: [requiredRole] }]
  const pathParameters = [...path.matchAll(/:(\w+)/g)].map(([, key]) => ({
    name: key,
    in: 'path',
    required: true,
    schema: { type: 'string' },
  }))
  const parameters = [
    ...pathParameters,
    ...Object.entries(query).map(([key, shape]) => describeQueryParameter(key, shape)),
  ]
  return {
    operationId: name,
    summary: `${summary}.`,
    ...(description && { description: replaceLinks(description) }),
    security,
    ...(parameters.length > 0 && { parameters }),
    ...(body && { requestBody: { content: describeContent(listRequestBodies(body)) } }),
    responses: { ...describeResponses(responses), default: ERROR_RESPONSE },
  }
}

/** Offers a raw body as text and as bytes: Go clients need a file for bytes, and Python's lack text. */
function listRequestBodies(body: Body): Body[] {
  const isJson = isSchema(body) || body.media === 'application/json'
  return isJson ? [body] : [{ media: 'text/plain' }, { media: 'application/octet-stream' }]
}

const ERROR_RESPONSE = {
  description: 'An error, with a stable code, a message and the suggested next step.',
  content: { 'application/json': { schema: { $ref: schemaRef('Error') } } },
}

function describeQueryParameter(name: string, shape: Schema): object {
  const { description, ...schema } = toSchemaOrRef(shape)
  const required = shape.type !== 'optional'
  return { name, in: 'query', required, ...(description && { description }), schema }
}

function describeResponses(responses: Responses): object {
  const entries = Object.entries(uniteSuccesses(responses)).map(
    ([status, shapes]): [string, object] => {
      const bodies = [shapes].flat()
      const description = STATUS_DESCRIPTIONS[status] ?? 'Answered.'
      return [
        status,
        { description, ...(bodies.length > 0 && { content: describeContent(bodies) }) },
      ]
    },
  )
  return Object.fromEntries(entries)
}

/**
 * A generated method has one result type, which it takes from the first successful status. So if
 * the successful statuses have different JSON bodies, each gets their union, in the order of status.
 */
function uniteSuccesses(responses: Responses): Responses {
  const successes = Object.entries(responses).filter(([status]) => status.startsWith('2'))
  const schemas = new Set(successes.flatMap(([, bodies]) => bodies).filter(isSchema))
  if (schemas.size < 2) return responses
  const union = v.union([...schemas])
  return { ...responses, ...Object.fromEntries(successes.map(([status]) => [status, union])) }
}

function isSchema(body: Body): body is Schema {
  return !('media' in body)
}

const STATUS_DESCRIPTIONS: Readonly<Record<string, string>> = {
  202: 'Accepted. The request completes asynchronously.',
  204: 'Done.',
  503: 'The check failed. The body lists the reasons.',
}

function describeContent(bodies: readonly Body[]): object {
  // Generators decode only the first media type, and cannot read a stream.
  const jsonFirst = [...bodies.filter(isSchema), ...bodies.filter((body) => !isSchema(body))]
  const entries = jsonFirst.map((body): [string, object] => {
    if (isSchema(body)) return ['application/json', { schema: toSchemaOrRef(body) }]
    if (body.media === 'application/json' && body.of)
      return [body.media, { schema: toSchemaOrRef(body.of) }]
    if (body.media === 'application/octet-stream')
      return [body.media, { schema: { type: 'string', format: 'binary' } }]
    // OpenAPI 3.1 has no keyword for the schema of a single event or line in a stream.
    const item = body.of && { 'x-item': toSchemaOrRef(body.of) }
    return [body.media, { schema: { type: 'string' }, ...item }]
  })
  return Object.fromEntries(entries)
}

function toSchemaOrRef(shape: Schema) {
  const named = Object.entries(definitions).find(([, each]) => each === shape)
  if (named !== undefined) return { $ref: schemaRef(named[0]) }
  const schema = toJsonSchema(shape, { ...SCHEMA_CONVERSION, definitions })
  // These appear once, at the level of the document.
  delete schema.$schema
  delete schema.$defs
  return makeExplicit(schema)
}

/** Agents do not serve the manual, so a link to one of its pages becomes the page's path. */
function replaceLinks(markdown: string): string {
  return markdown.replaceAll(/\[([^\]]+)\]\(([^)]+)\)/g, '$1 (docs/$2)')
}

function schemaRef(name: string): string {
  return `#/components/schemas/${name}`
}

function capitalize(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1)
}
