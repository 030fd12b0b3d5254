/**
 * `GET /v1/openapi.json`: generates an OpenAPI 3.1 document from the route table and its validation
 * schemas. Imported on first use.
 */
import { toJsonSchema, toJsonSchemaDefs, type ConversionConfig } from '@valibot/to-json-schema'
import { whomOf, type Declared, type Other, type Shape } from '../../client/route.js'
import { named, routes } from '../../client/routes.js'

/** Uses the schemas' input types, which describe the JSON on the wire before any transformation. */
const HOW = {
  typeMode: 'input',
  target: 'draft-2020-12',
  errorMode: 'ignore',
  overrideRef: ({ referenceId }) => refTo(referenceId),
} satisfies ConversionConfig

const definitions = Object.fromEntries(
  Object.entries(named).map(([name, shape]) => [capital(name), shape]),
)

export function descriptionOf(release: string) {
  const paths: Record<string, Record<string, object>> = {}
  for (const [route, declared] of Object.entries<Declared>(routes)) {
    const [method = '', path = ''] = route.split(' ')
    const methods = (paths[path.replaceAll(/:(\w+)/g, '{$1}')] ??= {})
    methods[method.toLowerCase()] = operation(path, whomOf(route, declared), declared)
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Murmuration', version: release, description: ABOUT },
    paths,
    components: {
      schemas: toJsonSchemaDefs(definitions, HOW),
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    },
  }
}

const ABOUT =
  'The HTTP API of a Murmuration agent. Any agent can answer requests about the whole ' +
  'cluster. Later versions may add fields but never rename or remove them, so ignore ' +
  'unknown fields. If the agent has a tokens file, requests require an API token.'

function operation(
  path: string,
  whom: string,
  { name, does, query = {}, body, answers }: Declared,
) {
  const security = whom === 'anyone' ? [] : [{}, { token: [whom] }]
  const inPath = [...path.matchAll(/:(\w+)/g)].map(([, key]) => ({
    name: key,
    in: 'path',
    required: true,
    schema: { type: 'string' },
  }))
  const parameters = [...inPath, ...Object.entries(query).map(([key, shape]) => asked(key, shape))]
  return {
    operationId: name,
    summary: `${does}.`,
    security,
    ...(parameters.length > 0 && { parameters }),
    ...(body && { requestBody: { content: content([body]) } }),
    responses: { ...responses(answers), default: REFUSAL },
  }
}

const REFUSAL = {
  description: 'An error, with a stable code, a message and the suggested next step.',
  content: { 'application/json': { schema: { $ref: refTo('Error') } } },
}

function asked(name: string, shape: Shape): object {
  const { description, ...schema } = schemaOf(shape)
  const required = shape.type !== 'optional'
  return { name, in: 'query', required, ...(description && { description }), schema }
}

function responses(answers: Declared['answers']): object {
  const all = Object.entries(answers).map(([status, given]): [string, object] => {
    const bodies = [given].flat()
    const description = STATUS[status] ?? 'Answered.'
    return [status, { description, ...(bodies.length > 0 && { content: content(bodies) }) }]
  })
  return Object.fromEntries(all)
}

const STATUS: Readonly<Record<string, string>> = {
  202: 'Accepted. The request completes asynchronously.',
  204: 'Done.',
  503: 'The check failed. The body lists the reasons.',
}

function content(bodies: readonly (Shape | Other)[]): object {
  const all = bodies.map((body): [string, object] => {
    if (!('media' in body)) return ['application/json', { schema: schemaOf(body) }]
    if (body.media === 'application/json' && body.of)
      return [body.media, { schema: schemaOf(body.of) }]
    // OpenAPI 3.1 has no keyword for the schema of a single event or line in a stream.
    const item = body.of && { 'x-item': schemaOf(body.of) }
    return [body.media, { schema: { type: 'string' }, ...item }]
  })
  return Object.fromEntries(all)
}

function schemaOf(shape: Shape) {
  const known = Object.entries(definitions).find(([, each]) => each === shape)
  if (known !== undefined) return { $ref: refTo(known[0]) }
  const schema = toJsonSchema(shape, { ...HOW, definitions })
  // These appear once, at the level of the document.
  delete schema.$schema
  delete schema.$defs
  return schema
}

function refTo(name: string): string {
  return `#/components/schemas/${name}`
}

function capital(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1)
}
