/**
 * Tests API authorization with a tokens file: the role of each route, the error for a missing role,
 * and token revocation.
 */
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import {
  validateGrant,
  createGrant,
  parseGrants,
} from '../../../../src/features/security/api/grants.ts'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../../../src/agent/events/log.ts'
import type { EmittedEvent } from '../../../../src/agent/events/event-types.ts'
import { apiHeaders } from '../../../../src/agent/api/api-headers.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { FakeContext } from '../../../cli/fake-context.ts'
import { until } from '../../../harness/until.ts'

const ROLES = ['read', 'rows', 'operate'] as const

let base = ''
let tokensFile = ''
let agent: Agent
let events: EmittedEvent[] = []
let logLines: string[] = []
/** The API token of each role. */
const tokens: Record<string, string> = {}

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-access-'))
  tokensFile = join(base, 'tokens')
  const grants = ROLES.map((role) => ({ role, ...createGrant(`some-${role}`, role) }))
  for (const { role, token } of grants) tokens[role] = token
  await writeFile(tokensFile, `# API tokens\n${grants.map(({ line }) => line).join('\n')}\n`)
  events = []
  logLines = []
  agent = await startAgent({})
  agent.subscribe((each) => events.push(each))
})

afterEach(async () => {
  await agent.stop('now')
  delete process.env['MURMUR_TOKEN_FILE']
  await rm(base, { recursive: true, force: true })
})

async function startAgent(settings: Readonly<Record<string, unknown>>): Promise<Agent> {
  const defaults = {
    name: 'a',
    bind: '127.0.0.1:0',
    api: '127.0.0.1:0',
    dataDir: join(base, 'data'),
  }
  const log = { ...silentLog, say: (_: unknown, text: string) => void logLines.push(text) }
  const started = await runAgent(configurationOf({ ...defaults, tokensFile, ...settings }), { log })
  await started.ready
  return started
}

interface AuthResult {
  readonly status: number
  readonly message: string
}

/** @param role the role whose token is sent, or a literal token */
async function sendRequest(
  method: string,
  path: string,
  role?: string,
  body?: string,
): Promise<AuthResult> {
  const headers = role === undefined ? {} : { authorization: `Bearer ${tokens[role] ?? role}` }
  const abortController = new AbortController()
  const init = {
    method,
    headers,
    signal: abortController.signal,
    ...(body !== undefined && { body }),
  }
  const response = await fetch(`http://${agent.api}${path}`, init)
  const isDenied = response.status === 401 || response.status === 403
  const { error } = (isDenied ? await response.json() : {}) as { error?: { message: string } }
  abortController.abort()
  return { status: response.status, message: error?.message ?? '' }
}

/** Returns the method, path and role of every route in docs/api.md. */
function readDocumentedRoutes(): readonly (readonly [string, string, string])[] {
  const page = readFileSync(new URL('../../../../docs/api.md', import.meta.url), 'utf8')
  return page.split('\n').flatMap((line) => {
    const [, route = '', role = ''] = /^\| ([^|]*) \| (none|read|rows|operate) \|/.exec(line) ?? []
    const path = /\/[^`]*/.exec(route)?.[0] ?? ''
    return [...route.matchAll(/\b(?:GET|PUT|POST|DELETE)\b/g)].map(
      ([method]) => [method, path, role] as const,
    )
  })
}

describe('route authorization', () => {
  test('enforces the role documented in docs/api.md and names the missing role', async () => {
    const routes = readDocumentedRoutes()
    expect(routes.length).toBeGreaterThan(30)
    for (const [method, path, role] of routes) {
      const route = `${method} ${path}`
      const expected = { status: 401, message: expect.stringContaining(`role ${role}`) }
      if (role === 'none')
        expect([route, (await sendRequest(method, path)).status]).toEqual([route, 200])
      else {
        expect([route, await sendRequest(method, path)]).toEqual([route, expected])
        expect([route, await sendRequest(method, path, 'murmur_wrong')]).toEqual([route, expected])
      }
      for (const other of ROLES.filter(
        (each) => role !== 'none' && role !== 'read' && each !== role,
      )) {
        const forbidden = { status: 403, message: expect.stringContaining(`role ${role}`) }
        expect([route, other, await sendRequest(method, path, other)]).toEqual([
          route,
          other,
          forbidden,
        ])
      }
    }
    // None of the rejected requests took effect: the agent is still running.
    expect((await sendRequest('GET', '/v1/status', 'rows')).status).toBe(200)
    expect((await sendRequest('HEAD', '/v1/events', 'read')).status).toBe(200)
    expect((await sendRequest('PUT', '/v1/facts/tag.role', 'operate', 'db')).status).toBe(204)
  })
})

test('removing a token from the file revokes it and closes its streams', async () => {
  const openStream = async (method: string, path: string, role: string): Promise<() => boolean> => {
    const headers = { authorization: `Bearer ${tokens[role] ?? ''}` }
    const { body } = await fetch(`http://${agent.api}${path}`, { method, headers })
    let ended = false
    const reader = body?.getReader()
    const read = async (): Promise<void> => {
      while ((await reader?.read())?.done === false);
    }
    void read()
      .catch(() => undefined)
      .finally(() => (ended = true))
    return () => ended
  }
  const hasEventStreamEnded = await openStream('GET', '/v1/events', 'read')
  const hasSessionEnded = await openStream('POST', '/v1/sessions', 'rows')
  const hasWatchEnded = await openStream('GET', '/v1/watch?from=1', 'operate')
  expect(hasWatchEnded()).toBe(false)
  const text = await readFile(tokensFile, 'utf8')
  const remainingLines = text.split('\n').filter((line) => !/some-(read|rows)/.test(line))
  await writeFile(tokensFile, remainingLines.join('\n'))
  await until(() => hasEventStreamEnded() && hasSessionEnded())
  expect((await sendRequest('GET', '/v1/status', 'read')).status).toBe(401)
  expect((await sendRequest('GET', '/v1/status', 'operate')).status).toBe(200)
  // An unreadable tokens file revokes nothing.
  await rm(tokensFile)
  await until(() => logLines.some((each) => each.includes('tokens remain valid')))
  expect((await sendRequest('GET', '/v1/status', 'operate')).status).toBe(200)
})

test('operator changes are logged with the name of the token', async () => {
  const requestId = expect.stringMatching(/^[0-9a-f]{16}$/)
  const auditEvents = () => events.filter(({ event }) => event === 'operator.acted')
  await sendRequest('POST', '/v1/changes', 'operate', '{"kind":"found","x":1}')
  await sendRequest('POST', '/v1/join', 'operate', '{"seeds":["127.0.0.1:9"]}')
  await sendRequest('POST', '/v1/changes', 'read', '{"kind":"found"}')
  await sendRequest('GET', '/v1/status', 'operate')
  const by = 'some-operate'
  expect(auditEvents().map(({ details }) => details)).toEqual([
    { by, request: 'POST /v1/changes', requestId, wish: '{"kind":"found","x":1}', status: 400 },
    { by, request: 'POST /v1/join', requestId, wish: '{"seeds":["127.0.0.1:9"]}', status: 202 },
  ])
})

test('murmur access new creates a token that the CLI and applications can use', async () => {
  const context = new FakeContext()
  const path = join(base, 'home', 'token')
  context.env = { MURMUR_TOKEN_FILE: path }
  process.env['MURMUR_TOKEN_FILE'] = path
  const runCommand = (line: string): Promise<number> => runCli(line.split(' '), context)
  expect(await runCommand(`access new ${tokensFile} alice --role rows,operate --save`)).toBe(0)
  expect(((await stat(path)).mode & 0o777).toString(8)).toBe('600')
  expect(context.out.text).toBe('')
  expect(await readFile(tokensFile, 'utf8')).not.toContain((await readFile(path, 'utf8')).trim())
  await until(async () => (await runCommand(`status --api ${agent.api}`)) === 0)
  expect(await runCommand(`tag set role=db --api ${agent.api}`)).toBe(0)
  const status = await fetch(`http://${agent.api}/v1/status`, { headers: apiHeaders() })
  expect(status.status).toBe(200)
  expect(await runCommand(`access list ${tokensFile}`)).toBe(0)
  expect(context.out.text).toMatch(/alice +rows,operate +[0-9a-f]{8}\n/)
  await rm(path)
  expect(await runCommand(`status --api ${agent.api}`)).toBe(1)
  expect(context.err.text).toContain(`${path}: ENOENT`)
})

test('with a tokens file, a new node may bind its API to all interfaces', async () => {
  await agent.stop('now')
  await rm(join(base, 'data'), { recursive: true })
  agent = await startAgent({ api: '0.0.0.0:0' })
  const { port } = new URL(`http://${agent.api}`)
  const response = await fetch(`http://127.0.0.1:${port}/v1/status`)
  expect([response.status, response.headers.get('www-authenticate')]).toEqual([401, 'Bearer'])
  expect(logLines).toEqual([expect.stringMatching(/`apiCert`.*`apiKey`/)])
})

test('an invalid tokens file reports the bad lines and prevents startup', async () => {
  const { line } = createGrant('bob', 'read')
  const invalidLines = [
    'bob',
    `bob reads ${'0'.repeat(64)}`,
    `b/b read ${'0'.repeat(64)}`,
    `${line}0`,
  ]
  const { grants, problems } = parseGrants(`${invalidLines.join('\n')}\n${line} # his\r\n\n`)
  expect(grants).toHaveLength(1)
  expect(problems.map((each) => each.slice(0, 7))).toEqual([
    'line 1:',
    'line 2:',
    'line 3:',
    'line 4:',
  ])
  expect(validateGrant('bob', 'read,rows')).toBeUndefined()
  await agent.stop('now')
  await writeFile(tokensFile, invalidLines.join('\n'))
  await expect(startAgent({})).rejects.toMatchObject({ code: 'tokens.damaged' })
  await expect(startAgent({ tokensFile: `${tokensFile}.none` })).rejects.toMatchObject({
    code: 'tokens.unreadable',
  })
})
