/**
 * Tests the ways to start with minimal settings: --new, a join token, and automatic discovery of
 * instances of the same application.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { createFinding } from '../../../src/reports/finding.ts'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import {
  configurationOf,
  loadConfiguration,
} from '../../../src/agent/configuration/configuration.ts'
import { silentLog, type Log } from '../../../src/agent/events/log.ts'
import {
  decodeJoinToken,
  encodeJoinToken,
  formatJoinInstructions,
} from '../../../src/agent/keys/join-token.ts'
import { formatKeyLine, generateKey, parseKeyring } from '../../../src/agent/keys/keyring.ts'
import { resolveBootstrapOptions } from '../../../src/agent/joining/bootstrap-options.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { createNoRingAdvisor } from '../../../src/agent/health/no-ring-advice.ts'
import { until } from '../../harness/until.ts'
import { createTestScope } from '../test-scope.ts'

const HOME = process.env['HOME']
const CWD = process.cwd()
let base = ''
/** The agents to stop after each test. */
let agents: Agent[] = []
let warnings: string[] = []
const log: Log = {
  ...silentLog,
  say: (level, text) => {
    if (level === 'warn') warnings.push(text)
  },
}

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-way-in-'))
  process.env['HOME'] = base
  agents = []
  warnings = []
})

afterEach(async () => {
  await Promise.all(agents.map((agent) => agent.stop('now')))
  process.chdir(CWD)
  if (HOME !== undefined) process.env['HOME'] = HOME
  rmSync(base, { recursive: true, force: true })
})

async function startAgent(settings: Readonly<Record<string, unknown>>): Promise<Agent> {
  const timing = { probePeriod: 100, gossipPeriod: 50 }
  const agent = await runAgent(configurationOf({ api: 'off', ...timing, ...settings }), { log })
  agents.push(agent)
  return agent
}

const nodeSettings = (name: string) => ({ name, bind: '127.0.0.1:0', dataDir: join(base, name) })
const readKeys = (name: string) =>
  parseKeyring(readFileSync(join(base, name, 'keyring'), 'utf8')).keys
const waitForRingSize = (size: number): Promise<void> =>
  until(() => agents.every((agent) => agent.ring().members.length === size))
const waitForRingRecord = (size: number): Promise<void> =>
  until(() =>
    agents.every((agent) => {
      const { epoch, nodes } = agent.node.status(agent.now())
      return epoch !== null && nodes.filter(({ state }) => state === 'normal').length === size
    }),
  )

test('an ephemeral agent joins with a token and stores only the keyring', async () => {
  const first = await startAgent({ ...nodeSettings('a'), new: true })
  await startAgent({ ...nodeSettings('b'), ephemeral: true, join: await first.joinToken() })
  await waitForRingSize(2)
  expect(readdirSync(join(base, 'b'))).toEqual(['keyring'])
})

test('a new node takes the built-in store from its join token, and keeps it without the token', async () => {
  const first = await startAgent({ ...nodeSettings('a'), new: true, kv: true })
  await startAgent({ ...nodeSettings('b'), join: await first.joinToken() })
  await waitForRingRecord(2)
  await agents.pop()?.stop('drain')
  const { configuration } = await resolveBootstrapOptions(configurationOf(nodeSettings('b')))
  expect(configuration.kv).toBe(true)
})

test('a member without a store does not take one from a join token', async () => {
  const first = await startAgent({ ...nodeSettings('a'), new: true })
  await waitForRingRecord(1)
  const token = assertDefined(decodeJoinToken(await first.joinToken()), 'a token')
  await agents.pop()?.stop('drain')
  const settings = { ...nodeSettings('a'), join: encodeJoinToken({ ...token, kv: true }) }
  expect((await resolveBootstrapOptions(configurationOf(settings))).configuration.kv).toBe(false)
})

test.each([
  [{ kv: true }, 'kv'],
  [{ externalData: true }, 'external-data'],
])('a node that lacks %j is not ready, and is told the flag', async (store, flag) => {
  const first = await startAgent({ ...nodeSettings('a'), expect: 1, ...store })
  await waitForRingRecord(1)
  const { api } = await startAgent({
    ...nodeSettings('b'),
    api: '127.0.0.1:0',
    seeds: [first.address],
  })
  const read = async (path: string): Promise<string> => (await fetch(`http://${api}${path}`)).text()
  await until(async () => (await read('/v1/doctor')).includes(`Restart it with --${flag}`))
  expect(JSON.parse(await read('/readyz'))).toMatchObject({ reasons: [{ code: 'node.outside' }] })
})

test('--new bootstraps an encrypted cluster, a token admits nodes, and key rotation revokes the token', async () => {
  const a = await startAgent({ ...nodeSettings('a'), new: true, cluster: 'orders' })
  const token = await a.joinToken()
  writeFileSync(join(base, 'code'), formatJoinInstructions(token, ['--kv']).join('\n'))
  await startAgent({ ...nodeSettings('b'), join: token })
  await startAgent({ ...nodeSettings('c'), join: join(base, 'code') })
  await waitForRingSize(3)
  expect(statSync(join(base, 'c/keyring')).mode & 0o777).toBe(0o600)
  // The token is needed only for the first start.
  await agents.pop()?.stop('drain')
  const c = await startAgent(nodeSettings('c'))
  await c.joined
  const [first] = readKeys('a')
  const second = generateKey([first.id])
  writeFileSync(join(base, 'a/keyring'), [first, second].map(formatKeyLine).join('\n'))
  await until(() =>
    ['a', 'b', 'c'].every((name) => readKeys(name).length === 1 && readKeys(name)[0].id === 2),
  )
  expect(agents.every((agent) => agent.ring().members.length === 3)).toBe(true)
  const late = await startAgent({ ...nodeSettings('late'), join: token })
  const events: unknown[] = []
  late.on('key.unknown', ({ details }) => events.push(details))
  await until(() => events.length > 0)
  expect(late.ring().members).toHaveLength(1)
  await agents.pop()?.stop('now')
  await startAgent({ ...nodeSettings('late'), join: await a.joinToken() })
  await waitForRingSize(4)
})

test('a join token can be in a UTF-16 file, as Windows PowerShell writes it', async () => {
  const a = await startAgent({ ...nodeSettings('a'), new: true })
  const file = join(nodeSettings('a').dataDir, 'join')
  writeFileSync(file, `\ufeff${await a.joinToken()}\r\n`, 'utf16le')
  const b = await startAgent({ ...nodeSettings('b'), join: file })
  await b.joined
})

test('a member rejects the token of another ring, and errors never echo a malformed token', async () => {
  const a = await startAgent({ ...nodeSettings('a'), new: true })
  const b = await startAgent({ ...nodeSettings('b'), new: true })
  // A token contains the ring ID only once the ring exists.
  await until(() => [a, b].every((each) => each.node.status(each.now()).epoch === 1))
  const token = await b.joinToken()
  const rotatedKey = generateKey([1])
  await a.stop('now')
  await expect(startAgent({ ...nodeSettings('a'), join: token })).rejects.toMatchObject({
    code: 'join.other',
  })
  // This also holds after the other cluster has rotated its key: the higher key ID must not pass
  // for a newer key of this ring.
  const rotatedToken = encodeJoinToken({
    ...assertDefined(decodeJoinToken(token), 'a join token'),
    key: rotatedKey,
  })
  await expect(startAgent({ ...nodeSettings('a'), join: rotatedToken })).rejects.toMatchObject({
    code: 'join.other',
  })
  expect(readKeys('a')).toHaveLength(1)
  expect(() => configurationOf({ join: token.slice(0, -1) })).toThrow(/^join: /)
  const truncatedStart = startAgent({ ...nodeSettings('c'), join: token.slice(1) })
  await expect(truncatedStart).rejects.toMatchObject({ code: 'join.unreadable' })
  await expect(truncatedStart).rejects.not.toThrow(token.slice(20))
  await expect(startAgent({ ...nodeSettings('c'), join: token, new: true })).rejects.toMatchObject({
    code: 'new.join',
  })
})

test.each([{ new: true }, { expect: 3 }])('a tie-breaker rejects %j', async (bootstrap) => {
  const start = startAgent({ ...nodeSettings('a'), tokens: 0, ...bootstrap })
  await expect(start).rejects.toMatchObject({ code: 'tokens.bootstrap' })
})

test.each([{ new: true }, { ephemeral: true, replace: 'db1' }, { ephemeral: true, expect: 3 }])(
  'a standby agent rejects %j',
  async (settings) => {
    const start = startAgent({ ...nodeSettings('a'), standby: true, ...settings })
    await expect(start).rejects.toMatchObject({ code: 'standby.conflict' })
  },
)

test('a member that lost its keyring fails to start, and a token of its ring restores the key', async () => {
  const a = await startAgent({ ...nodeSettings('a'), new: true })
  const token = await a.joinToken()
  await startAgent({ ...nodeSettings('b'), join: token })
  await waitForRingSize(2)
  const [key] = readKeys('a')
  // The node manifest lists the other members after the ring change.
  const manifestPath = join(base, 'b/witness.json')
  await until(
    () => existsSync(manifestPath) && readFileSync(manifestPath, 'utf8').includes('"others":["'),
  )
  await agents.pop()?.stop('drain')
  rmSync(join(base, 'b/keyring'))
  await expect(startAgent(nodeSettings('b'))).rejects.toMatchObject({ code: 'keyring.missing' })
  const currentToken = await a.joinToken()
  const tokenWithoutRing = encodeJoinToken({
    ...assertDefined(decodeJoinToken(currentToken), 'a join token'),
    ring: undefined,
  })
  await expect(startAgent({ ...nodeSettings('b'), join: tokenWithoutRing })).rejects.toMatchObject({
    code: 'join.early',
  })
  const b = await startAgent({ ...nodeSettings('b'), join: currentToken })
  expect(readKeys('b')).toEqual([key])
  await b.joined
  await until(() => a.node.status(a.now()).nodes.every(({ liveness }) => liveness === 'up'))
})

test('a member starts with its old token after a recovery and a key rotation', async () => {
  const a = await startAgent({ ...nodeSettings('a'), new: true })
  await until(() => a.node.status(a.now()).epoch === 1)
  const token = assertDefined(decodeJoinToken(await a.joinToken()), 'a join token')
  await a.stop('now')
  const rotatedKey = generateKey([token.key.id])
  writeFileSync(join(base, 'a/keyring'), formatKeyLine(rotatedKey))
  // A recovery changes the ring ID.
  const tokenBeforeRecovery = encodeJoinToken({ ...token, ring: '0123456789abcdef' })
  await startAgent({ ...nodeSettings('a'), join: tokenBeforeRecovery })
  expect(readKeys('a')).toEqual([rotatedKey])
})

/** Creates the data directory of a single-node ring. */
async function bootstrapAndStop(name: string, settings = {}): Promise<void> {
  const agent = await startAgent({ ...nodeSettings(name), new: true, ...settings })
  const manifestPath = join(base, name, 'witness.json')
  await until(
    () => existsSync(manifestPath) && readFileSync(manifestPath, 'utf8').includes('"hasRing":true'),
  )
  await agent.stop('now')
}

test('a sole member without its keyring creates a new key with --new, and otherwise fails', async () => {
  await bootstrapAndStop('a')
  rmSync(join(base, 'a/keyring'))
  await (await startAgent({ ...nodeSettings('a'), new: true })).stop('now')
  expect(readKeys('a')).toHaveLength(1)
  rmSync(join(base, 'a/keyring'))
  await expect(startAgent(nodeSettings('a'))).rejects.toMatchObject({ code: 'keyring.missing' })
  expect(warnings).toEqual([expect.stringMatching(/is missing.* a new key/)])
})

test('a member with --new fails if its --keyring file is missing', async () => {
  const keyring = join(base, 'keys')
  await bootstrapAndStop('a', { keyring })
  rmSync(keyring)
  const starting = startAgent({ ...nodeSettings('a'), new: true, keyring })
  await expect(starting).rejects.toMatchObject({ code: 'keyring.none' })
})

test.each([
  ['its own keyring', {}],
  ['a --keyring', { new: true, keyring: 'keys' }],
])(
  'a member that requires encryption and lacks %s fails with keyring.missing',
  async (_, settings) => {
    process.chdir(base)
    await bootstrapAndStop('a', settings)
    const keyring = 'keyring' in settings ? settings.keyring : join(base, 'a/keyring')
    renameSync(keyring, 'away')
    const strictSettings = { ...nodeSettings('a'), ...settings, encryption: 'require' }
    await expect(startAgent(strictSettings)).rejects.toMatchObject({ code: 'keyring.missing' })
    renameSync('away', keyring)
    await startAgent(strictSettings)
    expect(warnings).toEqual([])
  },
)

const createForeignToken = (): string =>
  encodeJoinToken({ cluster: 'murmuration', seeds: [], key: generateKey([]) })

test('an ephemeral agent writes no key into the data directory of another node', async () => {
  await bootstrapAndStop('a')
  const keys = readKeys('a')
  const expectedError = { code: 'ephemeral.directory' }
  const ephemeralSettings = { ...nodeSettings('a'), ephemeral: true }
  await expect(
    startAgent({ ...ephemeralSettings, join: createForeignToken() }),
  ).rejects.toMatchObject(expectedError)
  expect(readKeys('a')).toEqual(keys)
  rmSync(join(base, 'a/keyring'))
  await expect(startAgent({ ...ephemeralSettings, new: true })).rejects.toMatchObject(expectedError)
  await startAgent({ ...ephemeralSettings, dataDir: join(base, 'b'), join: createForeignToken() })
})

test('ephemeral instances can start concurrently with one token and one directory', async () => {
  const instanceSettings = { ...nodeSettings('a'), ephemeral: true, join: createForeignToken() }
  const started = await Promise.allSettled([
    startAgent(instanceSettings),
    startAgent(instanceSettings),
    startAgent(instanceSettings),
  ])
  expect(started.filter(({ status }) => status === 'rejected')).toEqual([])
  expect(readdirSync(join(base, 'a'))).toEqual(['keyring'])
})

test('a --keyring that a token replaces is backed up', async () => {
  const keyring = join(base, 'keys')
  const key = generateKey([])
  writeFileSync(keyring, formatKeyLine(key), { mode: 0o600 })
  await startAgent({ ...nodeSettings('a'), keyring, join: createForeignToken() })
  const backupPath = `${keyring}.${key.mark}`
  expect(warnings).toEqual([expect.stringContaining(backupPath)])
  expect(parseKeyring(readFileSync(backupPath, 'utf8')).keys).toEqual([key])
})

test('a token does not modify a keyring that is full', async () => {
  const keyring = join(base, 'keys')
  const text = Array.from({ length: 16 }, (_, i) => formatKeyLine(generateKey([i]))).join('\n')
  writeFileSync(keyring, text, { mode: 0o600 })
  const token = encodeJoinToken({ cluster: 'murmuration', seeds: [], key: generateKey([16]) })
  const starting = startAgent({ ...nodeSettings('a'), keyring, join: token })
  await expect(starting).rejects.toMatchObject({ code: 'keyring.unwritable' })
  expect(readFileSync(keyring, 'utf8')).toBe(text)
})

test('an ephemeral agent is not advised to delete a keyring that may be shared', async () => {
  const keyring = join(base, 'a/keyring')
  mkdirSync(join(base, 'a'), { mode: 0o700 })
  writeFileSync(keyring, formatKeyLine(generateKey([1])), { mode: 0o600 })
  await startAgent({ ...nodeSettings('a'), ephemeral: true, join: createForeignToken() })
  await startAgent({ ...nodeSettings('b'), ephemeral: true, keyring, join: createForeignToken() })
  expect(warnings).toEqual([
    expect.stringMatching(/a newer key than the join token.* another `dataDir`\.$/),
    expect.stringMatching(/a newer key than the join token.* another `keyring`\.$/),
  ])
})

test('a rejected --new leaves no key in an existing directory', async () => {
  mkdirSync(join(base, 'a'), { mode: 0o700 })
  const starting = startAgent({ ...nodeSettings('a'), new: true, replace: 'b' })
  await expect(starting).rejects.toMatchObject({ code: 'new.replace' })
  expect(existsSync(join(base, 'a/keyring'))).toBe(false)
})

test('a node without a ring warns that it ignores a token whose key is older than its own', async () => {
  const createToken = (ids: number[]): string =>
    encodeJoinToken({ cluster: 'murmuration', seeds: [], key: generateKey(ids) })
  await (await startAgent({ ...nodeSettings('a'), join: createToken([1]) })).stop('now')
  const token = createToken([])
  await (await startAgent({ ...nodeSettings('a'), join: token })).stop('now')
  expect(warnings).toEqual([expect.stringMatching(/a newer key than the join token.* delete/)])
  rmSync(join(base, 'a/keyring'))
  await startAgent({ ...nodeSettings('a'), join: token })
  expect(readKeys('a')).toEqual([decodeJoinToken(token)?.key])
})

test('--new accepts its own ringless directory from a released build without warning', async () => {
  const first = await startAgent(nodeSettings('a'))
  const file = join(base, 'a/witness.json')
  await until(() => existsSync(file))
  await first.stop('now')
  writeFileSync(file, readFileSync(file, 'utf8').replace(',"others":[],"hasRing":false', ''))
  await startAgent({ ...nodeSettings('a'), advertise: first.address, new: true })
  expect(warnings).toEqual([])
})

test('--new does not bind a member of an unencrypted ring to all interfaces', async () => {
  const resolveBind = async (name: string): Promise<string> => {
    const resolved = await resolveBootstrapOptions(
      configurationOf({ dataDir: join(base, name), new: true }),
    )
    return resolved.configuration.bind
  }
  await startAgent({ ...nodeSettings('keyless'), expect: 1 })
  await startAgent({ ...nodeSettings('keyed'), new: true })
  await until(() => agents.every((each) => each.node.status(each.now()).epoch === 1))
  await startAgent(nodeSettings('ringless'))
  await until(() => existsSync(join(base, 'ringless', 'witness.json')))
  await Promise.all(agents.map((agent) => agent.stop('now')))
  expect(await resolveBind('keyless')).toBe('127.0.0.1:7946')
  expect([await resolveBind('keyed'), await resolveBind('ringless')]).toEqual([
    '0.0.0.0:7946',
    '0.0.0.0:7946',
  ])
  // Released builds did not record whether they have a ring.
  for (const [name, format] of Object.entries({ keyless: 2, ringless: 1 })) {
    const file = join(base, name, 'witness.json')
    const manifest = JSON.parse(readFileSync(file, 'utf8')) as object
    writeFileSync(file, JSON.stringify({ ...manifest, format, hasRing: undefined }))
  }
  expect(await resolveBind('keyless')).toBe('127.0.0.1:7946')
  expect(await resolveBind('ringless')).toBe('0.0.0.0:7946')
})

test('instances of one application discover each other, each with its own ports and directory', async () => {
  process.chdir(base)
  // Both start concurrently with expect 1, and must still form a single ring.
  const [a, b] = await Promise.all([startAgent({ expect: 1 }), startAgent({ expect: 1 })])
  await Promise.all([a.joined, b.joined])
  await until(() => agents.every((agent) => agent.node.status(agent.now()).epoch === 2))
  await until(() => agents.every((agent) => agent.ring().members.length === 2))
  expect(a.ownersOf('job 17')[0]?.hostId).toBe(b.ownersOf('job 17')[0]?.hostId)
  await b.stop('drain')
  const restarted = await startAgent({})
  expect(restarted.hostId).toBe(b.hostId)
  // An agent with another cluster name or an explicit address is not discovered.
  const alone = await startAgent({ cluster: 'other', dataDir: 'other' })
  await startAgent({ bind: '127.0.0.1:0', dataDir: 'elsewhere' })
  await alone.joined
  expect(alone.ring().members).toHaveLength(1)
  await restarted.joined
  expect(restarted.ring().members).toHaveLength(2)
})

test('another script with the same cluster name is refused, and leaves nothing behind', async () => {
  process.chdir(base)
  await startAgent({ cluster: 'shop', expect: 1 })
  const { argv } = process
  process.argv = ['node', join(base, 'worker.js')]
  try {
    await expect(startAgent({ cluster: 'shop', expect: 1 })).rejects.toMatchObject({
      code: 'application.unclear',
    })
    expect(readdirSync(base).sort()).toEqual(['.murmur', 'murmur-data'])
    expect(readdirSync(join(base, '.murmur/neighbours'))).toHaveLength(1)
    await startAgent({ cluster: 'worker', expect: 1, dataDir: 'worker' })
  } finally {
    process.argv = argv
  }
})

test('the discovery file of a killed instance is removed although its PID was reused', async () => {
  process.chdir(base)
  const folder = join(base, '.murmur/neighbours')
  mkdirSync(folder, { recursive: true })
  // Nothing listens on port 1, and the PID belongs to an unrelated process.
  const deadInstance = {
    cluster: 'murmuration',
    address: '127.0.0.1:1',
    pid: process.ppid,
    since: 1,
  }
  const program = realpathSync(process.argv[1] ?? '')
  writeFileSync(join(folder, '1.json'), JSON.stringify({ program, ...deadInstance }))
  const alone = await startAgent({ expect: 1 })
  await until(() => alone.ring().members.length === 1)
  expect(existsSync(join(folder, '1.json'))).toBe(false)
})

test('an agent that cannot lock its directory writes no discovery file', async () => {
  await startAgent(nodeSettings('a'))
  const second = startAgent({ dataDir: join(base, 'a') })
  await expect(second).rejects.toMatchObject({ code: 'data.locked' })
  expect(existsSync(join(base, '.murmur/neighbours'))).toBe(false)
  await startAgent({ dataDir: join(base, 'b') })
  expect(existsSync(join(base, '.murmur/neighbours'))).toBe(true)
})

test('MURMUR_API sets the listen address only if the agent can bind it', async () => {
  const a = await startAgent({ ...nodeSettings('a'), api: '127.0.0.1:0' })
  const anyPort = '127.0.0.1:0'
  const startWithEnv = async (env: Record<string, string>, name: string): Promise<Agent> => {
    const loaded = await loadConfiguration({
      flags: { ...nodeSettings(name), config: 'agent.yaml' },
      env,
      readFile: () => Promise.resolve(`api: ${anyPort}`),
    })
    if (loaded.kind === 'refused') throw new Error(loaded.problems.join())
    const agent = await runAgent(loaded.configuration)
    agents.push(agent)
    return agent
  }
  expect((await startWithEnv({ MURMUR_API: a.api }, 'b')).api).toMatch(/^127.0.0.1:\d+$/)
  expect((await startWithEnv({ MURMUR_API: `unix:${base}/api` }, 'c')).api).toBe(`unix:${base}/api`)
  const starting = startWithEnv({ MURMUR_AGENT_API: a.api }, 'd')
  await expect(starting).rejects.toThrow(`${a.api} (MURMUR_AGENT_API)`)
})

test('lock requests without a ring log the cause only once', () => {
  jest.useFakeTimers()
  const events: string[] = []
  const finding = createFinding('ring.none', { silentSeed: { address: 'b:1' } }, ['Start b.'])
  const expectRing = createNoRingAdvisor(createTestScope(), {
    explainNoRing: () => finding,
    log: (text) => events.push(String(text)),
  })
  for (let i = 0; i < 3; i++) {
    expectRing()
    jest.advanceTimersByTime(10_000)
  }
  jest.useRealTimers()
  expect(events).toEqual([expect.stringContaining(`${finding.what}. ${finding.next}`)])
})
