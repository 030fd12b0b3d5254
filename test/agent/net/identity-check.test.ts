/** Tests the startup check for another running agent with the same host ID. */
import { expect, test } from '@jest/globals'
import { queryPeersForIdentity } from '../../../src/agent/net/identity-check.ts'
import { bindSockets } from '../../../src/agent/net/sockets.ts'
import { AgentTransport } from '../../../src/agent/net/transport.ts'

test('the identity check queries known members even if many seeds are host names', async () => {
  const bound = await bindSockets('127.0.0.1', 0)
  const member = await bindSockets('127.0.0.1', 0)
  const transport = new AgentTransport(bound)
  const other = new AgentTransport(member)
  const names = Array.from({ length: 8 }, (_, i) => `murmur-${i}.example:7946`)
  const candidates = [...names, `127.0.0.1:${member.port}`]
  const hostId = '00000000-0000-4000-8000-000000000001'
  const holder = await queryPeersForIdentity(candidates, hostId, 'blue', transport)
  expect([holder, other.datagrams.received]).toEqual([undefined, 1])
  for (const each of [transport, other]) each.close()
})
