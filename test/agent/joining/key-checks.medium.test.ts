/** Which agents start without a keyring, and with which key. */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { openLoopbackKey } from '../../../src/agent/disk/loopback-key.ts'
import { getExitCode } from '../../../src/agent/process/exit-codes.ts'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { runCli } from '../../../src/cli/run.ts'
import type { Agent } from '../../../src/compose/agent.ts'
import { createMembership } from '../../../src/entry/gossip.ts'
import { addClusterFlags } from '../../../src/reports/start-flags.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { freeAddress } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'
import { createTestScope } from '../test-scope.ts'

const { base, start } = setUpAgentFixture({ api: 'off' })
const keyFile = join(base, 'home', '.murmur', 'loopback-key')
const namesTheWayOn = expect.stringContaining('`encryption: off`')
const { HOME, TMPDIR } = process.env

/** Not even root can create a directory below a file. */
const NOWHERE = join(base, 'file')

beforeEach(() => {
  writeFileSync(NOWHERE, '')
  Object.assign(process.env, { HOME: join(base, 'home'), TMPDIR: base })
})

afterEach(() => {
  for (const [name, value] of Object.entries({ HOME, TMPDIR }))
    if (value === undefined) Reflect.deleteProperty(process.env, name)
    else process.env[name] = value
})

async function startRing(name: string, settings: object = {}): Promise<Agent> {
  const agent = await start(name, { expect: 1, ...settings })
  await until(() => agent.node.status(agent.now()).epoch !== null)
  return agent
}

test.each([
  { bind: '0.0.0.0:0' },
  { advertise: '192.0.2.1:7946' },
  { advertiseInternal: '192.0.2.1:7946' },
  { seeds: ['127.0.0.1:1', 'db1.invalid:7946'] },
  { seeds: ['srv:_murmur._udp.example.invalid'] },
])('an agent with %j needs a key, or encryption: off', async (settings) => {
  const resolver = {
    addresses: () => Promise.resolve(['127.0.0.1']),
    services: () => Promise.resolve([]),
  }
  await expect(start('a', settings, { resolver })).rejects.toMatchObject({
    code: 'keyring.none',
    next: namesTheWayOn,
  })
  expect(getExitCode('keyring.none')).toBe(2)
  expect([existsSync(join(base, 'a')), existsSync(keyFile)]).toEqual([false, false])
})

test.each([
  { place: 'in the home directory', env: {}, file: keyFile },
  {
    place: 'in a temporary directory',
    env: { HOME: NOWHERE },
    file: join(base, `murmur-${process.geteuid?.()}`, 'loopback-key'),
  },
  { place: 'in memory', env: { HOME: NOWHERE, TMPDIR: NOWHERE }, file: undefined },
])('agents and members on loopback share a key $place', async ({ env, file }) => {
  Object.assign(process.env, env)
  const a = await startRing('a')
  const b = await start('b', { seeds: [a.address] })
  await b.joined
  await using member = await createMembership({ bind: '127.0.0.1:0', seeds: [a.address] })
  await until(() => member.members().length === 3)
  if (file !== undefined) expect(statSync(file).mode & 0o777).toBe(0o600)

  const stranger = await start('c', { seeds: [a.address], encryption: 'off' })
  await until(async () => /datagrams_refused_plain\S* [1-9]/.test(await a.metrics()))
  expect(stranger.node.view(stranger.now()).members).toHaveLength(1)
})

test('agents that start together create one key', async () => {
  const scope = createTestScope()
  const keyrings = await Promise.all(Array.from({ length: 8 }, () => openLoopbackKey(scope)))
  await scope.close()
  expect(new Set(keyrings.map(({ keys }) => keys[0].bytes.toString('hex'))).size).toBe(1)
})

test('a key that a cleaner deletes from the temporary directory is restored', async () => {
  process.env['HOME'] = NOWHERE
  const timers: (() => void)[] = []
  const after = (_: number, callback: () => void) => (timers.push(callback), () => undefined)
  const scope = createTestScope({ ...machineClock, after })
  const keyring = await openLoopbackKey(scope)
  const directory = join(base, `murmur-${process.geteuid?.()}`)
  rmSync(directory, { recursive: true })
  timers.shift()?.()
  await until(() => timers.length > 0)
  expect(await openLoopbackKey(scope)).toEqual(keyring)
  await scope.close()
})

test('a key that Kubernetes has opened to its group is made private again', async () => {
  await (await start('a')).stop('now')
  chmodSync(keyFile, 0o660)
  await start('a')
  expect(statSync(keyFile).mode & 0o777).toBe(0o600)
})

test('a key that other users can read is not used', async () => {
  await (await start('a')).stop('now')
  chmodSync(keyFile, 0o644)
  await expect(start('a')).rejects.toMatchObject({ code: 'keyring.damaged' })
})

test.each([{}, { new: true }])(
  'a ring with the loopback key restarts with %j, also under a new key',
  async (settings) => {
    const first = await startRing('a')
    await first.stop('drain')
    rmSync(keyFile)
    const again = await start('a', { bind: first.address, ...settings })
    await again.joined
    expect(again.hostId).toBe(first.hostId)
    await expect(again.joinToken()).rejects.toMatchObject({ code: 'code.none' })
  },
)

test('a ring with the loopback key needs a keyring beyond loopback, which `new` does not give it', async () => {
  await (await startRing('a')).stop('drain')
  await expect(start('a', { bind: '0.0.0.0:0', new: true })).rejects.toMatchObject({
    code: 'keyring.none',
    next: expect.not.stringContaining('`new'),
  })
})

test.each([{}, { new: true }, { bind: '0.0.0.0:0' }])(
  'a stored ring without a key is refused with %j, and starts with encryption: off',
  async (settings) => {
    await (await startRing('a', { encryption: 'off' })).stop('drain')
    await expect(start('a', settings)).rejects.toMatchObject({
      code: 'keyring.none',
      next: namesTheWayOn,
    })
    await startRing('a', { encryption: 'off' })
  },
)

test.each([
  { seed: { encryption: 'off' }, next: namesTheWayOn },
  { seed: { encryption: 'off', cluster: 'other' }, next: namesTheWayOn },
  { seed: { new: true }, next: expect.stringContaining('`keyring: FILE`') },
])('a new agent founds no ring beside a seed with $seed', async ({ seed, next }) => {
  const other = await startRing('a', seed)
  const friend = await start('friend')
  const seeds = [friend.address, other.address]
  await expect(start('b', { seeds, expect: 2 })).rejects.toMatchObject({
    code: 'keyring.rejected',
    next,
  })
})

test('a seed that is down refuses nobody, nor does any seed refuse a member', async () => {
  const seed = await freeAddress()
  const first = await startRing('a')
  await (
    await start('b', { seeds: [first.address, seed] })
  ).joined
  await first.stop('drain')
  await startRing('other', { bind: seed, encryption: 'off' })
  await startRing('a', { bind: first.address, seeds: [seed] })
})

test('the loopback key is neither exported nor rotated', async () => {
  const agent = await startRing('a', { api: '127.0.0.1:0' })
  const before = readFileSync(keyFile, 'hex')
  for (const flags of [[], ['--exchange']]) {
    const context = new FakeContext()
    const args = ['cluster', 'join-token', '--api', agent.api, ...flags]
    expect([await runCli(args, context), context.out.text]).toEqual([1, ''])
  }
  expect(readFileSync(keyFile, 'hex')).toBe(before)
})

test.each([
  { settings: {}, flags: { seeds: [expect.any(String)] } },
  {
    settings: { encryption: 'off' },
    flags: { seeds: [expect.any(String)], more: ['--encryption', 'off'] },
  },
  { settings: { new: true }, flags: {} },
])('with $settings, advice starts a new agent with $flags', async ({ settings, flags }) => {
  const agent = await startRing('a', settings)
  const step = { do: 'replace', node: 'b' } as const
  expect(addClusterFlags([step], agent.node.view(agent.now()))).toEqual([{ ...step, ...flags }])
})

test('agent --check reports a missing key, and creates none', async () => {
  mkdirSync(join(base, 'home'))
  const check = async (bind: string): Promise<unknown> => {
    const context = new FakeContext()
    const flags = ['--bind', bind, '--api', 'off', '--data-dir', join(base, 'a')]
    await runCli(['agent', '--check', '--json', ...flags], context)
    return JSON.parse(context.out.text)
  }
  expect(await check('127.0.0.1:0')).toMatchObject({ problems: [] })
  expect(await check('0.0.0.0:0')).toMatchObject({ problems: ['keyring.none'] })
  expect(existsSync(keyFile)).toBe(false)
})

test.each([
  { bind: '0.0.0.0:0', key: undefined },
  { bind: '127.0.0.1:0', seeds: ['db1.invalid:7946'] },
  { bind: '127.0.0.1:0', key: '1'.repeat(64), encryption: 'off' as const },
])('createMembership rejects %j', async (options) => {
  await expect(createMembership(options)).rejects.toMatchObject({ code: 'options.invalid' })
})
