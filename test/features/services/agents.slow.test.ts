/** Tests service discovery with real agents, through the library, the HTTP API and DNS. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { Resolver } from 'node:dns/promises'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { flattenEvent } from '../../../src/agent/events/event-types.ts'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import { Client } from '../../../src/client/client.ts'
import { MAX_SERVICES } from '../../../src/reports/metadata/service-codecs.ts'
import { until } from '../../harness/until.ts'
import { freePort, freeAddress } from '../../harness/ports.ts'

let folder = ''
const agents: Agent[] = []
const servers: ChildProcess[] = []

async function startAgent(name: string, settings: object = {}): Promise<Agent> {
  const [first] = agents
  const agent = await runAgent(
    configurationOf({
      ...{ name, bind: '127.0.0.1:0', api: '127.0.0.1:0', dataDir: join(folder, name) },
      ...(first && { seeds: [first.address] }),
      ...settings,
    }),
    { signals: false },
  )
  agents.push(agent)
  await agent.ready
  return agent
}

function getPort(server: Server): number {
  const address = server.address()
  return address !== null && typeof address === 'object' ? address.port : 0
}

/** Starts an HTTP server in a child process that the test can kill. */
async function startServer(port: number) {
  const code = `require('node:http').createServer((_, r) => r.end('ok')).listen(${port}, '127.0.0.1', () => console.log('up'))`
  const child = spawn(process.execPath, ['-e', code], { stdio: ['ignore', 'pipe', 'inherit'] })
  servers.push(child)
  await once(child.stdout, 'data')
  return child
}

/** Starts two agents, and a resolver that queries the second. */
async function startPair() {
  const dnsAddress = await freeAddress()
  const n1 = await startAgent('n1')
  const n2 = await startAgent('n2', { dns: dnsAddress })
  const dns = new Resolver()
  dns.setServers([dnsAddress])
  return { n1, n2, dns }
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-services-'))
})

afterEach(async () => {
  for (const server of servers.splice(0)) server.kill('SIGKILL')
  await Promise.all(agents.splice(0).map((agent) => agent.stop('now')))
  rmSync(folder, { recursive: true })
})

const serviceStates = (agent: Agent, name: string): string[] =>
  agent.services(name).map(({ state }) => state)

test('a killed service disappears from DNS, is reported, and returns when restarted', async () => {
  const { n1, n2, dns } = await startPair()
  const port = await freePort()
  const events: string[] = []
  n2.on('service.down', (event) => {
    const { node, service, serviceId, state } = flattenEvent(event)
    events.push(JSON.stringify([node, service, serviceId, state]))
  })
  n1.serve({ name: 'web', port, tags: ['blue'] })
  await until(() => serviceStates(n2, 'web')[0] === 'starting')
  const killed = await startServer(port)
  await until(() => serviceStates(n2, 'web')[0] === 'up')
  // A newly started agent delays DNS queries, so retry until one succeeds.
  await until(() => dns.resolve4('web.murmur.internal').then(Boolean, () => false))
  expect(await dns.resolve4('web.murmur.internal')).toEqual(['127.0.0.1'])
  expect(await dns.resolveSrv('_web._tcp.murmur.internal')).toMatchObject([{ port }])
  killed.kill('SIGKILL')
  await until(() => serviceStates(n2, 'web')[0] === 'failing')
  // In its first seconds, an agent answers with SERVFAIL instead.
  const getCode = ({ code }: NodeJS.ErrnoException) => code
  await until(async () => (await dns.resolve4('web.murmur.internal').catch(getCode)) === 'ENODATA')
  expect(events).toEqual([JSON.stringify(['n1', 'web', `web:${port}`, 'failing'])])
  const hasFinding = async (): Promise<boolean> => {
    const { findings } = await new Client({ agents: n2.api }).doctor()
    return findings.some(({ code }) => code === 'service.failing')
  }
  await until(hasFinding)
  const { evidence } = await new Client({ agents: n2.api }).explain('n1')
  expect(evidence.at(-1)?.detail).toBe(
    `web:${port} is failing: nothing is listening on TCP port ${port}`,
  )
  const restarted = await startServer(port)
  await until(() => serviceStates(n2, 'web')[0] === 'up')
  restarted.kill('SIGKILL')
})

test('a service is up once its HTTP check passes, and can be drained and removed', async () => {
  const n1 = await startAgent('n1')
  const n2 = await startAgent('n2')
  let status = 503
  const server: Server = createServer((_, response) => response.writeHead(status).end('warming up'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const port = getPort(server)
  const client = new Client({ agents: n1.api })
  await client.addService('shop', { name: 'shop', port, http: '/health', every: 1 })
  await until(
    async () => (await client.services({ name: 'shop' }))[0]?.words.includes('warming up') === true,
  )
  await until(() => serviceStates(n2, 'shop')[0] === 'starting')
  status = 200
  await until(() => serviceStates(n2, 'shop')[0] === 'up')
  // The resolver rejects a name with an empty label without sending a query.
  const remoteService = { name: 'far', port: 80, host: 'far..invalid', http: '/' }
  await expect(client.addService('far', remoteService)).rejects.toMatchObject({
    code: 'services.elsewhere',
  })
  await client.reportHealth('shop', 'draining')
  await until(() => serviceStates(n2, 'shop')[0] === 'draining')
  await client.removeService('shop')
  await until(() => serviceStates(n2, 'shop').length === 0)
  await expect(client.removeService('shop')).rejects.toMatchObject({ code: 'service.unknown' })
  server.close()
})

test('services with the same name and port on different hosts are distinct', async () => {
  const port = await freePort()
  const service = [`db:127.0.0.2:${port}`, `db:127.0.0.3:${port}`]
  const n4 = await startAgent('n4', { service })
  expect(n4.services('db').map(({ id }) => id)).toEqual(service)
})

test('only services registered through the API are restored after a restart', async () => {
  const port = await freePort()
  const before = await startAgent('n6', { service: [`flag:${port}`] })
  const client = new Client({ agents: before.api })
  before.serve({ name: 'served', port })
  await client.addService('shop/pg1', { name: 'shop', port, tags: ['primary'] })
  await client.addService('old', { name: 'old', port })
  await client.removeService('old')
  await before.stop('now')
  agents.pop()
  const after = await startAgent('n6')
  const restored = after.services().filter(({ node }) => node === 'n6')
  expect(restored).toMatchObject([{ id: 'shop/pg1', tags: ['primary'], state: 'starting' }])
})

test('too many services prevent startup and leave no data directory', async () => {
  const service = Array.from({ length: MAX_SERVICES + 1 }, (_, i) => `s${i}:${i + 1}`)
  await expect(startAgent('n5', { service })).rejects.toMatchObject({ code: 'services.full' })
  expect(existsSync(join(folder, 'n5'))).toBe(false)
})

test('a stopping agent marks its services as draining first', async () => {
  const n2 = await startAgent('n2')
  const n3 = await startAgent('n3')
  const port = await freePort()
  const server = await startServer(port)
  n3.serve({ name: 'api', port })
  await until(() => serviceStates(n2, 'api')[0] === 'up')
  const downStates = new Set<string>()
  n2.on('service.down', ({ details: { state } }) => downStates.add(state))
  await n3.stop('drain')
  await until(() => serviceStates(n2, 'api')[0] !== 'draining')
  expect([...downStates]).toEqual(['draining'])
  server.kill('SIGKILL')
})

test('with a small metadata quota, every accepted service can still report failure', async () => {
  const small = await startAgent('n8', { maxMetadataBytes: 1024 })
  const server = createServer()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const serve = (name: string) => small.serve({ name, port: getPort(server), tags: [name] })
  const served: ReturnType<typeof serve>[] = []
  try {
    while (served.length < 100) served.push(serve(`s${served.length}`))
  } catch (error) {
    expect(error).toMatchObject({ code: 'services.full' })
  }
  const listStates = () =>
    small.services().flatMap(({ node, state }) => (node === 'n8' ? state : []))
  const before = listStates()
  for (const each of served) each.reportHealth(false, 'why '.repeat(60))
  server.close()
  expect(served.length).toBeGreaterThan(1)
  expect([before, listStates()]).toEqual([served.map(() => 'up'), served.map(() => 'failing')])
})
