/** Tests the gossip sockets on loopback: frames in both directions, close reasons, and limits. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { connect, createServer, Socket } from 'node:net'
import { once } from 'node:events'
import { MAX_FRAME_BYTES, encodeFrameHeader } from '../../../src/agent/net/frames.ts'
import { bindSockets } from '../../../src/agent/net/sockets.ts'
import { OperatorError } from '../../../src/agent/failure.ts'
import { until } from '../../harness/until.ts'
import { freeAddress, freePort } from '../../harness/ports.ts'
import { closePeers, IDLE_TIMEOUT_MS, startPeer, type Peer } from './peers.ts'

const cleanups: (() => void)[] = []

afterEach(() => {
  closePeers()
  for (const cleanup of cleanups.splice(0)) cleanup()
  jest.restoreAllMocks()
})

function connectRaw(address: string): Socket {
  const port = Number(address.split(':').at(-1))
  const socket = connect({ port, host: '127.0.0.1' })
  socket.on('error', () => undefined)
  cleanups.push(() => socket.destroy())
  return socket
}

test('UDP and TCP share one port number', async () => {
  const a = await startPeer()
  const b = await startPeer()
  a.datagrams.send(b.address, Buffer.from('hello'))
  await until(() => b.received.includes('datagram hello'))
  expect(b.senders).toEqual([a.address])
  a.streams.send(b.address, Buffer.from('framed'))
  await until(() => b.received.includes('framed'))
})

test('a reply reuses the inbound connection', async () => {
  const a = await startPeer()
  const b = await startPeer()
  a.streams.send(b.address, Buffer.from('request'))
  await until(() => b.received.length === 1)
  b.streams.send(b.senders[0] ?? '', Buffer.from('response'))
  await until(() => a.received.includes('response'))
  expect([a.streams.opened, a.streams.accepted, b.streams.opened, b.streams.accepted]).toEqual([
    1, 0, 0, 1,
  ])
  expect(a.senders).toEqual([b.address])
})

test('a closed port is reported as refused, and an invalid address as lost', async () => {
  const a = await startPeer()
  const closedAddress = await freeAddress()
  a.streams.send(closedAddress, Buffer.from('x'))
  a.streams.send('name.example:7', Buffer.from('x'))
  await until(() => a.received.length === 2)
  expect(a.received).toContain(`closed ${closedAddress} refused`)
  expect(a.received).toContain('closed name.example:7 lost')
})

/**
 * Fake timers do not reach a socket's idle timer. This returns a function that simulates a silence
 * as long as the idle timeout: it advances the clock, and expires the timers that would be due.
 */
function controlIdleTimers(): (isAffected?: (socket: Socket) => boolean) => void {
  const { mock } = jest.spyOn(Socket.prototype, 'setTimeout')
  const realNow = performance.now.bind(performance)
  return (isAffected = () => true) => {
    jest.spyOn(performance, 'now').mockImplementation(() => realNow() + IDLE_TIMEOUT_MS)
    for (const socket of new Set(mock.contexts as Socket[])) {
      const { timeout = 0 } = socket
      if (timeout > 0 && timeout <= IDLE_TIMEOUT_MS && isAffected(socket)) socket.emit('timeout')
    }
  }
}

const isConnectedTo = (peer: Peer) => (socket: Socket) =>
  peer.address === `127.0.0.1:${socket.remotePort}`

test('idle connections are closed without notification', async () => {
  const passIdleTimeout = controlIdleTimers()
  const a = await startPeer()
  const b = await startPeer()
  a.streams.send(b.address, Buffer.from('x'))
  await until(() => b.received.length === 1)
  // The timer of a expires first, so b sees its peer close.
  passIdleTimeout(isConnectedTo(b))
  await until(() => a.streams.connectionCount === 0 && b.streams.connectionCount === 0)
  expect([...a.received, ...b.received]).toEqual(['x'])
})

test('a persistent connection stays open when idle, and its end is reported', async () => {
  const passIdleTimeout = controlIdleTimers()
  const a = await startPeer()
  const b = await startPeer()
  a.streams.send(b.address, Buffer.from('request'), 'own')
  await until(() => b.received.length === 1)
  b.streams.send(b.senders[0] ?? '', Buffer.from('response'), 'kept')
  await until(() => a.received.includes('response'))
  a.streams.send(b.address, Buffer.from('other'))
  await until(() => b.received.includes('other'))
  expect(a.streams.connectionCount).toBe(2)
  passIdleTimeout()
  await until(() => a.streams.connectionCount <= 1 && b.streams.connectionCount <= 1)
  expect([a.streams.connectionCount, b.streams.connectionCount, a.received]).toEqual([
    1,
    1,
    ['response'],
  ])
  b.streams.close()
  await until(() => a.received.length === 2)
  expect(a.received[1]).toBe(`closed ${b.address} ended`)
})

test('a persistent connection that never gets a reply is reported as lost', async () => {
  const passIdleTimeout = controlIdleTimers()
  const a = await startPeer()
  const b = await startPeer()
  a.streams.send(b.address, Buffer.from('request'), 'own')
  await until(() => b.received.length === 1)
  passIdleTimeout(isConnectedTo(b))
  await until(() => a.received.length === 1)
  expect(a.received).toEqual([`closed ${b.address} lost`])
})

test('a connection closed by the peer is reported as lost', async () => {
  const a = await startPeer()
  const b = await startPeer()
  a.streams.send(b.address, Buffer.from('x'))
  await until(() => b.received.length === 1)
  b.streams.close()
  await until(() => a.received.length === 1)
  expect(a.received).toEqual([`closed ${b.address} lost`])
})

test('an oversized frame closes the connection and is counted', async () => {
  const a = await startPeer()
  const client = connectRaw(a.address)
  client.write(encodeFrameHeader(MAX_FRAME_BYTES + 1))
  await once(client, 'close')
  expect(a.streams.oversized).toBe(1)
  await until(() => a.streams.connectionCount === 0)
})

test('a flood of malformed input does not affect other peers', async () => {
  const a = await startPeer()
  const b = await startPeer()
  for (let i = 0; i < 30; i++) {
    const client = connectRaw(a.address)
    client.write(Buffer.alloc(4000, 0x80 + i))
    a.datagrams.send(b.address, Buffer.alloc(100, i))
  }
  b.streams.send(a.address, Buffer.from('still'))
  await until(() => a.received.includes('still') && a.streams.oversized === 30)
  await until(() => b.datagrams.received > 0)
})

test('a connection beyond the limit evicts the one that has been idle longest', async () => {
  const a = await startPeer('127.0.0.1', { maxConnections: 2 })
  const first = connectRaw(a.address)
  const second = connectRaw(a.address)
  await until(() => a.streams.connectionCount === 2)
  first.write(Buffer.concat([encodeFrameHeader(1), Buffer.from('1')]))
  await until(() => a.received.includes('1'))
  connectRaw(a.address)
  await once(second, 'close')
  expect(a.streams.connectionCount).toBe(2)
  expect(first.destroyed).toBe(false)
})

test('many silent or stalled connections do not lock out peers', async () => {
  const a = await startPeer('127.0.0.1', {
    maxConnections: 8,
    maxPartialFrameBytes: MAX_FRAME_BYTES,
  })
  const establishedPeers = [connectRaw(a.address), connectRaw(a.address)]
  establishedPeers.forEach((peerSocket, i) =>
    peerSocket.write(Buffer.concat([encodeFrameHeader(1), Buffer.from([48 + i])])),
  )
  await until(() => a.received.length === 2)
  const stalledClients = Array.from({ length: 80 }, () => connectRaw(a.address))
  const partialFrame = Buffer.concat([
    encodeFrameHeader(MAX_FRAME_BYTES),
    Buffer.alloc(MAX_FRAME_BYTES / 2),
  ])
  stalledClients.forEach((socket, i) => i % 2 === 0 && socket.write(partialFrame))
  await until(() => a.streams.accepted === 82 && a.streams.connectionCount <= 8)
  establishedPeers[0]?.write(Buffer.concat([encodeFrameHeader(1), Buffer.from('x')]))
  await until(() => a.received.includes('x'))
  const late = connectRaw(a.address)
  late.write(Buffer.concat([encodeFrameHeader(1), Buffer.from('y')]))
  await until(() => a.received.includes('y'))
  expect(a.streams.anonymousEvictions).toBeGreaterThan(70)
  expect(establishedPeers.map(({ destroyed }) => destroyed)).toEqual([false, false])
})

test('two frames of the maximum size can be sent in one tick', async () => {
  const a = await startPeer()
  const b = await startPeer()
  for (let i = 0; i < 2; i++) a.streams.send(b.address, Buffer.alloc(MAX_FRAME_BYTES))
  expect(a.streams.overflowed).toBe(0)
  await until(() => b.streams.framesIn === 2)
})

test('a peer that does not read is disconnected when the send buffer overflows', async () => {
  const nonReadingServer = createServer((socket) => {
    socket.pause()
    socket.on('error', () => undefined)
    cleanups.push(() => socket.destroy())
  }).listen(0, '127.0.0.1')
  cleanups.push(() => void nonReadingServer.close())
  await once(nonReadingServer, 'listening')
  const bound = nonReadingServer.address()
  const address = `127.0.0.1:${typeof bound === 'object' && bound !== null ? bound.port : 0}`
  const a = await startPeer()
  for (let i = 0; i < 40 && a.streams.overflowed === 0; i++) {
    a.streams.send(address, Buffer.alloc(MAX_FRAME_BYTES / 2))
    await new Promise(setImmediate)
  }
  expect(a.streams.overflowed).toBe(1)
  await until(() => a.received.length === 1)
  expect(a.received).toEqual([`closed ${address} lost`])
})

test('a datagram to an unusable address is dropped and counted', async () => {
  const a = await startPeer()
  a.datagrams.send('name.example:7', Buffer.from('x'))
  a.datagrams.send('[::1]:7', Buffer.from('x'))
  expect(a.datagrams.sendFailures).toBe(2)
})

test('a datagram that the kernel rejects counts as unsent, and not as sent', async () => {
  const { datagrams } = await startPeer()
  const address = `127.0.0.1:${await freePort()}`
  for (const bytes of [70_000, 7]) datagrams.send(address, Buffer.alloc(bytes))
  await until(() => datagrams.sent + datagrams.sendFailures === 2)
  expect(datagrams).toMatchObject({ sent: 1, sentBytes: 7, sendFailures: 1 })
})

test.each(['TCP', 'UDP'])(
  'binding fails and releases both sockets if the %s port is in use',
  async (protocol) => {
    const taken = await bindSockets('127.0.0.1', await freePort())
    if (protocol === 'TCP') taken.udp.close()
    else {
      taken.tcp.close()
      await once(taken.tcp, 'close')
    }
    const binding = bindSockets('127.0.0.1', taken.port)
    await expect(binding).rejects.toThrow(OperatorError)
    await expect(binding).rejects.toMatchObject({
      code: 'port.taken',
      message: expect.stringContaining(`${protocol} 127.0.0.1:${taken.port} (--bind)`),
    })
    const remaining = protocol === 'TCP' ? taken.tcp : taken.udp
    remaining.close()
    await once(remaining, 'close')
    const rebound = await bindSockets('127.0.0.1', taken.port)
    rebound.udp.close()
    rebound.tcp.close()
  },
)

test('binding to a non-local address or an unknown host fails', async () => {
  await expect(bindSockets('192.0.2.1', 0)).rejects.toMatchObject({ code: 'address.absent' })
  await expect(bindSockets('no-such-host.invalid', 0)).rejects.toMatchObject({
    code: 'host.unknown',
  })
})
