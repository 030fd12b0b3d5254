/** Runs the examples of docs/services.md for application hosts, on free loopback ports. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeKeyring } from '../../../src/agent/disk/keyring-file.ts'
import { generateKey, type Keyring } from '../../../src/agent/keys/keyring.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { callAgent } from '../../../src/cli/client/api.ts'
import { Client } from '../../../src/client/client.ts'
import type { Agent } from '../../../src/compose/agent.ts'
import { freeAddress } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'
import {
  listFindings,
  RealAgents,
  runAt,
  waitForFinding,
  waitForMembers,
  waitForRow,
  writeRow,
} from '../doctor/advice/real-agents.ts'

let agents: RealAgents
beforeEach(() => void (agents = new RealAgents()))
afterEach(() => agents.close())

/** Returns the arguments of the page's `murmur agent` command that has this flag. */
function readExample(flag: string): string[] {
  const commands = readFileSync('docs/services.md', 'utf8').match(/^murmur agent .*/gm) ?? []
  return assertDefined(
    commands.find((line) => line.includes(flag)),
    flag,
  )
    .split(' ')
    .slice(2)
}

async function startWebHost(name: string, args: readonly string[], overrides: object) {
  const dns = await freeAddress()
  const service = `web:${await freeAddress()}`
  return agents.start(name, args, { dns, service, ...overrides })
}

function waitForInstances(agent: Agent, count: number): Promise<void> {
  const client = new Client({ agents: agent.api })
  return until(async () => (await client.services()).length === count)
}

test('application hosts offer services and take locks, refuse rows, and vanish without a trace', async () => {
  const db = await agents.start('db', ['--new', '--kv'])
  await waitForMembers(db, 1)
  await writeRow(db, 1)
  const epoch = db.node.status(db.now()).epoch
  const token = await db.joinToken()
  const start = (name: string) =>
    startWebHost(name, readExample('--standby --ephemeral'), { join: token })
  const web1 = await start('web1')
  const web2 = await start('web2')
  await Promise.all([web1.joined, web2.joined, waitForInstances(db, 2), waitForInstances(web1, 2)])
  await until(async () => (await fetch(`http://${web1.api}/readyz`)).ok)
  await (await web1.lock('deploy')).release()
  expect(await db.joinToken()).toBe(token)
  await expect(web1.joinToken()).rejects.toMatchObject({ code: 'code.none' })
  const refusal = await fetch(`http://${web1.api}/v1/kv/shop/apple`)
  expect(await refusal.json()).toMatchObject({
    error: { code: 'kv.off', next: expect.stringContaining('db (127.0.0.1)') },
  })
  await expect(runAt(web1, 'rebalance')).rejects.toThrow('db (127.0.0.1)')
  await expect(runAt(db, 'decommission', 'db', '--to', 'web1')).rejects.toThrow('web1')
  expect((await listFindings(web1)).filter(({ code }) => code === 'node.outside')).toEqual([])

  await Promise.all([web1.stop('drain'), web2.stop('now')])
  await until(async () => {
    const { services } = await callAgent(`http://${db.api}`, 'GET /v1/services', {})
    return services.every(({ state }) => state === 'down')
  })
  const nodeFindings = (await listFindings(db)).filter(({ what }) => what.includes('web'))
  expect(nodeFindings).toEqual([])
  expect(db.members().map(({ name }) => name)).toEqual(['db'])
  expect(db.node.status(db.now()).epoch).toBe(epoch)
})

test('a key rotation takes the live application hosts along, and waits for no dead one', async () => {
  const db = await agents.start('db', ['--new'])
  await waitForMembers(db, 1)
  const start = async (name: string) =>
    startWebHost(name, readExample('--standby --ephemeral'), { join: await db.joinToken() })
  const dead = await start('dead')
  const live = await start('live')
  await waitForInstances(db, 2)
  const readKeys = async (): Promise<Record<string, string>> => {
    const { nodes } = JSON.parse(await runAt(db, 'key', 'status', '--json')) as {
      nodes: { name: string; keys: string[] }[]
    }
    return Object.fromEntries(nodes.map(({ name, keys }) => [name, keys.join()]))
  }
  const oldKey = assertDefined((await readKeys())['db'], 'the first key')

  await dead.stop('now')
  await runAt(db, 'cluster', 'join-token', '--exchange')
  await until(async () => {
    const keys = await readKeys()
    return keys['db']?.includes(oldKey) === false && keys['live'] === keys['db']
  })
  await start('later')
  await waitForInstances(db, 3)
  await (await live.lock('deploy')).release()
})

test('standby web hosts offer services and take locks, and the ring survives their loss', async () => {
  const db = await agents.start('db', ['--new', '--kv'])
  await waitForMembers(db, 1)
  await writeRow(db, 1)
  const overrides = { join: await db.joinToken() }
  const web1 = await startWebHost('web1', readExample('--rack web'), overrides)
  const web2 = await startWebHost('web2', readExample('--rack web'), overrides)
  await waitForInstances(db, 2)
  await (await web1.lock('deploy')).release()

  await Promise.all([web1.stop('drain'), web2.stop('now')])
  for (const name of ['web1', 'web2']) {
    await waitForFinding(db, ({ steps = [] }) =>
      steps.some((step) => step.argv?.join(' ') === `murmur forget ${name}`),
    )
    await waitForRow(db)
    await runAt(db, 'forget', name)
  }
  await waitForInstances(db, 0)
  await until(async () => (await listFindings(db)).every(({ code }) => code !== 'node.outside'))
  expect(db.members().map(({ name }) => name)).toEqual(['db'])
})

test('an ephemeral cluster of web hosts removes those that an autoscaler ends', async () => {
  const seeds = [await freeAddress(), await freeAddress(), await freeAddress()]
  const keyring = join(agents.folder, 'keyring')
  await writeKeyring(keyring, { keys: [generateKey([])], mode: undefined })
  const start = (name: string, bind = '127.0.0.1:0') =>
    startWebHost(name, readExample('--cluster web'), { bind, keyring, seeds: seeds.join() })
  const stays = await start('web1', seeds[0])
  await start('web2', seeds[1])
  await start('web3', seeds[2])
  await waitForMembers(stays, 3)
  const terminated = await start('web4')
  const killed = await start('web5')
  await waitForMembers(stays, 5)
  await waitForInstances(stays, 5)

  await Promise.all([terminated.stop('drain'), killed.stop('now')])
  await waitForMembers(stays, 3)
  await waitForInstances(stays, 3)
  expect((await listFindings(stays)).filter(({ grave }) => grave)).toEqual([])
})

test('a host that reaches no member denies nothing, and answers a blocked query once it does', async () => {
  const bind = await freeAddress()
  const consul = await freeAddress()
  const service = `db:${await freeAddress()}`
  const db = await agents.start('db', ['--new'], { bind, service })
  await waitForMembers(db, 1)
  const settings = { join: await db.joinToken(), consul }
  await db.stop('now')
  const web = await startWebHost('web1', readExample('--standby --ephemeral'), settings)
  const getStatuses = (host: string, paths: readonly string[]) =>
    Promise.all(paths.map(async (path) => (await fetch(`http://${host}/v1/${path}`)).status))
  const denials = ['health/service/none', 'catalog/node/db', 'catalog/services', 'health/state/any']
  const local = ['agent/self', 'status/leader', 'catalog/node/web1', 'catalog/service/web']
  const native = ['services?name=none', 'services', 'sd']

  expect(await getStatuses(consul, denials)).toEqual(denials.map(() => 503))
  expect(await getStatuses(consul, local)).toEqual(local.map(() => 200))
  expect(await getStatuses(web.api, native)).toEqual([503, 503, 503])
  expect(await getStatuses(web.api, ['services?name=web'])).toEqual([200])

  const blocked = getStatuses(consul, ['health/service/none?index=7'])
  await agents.start('db', [], { bind, service })
  expect(await blocked).toEqual([200])
  expect(await getStatuses(consul, denials)).toEqual(denials.map(() => 200))
  expect(await getStatuses(web.api, native)).toEqual([200, 200, 200])
})

test('a host is unready while its members have another key, but not while they are only gone', async () => {
  const bind = await freeAddress()
  const oldKey = generateKey([])
  const newKey = generateKey([oldKey.id])
  const storeKeys = async (name: string, ...keys: Keyring['keys']): Promise<string> => {
    const file = join(agents.folder, `${name}.keyring`)
    await writeKeyring(file, { keys, mode: undefined })
    return file
  }
  const keyring = await storeKeys('db', oldKey)
  const db = await agents.start('db', ['--new'], { bind, keyring })
  await waitForMembers(db, 1)
  const settings = { cluster: db.node.view(db.now()).cluster, seeds: bind }
  const web = await agents.start('web', ['--standby', '--ephemeral'], {
    ...settings,
    keyring: await storeKeys('web', oldKey),
  })
  const getReasons = async () =>
    (await callAgent(`http://${web.api}`, 'GET /readyz', {})).reasons.map(({ code }) => code)
  await web.joined
  await until(async () => (await getReasons()).length === 0)

  const waitForKeys = (count: number) =>
    until(async () => {
      const { nodes } = JSON.parse(await runAt(db, 'key', 'status', '--json')) as {
        nodes: { name: string; keys: string[] }[]
      }
      return nodes.find(({ name }) => name === 'db')?.keys.length === count
    })
  await storeKeys('db', newKey, oldKey)
  await waitForKeys(2)
  await storeKeys('db', newKey)
  await waitForKeys(1)
  await until(async () => (await getReasons()).includes('key.unknown'))
  const own = await waitForFinding(web, ({ evidence = {} }) => 'outdated' in evidence)
  expect(own).toMatchObject({ code: 'key.unknown', grave: true, evidence: { outdated: 'keyring' } })
  await waitForFinding(db, ({ code }) => code === 'key.unknown')
  expect((await listFindings(db)).filter(({ grave }) => grave)).toEqual([])

  await storeKeys('web', newKey)
  await until(() => web.node.view(web.now()).members.every(({ liveness }) => liveness === 'up'))
  expect(await getReasons()).toEqual([])

  await db.stop('now')
  await until(() => web.node.view(web.now()).members.some(({ liveness }) => liveness === 'down'))
  expect(await getReasons()).toEqual([])
})

test('no view takes a host for a member, and its name means the instance that runs', async () => {
  const db = await agents.start('db', ['--new'])
  await waitForMembers(db, 1)
  const settings = { join: await db.joinToken(), bind: await freeAddress() }
  const start = async () => {
    const agent = await agents.start('web', ['--standby', '--ephemeral'], settings)
    await agent.joined
    return { agent, hostId: agent.node.view(agent.now()).self }
  }
  const waitForHosts = (...hostIds: string[]) =>
    until(() => {
      const { applicationHosts = [] } = db.node.status(db.now())
      return applicationHosts.map(({ hostId }) => hostId).join() === hostIds.join()
    })
  const explain = () => callAgent(`http://${db.api}`, 'GET /v1/explain/:node', { node: 'web' })
  const first = await start()
  await waitForHosts(first.hostId)
  await first.agent.stop('now')
  await waitForHosts()
  const { agent: web, hostId } = await start()
  await waitForHosts(hostId)
  expect(await explain()).toMatchObject({ hostId })
  await runAt(web, 'tag', 'set', 'tier=web')

  for (const agent of [db, web]) {
    const metrics = await (await fetch(`http://${agent.api}/metrics`)).text()
    expect(metrics.split('\n')).toEqual(
      expect.arrayContaining(['murmur_members{liveness="up"} 1', 'murmur_application_hosts 1']),
    )
    expect((await runAt(agent, 'nodetool', 'status')).match(/^U[A-Z] /gm)).toEqual(['UN '])
    const select = async (tag: string): Promise<unknown> =>
      JSON.parse(await runAt(agent, 'status', '--json', '--tag', tag))
    await until(async () => (await runAt(agent, 'status', '--json')).includes('"tier"'))
    expect(await select('tier=web')).toMatchObject({ applicationHosts: [{ hostId }] })
    expect(await select('tier=db')).toMatchObject({ applicationHosts: [] })
  }

  await web.stop('now')
  await waitForHosts()
  expect(await explain()).toMatchObject({ hostId })
})

test("a host refuses a stopped member's data directory, until that member is decommissioned", async () => {
  const db = await agents.start('db', ['--new', '--kv'])
  await waitForMembers(db, 1)
  const settings = { join: await db.joinToken(), bind: await freeAddress() }
  const startHost = () => agents.start('web', ['--standby', '--ephemeral'], settings)
  const member = await agents.start('web', ['--kv'], settings)
  await waitForMembers(db, 2)
  await member.stop('now')
  await expect(startHost()).rejects.toMatchObject({ code: 'data.member' })

  const again = await agents.start('web', ['--kv'], settings)
  await waitForMembers(again, 2)
  await runAt(db, 'decommission', 'web', '--wait')
  await again.ended
  await (
    await startHost()
  ).joined
})

test('a host shares a data directory with a running member, or a former standby agent', async () => {
  const db = await agents.start('db', ['--new'])
  await waitForMembers(db, 1)
  const token = await db.joinToken()
  const standby = await agents.start('web', ['--standby'], { join: token })
  await until(() => standby.node.status(standby.now()).epoch !== null)
  await standby.stop('now')
  for (const name of ['db', 'web']) {
    const settings = { join: token, dataDir: join(agents.folder, name) }
    await (
      await agents.start(`beside-${name}`, ['--standby', '--ephemeral'], settings)
    ).joined
  }
})
