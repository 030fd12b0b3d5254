/** An agent whose disk is empty bootstraps no ring by a setting that applies to every start. */
import { expect, test } from '@jest/globals'
import { once } from 'node:events'
import { existsSync, renameSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { loadConfiguration } from '../../../src/agent/configuration/configuration.ts'
import { readNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { silentLog, type Log } from '../../../src/agent/events/log.ts'
import { SEED_WAIT_MS } from '../../../src/agent/operator/silent-seeds.ts'
import { errorCodes } from '../../../src/base/text/error-details.ts'
import { Client } from '../../../src/client/index.ts'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { splitValidAddress } from '../../../src/agent/net/advertised-address.ts'
import { freeAddress } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const { base, agents, start } = setUpAgentFixture({ api: 'off' })
const dataDir = join(base, 'first')

const countMembers = (agent: Agent): number =>
  agent.node.status(agent.now()).epoch === null ? 0 : agent.ring().members.length

/** Returns the code of the refusal, if there is one. */
function requestBootstrap({ api }: Agent, fields = {}): Promise<unknown> {
  return new Client({ agents: api })
    .change({ kind: 'found', ...fields })
    .catch((error: unknown) => errorCodes(error)[0])
}

async function startWith(flags: object, env: Record<string, string>, file: string): Promise<Agent> {
  const loaded = await loadConfiguration({
    flags: { bind: '127.0.0.1:0', api: 'off', dataDir, config: 'agent.yaml', ...flags },
    env,
    readFile: () => Promise.resolve(`gossipPeriod: 50\n${file}`),
  })
  if (loaded.kind === 'refused') throw new Error(loaded.problems.join())
  const agent = await runAgent(loaded.configuration)
  agents.push(agent)
  return agent
}

test.each([
  { source: 'a file', env: {}, file: 'new: true' },
  { source: 'a variable', env: { MURMUR_NEW: 'true' }, file: '' },
])('`new` in $source is refused only while the disk has no ring', async ({ env, file }) => {
  await expect(startWith({}, env, file)).rejects.toMatchObject({ code: 'new.standing' })
  expect(existsSync(dataDir)).toBe(false)
  const first = await startWith({ new: true }, env, file)
  await until(() => countMembers(first) === 1)
  await first.stop('now')
  expect(countMembers(await startWith({}, env, file))).toBe(1)
  const ephemeral = await startWith({ ephemeral: true, dataDir: join(base, 'key') }, env, file)
  await until(() => countMembers(ephemeral) === 1)
})

test('with `expect` 1, an agent names its silent or unresolved seed, and waits for it or an operator', async () => {
  const warnings: string[] = []
  const log: Log = { ...silentLog, say: (_, text) => void warnings.push(text) }
  const fail = () => Promise.reject(new Error('ENOTFOUND'))
  const resolver = { addresses: fail, services: fail }
  const late = await freeAddress()
  const waiting = await start('waiting', { expect: 1, seeds: [late] }, { log })
  const settings = { expect: 1, seeds: ['db:7946'], api: '127.0.0.1:0', encryption: 'off' }
  const unresolved = await start('unresolved', settings, { log, resolver })
  const isNamed = (seed: string): boolean =>
    warnings.some((text) => text.includes(seed) && text.includes('cluster bootstrap'))
  await until(() => isNamed(late) && isNamed('db:7946'))
  expect([waiting, unresolved].map(countMembers)).toEqual([0, 0])

  // Both are released at the same moment, and must form one ring.
  const seed = await start('late', { expect: 1, bind: late, seeds: [waiting.address] })
  await until(() => [waiting, seed].every((agent) => countMembers(agent) === 2))
  await requestBootstrap(unresolved, { ignoreSilentSeeds: true })
  await until(() => countMembers(unresolved) === 1)
})

test("an operator's bootstrap is refused at every entrance until each seed has responded", async () => {
  const early = await start('early')
  const late = await freeAddress()
  const agent = await start('agent', { seeds: [early.address, late], api: '127.0.0.1:0' })
  const requestedAt = agent.now()
  expect(await requestBootstrap(agent)).toBe('seed.silent')
  expect(agent.now() - requestedAt).toBeGreaterThanOrEqual(SEED_WAIT_MS)
  expect(agent.command({ kind: 'found' })).toContain(late)
  expect(agent.command({ kind: 'holdBootstrap', facts: [] } as never)).toBeDefined()
  await start('late', { bind: late })
  await until(async () => (await requestBootstrap(agent)) === undefined)
  await until(() => countMembers(agent) === 3)
})

test('an ephemeral agent does not wait for its seeds, nor does one that is its own seed', async () => {
  const bind = await freeAddress()
  const own = await start('own', { expect: 1, bind, seeds: [bind] })
  const seeds = [await freeAddress()]
  const ephemeral = await start('ephemeral', { expect: 1, ephemeral: true, seeds })
  await until(() => countMembers(own) + countMembers(ephemeral) === 2)
  expect([own, ephemeral].map(countMembers)).toEqual([1, 1])
})

test('an agent waits while a member of its old ring hangs, until an emptied agent responds there', async () => {
  const first = await start('first', { expect: 1 })
  const member = await start('member', { seeds: [first.address] })
  await until(() => [first, member].every((agent) => countMembers(agent) === 2))
  await until(async () => (await readNodeManifest(dataDir))?.others?.length === 1)
  await Promise.all([first, member].map((agent) => agent.stop('now')))
  renameSync(dataDir, `${dataDir}.old`)
  const [host, port] = splitValidAddress(member.address)
  const hung = createServer((socket) => socket.destroy()).listen(port, host)
  await once(hung, 'listening')
  const again = await start('first', { expect: 1, bind: first.address, api: '127.0.0.1:0' })
  // A ring that is not held takes no longer than that of an agent that starts later.
  const control = await start('control', { expect: 1 })
  await until(() => countMembers(control) === 1)
  await once(hung.close(), 'close')
  expect([countMembers(again), await requestBootstrap(again)]).toEqual([0, 'change.refused'])
  await start('emptied', { bind: member.address })
  await until(() => countMembers(again) === 1)
})

test('a join token that names a ring refuses the operator, but does not hold `expect`', async () => {
  const first = await start('first', { new: true, api: '127.0.0.1:0' })
  await until(() => countMembers(first) === 1)
  const settings = { join: await first.joinToken(), api: '127.0.0.1:0' }
  expect(await requestBootstrap(first, { ifNeeded: true })).toBeUndefined()
  await first.stop('now')
  const joiner = await start('joiner', settings)
  for (const fields of [{}, { ifNeeded: true }, { ignoreSilentSeeds: true }])
    expect(await requestBootstrap(joiner, fields)).toBe('change.refused')
  expect(joiner.command({ kind: 'holdBootstrap', facts: [] } as never)).toBeDefined()
  expect(joiner.command({ kind: 'found', ignoreSilentSeeds: true })).toBeDefined()
  const ephemeral = await start('ephemeral', { ...settings, ephemeral: true, expect: 1 })
  await until(() => countMembers(ephemeral) === 1)
})

test('an ephemeral agent that has restarted itself joins its ring, and bootstraps none', async () => {
  const seed = await freeAddress()
  const settings = { expect: 1, ephemeral: true, seeds: [seed] }
  const restarted = await start('restarted', settings, { wasMember: true })
  const control = await start('control', { expect: 1 })
  await until(() => countMembers(control) === 1)
  expect(countMembers(restarted)).toBe(0)
  await start('member', { expect: 1, bind: seed })
  await until(() => countMembers(restarted) === 2)
})
