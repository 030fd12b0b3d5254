/** Tests the probes that tell a running process from a paused one, against real sockets. */
import { expect, test } from '@jest/globals'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { DatagramTransport } from '../../../src/agent/net/datagrams.ts'
import { EndpointParser } from '../../../src/agent/net/endpoints.ts'
import { respondsOverUdp } from '../../../src/agent/net/identity-check.ts'
import { bindUdp } from '../../../src/agent/net/sockets.ts'
import { probeTcpPort, respondsOverTcp } from '../../../src/agent/net/tcp-probe.ts'
import { DEFAULT_CLUSTER_NAME } from '../../../src/gossip/identity.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'

const { base, start } = setUpAgentFixture({ api: 'off' })

test('a member responds over both protocols, and over UDP no longer once it has stopped', async () => {
  const agent = await start('a', { expect: 1, encryption: 'off' })
  await until(() => agent.ring().members.length === 1)
  const socket = await bindUdp('127.0.0.1', 0)
  const datagrams = new DatagramTransport(socket, new EndpointParser(4), () => undefined)
  const ping = () => respondsOverUdp(agent.address, DEFAULT_CLUSTER_NAME, datagrams)
  await until(ping)
  await until(() => respondsOverTcp(agent.address))
  await agent.stop('now')
  expect(await ping()).toBe(false)
  datagrams.close()
})

test('an agent with a keyring responds over TCP', async () => {
  const keyring = join(base, 'keys')
  writeFileSync(keyring, `1 ${'1'.repeat(64)}`, { mode: 0o600 })
  const { address } = await start('a', { expect: 1, keyring })
  await expect(until(() => respondsOverTcp(address))).resolves.toBeUndefined()
})

test('a connection that is accepted but never served is no response', async () => {
  const server = createServer({ allowHalfOpen: true }, (socket) => socket.unref())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  expect([await probeTcpPort(address), await respondsOverTcp(address)]).toEqual(['open', false])
  server.close()
})
