/** Validates the responses of a running agent against its OpenAPI document. */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import * as fc from 'fast-check'
import { Validator } from '@seriousme/openapi-schema-validator'
import { Ajv2020, type ValidateFunction } from 'ajv/dist/2020.js'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import type { RouteDeclaration } from '../../../src/client/api/route-declaration.ts'
import { routes } from '../../../src/client/api/routes.ts'
import { until } from '../../harness/until.ts'
import { LAST_RELEASE, readFixture } from '../../released/fixtures.ts'
import { freeAddress } from '../../harness/ports.ts'

const Content = v.record(
  v.string(),
  v.object({ schema: v.unknown(), 'x-item': v.optional(v.unknown()) }),
)
const Document = v.looseObject({
  components: v.looseObject({ schemas: v.record(v.string(), v.unknown()) }),
  paths: v.record(
    v.string(),
    v.record(
      v.string(),
      v.looseObject({
        operationId: v.optional(v.string()),
        responses: v.record(v.string(), v.looseObject({ content: v.optional(Content) })),
      }),
    ),
  ),
})

const SILENT_SEED = await freeAddress()

let folder = ''
let agent: Agent
let rawDocument: Record<string, unknown>
let document: v.InferOutput<typeof Document>
let ajv: Ajv2020

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-description-'))
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, 'n1') }
  const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100 }
  agent = await runAgent(
    configurationOf({ name: 'n1', ...addresses, ...timing, expect: 1, kv: true }),
  )
  await until(() => agent.node.status(0).epoch === 1)
  await sendRequest('POST', '/v1/changes', {
    kind: 'create',
    keyspace: 'shop',
    replication: { dc1: 1 },
  })
  await until(() => agent.node.status(0).epoch === 2)
  // A silent seed, so that the responses which list seeds are not empty.
  await sendRequest('POST', '/v1/join', { seeds: [SILENT_SEED] })
  rawDocument = v.parse(
    v.looseObject({}),
    await (await sendRequest('GET', '/v1/openapi.json')).json(),
  )
  document = narrowSuccesses(v.parse(Document, rawDocument))
  ajv = new Ajv2020({
    strict: false,
    formats: { int64: true, double: true, 'date-time': (text) => !isNaN(Date.parse(text)) },
  })
  ajv.addSchema(v.parse(v.looseObject({}), forbidExtraProperties(document)), 'api')
})

afterAll(async () => {
  await agent.stop('now')
  await rm(folder, { recursive: true, force: true })
})

function sendRequest(method: string, path: string, body?: unknown): Promise<Response> {
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  return fetch(`http://${agent.api}${path}`, { method, ...(body !== undefined && { body: text }) })
}

/**
 * Where 200 and 202 share a union for the sake of generators, gives each its own alternative, so that
 * a body with the wrong status fails the tests.
 */
function narrowSuccesses(parsed: typeof document): typeof document {
  const Pair = v.object({ anyOf: v.strictTuple([v.unknown(), v.unknown()]) })
  for (const { responses } of Object.values(parsed.paths).flatMap((each) => Object.values(each)))
    for (const [index, status] of ['200', '202'].entries()) {
      const body = responses[status]?.content?.['application/json']
      if (body && v.is(Pair, body.schema)) body.schema = body.schema.anyOf[index]
    }
  return parsed
}

/**
 * Sets `additionalProperties: false` on every object schema, so that undocumented fields fail
 * validation. The evidence of a finding stays open, because its fields depend on the finding's code.
 */
function forbidExtraProperties(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(forbidExtraProperties)
  if (typeof schema !== 'object' || schema === null) return schema
  const entries = Object.entries(schema).map(([key, value]: [string, unknown]) => {
    const isFindingEvidence =
      key === 'evidence' && v.is(v.object({ type: v.literal('object') }), value)
    return [key, isFindingEvidence ? value : forbidExtraProperties(value)]
  })
  const isObject = 'type' in schema && schema.type === 'object' && 'properties' in schema
  const declaresRest =
    'additionalProperties' in schema && typeof schema.additionalProperties === 'object'
  return Object.fromEntries(
    isObject && !declaresRest ? [...entries, ['additionalProperties', false]] : entries,
  )
}

/** Compiles the schema of a route's response, or of each stream item if `part` is 'x-item'. */
function compileValidator(
  route: string,
  status: number,
  type: string,
  part = 'schema',
): ValidateFunction {
  const [method = '', path = ''] = route.replaceAll(/:(\w+)/g, '{$1}').split(' ')
  const { responses } = assertDefined(document.paths[path]?.[method.toLowerCase()], route)
  const statusKey = String(status) in responses ? String(status) : 'default'
  const segments = [
    'paths',
    path,
    method.toLowerCase(),
    'responses',
    statusKey,
    'content',
    type,
    part,
  ]
  const pointer = segments.map((each) => each.replaceAll('~', '~0').replaceAll('/', '~1')).join('/')
  return ajv.compile({ $ref: `api#/${encodeURI(pointer)}` })
}

async function validateResponse(route: string, path: string, body?: unknown): Promise<string> {
  const [method = ''] = route.split(' ')
  const response = await sendRequest(method, path, body)
  const { status } = response
  if (status === 204) return '204 as described'
  const validate = compileValidator(route, status, 'application/json')
  const isValid = validate(await response.json())
  return `${status} ${isValid ? 'as described' : ajv.errorsText(validate.errors)}`
}

test('/v1/openapi.json is a valid OpenAPI document', async () => {
  expect(await new Validator().validate(rawDocument)).toEqual({ valid: true })
})

/** Returns the fields and query parameters of a document that have no description. */
function findUndescribed(value: unknown, pointer = ''): readonly string[] {
  const isDescribed = v.is(
    v.union([v.object({ description: v.string() }), v.object({ in: v.literal('path') })]),
    value,
  )
  const needsDescription = /\/(properties|parameters)\/[^/]+$/.test(pointer)
  return [
    ...(needsDescription && !isDescribed ? [pointer] : []),
    ...toKeyedEntries(value).flatMap(([name, each]) => findUndescribed(each, `${pointer}/${name}`)),
  ]
}

test('/v1/openapi.json describes every field and query parameter, without links to the manual', () => {
  expect(findUndescribed(rawDocument)).toEqual([])
  expect(JSON.stringify(rawDocument).match(/\]\([\w-]+\.md/g)).toBeNull()
})

/**
 * Returns the paths of all values of the old document that are missing or changed in the new one.
 * Prose is ignored.
 */
async function findBreakingChanges(
  oldValue: unknown,
  newValue: unknown,
  pointer = '',
): Promise<readonly string[]> {
  if (/\/(description|summary|title|version)$/.test(pointer)) return []
  if (/\/requestBody\/.*\/pattern$/.test(pointer) && (await acceptsAllMatches(newValue, oldValue)))
    return []
  if (typeof oldValue !== 'object' || oldValue === null)
    return oldValue === newValue ? [] : [`${pointer}: ${String(oldValue)}`]
  const comparable = '$ref' in oldValue ? newValue : resolveReference(newValue)
  const [old, current] = [oldValue, comparable].map((each) => new Map(toKeyedEntries(each)))
  const changes = [...(old ?? [])].map(([name, value]) =>
    findBreakingChanges(value, current?.get(name), `${pointer}/${name}`),
  )
  return (await Promise.all(changes)).flat()
}

/** Returns the schema that a reference names, or else the value itself. */
function resolveReference(value: unknown): unknown {
  if (!v.is(v.object({ $ref: v.string() }), value)) return value
  return document.components.schemas[value.$ref.replace('#/components/schemas/', '')]
}

/** Whether a pattern accepts a sample of the strings that an older pattern accepts. */
async function acceptsAllMatches(pattern: unknown, oldPattern: unknown): Promise<boolean> {
  if (pattern === oldPattern) return true
  if (typeof pattern !== 'string' || typeof oldPattern !== 'string') return false
  const accepted = await fc.sample(fc.stringMatching(new RegExp(oldPattern), { size: 'large' }), {
    numRuns: 200,
  })
  return accepted.every((text) => new RegExp(pattern).test(text))
}

/**
 * Like `Object.entries`, but keys array items by name or value if possible, because their order may
 * change.
 */
function toKeyedEntries(value: unknown): readonly (readonly [string, unknown])[] {
  if (typeof value !== 'object' || value === null) return []
  if (!Array.isArray(value)) return Object.entries(value)
  return value.map((item: unknown, i) => {
    const isNamed = typeof item === 'object' && item !== null && 'name' in item
    return [isNamed ? String(item.name) : typeof item === 'string' ? item : String(i), item]
  })
}

test('the API has every route, parameter and field of the last release', async () => {
  const text = readFixture(`openapi-${LAST_RELEASE}.json`)
  const released = narrowSuccesses(JSON.parse(text) as typeof document)
  expect(await findBreakingChanges(released, document)).toEqual([])
})

test('the comparison with a released API reports a missing route', async () => {
  expect(
    await findBreakingChanges(
      { paths: { '/v1/old': { get: { operationId: 'old' } } } },
      rawDocument,
    ),
  ).toHaveLength(1)
})

test('the comparison with a released API accepts a wider request pattern, and reports a narrower one', async () => {
  const [letters, words] = ['^[a-z]+$', '^\\w+$'].map((pattern) => ({
    requestBody: { name: { pattern } },
  }))
  expect(await findBreakingChanges(letters, words)).toEqual([])
  expect(await findBreakingChanges(words, letters)).toHaveLength(1)
})

describe('responses match the OpenAPI document', () => {
  const jsonRoutes = Object.entries<RouteDeclaration>(routes).filter(
    ([route, { responses }]) =>
      /^GET [^:]+$/.test(route) &&
      [responses[200]].flat().every((each) => each && !('media' in each)),
  )
  const queries: Readonly<Record<string, string>> = {
    '/v1/endpoints': '?keyspace=shop&key=a',
    '/v1/ranges': '?keyspace=shop',
    '/v1/ring': '?keyspace=shop',
  }

  test.each(jsonRoutes.map(([route]) => route))('%s', async (route) => {
    const path = route.slice('GET '.length)
    expect(await validateResponse(route, `${path}${queries[path] ?? ''}`)).toMatch(
      /^(200|503) as described$/,
    )
  })

  test.each<{ route: string; path: string; body: unknown; status: number }>([
    { route: 'GET /v1/explain/:node', path: '/v1/explain/n1', body: undefined, status: 200 },
    { route: 'GET /v1/explain/:node', path: '/v1/explain/n9', body: undefined, status: 404 },
    { route: 'GET /v1/databases/:name', path: '/v1/databases/shop', body: undefined, status: 404 },
    {
      route: 'POST /v1/changes',
      path: '/v1/changes',
      body: { kind: 'drop', keyspace: 'shop', dry: true },
      status: 200,
    },
    {
      route: 'POST /v1/changes',
      path: '/v1/changes',
      body: { kind: 'configure', name: 'app.a', value: '1' },
      status: 202,
    },
    {
      route: 'POST /v1/datacenters/remove',
      path: '/v1/datacenters/remove',
      body: { datacenters: ['dc9'], dry: true },
      status: 404,
    },
    { route: 'POST /v1/join', path: '/v1/join', body: { seeds: [SILENT_SEED] }, status: 202 },
    { route: 'POST /v1/repair', path: '/v1/repair', body: {}, status: 202 },
    { route: 'POST /v1/fencing-floor', path: '/v1/fencing-floor', body: undefined, status: 200 },
    { route: 'PUT /v1/facts/:key', path: '/v1/facts/a', body: 'one', status: 204 },
    { route: 'DELETE /v1/facts/:key', path: '/v1/facts/a', body: undefined, status: 204 },
    { route: 'PUT /v1/kv/:keyspace/:key', path: '/v1/kv/shop/a', body: 'one', status: 200 },
    { route: 'GET /v1/kv/:keyspace/:key', path: '/v1/kv/shop/a', body: undefined, status: 200 },
    { route: 'GET /v1/kv/:keyspace/:key', path: '/v1/kv/shop/none', body: undefined, status: 200 },
    {
      route: 'GET /v1/kv/:keyspace/:key/replicas',
      path: '/v1/kv/shop/a/replicas',
      body: undefined,
      status: 200,
    },
    { route: 'GET /v1/top-keys', path: '/v1/top-keys?seconds=1', body: undefined, status: 200 },
    { route: 'GET /v1/history', path: '/v1/history', body: undefined, status: 200 },
    { route: 'POST /v1/convergence', path: '/v1/convergence', body: undefined, status: 200 },
    { route: 'GET /v1/latency', path: '/v1/latency', body: undefined, status: 200 },
    { route: 'DELETE /v1/kv/:keyspace/:key', path: '/v1/kv/shop/a', body: undefined, status: 200 },
    {
      route: 'POST /v1/kv/:keyspace',
      path: '/v1/kv/shop',
      body: { put: [['a', 'b']] },
      status: 200,
    },
    { route: 'POST /v1/kv/:keyspace', path: '/v1/kv/shop', body: { get: ['a', 'b'] }, status: 200 },
    {
      route: 'POST /v1/kv/:keyspace/writes',
      path: '/v1/kv/shop/writes',
      body: {
        writes: [
          { key: 'a', value: 'one' },
          { key: '\ud800', delete: true },
        ],
      },
      status: 200,
    },
    { route: 'GET /v1/locks/:name', path: '/v1/locks/a', body: undefined, status: 200 },
  ])('$route: $path $body', async ({ route, path, body, status }) => {
    expect(await validateResponse(route, path, body)).toBe(`${status} as described`)
  })

  test('POST /v1/locks/:name with a session returns plain JSON', async () => {
    const body: ReadableStream<Uint8Array> | null = (await sendRequest('POST', '/v1/sessions')).body
    const stream = body?.getReader()
    const first = new TextDecoder().decode((await stream?.read())?.value)
    const [, session = ''] = /"session":"([^"]+)"/.exec(first) ?? []
    const result = await validateResponse('POST /v1/locks/:name', `/v1/locks/c?session=${session}`)
    await stream?.cancel()
    expect(result).toBe('200 as described')
  })

  test.each([
    {
      route: 'GET /v1/events',
      type: 'text/event-stream',
      path: '/v1/events?after=0-0',
      itemCount: 3,
    },
    { route: 'GET /v1/watch', type: 'text/event-stream', path: '/v1/watch?from=1', itemCount: 2 },
    {
      route: 'POST /v1/locks/:name',
      type: 'application/x-ndjson',
      path: '/v1/locks/b?wait=300000',
      itemCount: 3,
    },
    { route: 'GET /v1/snapshot', type: 'application/x-ndjson', path: '/v1/snapshot', itemCount: 2 },
    {
      route: 'POST /v1/sessions',
      type: 'application/x-ndjson',
      path: '/v1/sessions',
      itemCount: 2,
    },
    {
      route: 'GET /v1/locks',
      type: 'application/x-ndjson',
      path: '/v1/locks?watch=true',
      itemCount: 1,
    },
  ])('$route, a stream of $type', async ({ route, type, path, itemCount: count }) => {
    const validate = compileValidator(route, 200, type, 'x-item')
    const { body } = await sendRequest(route.split(' ')[0] ?? '', path)
    const decoder = new TextDecoder()
    let text = ''
    const items = (): string[] => text.match(/(?<=^(data: )?)[{[].*(?=\n)/gm) ?? []
    for await (const chunk of (body ?? []) as AsyncIterable<Uint8Array>) {
      text += decoder.decode(chunk, { stream: true })
      if (items().length >= count) break
    }
    const invalidItems = items().filter((item) => !validate(JSON.parse(item)))
    expect([invalidItems, ajv.errorsText(validate.errors)]).toEqual([[], 'No errors'])
  })
})
