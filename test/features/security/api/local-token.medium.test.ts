/** Tests the local token, with which the agent's user and root drain it without an API token. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../../src/agent/configuration/configuration.ts'
import { readLocalToken } from '../../../../src/agent/disk/local-token-file.ts'
import { runCli } from '../../../../src/cli/run.ts'
import { getRequiredRole } from '../../../../src/client/api/route-declaration.ts'
import { routes, type Route } from '../../../../src/client/api/routes.ts'
import { runAgent, type Agent } from '../../../../src/compose/agent.ts'
import { createGrant, hashToken } from '../../../../src/features/security/api/grants.ts'
import { LocalAccess } from '../../../../src/features/security/api/local-access.ts'
import { Scope } from '../../../../src/agent/system/scope.ts'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import { FakeContext, sendJson, withServer } from '../../../cli/fake-context.ts'

const reader = createGrant('reader', 'read')
let base = ''
let tokenFile = ''
let agent: Agent | undefined

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-local-token-'))
  tokenFile = join(base, 'data', 'local-token.json')
  await writeFile(join(base, 'tokens'), `${reader.line}\n`)
})

afterEach(async () => {
  await agent?.stop('now')
  delete process.env['MURMUR_TOKEN_FILE']
  await rm(base, { recursive: true, force: true })
})

async function startAgent(api = '127.0.0.1:0'): Promise<Agent> {
  const files = { dataDir: join(base, 'data'), tokensFile: join(base, 'tokens') }
  agent = await runAgent(configurationOf({ bind: '127.0.0.1:0', api, ...files }))
  await agent.ready
  return agent
}

const run = (command: string, api: string): Promise<number> =>
  runCli([...command.split(' '), '--api', api], new FakeContext())

test.each(['TCP', 'a Unix socket'])('the local token drains an agent over %s', async (kind) => {
  const { api, ended } = await startAgent(kind === 'TCP' ? undefined : `unix:${base}/api.sock`)
  expect(await run('leave', api)).toBe(1)
  expect(await run('drain --if-safe', api)).toBe(0)
  await ended
  expect(existsSync(tokenFile)).toBe(false)
})

test('a user whose API token lacks the role drains with the local token, which is audited', async () => {
  const started = await startAgent()
  const actors: unknown[] = []
  started.on('operator.acted', ({ details }) => actors.push(details.by))
  await writeFile(join(base, 'token'), reader.token)
  process.env['MURMUR_TOKEN_FILE'] = join(base, 'token')
  expect(await run('drain', started.api)).toBe(0)
  expect(actors).toEqual(['(local)'])
})

test('a user who cannot read the local token cannot drain the agent', async () => {
  const { api } = await startAgent()
  expect((await stat(tokenFile)).mode & 0o777).toBe(0o600)
  await rm(tokenFile)
  expect([await run('drain --check', api), await run('drain', api)]).toEqual([1, 1])
})

test('the local token changes nothing but by a drain, and reads no rows', async () => {
  const { api } = await startAgent()
  const headers = { authorization: `Bearer ${(await readLocalToken(tokenFile))?.token}` }
  const privileged = (Object.keys(routes) as Route[]).filter((route) =>
    ['rows', 'operate'].includes(getRequiredRole(route, routes[route])),
  )
  expect(privileged.length).toBeGreaterThan(15)
  for (const route of privileged.filter((each) => each !== 'POST /v1/drain')) {
    const [method = '', path = ''] = route.replaceAll(/:\w+/g, 'x').split(' ')
    const response = await fetch(`http://${api}${path}`, { method, headers })
    expect([route, await response.json()]).toMatchObject([route, { error: { code: 'token.role' } }])
  }
})

test('the local token is neither named to nor accepted from another host', async () => {
  const scope = new Scope(machineClock, () => undefined)
  const access = new LocalAccess()
  await access.publish(scope, base, '10.0.0.1:7980')
  const digest = hashToken((await readLocalToken(join(base, 'local-token.json')))?.token ?? '')
  const results = ['10.0.0.1', '10.0.0.2'].map((remoteAddress) => {
    const request = { socket: { localAddress: '10.0.0.1', remoteAddress } }
    return [access.getFile(request) !== undefined, access.findGrant(request, digest) !== undefined]
  })
  await scope.close()
  expect(results).toEqual([
    [true, true],
    [false, false],
  ])
})

test('the command does not send the local token to another server that names its file', async () => {
  await startAgent()
  const received = new Set<unknown>()
  const rejection = { error: { code: 'token.missing', message: 'No.' }, localTokenFile: tokenFile }
  await withServer(
    (request, response) => {
      received.add(request.headers.authorization)
      sendJson(response, rejection, 401)
    },
    async (api) => expect(await run('drain', api)).toBe(1),
  )
  expect([...received]).toEqual([undefined])
})
