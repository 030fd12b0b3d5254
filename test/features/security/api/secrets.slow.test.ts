/**
 * Puts a marked secret into every argument, flag, setting and request field, as their declarations
 * list them. The mark must reach no output, log line, event or response to a `read` token.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { toJsonSchema, type JsonSchema } from '@valibot/to-json-schema'
import type { Command } from 'commander'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { addSimulations } from '../../../../simulations/command/commands.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { agentSettings } from '../../../../src/agent/configuration/settings.ts'
import type { EmittedEvent } from '../../../../src/agent/events/event-types.ts'
import { createLog } from '../../../../src/agent/events/log.ts'
import { encodeJoinToken } from '../../../../src/agent/keys/join-token.ts'
import { createKey } from '../../../../src/agent/keys/keyring.ts'
import {
  flagName,
  getEnvironmentVariable,
  type Setting,
} from '../../../../src/base/settings/settings.ts'
import { buildProgram } from '../../../../src/cli/program.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { getCommandPath, UNGUARDED_ARGUMENTS } from '../../../../src/cli/token-guard.ts'
import type { RouteDeclaration } from '../../../../src/client/api/route-declaration.ts'
import { routes } from '../../../../src/client/api/routes.ts'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { DISCOVERY_ROUTES } from '../../../../src/features/consul/agent/discovery.ts'
import {
  CHECK_FIELDS,
  QUERY_PARAMETERS,
  SERVICE_FIELDS,
} from '../../../../src/features/consul/agent/fields.ts'
import { createGrant } from '../../../../src/features/security/api/grants.ts'
import { FakeContext, withServer } from '../../../cli/fake-context.ts'
import { freeAddress } from '../../../harness/ports.ts'
import { until } from '../../../harness/until.ts'

/** A key made of these bytes spells the mark all along its token, so a part of it counts too. */
const KEY = Buffer.alloc(32, Buffer.from('MARK', 'base64url'))
const MARK = /MARK|TUFSS/i
const JOIN_TOKEN = encodeJoinToken({ cluster: 'c', seeds: ['127.0.0.1:1'], key: createKey(1, KEY) })
const API_TOKEN = `murmur_${'MARK'.repeat(11).slice(0, 43)}`
const TOKENS = [
  { kind: 'a join token', token: JOIN_TOKEN },
  { kind: 'an API token', token: API_TOKEN },
]

/** Leaves out the words that contain the mark by chance. */
const hasMark = (text: string): boolean => MARK.test(text.replace(/"marks?"|markdown|marked/gi, ''))

let folder = ''
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-secrets-'))
})
afterAll(() => rm(folder, { recursive: true, force: true }))

async function runCommand(args: readonly string[], env: Record<string, string>) {
  const context = new FakeContext()
  Object.assign(context, { env, cwd: folder })
  const code = await runCli(args, context)
  return { code, output: context.out.text + context.err.text }
}

/** One command line for each argument and each flag with a value, which is then the token. */
function listCommandLines(command: Command, token: string): string[][] {
  const path = getCommandPath(command)
  const words = path === '' ? [] : path.split(' ')
  const fill = (at: number): string[] =>
    command.registeredArguments.map((_, i) => (i === at ? token : '1'))
  const withArgument = command.registeredArguments.flatMap((argument, i) =>
    UNGUARDED_ARGUMENTS[path]?.includes(argument.name()) ? [] : [[...words, ...fill(i)]],
  )
  const withFlag = command.options
    .filter(({ required, optional }) => required || optional)
    .map(({ long = '' }) => [...words, ...fill(-1), `${long}=${token}`])
  const subcommands = command.commands.filter((each) => getCommandPath(each) !== 'agent')
  return [
    ...withArgument,
    ...withFlag,
    ...subcommands.flatMap((each) => listCommandLines(each, token)),
  ]
}

describe.each(TOKENS)('$kind', ({ token }) => {
  test('in any argument or flag is a usage error, and is neither printed nor sent', async () => {
    const program = buildProgram(new FakeContext())
    addSimulations(program, new FakeContext())
    const lines = [[token], ['status', `--${token}`], ...listCommandLines(program, token)]
    expect(hasMark(token)).toBe(true)
    expect(lines.length).toBeGreaterThan(300)
    const faults: string[] = []
    await withServer(
      (request, response) => {
        faults.push(`sent ${request.url ?? ''}`)
        response.writeHead(500).end()
      },
      async (address) => {
        for (const line of lines) {
          const { code, output } = await runCommand(line, { MURMUR_API: address })
          if (code !== 2 || hasMark(output)) faults.push(`${line.join(' ')}: ${code} ${output}`)
        }
      },
    )
    expect(faults).toEqual([])
  })

  test('in any setting is not printed, whether it is a flag, a variable or in a file', async () => {
    const file = join(folder, 'agent.json')
    const faults: string[] = []
    for (const [key, setting] of Object.entries<Setting>(agentSettings)) {
      await writeFile(file, JSON.stringify({ [key]: token }))
      const results = [
        await runCommand(['agent', '--check', `${flagName(key)}=${token}`], {}),
        await runCommand(['agent', '--check'], { [getEnvironmentVariable(key, setting)]: token }),
        await runCommand(['agent', '--check', '--config', file], {}),
      ]
      faults.push(...results.map(({ output }) => output).filter(hasMark))
    }
    expect(faults).toEqual([])
  })
})

/** One body for each field of a schema. Its other required fields are valid where that is easy. */
function listBodies(schema: JsonSchema | boolean | undefined, secret: string): unknown[] {
  if (typeof schema !== 'object') return []
  const variants = schema.anyOf ?? schema.oneOf
  if (variants !== undefined) return variants.flatMap((each) => listBodies(each, secret))
  if (schema.type === 'array') return [[secret], [[secret, secret]]]
  if (schema.type !== 'object') return [secret]
  const properties = Object.entries(schema.properties ?? {})
  const required = properties.filter(([name]) => schema.required?.includes(name))
  const valid = Object.fromEntries(required.map(([name, each]) => [name, createExample(each)]))
  const fields = properties.flatMap(([name, each]) =>
    listBodies(each, secret).map((value) => ({ ...valid, [name]: value })),
  )
  return [...fields, { ...valid, [secret]: 'a' }, { ...valid, other: secret }]
}

function createExample(schema: JsonSchema | boolean): unknown {
  if (typeof schema !== 'object') return 'a'
  if (schema.type === 'array') return ['a']
  const isNumber = schema.type === 'number' || schema.type === 'integer'
  return schema.const ?? schema.enum?.[0] ?? (isNumber ? 1 : 'a')
}

describe('requests', () => {
  const operator = createGrant('alice', 'rows,operate')
  const reader = createGrant('bob', 'read')
  const logged: string[] = []
  const events: EmittedEvent[] = []
  let agent: Agent
  let consul = ''

  beforeAll(async () => {
    const tokensFile = join(folder, 'tokens')
    await writeFile(tokensFile, `${operator.line}\n${reader.line}\n`)
    consul = await freeAddress()
    const addresses = { bind: '127.0.0.1:0', api: '127.0.0.1:0', consul }
    const settings = {
      ...addresses,
      dataDir: join(folder, 'data'),
      tokensFile,
      expect: 1,
      kv: true,
    }
    const log = createLog(
      () => true,
      (line) => logged.push(JSON.stringify(line)),
    )
    agent = await runAgent(configurationOf(settings), { log })
    agent.subscribe((event) => events.push(event))
    await until(async () => /"epoch":\d/.test(await send(agent.api, 'GET /v1/status')))
  })
  afterAll(() => agent.stop('now'))

  /** Returns the body of the response, or '' for a stream. */
  async function send(address: string, route: string, body?: unknown, { token } = operator) {
    const [method = '', path = ''] = route.split(' ')
    const response = await fetch(`http://${address}${path}`, {
      method,
      headers: { authorization: `Bearer ${token}` },
      ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    })
    if (!/event-stream|ndjson/.test(response.headers.get('content-type') ?? ''))
      return response.text()
    await response.body?.cancel()
    return ''
  }

  /** Returns whatever has the mark among the log, the events and the responses to a reader. */
  async function findLeaks(): Promise<string[]> {
    const paths = Object.keys(routes).filter((route) => /^GET \/(v1\/\w+|metrics)$/.test(route))
    const consulPaths = ['agent/services', 'agent/checks', 'health/state/any']
    const responses = await Promise.all([
      ...paths.map((route) => send(agent.api, route, undefined, reader)),
      ...consulPaths.map((path) => send(consul, `GET /v1/${path}`, undefined, reader)),
    ])
    const texts = [...logged, ...events.map((event) => JSON.stringify(event)), ...responses]
    return texts.filter((text) => /MARK|TUFSS/.test(text))
  }

  test.each(TOKENS)(
    '$kind in any parameter or field of the API stays secret',
    async ({ token }) => {
      const responses: string[] = []
      for (const [route, { query = {}, body }] of Object.entries<RouteDeclaration>(routes)) {
        const plain = route.replace(/\/:\w+/g, '/a')
        const targets = [
          ...[...route.matchAll(/\/:\w+/g)].map(([name]) =>
            route.replace(name, `/${token}`).replace(/\/:\w+/g, '/a'),
          ),
          ...[...Object.keys(query), 'other'].map((name) => `${plain}?${name}=${token}`),
        ]
        const schema = body && ('media' in body ? body.of : body)
        const bodies = schema
          ? listBodies(toJsonSchema(schema, { errorMode: 'ignore' }), token)
          : [body && token].filter(Boolean)
        const sent = await Promise.all([
          ...targets.map((target) => send(agent.api, target)),
          ...bodies.map((each) => send(agent.api, plain, each)),
        ])
        responses.push(...sent.filter((text) => text.startsWith('{"error"')))
      }
      expect(responses.length).toBeGreaterThan(100)
      expect(responses.filter(hasMark)).toEqual([])
      expect(await findLeaks()).toEqual([])
    },
  )

  test.each(TOKENS)(
    "$kind in any parameter or field of Consul's API stays secret",
    async ({ token }) => {
      const values = [token, [token], { a: token }, { a: [token] }]
      const service = { Name: 'a', Port: 1 }
      const register = (body: object) => send(consul, 'PUT /v1/agent/service/register', body)
      for (const value of values) {
        for (const name of Object.keys(SERVICE_FIELDS))
          await register({ ...service, [name]: value })
        for (const name of Object.keys(CHECK_FIELDS))
          await register({ ...service, Check: { TTL: '1h', [name]: value } })
      }
      for (const path of Object.keys(DISCOVERY_ROUTES.get('PUT') ?? {})) {
        await send(consul, `PUT /v1/${path.replace('ID', token)}`)
        for (const name of Object.keys(QUERY_PARAMETERS))
          await send(consul, `PUT /v1/${path.replace('ID', 'a')}?enable=true&${name}=${token}`)
      }
      expect(await findLeaks()).toEqual([])
    },
  )

  test("a check's password, query, headers and body stay secret, even if it is echoed", async () => {
    await withServer(
      (request, response) => void response.writeHead(404).end(`Cannot GET ${request.url ?? ''}`),
      async (address) => {
        await send(consul, 'PUT /v1/agent/maintenance?enable=false')
        const port = Number(address.split(':')[1])
        const request = { Header: { Authorization: ['MARK'] }, Method: 'POST', Body: 'MARK' }
        const Check = { HTTP: `http://u:MARK@${address}/?s=MARK`, Interval: '1s', ...request }
        await send(consul, 'PUT /v1/agent/service/register', {
          Name: 'b',
          Port: port,
          Token: 'MARK',
          Check,
        })
        await send(agent.api, 'PUT /v1/services/c', { name: 'c', port, http: '/v1/up?s=MARK' })
        await send(agent.api, 'PUT /v1/services/d', '{"http": "/?s=MARK"')
        await until(
          async () => (await send(agent.api, 'GET /v1/services')).split('Cannot GET').length > 2,
        )
        expect(await findLeaks()).toEqual([])
      },
    )
  })

  test("every change through Consul's API is audited, except heartbeats", async () => {
    const audited: string[] = []
    for (const path of Object.keys(DISCOVERY_ROUTES.get('PUT') ?? {})) {
      const before = events.length
      await send(consul, `PUT /v1/${path}`)
      const found = events.slice(before).find(({ event }) => event === 'operator.acted')
      if (found === undefined) continue
      expect(found.details).toMatchObject({ by: 'alice', request: `PUT /v1/${path}` })
      audited.push(path.replace('agent/', ''))
    }
    expect(audited).toEqual([
      ...['service/register', 'service/deregister/ID', 'service/maintenance/ID', 'maintenance'],
      ...['check/register', 'check/deregister/ID'],
    ])
  })
})
