/** Tests backpressure on streaming HTTP responses. */
import { expect, test } from '@jest/globals'
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http'
import { assertDefined } from '../../../src/base/assert.js'
import { StreamSet } from '../../../src/agent/api/stream-set.js'
import { until } from '../../until.js'
import { createTestScope } from '../test-scope.js'

test('a persistent stream stays open, with a bounded buffer, while its client does not read', async () => {
  const beat = 'x'.repeat(1 << 16)
  const listeners = new StreamSet(createTestScope(), 1 << 20, 1, {
    contentType: 'text/plain',
    heartbeat: beat,
    heartbeatIntervalMs: 1,
    ignoresIdleTimeout: true,
  })
  let stream: ServerResponse | undefined
  let gone = false
  const server = createServer((_, response) => {
    stream = response
    listeners.openStream(response, '', () => (gone = true))
  })
  server.setTimeout(50)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  const clientRequest = request({ port, agent: false }).end()
  const answer = await new Promise<IncomingMessage>((resolve) =>
    clientRequest.on('response', resolve),
  )
  await until(() => stream?.writableNeedDrain === true)
  // Waits for many heartbeats, and past the server's idle timeout.
  await new Promise((resolve) => setTimeout(resolve, 200))
  expect([gone, listeners.size]).toEqual([false, 1])
  expect(stream?.writableLength).toBeLessThan(1 << 20)
  answer.destroy()
  await until(() => gone)
  expect(listeners.size).toBe(0)
  await new Promise((resolve) => server.close(resolve))
})

/** Opens a stream and returns its server side and its client side. */
async function openStream(listeners: StreamSet) {
  let stream: ServerResponse | undefined
  const server = createServer((_, response) => {
    stream = response
    listeners.openStream(response, ': begin', () => undefined)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  const clientRequest = request({ port, agent: false }).end()
  const answer = await new Promise<IncomingMessage>((resolve) =>
    clientRequest.on('response', resolve),
  )
  answer.on('error', () => undefined)
  const close = (): void => {
    server.close().closeAllConnections()
  }
  return { stream: assertDefined(stream, 'a stream'), answer, close }
}

test('a client that reads survives repeated bursts above the buffer limit', async () => {
  const listeners = new StreamSet(createTestScope(), 1000)
  const { stream, answer, close } = await openStream(listeners)
  let size = 0
  answer.on('data', (piece: Uint8Array) => (size += piece.length))
  for (let turn = 1; turn <= 3; turn++) {
    for (let i = 0; i < 64; i++) listeners.write(stream, 'x'.repeat(25_000))
    await new Promise(setImmediate)
    listeners.write(stream, 'and more')
    await until(() => size === 7 + turn * (64 * 25_000 + 8))
  }
  close()
})

test('a client that does not read is disconnected, even if the data comes in bursts', async () => {
  const listeners = new StreamSet(createTestScope(), 1000)
  const { stream, close } = await openStream(listeners)
  for (let turn = 0; turn < 100 && !stream.destroyed; turn++) {
    for (let i = 0; i < 10; i++) listeners.write(stream, 'x'.repeat(100_000))
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
  expect(stream.destroyed).toBe(true)
  close()
})
