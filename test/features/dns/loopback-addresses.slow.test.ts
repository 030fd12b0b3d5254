/**
 * Tests DNS behaviour that shows only with several addresses. Linux routes all of 127.0.0.0/8
 * to loopback. On macOS, first run `sudo ifconfig lo0 alias ADDRESS` for 127.0.0.2 and 127.0.0.3.
 */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { encode } from 'dns-packet'
import { createSocket, type RemoteInfo } from 'node:dgram'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { errorCodes } from '../../../src/base/text/error-details.ts'
import { Client } from '../../../src/client/client.ts'
import { runAgent, type Agent } from '../../../src/compose/agent.ts'
import type { DnsZoneData } from '../../../src/features/dns/agent/names.ts'
import { openDns } from '../../../src/features/dns/agent/server.ts'
import { freeAddress, freePort } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'
import { createTestScope } from '../../agent/test-scope.ts'

const agents: Agent[] = []
let folder = ''

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-addresses-'))
})

afterEach(async () => {
  await Promise.all(agents.splice(0).map((agent) => agent.stop('now')))
  rmSync(folder, { recursive: true })
})

async function startAgent(name: string, host: string, settings: object): Promise<Agent> {
  const own = { name, bind: `${host}:0`, api: '127.0.0.1:0', dataDir: join(folder, host) }
  const agent = await runAgent(configurationOf({ ...own, ...settings }), { signals: false })
  agents.push(agent)
  await agent.ready
  return agent
}

test('a wildcard DNS listener responds from the address that was queried', async () => {
  const port = await freePort()
  const scope = createTestScope()
  const zoneData = Promise.resolve<DnsZoneData>({
    zone: 'murmur.internal',
    isComplete: () => true,
    isCutOff: () => false,
    getSelf: () => ({ node: 'n1', dc: 'dc1', dcs: ['dc1'] }),
    getInstances: () => [],
    getNodeHost: () => '10.0.0.1',
  })
  await openDns(scope, { host: '0.0.0.0', port }, zoneData)
  const query = encode({
    type: 'query',
    id: 1,
    questions: [{ name: 'n1.node.murmur.internal', type: 'A' }],
  })
  const client = createSocket('udp4')
  const sources: string[] = []
  for (const address of ['127.0.0.1', '127.0.0.2']) {
    client.send(query, port, address)
    const [, from] = (await once(client, 'message')) as [Buffer, RemoteInfo]
    sources.push(from.address)
  }
  client.close()
  await scope.close()
  expect(sources).toEqual(['127.0.0.1', '127.0.0.2'])
})

test('a duplicate node name resolves to the live node, and its parent names exist', async () => {
  const dnsAddress = await freeAddress()
  const n1 = await startAgent('n1', '127.0.0.1', { dns: dnsAddress })
  const startTwin = (host: string) => startAgent('db.eu', host, { seeds: [n1.address] })
  const twins = await Promise.all(['127.0.0.2', '127.0.0.3'].map(startTwin))
  const [living, dead] = twins.sort((a, b) => (a.hostId < b.hostId ? -1 : 1))
  const client = new Client({ agents: n1.api })
  const listTwins = async () => (await client.status()).nodes.filter(({ name }) => name === 'db.eu')
  await until(async () => (await listTwins()).length === 2)
  await dead?.stop('drain')
  await until(async () => (await listTwins()).some(({ liveness }) => liveness === 'down'))
  const dns = new Resolver()
  dns.setServers([dnsAddress])
  const resolveNode = (name: string) =>
    dns.resolve4(`${name}.node.murmur.internal`).catch((error: unknown) => errorCodes(error)[0])
  expect([await resolveNode('db.eu'), await resolveNode('eu'), await resolveNode('us')]).toEqual([
    [living?.address.split(':')[0]],
    'ENODATA',
    'ENOTFOUND',
  ])
})
