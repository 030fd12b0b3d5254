/**
 * Tests API exposure: a new node needs an explicit setting to listen on all interfaces, existing
 * nodes keep working, and Unix sockets are protected by file mode.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdtemp, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { createGrant } from '../../../src/features/security/api/grants.ts'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { silentLog } from '../../../src/agent/events/log.ts'
import type { OperatorError } from '../../../src/agent/failure.ts'
import { getExitCode } from '../../../src/agent/process/exit-codes.ts'
import { collectSelfReportedFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { until } from '../../harness/until.ts'

const ALL_INTERFACES = '0.0.0.0:0'

let base = ''
let agent: Agent | undefined

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-api-'))
})

afterEach(async () => {
  await stopAgent()
  await rm(base, { recursive: true, force: true })
})

async function startAgent(
  settings: Readonly<Record<string, unknown>>,
  log = silentLog,
): Promise<Agent> {
  const defaults = {
    name: 'a',
    bind: '127.0.0.1:0',
    api: '127.0.0.1:0',
    dataDir: join(base, 'data'),
  }
  agent = await runAgent(configurationOf({ ...defaults, ...settings }), { log })
  await agent.ready
  return agent
}

async function stopAgent(): Promise<void> {
  await agent?.stop('now')
  agent = undefined
}

function listFindings(target: Agent): readonly string[] {
  return collectSelfReportedFindings(target.node.view(target.now())).map(
    ({ code, grave }) => `${code} ${grave}`,
  )
}

test('a node exposes its API to other hosts only with apiOpen', async () => {
  const expectedError = { code: 'api.open', next: expect.stringContaining('`apiOpen`') }
  await expect(startAgent({ api: ALL_INTERFACES })).rejects.toMatchObject(expectedError)
  // Exit code 2 tells supervisors not to restart the agent.
  expect(getExitCode('api.open')).toBe(2)
  await startAgent({})
  await stopAgent()
  await expect(startAgent({ api: ALL_INTERFACES })).rejects.toMatchObject(expectedError)
  const exposed = await startAgent({ api: ALL_INTERFACES, apiOpen: true })
  expect(listFindings(exposed)).toEqual([])
  await stopAgent()
  await expect(startAgent({ api: ALL_INTERFACES })).rejects.toMatchObject(expectedError)
})

test.each([
  { ephemeral: true, kv: true },
  { kv: true, externalData: true },
  { storage: 'engine.mjs' },
  { encryption: 'require' },
  { consul: ALL_INTERFACES },
])('the invalid settings %j exit with code 2, so supervisors do not restart', async (settings) => {
  const code = await startAgent(settings).then(
    String,
    (error: unknown) => (error as OperatorError).code,
  )
  expect(getExitCode(code)).toBe(2)
})

test('a wildcard advertise address is replaced by a real address with the same port', async () => {
  const { address } = await startAgent({ advertise: '0.0.0.0:7000', encryption: 'off' })
  expect(address).toBe('127.0.0.1:7000')
})

test('tokens over plain HTTP cause a warning for the API and the Consul listener', async () => {
  const tokensFile = join(base, 'tokens')
  await writeFile(tokensFile, `${createGrant('patroni', 'rows').line}\n`)
  const logLines: string[] = []
  const log = { ...silentLog, say: (_: string, text: string) => void logLines.push(text) }
  await startAgent({ api: ALL_INTERFACES, consul: ALL_INTERFACES, tokensFile }, log)
  const warnings = logLines.filter((text) => text.includes('over plain HTTP'))
  expect(warnings).toEqual([
    expect.stringMatching(/^The API at /),
    expect.stringMatching(/^The Consul-compatible API at /),
  ])
})

test('the CLI works over a Unix socket with mode 660', async () => {
  const path = join(base, 'api.sock')
  expect((await startAgent({ api: `unix:${path}` })).api).toBe(`unix:${path}`)
  expect(((await stat(path)).mode & 0o777).toString(8)).toBe('660')
  const context = new FakeContext()
  expect(await runCli(['status', '--json', '--api', `unix:${path}`], context)).toBe(0)
  expect(JSON.parse(context.out.text)).toMatchObject({ nodes: [{ name: 'a' }] })
  expect(await runCli(['tag', 'set', 'role=db', '--api', `unix:${path}`], context)).toBe(0)
  expect(await runCli(['status', '--api', `unix:${path}.none`], context)).toBe(1)
  expect(context.err.text).toContain('no such socket')
})

test('murmur lock works over a Unix socket', async () => {
  const path = join(base, 'api.sock')
  const started = await startAgent({ api: `unix:${path}`, expect: 1 })
  await until(() => started.node.status(started.now()).epoch !== null)
  const context = new FakeContext()
  context.env = { PATH: process.env['PATH'] ?? '', MURMUR_API: `unix:${path}` }
  context.cwd = base
  expect(
    await runCli(['lock', 'nightly', '--', 'sh', '-c', 'test $MURMUR_LOCK = nightly'], context),
  ).toBe(0)
  expect(context.err.text).toBe('')
})

test('a stale socket file is replaced, but a live socket or regular file is not', async () => {
  const path = join(base, 'api.sock')
  const liveServer = createServer((client) => client.end()).listen(`${path}.first`)
  await once(liveServer, 'listening')
  await rename(`${path}.first`, path)
  await expect(startAgent({ api: `unix:${path}` })).rejects.toMatchObject({ code: 'socket.taken' })
  liveServer.close()
  await once(liveServer, 'close')
  await startAgent({ api: `unix:${path}` })
  await stopAgent()
  await writeFile(path, 'a letter')
  await expect(startAgent({ api: `unix:${path}` })).rejects.toMatchObject({ code: 'socket.taken' })
  expect(await readFile(path, 'utf8')).toBe('a letter')
  const missing = join(base, 'none', 'api.sock')
  await expect(startAgent({ api: `unix:${missing}` })).rejects.toMatchObject({
    code: 'socket.refused',
  })
})

test('an invalid tokens file is reported even if only the Consul listener uses it', async () => {
  const tokensFile = join(base, 'tokens')
  await writeFile(tokensFile, `${createGrant('patroni', 'rows').line}\n`)
  const started = await startAgent({ api: 'off', consul: '127.0.0.1:0', tokensFile })
  await writeFile(tokensFile, 'junk\n')
  await until(() => listFindings(started).length > 0, 'it is a finding')
  expect(listFindings(started).join()).toContain('tokens')
})
