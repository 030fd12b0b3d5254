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
import { runAgent } from '../../../src/agent/agent.js'
import { newGrant } from '../../../src/agent/api/grants.js'
import { configurationOf } from '../../../src/agent/configuration/configuration.js'
import { silentLog } from '../../../src/agent/events/log.js'
import type { OperatorError } from '../../../src/agent/failure.js'
import { exitCodeOf } from '../../../src/agent/process/exit-codes.js'
import type { Agent } from '../../../src/agent/running.js'
import { findingsTold } from '../../../src/cluster/reports/findings-fact.js'
import { run } from '../../../src/cli/run.js'
import { FakeWorld } from '../../cli/fake-world.js'
import { until } from '../../until.js'

const EVERYWHERE = '0.0.0.0:0'

let base = ''
let agent: Agent | undefined

beforeEach(async () => {
  base = await mkdtemp(join(tmpdir(), 'murmur-api-'))
})

afterEach(async () => {
  await stop()
  await rm(base, { recursive: true, force: true })
})

async function start(given: Readonly<Record<string, unknown>>, log = silentLog): Promise<Agent> {
  const own = { name: 'a', bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(base, 'data') }
  agent = await runAgent(configurationOf({ ...own, ...given }), { log })
  await agent.ready
  return agent
}

async function stop(): Promise<void> {
  await agent?.stop('now')
  agent = undefined
}

function findings(of: Agent): readonly string[] {
  return findingsTold(of.node.view(of.now())).map(({ code, grave }) => `${code} ${grave}`)
}

/** Makes the node manifest look like that of a version that did not store this field. */
async function forget(): Promise<void> {
  const path = join(base, 'data', 'witness.json')
  const { openApi, ...rest } = JSON.parse(await readFile(path, 'utf8')) as Record<string, unknown>
  expect(openApi).toBe(false)
  await writeFile(path, JSON.stringify(rest))
}

test('a new node exposes its API to other hosts only with apiOpen', async () => {
  const refused = { code: 'api.open', next: expect.stringContaining('`apiOpen`') }
  await expect(start({ api: EVERYWHERE })).rejects.toMatchObject(refused)
  // Exit code 2 tells supervisors not to restart the agent.
  expect(exitCodeOf('api.open')).toBe(2)
  await start({})
  await stop()
  await expect(start({ api: EVERYWHERE })).rejects.toMatchObject(refused)
  const open = await start({ api: EVERYWHERE, apiOpen: true })
  expect(findings(open)).toEqual([])
})

test.each([
  { ephemeral: true, kv: true },
  { kv: true, ownData: true },
  { storage: 'engine.mjs' },
  { encryption: 'require' },
  { consul: EVERYWHERE },
])('the invalid settings %j exit with code 2, so supervisors do not restart', async (given) => {
  const code = await start(given).then(String, (error: unknown) => (error as OperatorError).code)
  expect(exitCodeOf(code)).toBe(2)
})

test('a wildcard advertise address is replaced by a real address with the same port', async () => {
  const { address } = await start({ advertise: '0.0.0.0:7000' })
  expect(address).toBe('127.0.0.1:7000')
})

test('an existing node with an exposed API keeps starting, with a critical api.open finding', async () => {
  await start({})
  await stop()
  await forget()
  for (let starts = 0; starts < 2; starts++) {
    const open = await start({ api: EVERYWHERE })
    await until(() => findings(open).length > 0)
    expect(findings(open)).toEqual(['api.open true'])
    await stop()
  }
})

test('tokens over plain HTTP cause a warning for the API and the Consul listener', async () => {
  const tokensFile = join(base, 'tokens')
  await writeFile(tokensFile, `${newGrant('patroni', 'rows').line}\n`)
  const said: string[] = []
  const log = { ...silentLog, say: (_: string, text: string) => void said.push(text) }
  await start({ api: EVERYWHERE, consul: EVERYWHERE, tokensFile }, log)
  const warnings = said.filter((text) => text.includes('over plain HTTP'))
  expect(warnings).toEqual([
    expect.stringMatching(/^The API at /),
    expect.stringMatching(/^The Consul-compatible API at /),
  ])
})

test('the CLI works over a Unix socket with mode 660', async () => {
  const path = join(base, 'api.sock')
  expect((await start({ api: `unix:${path}` })).api).toBe(`unix:${path}`)
  expect(((await stat(path)).mode & 0o777).toString(8)).toBe('660')
  const world = new FakeWorld()
  expect(await run(['status', '--json', '--api', `unix:${path}`], world)).toBe(0)
  expect(JSON.parse(world.out.text)).toMatchObject({ nodes: [{ name: 'a' }] })
  expect(await run(['tag', 'set', 'role=db', '--api', `unix:${path}`], world)).toBe(0)
  expect(await run(['status', '--api', `unix:${path}.none`], world)).toBe(1)
  expect(world.err.text).toContain('no such socket')
})

test('murmur lock works over a Unix socket', async () => {
  const path = join(base, 'api.sock')
  const started = await start({ api: `unix:${path}`, expect: 1 })
  await until(() => started.node.status(started.now()).epoch !== null)
  const world = new FakeWorld()
  world.env = { PATH: process.env['PATH'] ?? '', MURMUR_API: `unix:${path}` }
  world.cwd = base
  expect(
    await run(['lock', 'nightly', '--', 'sh', '-c', 'test $MURMUR_LOCK = nightly'], world),
  ).toBe(0)
  expect(world.err.text).toBe('')
})

test('a stale socket file is replaced, but a live socket or regular file is not', async () => {
  const path = join(base, 'api.sock')
  const living = createServer((client) => client.end()).listen(`${path}.first`)
  await once(living, 'listening')
  await rename(`${path}.first`, path)
  await expect(start({ api: `unix:${path}` })).rejects.toMatchObject({ code: 'socket.taken' })
  living.close()
  await once(living, 'close')
  await start({ api: `unix:${path}` })
  await stop()
  await writeFile(path, 'a letter')
  await expect(start({ api: `unix:${path}` })).rejects.toMatchObject({ code: 'socket.taken' })
  expect(await readFile(path, 'utf8')).toBe('a letter')
  const missing = join(base, 'none', 'api.sock')
  await expect(start({ api: `unix:${missing}` })).rejects.toMatchObject({ code: 'socket.refused' })
})

test('an invalid tokens file is reported even if only the Consul listener uses it', async () => {
  const tokensFile = join(base, 'tokens')
  await writeFile(tokensFile, `${newGrant('patroni', 'rows').line}\n`)
  const started = await start({ api: 'off', consul: '127.0.0.1:0', tokensFile })
  await writeFile(tokensFile, 'junk\n')
  await until(() => findings(started).length > 0, 'it is a finding')
  expect(findings(started).join()).toContain('tokens')
})
