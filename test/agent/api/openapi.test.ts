/** Validates the responses of a running agent against its OpenAPI document. */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import fc from 'fast-check'
import { Validator } from '@seriousme/openapi-schema-validator'
import { Ajv2020, type ValidateFunction } from 'ajv/dist/2020.js'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as v from 'valibot'
import { runAgent, type Agent } from '../../../src/compose/agent.js'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { assertDefined } from '../../../src/base/assert.js'
import type { RouteDeclaration } from '../../../src/client/route.js'
import { routes } from '../../../src/client/routes.js'
import { until } from '../../until.js'

const Content = v.record(
  v.string(),
  v.object({ schema: v.unknown(), 'x-item': v.optional(v.unknown()) }),
)
const Document = v.looseObject({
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

let folder = ''
let agent: Agent
let rawDocument: Record<string, unknown>
let document: v.InferOutput<typeof Document>
let ajv: Ajv2020

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-description-'))
  const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, 'n1') }
  const timing = { probePeriod: 200, gossipPeriod: 50, rankDelay: 100 }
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
  rawDocument = v.parse(
    v.looseObject({}),
    await (await sendRequest('GET', '/v1/openapi.json')).json(),
  )
  document = v.parse(Document, rawDocument)
  ajv = new Ajv2020({ strict: false, formats: { 'date-time': (text) => !isNaN(Date.parse(text)) } })
  ajv.addSchema(v.parse(v.looseObject({}), forbidExtraProperties(rawDocument)), 'api')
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
 * Sets `additionalProperties: false` on every object schema, so that undocumented fields fail
 * validation.
 */
function forbidExtraProperties(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(forbidExtraProperties)
  if (typeof schema !== 'object' || schema === null) return schema
  const all = Object.entries(schema).map(([key, value]) => [key, forbidExtraProperties(value)])
  const isObject = 'type' in schema && schema.type === 'object' && 'properties' in schema
  return Object.fromEntries(isObject ? [['additionalProperties', false], ...all] : all)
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
  const at = String(status) in responses ? String(status) : 'default'
  const place = ['paths', path, method.toLowerCase(), 'responses', at, 'content', type, part]
  const pointer = place.map((each) => each.replaceAll('~', '~0').replaceAll('/', '~1')).join('/')
  return ajv.compile({ $ref: `api#/${encodeURI(pointer)}` })
}

async function validateResponse(route: string, path: string, body?: unknown): Promise<string> {
  const [method = ''] = route.split(' ')
  const response = await sendRequest(method, path, body)
  const { status } = response
  if (status === 204) return '204 as described'
  const check = compileValidator(route, status, 'application/json')
  const isRight = check(await response.json())
  return `${status} ${isRight ? 'as described' : ajv.errorsText(check.errors)}`
}

test('/v1/openapi.json is a valid OpenAPI document', async () => {
  expect(await new Validator().validate(rawDocument)).toEqual({ valid: true })
})

/**
 * Returns the paths of all values of the old document that are missing or changed in the new one.
 * Prose is ignored.
 */
function findBreakingChanges(before: unknown, now: unknown, place = ''): readonly string[] {
  if (/\/(description|summary|title|version)$/.test(place)) return []
  if (/\/requestBody\/.*\/pattern$/.test(place) && acceptsAllMatches(now, before)) return []
  if (typeof before !== 'object' || before === null)
    return before === now ? [] : [`${place}: ${String(before)}`]
  const [old, current] = [before, now].map((each) => new Map(toKeyedEntries(each)))
  return [...(old ?? [])].flatMap(([name, value]) =>
    findBreakingChanges(value, current?.get(name), `${place}/${name}`),
  )
}

/** Whether a pattern accepts a sample of the strings that an older pattern accepts. */
function acceptsAllMatches(pattern: unknown, oldPattern: unknown): boolean {
  if (pattern === oldPattern) return true
  if (typeof pattern !== 'string' || typeof oldPattern !== 'string') return false
  const accepted = fc.sample(fc.stringMatching(new RegExp(oldPattern), { size: 'large' }), 200)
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

test.each(['62f1bdf', '1ad6ef40', 'c9db32be'])(
  'the API has every route, parameter and field of %s',
  async (build) => {
    const text = await readFile(`test/released/openapi-${build}.json`, 'utf8')
    expect(findBreakingChanges(JSON.parse(text), rawDocument)).toEqual([])
  },
)

test('the comparison with a released API reports a missing route', () => {
  expect(
    findBreakingChanges({ paths: { '/v1/old': { get: { operationId: 'old' } } } }, rawDocument),
  ).toHaveLength(1)
})

test('the comparison with a released API accepts a wider request pattern, and reports a narrower one', () => {
  const [letters, words] = ['^[a-z]+$', '^\\w+$'].map((pattern) => ({
    requestBody: { name: { pattern } },
  }))
  expect(findBreakingChanges(letters, words)).toEqual([])
  expect(findBreakingChanges(words, letters)).toHaveLength(1)
})

describe('responses match the OpenAPI document', () => {
  const plain = Object.entries<RouteDeclaration>(routes).filter(
    ([route, { responses }]) =>
      /^GET [^:]+$/.test(route) &&
      [responses[200]].flat().every((each) => each && !('media' in each)),
  )
  const queries: Readonly<Record<string, string>> = {
    '/v1/endpoints': '?keyspace=shop&key=a',
    '/v1/ranges': '?keyspace=shop',
    '/v1/ring': '?keyspace=shop',
  }

  test.each(plain.map(([route]) => route))('%s', async (route) => {
    const path = route.slice('GET '.length)
    expect(await validateResponse(route, `${path}${queries[path] ?? ''}`)).toMatch(
      /^(200|503) as described$/,
    )
  })

  test.each<[route: string, path: string, body: unknown, status: number]>([
    ['GET /v1/explain/:node', '/v1/explain/n1', undefined, 200],
    ['GET /v1/explain/:node', '/v1/explain/n9', undefined, 404],
    ['GET /v1/databases/:name', '/v1/databases/shop', undefined, 404],
    ['POST /v1/changes', '/v1/changes', { kind: 'drop', keyspace: 'shop', dry: true }, 200],
    ['POST /v1/changes', '/v1/changes', { kind: 'configure', name: 'app.a', value: '1' }, 202],
    ['POST /v1/join', '/v1/join', { seeds: ['127.0.0.1:1'] }, 202],
    ['POST /v1/repair', '/v1/repair', {}, 202],
    ['PUT /v1/facts/:key', '/v1/facts/a', 'one', 204],
    ['DELETE /v1/facts/:key', '/v1/facts/a', undefined, 204],
    ['PUT /v1/kv/:keyspace/:key', '/v1/kv/shop/a', 'one', 200],
    ['GET /v1/kv/:keyspace/:key', '/v1/kv/shop/a', undefined, 200],
    ['GET /v1/kv/:keyspace/:key', '/v1/kv/shop/none', undefined, 200],
    ['GET /v1/kv/:keyspace/:key/replicas', '/v1/kv/shop/a/replicas', undefined, 200],
    ['DELETE /v1/kv/:keyspace/:key', '/v1/kv/shop/a', undefined, 200],
    ['POST /v1/kv/:keyspace', '/v1/kv/shop', { put: [['a', 'b']] }, 200],
    ['POST /v1/kv/:keyspace', '/v1/kv/shop', { get: ['a', 'b'] }, 200],
    ['GET /v1/locks/:name', '/v1/locks/a', undefined, 200],
  ])('%s: %s %j', async (route, path, body, status) => {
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
    ['GET /v1/events', 'text/event-stream', '/v1/events?after=0-0', 3],
    ['GET /v1/watch', 'text/event-stream', '/v1/watch?from=1', 2],
    ['POST /v1/locks/:name', 'application/x-ndjson', '/v1/locks/b?wait=1000', 3],
    ['GET /v1/snapshot', 'application/x-ndjson', '/v1/snapshot', 2],
    ['POST /v1/sessions', 'application/x-ndjson', '/v1/sessions', 2],
    ['GET /v1/locks', 'application/x-ndjson', '/v1/locks?watch=true', 1],
  ])('%s, a stream of %s', async (route, type, path, count) => {
    const check = compileValidator(route, 200, type, 'x-item')
    const { body } = await sendRequest(route.split(' ')[0] ?? '', path)
    const decoder = new TextDecoder()
    let text = ''
    const items = (): string[] => text.match(/(?<=^(data: )?)[{[].*(?=\n)/gm) ?? []
    for await (const piece of (body ?? []) as AsyncIterable<Uint8Array>) {
      text += decoder.decode(piece, { stream: true })
      if (items().length >= count) break
    }
    const wrong = items().filter((item) => !check(JSON.parse(item)))
    expect([wrong, ajv.errorsText(check.errors)]).toEqual([[], 'No errors'])
  })
})
