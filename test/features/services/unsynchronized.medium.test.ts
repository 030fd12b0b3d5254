/** What an agent that reaches no seed answers about services: what it knows, and no denial. */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { Resolver } from 'node:dns/promises'
import { createServer } from 'node:net'
import type { Agent } from '../../../src/compose/agent.ts'
import { freeAddress } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'
import { RealAgents } from '../doctor/advice/real-agents.ts'
import { listen } from './servers.ts'

const agents = new RealAgents()
const server = createServer((socket) => socket.destroy())
const resolver = new Resolver({ tries: 8 })
let agent: Agent
let consul = ''

beforeAll(async () => {
  const dns = await freeAddress()
  consul = await freeAddress()
  const service = `web:127.0.0.1:${await listen(server)}`
  const settings = { seeds: await freeAddress(), encryption: 'off', dns, consul, service }
  agent = await agents.start('n1', ['--standby', '--ephemeral'], settings)
  resolver.setServers([dns])
  await until(() => agent.services('web')[0]?.state === 'up')
})

afterAll(async () => {
  await agents.close()
  server.close()
})

test.each([
  ['catalog/datacenters', 200],
  ['health/service/web', 200],
  ['catalog/services', 503],
  ['health/service/db', 503],
])("Consul's %s responds with %i", async (path, status) => {
  expect((await fetch(`http://${consul}/v1/${path}`)).status).toBe(status)
})

test.each([
  ['services?name=web', 200],
  ['services?name=db', 503],
  ['sd', 503],
])('/v1/%s responds with %i', async (path, status) => {
  expect((await fetch(`http://${agent.api}/v1/${path}`)).status).toBe(status)
})

test('DNS resolves its own service, and fails for another', async () => {
  expect(await resolver.resolve4('web.murmur.internal')).toEqual(['127.0.0.1'])
  await expect(resolver.resolve4('db.murmur.internal')).rejects.toMatchObject({ code: 'ESERVFAIL' })
})
