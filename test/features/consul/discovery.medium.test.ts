/** Tests the Consul-compatible service discovery API across restarts and several agents. */
import { afterEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from '../../../src/client/client.ts'
import { until } from '../../harness/until.ts'
import { listen } from '../services/servers.ts'
import { startAgentPeer, type ConsulPeer } from './consul-peers.ts'
import { freePort } from '../../harness/ports.ts'

const TTL = '1h'
const cleanups: (() => unknown)[] = []

afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup()
})

async function startAgent(settings: object) {
  const running = await startAgentPeer(settings)
  cleanups.push(() => running.stop())
  return running
}

function createDataDir(): string {
  const directory = mkdtempSync(join(tmpdir(), 'murmur-discovery-'))
  cleanups.push(() => rmSync(directory, { recursive: true }))
  return directory
}

/** Returns the status of each local check by its ID. This route does not wait for the warm-up. */
async function getStatuses(peer: ConsulPeer): Promise<Record<string, string>> {
  const checks = (await peer.get('agent/checks')).body as Record<string, { Status: string }>
  return Object.fromEntries(Object.entries(checks).map(([id, { Status }]) => [id, Status]))
}

test('maintenance mode outlasts restarts of the service and the agent', async () => {
  let server = createServer()
  const port = await listen(server, { port: await freePort() })
  cleanups.push(() => server.close())
  const settings = { ephemeral: false, dataDir: createDataDir(), service: [`db:${port}`] }
  const first = await startAgent(settings)
  await first.peer.register({ Name: 'web', Port: port })
  await first.peer.register({ Name: 'witness', Port: port })
  for (const id of ['web', `db:${port}`])
    await first.peer.put(`agent/service/maintenance/${id}?enable=true&reason=disk`)
  // Only a drain ends with the process, which shows when the agent has noticed the restart.
  await new Client({ agents: first.agent.api }).reportHealth('witness', 'draining')
  await once(server.close(), 'close')
  server = createServer()
  await listen(server, { port })
  await until(() => first.agent.services('witness')[0]?.state === 'up')
  const inMaintenance = { state: 'draining', words: 'disk' }
  expect(first.agent.services()).toMatchObject([inMaintenance, inMaintenance, { state: 'up' }])
  await first.peer.put('agent/maintenance?enable=true')
  await first.stop()

  const { agent, peer } = await startAgent(settings)
  expect(agent.services()).toMatchObject([inMaintenance, inMaintenance, { state: 'draining' }])
  await peer.put('agent/maintenance?enable=false')
  await peer.put('agent/service/maintenance/web?enable=false')
  expect(agent.services().map(({ state }) => state)).toEqual(['draining', 'up', 'up'])
})

test('named checks are restored after a restart, without their initial status', async () => {
  const settings = { ephemeral: false, dataDir: createDataDir() }
  const first = await startAgent(settings)
  const Check = { CheckID: 'alive', TTL, Status: 'passing' }
  await first.peer.register({
    Name: 'my worker',
    Tags: ['t'.repeat(300)],
    Weights: { Passing: 3 },
    Check,
  })
  const { body: services } = await first.peer.get('agent/services')
  await first.stop()
  const { peer } = await startAgent(settings)
  expect((await peer.get('agent/services')).body).toEqual(services)
  expect(await getStatuses(peer)).toEqual({ alive: 'critical' })
  await peer.put('agent/check/pass/alive')
  expect(await getStatuses(peer)).toEqual({ alive: 'passing' })
})

test('a TTL registration that a released agent stored still accepts its heartbeats', async () => {
  const dataDir = createDataDir()
  await (await startAgent({ ephemeral: false, dataDir })).stop()
  const stored = {
    name: 'job',
    port: 9,
    tags: [],
    texts: {},
    every: 5,
    heartbeat: 3600,
    forget: 600,
  }
  writeFileSync(join(dataDir, 'services.json'), JSON.stringify([['job', stored]]))
  const { peer } = await startAgent({ ephemeral: false, dataDir })
  expect(await getStatuses(peer)).toEqual({ 'service:job': 'critical' })
  await peer.put('agent/check/pass/service:job')
  expect(await getStatuses(peer)).toEqual({ 'service:job': 'passing' })
})

test("the agent's own API and the ID service:ID both update a named TTL check", async () => {
  const { agent, peer } = await startAgent({})
  await peer.register({ Name: 'job', Check: { CheckID: 'alive', TTL } })
  await new Client({ agents: agent.api }).reportHealth('job', 'up')
  expect(await getStatuses(peer)).toEqual({ alive: 'passing' })
  await peer.put('agent/check/fail/service:job')
  expect(await getStatuses(peer)).toEqual({ alive: 'critical' })
})

test('a registration whose HTTP check cannot be run is rejected as a whole', async () => {
  const { agent, peer } = await startAgent({})
  // The resolver rejects a name with an empty label without sending a query.
  const response = await peer.register({ Name: 'far', Check: { HTTP: 'http://far..invalid/' } })
  expect(response).toMatchObject({ status: 400, body: expect.stringContaining('HTTP check') })
  expect(agent.services()).toEqual([])
})

test('deregistering a maintenance check ends maintenance mode', async () => {
  const { peer } = await startAgent({})
  await peer.register({ Name: 'web' })
  await peer.put('agent/service/maintenance/web?enable=true')
  await peer.put('agent/maintenance?enable=true')
  for (const id of ['_service_maintenance:web', '_node_maintenance'])
    await peer.put(`agent/check/deregister/${id}`)
  expect(await getStatuses(peer)).toEqual({ 'service:web': 'passing' })
})

test('a check with both HTTP and TCP runs both', async () => {
  const server = createServer((socket) => socket.destroy())
  const address = `127.0.0.1:${await listen(server)}`
  cleanups.push(() => server.close())
  const { peer } = await startAgent({})
  await peer.register({ Name: 'web', Check: { HTTP: `http://${address}/`, TCP: address } })
  await until(async () => (await getStatuses(peer))['service:web:tcp'] === 'passing')
  expect(await getStatuses(peer)).toMatchObject({ 'service:web': 'critical' })
})

test.each([{ Status: 'critical' }, { CheckID: 'alive' }])(
  'a check without a type is rejected if it has %j',
  async (fields) => {
    const { peer } = await startAgent({})
    const Check = { DeregisterCriticalServiceAfter: '1m', ...fields }
    expect(await peer.register({ Name: 'web', Check })).toMatchObject({ status: 400 })
  },
)

test('other agents see named checks, sort by distance and notice a node that is down', async () => {
  const first = await startAgent({ name: 'n1', dc: 'east' })
  const seeds = [first.agent.address]
  const second = await startAgent({ name: 'n2', dc: 'west', seeds })
  const third = await startAgent({ name: 'n3', dc: 'east', seeds })
  for (const { peer } of [first, second, third])
    await peer.register({ Name: 'web', Check: { CheckID: 'alive', TTL, Status: 'passing' } })
  for (const { peer } of [first, third]) await peer.untilPassing('web', 3)
  const listNodes = async (peer: ConsulPeer, query: string): Promise<string> =>
    (await peer.listInstances(`web?${query}`)).map(({ Node }) => Node.Node).join()
  expect(await listNodes(third.peer, '')).toBe('n1,n2,n3')
  expect(await listNodes(third.peer, 'near=_agent')).toBe('n3,n1,n2')
  expect(await listNodes(third.peer, 'near=n1')).toBe('n1,n3,n2')
  expect(await listNodes(third.peer, 'dc=west')).toBe('n2')

  await third.peer.put('agent/check/warn/alive?note=slow')
  await first.peer.untilPassing('web', 2)
  expect((await first.peer.get('health/state/warning')).body).toMatchObject([
    { Node: 'n3', CheckID: 'alive', Output: 'slow' },
  ])
  await second.stop()
  await first.peer.untilPassing('web', 1)
})
