/**
 * Tests the example storage engines. Each must pass the engine contract, and a cluster that mixes
 * them must survive replacing a node. The Redis and Python engines are skipped if those programs
 * are missing.
 */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals'
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findOnPath } from '../../scripts/mdbook.ts'
import { runAgent, type Agent } from '../../src/compose/agent.ts'
import { configurationOf } from '../../src/agent/configuration/configuration.ts'
import { runCli } from '../../src/cli/run.ts'
import { ensureBuilt } from '../harness/built.ts'
import { FakeContext } from '../cli/fake-context.ts'
import { until } from '../harness/until.ts'

const folder = mkdtempSync(join(tmpdir(), 'murmur-engines-'))
const redisSocket = join(folder, 'redis.sock')
const pythonSocket = join(folder, 'python.sock')
const engines = {
  SQLite: { program: 'node', start: [], storage: 'examples/engines/sqlite.mjs' },
  Redis: {
    program: 'redis-server',
    start: ['--port', '0', '--unixsocket', redisSocket, '--dir', folder, '--save', ''],
    storage: 'examples/engines/redis.mjs',
  },
  Python: {
    program: 'python3',
    start: ['examples/engines/engine.py', join(folder, 'python.sqlite'), pythonSocket],
    storage: `unix:${pythonSocket}`,
  },
}
const isInstalled = (program: string): boolean =>
  findOnPath(program, process.env['PATH'] ?? '') !== null
const availableEngines = Object.entries(engines).filter(([, { program }]) => isInstalled(program))
/** Server processes; at most one per engine. */
const programs: ChildProcess[] = []
const agents: Agent[] = []

beforeAll(async () => {
  await ensureBuilt()
  process.env['REDIS_URL'] = redisSocket
  for (const [, { program, start }] of availableEngines)
    if (start.length > 0)
      programs.push(spawn(program, start, { stdio: ['ignore', 'ignore', 'inherit'] }))
})

afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  for (const program of programs) program.kill()
  rmSync(folder, { recursive: true, force: true })
})

async function runCommand(...args: readonly string[]): Promise<string> {
  const context = new FakeContext()
  const code = await runCli(args, context)
  return `${context.out.text}${context.err.text}${code}`
}

/**
 * Returns the contract rules that an engine violates. `murmur contract` respawns itself, so the
 * built CLI is used.
 */
function findContractViolations(storage: string): string[] {
  const command = ['dist/murmur.js', 'contract', storage]
  const { stdout, stderr, status } = spawnSync(process.execPath, command, { encoding: 'utf8' })
  const violations = stdout.split('\n').filter((line) => !/^(PASS|Not tested)|^$/.test(line))
  expect([stderr, status]).toEqual(violations.length === 0 ? ['', 0] : [expect.any(String), 1])
  return violations
}

for (const [name, { program, storage }] of Object.entries(engines)) {
  const missing = isInstalled(program) ? '' : ` (${program} is missing)`
  describe(`${name}${missing}`, () => {
    ;(missing === '' ? test : test.skip)('passes the storage engine contract', () => {
      expect(findContractViolations(storage)).toEqual([])
    })
  })
}

test('the Redis engine names the address if Redis is not running', () => {
  const command = ['dist/murmur.js', 'contract', engines.Redis.storage]
  const env = { ...process.env, REDIS_URL: 'redis://127.0.0.1:1' }
  const { stderr } = spawnSync(process.execPath, command, { encoding: 'utf8', env })
  expect(stderr).toContain('connect ECONNREFUSED 127.0.0.1:1')
})

/** An engine with non-atomic batches: it appends each change to its log separately. */
const NON_ATOMIC_ENGINE_SOURCE = `
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
const hex = (bytes) => Buffer.from(bytes).toString('hex')
export default (directory) => {
  const log = directory + '/log'
  const rows = new Map()
  const set = ([key, value]) => (value === null ? rows.delete(key) : rows.set(key, value))
  if (existsSync(log)) for (const line of readFileSync(log, 'utf8').split('\\n').slice(0, -1)) set(JSON.parse(line))
  const within = ({ from, to }) => [...rows].filter(([key]) => key >= hex(from) && (to === null || key < hex(to))).sort()
  const write = async (changes) => {
    for (const { key, value } of changes) {
      const change = [hex(key), value && hex(value)]
      appendFileSync(log, JSON.stringify(change) + '\\n')
      set(change)
      await new Promise(setImmediate)
    }
  }
  return {
    write,
    get: async (key) => (rows.has(hex(key)) ? Buffer.from(rows.get(hex(key)), 'hex') : null),
    async *scan(span) {
      const found = within(span).map(([key, value]) => ({ key: Buffer.from(key, 'hex'), value: Buffer.from(value, 'hex') }))
      if (found.length > 0) yield found
    },
    drop: async (span) => write(within(span).map(([key]) => ({ key: Buffer.from(key, 'hex'), value: null }))),
    close: async () => {},
  }
}`

test('the contract detects an engine with non-atomic batches', () => {
  const torn = join(folder, 'torn.mjs')
  writeFileSync(torn, NON_ATOMIC_ENGINE_SOURCE)
  expect(findContractViolations(torn)).toEqual([
    expect.stringMatching(/atomic.*one complete batch/),
  ])
})

async function start(name: string, storage: string, overrides: object = {}): Promise<Agent> {
  const settings = { name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, name) }
  const seeds = agents.slice(0, 1).map(({ address }) => address)
  const timing = { probePeriod: 200, gossipPeriod: 50, proposerDelay: 100 }
  const data = { kv: true, minFreeDisk: 1, storage }
  const agent = await runAgent(
    configurationOf({ ...settings, ...timing, ...data, seeds, ...overrides }),
  )
  agents.push(agent)
  await agent.ready
  return agent
}

test('a cluster with mixed engines streams all rows to a replacement node', async () => {
  const storages = availableEngines.map(([, { storage }]) => storage)
  const first = await start('n1', storages[0] ?? '', { expect: 3 })
  await start('n2', storages[1] ?? '', { expect: 3 })
  const crashed = await start('n3', storages[2] ?? '', { expect: 3 })
  const runCli = (...args: readonly string[]): Promise<string> =>
    runCommand(...args, '--api', first.api)
  await until(async () => /"epoch": \d/.test(await runCli('moves', '--json')), 'a ring')
  const created = await runCli('keyspace', 'create', 'shop', '--replication', 'dc1=3', '--wait')
  expect(created).toMatch(/0$/)
  const keys = Array.from({ length: 10 }, (_, i) => `key ${i}`)
  for (const key of keys)
    expect(
      await runCli('kv', 'put', 'shop', key, `value of ${key}`, '--consistency', 'ALL'),
    ).toMatch(/0$/)
  await crashed.stop('now')
  await start('n4', '', { replace: 'n3' })
  const isReplaced = (): boolean => {
    const { nodes, settled } = first.node.status(first.now())
    const normal = nodes.filter(({ state, tokens }) => state === 'normal' && tokens > 0)
    return (
      settled &&
      normal
        .map(({ name }) => name)
        .sort()
        .join() === 'n1,n2,n4'
    )
  }
  await until(isReplaced, 'replaced')
  for (const key of keys)
    expect(await runCli('kv', 'get', 'shop', key, '--consistency', 'ALL')).toContain(
      `value of ${key}`,
    )
})
