/** An agent whose disk is empty bootstraps no ring by a setting that applies to every start. */
import { expect, test } from '@jest/globals'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { loadConfiguration } from '../../../src/agent/configuration/configuration.js'
import { silentLog, type Log } from '../../../src/agent/events/log.js'
import { runAgent, type Agent } from '../../../src/compose/agent.js'
import { freeAddress } from '../../harness/ports.js'
import { until } from '../../harness/until.js'
import { setUpAgentFixture } from '../agent-fixture.js'

const { base, agents, start } = setUpAgentFixture({ api: 'off' })
const dataDir = join(base, 'first')

const countMembers = (agent: Agent): number =>
  agent.node.status(agent.now()).epoch === null ? 0 : agent.ring().members.length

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
  await fetch(`http://${unresolved.api}/v1/changes`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ kind: 'found' }),
  })
  await until(() => countMembers(unresolved) === 1)
})

test('an ephemeral agent does not wait for its seeds, nor does one that is its own seed', async () => {
  const bind = await freeAddress()
  const own = await start('own', { expect: 1, bind, seeds: [bind] })
  const seeds = [await freeAddress()]
  const ephemeral = await start('ephemeral', { expect: 1, ephemeral: true, seeds })
  await until(() => countMembers(own) + countMembers(ephemeral) === 2)
  expect([own, ephemeral].map(countMembers)).toEqual([1, 1])
})
