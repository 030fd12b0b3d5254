/**
 * Tests the ways to start with minimal settings: --new, a join token, and automatic discovery of
 * instances of the same application.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { createFinding } from '../../../src/cluster/reports/finding.js'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runAgent } from '../../../src/agent/agent.js'
import {
  configurationOf,
  loadConfiguration,
} from '../../../src/agent/configuration/configuration.js'
import { silentLog, type Log } from '../../../src/agent/events/log.js'
import { inviting, joinCodeText, readJoinCode } from '../../../src/agent/keys/join-code.js'
import { keyLine, newKey, readKeyring } from '../../../src/agent/keys/keyring.js'
import { wayInOf } from '../../../src/agent/joining/way-in.js'
import type { Agent } from '../../../src/agent/running.js'
import { known } from '../../../src/base/assert.js'
import { ringlessAdvice } from '../../../src/agent/health/ringless.js'
import { until } from '../../until.js'

const [HOME, CWD] = [process.env['HOME'], process.cwd()]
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

async function start(given: Readonly<Record<string, unknown>>): Promise<Agent> {
  const pace = { probePeriod: 100, gossipPeriod: 50 }
  const agent = await runAgent(configurationOf({ api: 'off', ...pace, ...given }), { log })
  agents.push(agent)
  return agent
}

const own = (name: string) => ({ name, bind: '127.0.0.1:0', dataDir: join(base, name) })
const keysOf = (name: string) => readKeyring(readFileSync(join(base, name, 'keyring'), 'utf8')).keys
const haveRingOf = (size: number): Promise<void> =>
  until(() => agents.every((agent) => agent.ring().members.length === size))

test('an ephemeral agent joins with a token and stores only the keyring', async () => {
  const first = await start({ ...own('a'), new: true })
  await start({ ...own('b'), ephemeral: true, join: await first.joinCode() })
  await haveRingOf(2)
  expect(readdirSync(join(base, 'b'))).toEqual(['keyring'])
})

test('--new bootstraps an encrypted cluster, a token admits nodes, and key rotation revokes the token', async () => {
  const a = await start({ ...own('a'), new: true, cluster: 'orders' })
  const code = await a.joinCode()
  writeFileSync(join(base, 'code'), inviting(code, ['--kv']).join('\n'))
  await start({ ...own('b'), join: code })
  await start({ ...own('c'), join: join(base, 'code') })
  await haveRingOf(3)
  expect(statSync(join(base, 'c/keyring')).mode & 0o777).toBe(0o600)
  // The token is needed only for the first start.
  await agents.pop()?.stop('drain')
  const c = await start(own('c'))
  await c.joined
  const [first] = keysOf('a')
  const second = newKey([first.id])
  writeFileSync(join(base, 'a/keyring'), [first, second].map(keyLine).join('\n'))
  await until(() =>
    ['a', 'b', 'c'].every((name) => keysOf(name).length === 1 && keysOf(name)[0].id === 2),
  )
  expect(agents.every((agent) => agent.ring().members.length === 3)).toBe(true)
  const late = await start({ ...own('late'), join: code })
  const said: unknown[] = []
  late.on('key.unknown', ({ details }) => said.push(details))
  await until(() => said.length > 0)
  expect(late.ring().members).toHaveLength(1)
  await agents.pop()?.stop('now')
  await start({ ...own('late'), join: await a.joinCode() })
  await haveRingOf(4)
})

test('a member rejects the token of another ring, and errors never echo a malformed token', async () => {
  const a = await start({ ...own('a'), new: true })
  const b = await start({ ...own('b'), new: true })
  // A token contains the ring ID only once the ring exists.
  await until(() => [a, b].every((each) => each.node.status(each.now()).epoch === 1))
  const code = await b.joinCode()
  const exchanged = newKey([1])
  await a.stop('now')
  await expect(start({ ...own('a'), join: code })).rejects.toMatchObject({ code: 'join.other' })
  // This also holds after the other cluster has rotated its key: the higher key ID must not pass
  // for a newer key of this ring.
  const later = joinCodeText({ ...known(readJoinCode(code), 'a code'), key: exchanged })
  await expect(start({ ...own('a'), join: later })).rejects.toMatchObject({ code: 'join.other' })
  expect(keysOf('a')).toHaveLength(1)
  expect(() => configurationOf({ join: code.slice(0, -1) })).toThrow(/^join: /)
  const cut = start({ ...own('c'), join: code.slice(1) })
  await expect(cut).rejects.toMatchObject({ code: 'join.unreadable' })
  await expect(cut).rejects.not.toThrow(code.slice(20))
  await expect(start({ ...own('c'), join: code, new: true })).rejects.toMatchObject({
    code: 'new.join',
  })
})

test('a member that lost its keyring fails to start, and a token of its ring restores the key', async () => {
  const a = await start({ ...own('a'), new: true })
  const code = await a.joinCode()
  await start({ ...own('b'), join: code })
  await haveRingOf(2)
  const [key] = keysOf('a')
  // The node manifest lists the other members after the ring change.
  const witness = join(base, 'b/witness.json')
  await until(() => existsSync(witness) && readFileSync(witness, 'utf8').includes('"others":["'))
  await agents.pop()?.stop('drain')
  rmSync(join(base, 'b/keyring'))
  await expect(start(own('b'))).rejects.toMatchObject({ code: 'keyring.missing' })
  const fresh = await a.joinCode()
  const early = joinCodeText({ ...known(readJoinCode(fresh), 'a code'), ring: undefined })
  await expect(start({ ...own('b'), join: early })).rejects.toMatchObject({ code: 'join.early' })
  const b = await start({ ...own('b'), join: fresh })
  expect(keysOf('b')).toEqual([key])
  await b.joined
  await until(() => a.node.status(a.now()).nodes.every(({ liveness }) => liveness === 'up'))
})

test('a member starts with its old token after a recovery and a key rotation', async () => {
  const a = await start({ ...own('a'), new: true })
  await until(() => a.node.status(a.now()).epoch === 1)
  const code = known(readJoinCode(await a.joinCode()), 'a code')
  await a.stop('now')
  const exchanged = newKey([code.key.id])
  writeFileSync(join(base, 'a/keyring'), keyLine(exchanged))
  // A recovery changes the ring ID.
  const former = joinCodeText({ ...code, ring: '0123456789abcdef' })
  await start({ ...own('a'), join: former })
  expect(keysOf('a')).toEqual([exchanged])
})

/** Creates the data directory of a single-node ring. */
async function found(name: string, given = {}): Promise<void> {
  const agent = await start({ ...own(name), new: true, ...given })
  const witness = join(base, name, 'witness.json')
  await until(() => existsSync(witness) && readFileSync(witness, 'utf8').includes('"hasRing":true'))
  await agent.stop('now')
}

test('a sole member without its keyring creates a new key with --new, and otherwise warns', async () => {
  await found('a')
  rmSync(join(base, 'a/keyring'))
  await (await start({ ...own('a'), new: true })).stop('now')
  expect(keysOf('a')).toHaveLength(1)
  rmSync(join(base, 'a/keyring'))
  await start(own('a'))
  expect(warnings).toEqual([
    expect.stringMatching(/is missing.* a new key/),
    expect.stringMatching(/no keyring .* does not encrypt/),
  ])
})

test('a member with --new warns if its --keyring file is missing', async () => {
  const keyring = join(base, 'keys')
  await found('a', { keyring })
  rmSync(keyring)
  await start({ ...own('a'), new: true, keyring })
  expect(warnings).toEqual([expect.stringContaining(`keyring ${keyring}`)])
})

test.each([
  ['its own keyring', {}],
  ['a --keyring', { new: true, keyring: 'keys' }],
])(
  'a member that requires encryption and lacks %s fails with keyring.missing',
  async (_, given) => {
    process.chdir(base)
    await found('a', given)
    const keyring = 'keyring' in given ? given.keyring : join(base, 'a/keyring')
    renameSync(keyring, 'away')
    const again = { ...own('a'), ...given, encryption: 'require' }
    await expect(start(again)).rejects.toMatchObject({ code: 'keyring.missing' })
    renameSync('away', keyring)
    await start(again)
    expect(warnings).toEqual([])
  },
)

const otherCode = (): string => joinCodeText({ cluster: 'murmuration', seeds: [], key: newKey([]) })

test('an ephemeral agent writes no key into the data directory of another node', async () => {
  await found('a')
  const keys = keysOf('a')
  const refusal = { code: 'ephemeral.directory' }
  const guest = { ...own('a'), ephemeral: true }
  await expect(start({ ...guest, join: otherCode() })).rejects.toMatchObject(refusal)
  expect(keysOf('a')).toEqual(keys)
  rmSync(join(base, 'a/keyring'))
  await expect(start({ ...guest, new: true })).rejects.toMatchObject(refusal)
  await start({ ...guest, dataDir: join(base, 'b'), join: otherCode() })
})

test('ephemeral instances can start concurrently with one token and one directory', async () => {
  const copy = { ...own('a'), ephemeral: true, join: otherCode() }
  const started = await Promise.allSettled([start(copy), start(copy), start(copy)])
  expect(started.filter(({ status }) => status === 'rejected')).toEqual([])
  expect(readdirSync(join(base, 'a'))).toEqual(['keyring'])
})

test('a --keyring that a token replaces is backed up', async () => {
  const [keyring, key] = [join(base, 'keys'), newKey([])]
  writeFileSync(keyring, keyLine(key), { mode: 0o600 })
  await start({ ...own('a'), keyring, join: otherCode() })
  const kept = `${keyring}.${key.mark}`
  expect(warnings).toEqual([expect.stringContaining(kept)])
  expect(readKeyring(readFileSync(kept, 'utf8')).keys).toEqual([key])
})

test('a token does not modify a keyring that is full', async () => {
  const keyring = join(base, 'keys')
  const text = Array.from({ length: 16 }, (_, i) => keyLine(newKey([i]))).join('\n')
  writeFileSync(keyring, text, { mode: 0o600 })
  const code = joinCodeText({ cluster: 'murmuration', seeds: [], key: newKey([16]) })
  const refused = start({ ...own('a'), keyring, join: code })
  await expect(refused).rejects.toMatchObject({ code: 'keyring.unwritable' })
  expect(readFileSync(keyring, 'utf8')).toBe(text)
})

test('an ephemeral agent is not advised to delete a keyring that may be shared', async () => {
  const keyring = join(base, 'a/keyring')
  mkdirSync(join(base, 'a'), { mode: 0o700 })
  writeFileSync(keyring, keyLine(newKey([1])), { mode: 0o600 })
  await start({ ...own('a'), ephemeral: true, join: otherCode() })
  await start({ ...own('b'), ephemeral: true, keyring, join: otherCode() })
  expect(warnings).toEqual([
    expect.stringMatching(/a newer key than the join token.* another `dataDir`\.$/),
    expect.stringMatching(/a newer key than the join token.* another `keyring`\.$/),
  ])
})

test('a rejected --new leaves no key in an existing directory', async () => {
  mkdirSync(join(base, 'a'), { mode: 0o700 })
  const refused = start({ ...own('a'), new: true, replace: 'b' })
  await expect(refused).rejects.toMatchObject({ code: 'new.replace' })
  expect(existsSync(join(base, 'a/keyring'))).toBe(false)
})

test('a node without a ring warns that it ignores a token whose key is older than its own', async () => {
  const codeOf = (ids: number[]): string =>
    joinCodeText({ cluster: 'murmuration', seeds: [], key: newKey(ids) })
  await (await start({ ...own('a'), join: codeOf([1]) })).stop('now')
  const code = codeOf([])
  await (await start({ ...own('a'), join: code })).stop('now')
  expect(warnings).toEqual([expect.stringMatching(/a newer key than the join token.* delete/)])
  rmSync(join(base, 'a/keyring'))
  await start({ ...own('a'), join: code })
  expect(keysOf('a')).toEqual([readJoinCode(code)?.key])
})

test('--new accepts its own ringless directory from a released build without warning', async () => {
  const first = await start(own('a'))
  const file = join(base, 'a/witness.json')
  await until(() => existsSync(file))
  await first.stop('now')
  writeFileSync(file, readFileSync(file, 'utf8').replace(',"others":[],"hasRing":false', ''))
  await start({ ...own('a'), advertise: first.address, new: true })
  expect(warnings).toEqual([])
})

test('--new does not bind a member of an unencrypted ring to all interfaces', async () => {
  const bindOf = async (name: string): Promise<string> => {
    const way = await wayInOf(configurationOf({ dataDir: join(base, name), new: true }))
    return way.configuration.bind
  }
  await start({ ...own('keyless'), expect: 1 })
  await start({ ...own('keyed'), new: true })
  await until(() => agents.every((each) => each.node.status(each.now()).epoch === 1))
  await start(own('ringless'))
  await until(() => existsSync(join(base, 'ringless', 'witness.json')))
  await Promise.all(agents.map((agent) => agent.stop('now')))
  expect(await bindOf('keyless')).toBe('127.0.0.1:7946')
  expect([await bindOf('keyed'), await bindOf('ringless')]).toEqual([
    '0.0.0.0:7946',
    '0.0.0.0:7946',
  ])
  // Released builds did not record whether they have a ring.
  for (const name of ['keyless', 'ringless']) {
    const file = join(base, name, 'witness.json')
    writeFileSync(file, readFileSync(file, 'utf8').replace(/,"hasRing":\w+/, ''))
  }
  expect(await bindOf('keyless')).toBe('127.0.0.1:7946')
  expect(await bindOf('ringless')).toBe('0.0.0.0:7946')
})

test('instances of one application discover each other, each with its own ports and directory', async () => {
  process.chdir(base)
  // Both start concurrently with expect 1, and must still form a single ring.
  const [a, b] = await Promise.all([start({ expect: 1 }), start({ expect: 1 })])
  await Promise.all([a.joined, b.joined])
  await until(() => agents.every((agent) => agent.node.status(agent.now()).epoch === 2))
  await until(() => agents.every((agent) => agent.ring().members.length === 2))
  expect(a.ownersOf('job 17')[0]?.hostId).toBe(b.ownersOf('job 17')[0]?.hostId)
  await b.stop('drain')
  const again = await start({})
  expect(again.hostId).toBe(b.hostId)
  // An agent with another cluster name or an explicit address is not discovered.
  const alone = await start({ cluster: 'other', dataDir: 'other' })
  await start({ bind: '127.0.0.1:0', dataDir: 'elsewhere' })
  await alone.joined
  expect(alone.ring().members).toHaveLength(1)
  await again.joined
  expect(again.ring().members).toHaveLength(2)
})

test('the discovery file of a killed instance is removed although its PID was reused', async () => {
  process.chdir(base)
  const folder = join(base, '.murmur/neighbours')
  mkdirSync(folder, { recursive: true })
  // Nothing listens on port 1, and the PID belongs to an unrelated process.
  const gone = { cluster: 'murmuration', address: '127.0.0.1:1', pid: process.ppid, since: 1 }
  const program = realpathSync(process.argv[1] ?? '')
  writeFileSync(join(folder, '1.json'), JSON.stringify({ program, ...gone }))
  const alone = await start({ expect: 1 })
  await until(() => alone.ring().members.length === 1)
  expect(existsSync(join(folder, '1.json'))).toBe(false)
})

test('an agent that cannot lock its directory writes no discovery file', async () => {
  await start(own('a'))
  const second = start({ dataDir: join(base, 'a') })
  await expect(second).rejects.toMatchObject({ code: 'data.locked' })
  expect(existsSync(join(base, '.murmur'))).toBe(false)
  await start({ dataDir: join(base, 'b') })
  expect(existsSync(join(base, '.murmur'))).toBe(true)
})

test('MURMUR_API sets the listen address only if the agent can bind it', async () => {
  const a = await start({ ...own('a'), api: '127.0.0.1:0' })
  const free = '127.0.0.1:0'
  const begin = async (env: Record<string, string>, name: string): Promise<Agent> => {
    const loaded = await loadConfiguration({
      flags: { ...own(name), config: 'agent.yaml' },
      env,
      readFile: () => Promise.resolve(`api: ${free}`),
    })
    if (loaded.kind === 'refused') throw new Error(loaded.problems.join())
    const agent = await runAgent(loaded.configuration)
    agents.push(agent)
    return agent
  }
  expect((await begin({ MURMUR_API: a.api }, 'b')).api).toMatch(/^127.0.0.1:\d+$/)
  expect((await begin({ MURMUR_API: `unix:${base}/api` }, 'c')).api).toBe(`unix:${base}/api`)
  const taken = begin({ MURMUR_AGENT_API: a.api }, 'd')
  await expect(taken).rejects.toThrow(`${a.api} (MURMUR_AGENT_API)`)
})

test('lock requests without a ring log the cause only once', () => {
  jest.useFakeTimers()
  const said: string[] = []
  const finding = createFinding('ring.none', { silentSeed: { address: 'b:1' } }, ['Start b.'])
  const ringless = ringlessAdvice({
    whyNoRing: () => finding,
    say: (text) => said.push(String(text)),
  })
  for (let i = 0; i < 3; i++) {
    ringless.wanted()
    jest.advanceTimersByTime(10_000)
  }
  jest.useRealTimers()
  expect(said).toEqual([expect.stringContaining(`${finding.what}. ${finding.next}`)])
})
