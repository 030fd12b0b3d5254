/**
 * A member returns at the same advertised address, while its old host stays silent without closing
 * its connections. The next frame or request must reach the new instance.
 */
import { afterEach, expect, test } from '@jest/globals'
import { bindSockets } from '../../../src/agent/net/sockets.ts'
import { retireStaleConnections } from '../../../src/agent/net/stale-connections.ts'
import { AgentTransport } from '../../../src/agent/net/transport.ts'
import { TcpRpc } from '../../../src/features/common/agent/rpc/tcp-rpc.ts'
import { assertDefined } from '../../../src/base/assert.ts'
import { INTERNAL_ADDRESS_METADATA_KEY } from '../../../src/base/metadata-keys.ts'
import type { NodeEvent } from '../../../src/node/node.ts'
import { createTestIdentity } from '../../gossip/fixture.ts'
import { TEST_TIMEOUT_MS, until } from '../../harness/until.ts'

const member = createTestIdentity(2)
const cleanups: (() => unknown)[] = []

afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup()
})

/** Starts the sockets of an agent that records frames and requests, and never responds. */
async function startHost() {
  const bound = await bindSockets('127.0.0.1', 0)
  const transport = new AgentTransport(bound)
  const { streams } = transport
  const address = `127.0.0.1:${bound.port}`
  const received: string[] = []
  const rpc = new TcpRpc({
    introduce: () => ({ cluster: 'blue', clusterId: '', address }),
    dial: (to) => assertDefined(streams.dial(to), 'a socket'),
  })
  rpc.serve({
    answer: (method) => new Promise(() => received.push(method)),
    stream: () => {
      throw new Error('no stream is opened')
    },
  })
  streams.setInterceptor((socket, first) => rpc.claim(socket, first))
  transport.setReceiver({
    receive: (_, bytes) => received.push(Buffer.from(bytes).toString()),
    closed: () => undefined,
  })
  cleanups.push(
    () => rpc.close(),
    () => transport.close(),
  )
  return { transport, rpc, address, received }
}

const EVENTS: readonly NodeEvent[] = [
  { kind: 'member.up', member, incarnation: 0 },
  { kind: 'member.facts', member, keys: [INTERNAL_ADDRESS_METADATA_KEY] },
]

test.each(EVENTS)('after $kind, frames and requests go to the new instance', async (event) => {
  const local = await startHost()
  const oldHost = await startHost()
  const newHost = await startHost()
  const { endpoints, streams } = local.transport
  const send = (label: string): void => {
    streams.send(member.address, Buffer.from(`frame ${label}`))
    const options = { timeout: TEST_TIMEOUT_MS }
    local.rpc.ask(member.address, `request ${label}`, new Uint8Array(), options).catch(() => null)
  }
  endpoints.setRoute(member.address, oldHost.address)
  send('1')
  await until(() => oldHost.received.length === 2)

  endpoints.setRoute(member.address, newHost.address)
  retireStaleConnections(event, streams)
  send('2')
  await until(() => oldHost.received.length + newHost.received.length === 4)
  expect(newHost.received.sort()).toEqual(['frame 2', 'request 2'])
})
