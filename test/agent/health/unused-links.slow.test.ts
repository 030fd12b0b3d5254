/** Tests that a real agent finds a blocked link before anything needs that link. */
import { expect, test } from '@jest/globals'
import { decodeMemberFindings } from '../../../src/reports/metadata/findings-metadata.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentFixture } from '../agent-fixture.ts'
import { openSystemNode } from '../platform-pairs.ts'

const { start } = setUpAgentFixture({ api: 'off' })

test('a peer that stops accepting connections is reported, although its open ones work', async () => {
  // A bare node, because an agent would reopen its port.
  const peer = await openSystemNode()
  const { node, platform, sockets } = peer
  platform.setListener({
    onEvent: () => undefined,
    onWriteResult: (ticket, ok) => platform.stored(ticket, ok),
    onWriteStalled: () => undefined,
  })
  platform.command({ kind: 'start' })
  let emptyConnections = 0
  sockets.tcp.on('connection', (socket) =>
    socket.on('close', () => (emptyConnections += Number(socket.bytesRead === 0))),
  )
  const listCodes = (): string[] =>
    node
      .view(platform.clock.now())
      .members.flatMap(decodeMemberFindings)
      .map(({ code }) => code)
  try {
    await start('n1', { seeds: [peer.address], encryption: 'off' })
    // Until the first routine test, gossip may open connections of its own.
    await until(() => emptyConnections > 0)
    sockets.tcp.close()
    await until(() => listCodes().includes('tcp.blocked'))
    expect(sockets.tcp.listening).toBe(false)
  } finally {
    peer.close()
  }
})
