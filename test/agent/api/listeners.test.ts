/** Tests backpressure on streaming HTTP responses. */
import { expect, test } from '@jest/globals'
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http'
import { assertDefined } from '../../../src/base/assert.ts'
import { StreamSet } from '../../../src/agent/api/stream-set.ts'
import { TEST_TIMEOUT_MS, until } from '../../harness/until.ts'
import { createTestScope } from '../test-scope.ts'

test('a persistent stream stays open, with a bounded buffer, while its client does not read', async () => {
  const beat = 'x'.repeat(1 << 16)
  const scope = createTestScope()
  const streams = new StreamSet(scope, 1 << 20, 1, {
    contentType: 'text/plain',
    heartbeat: beat,
    heartbeatIntervalMs: 1,
    ignoresIdleTimeout: true,
  })
  let stream: ServerResponse | undefined
  let isClosed = false
  const server = createServer((_, response) => {
    stream = response
    streams.openStream(response, '', () => (isClosed = true))
  })
  server.setTimeout(TEST_TIMEOUT_MS)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  const clientRequest = request({ port, agent: false }).end()
  const clientResponse = await new Promise<IncomingMessage>((resolve) =>
    clientRequest.on('response', resolve),
  )
  await until(() => stream?.writableNeedDrain === true)
  // Enough heartbeat intervals to exceed the buffer limit, if heartbeats were still written.
  let intervals = 0
  const stopCounting = scope.every(1, () => void (intervals += 1))
  await until(() => intervals >= 50)
  stopCounting()
  // The server's idle timeout does not apply.
  expect(stream?.socket?.timeout).toBe(0)
  expect([isClosed, streams.size]).toEqual([false, 1])
  expect(stream?.writableLength).toBeLessThan(1 << 20)
  clientResponse.destroy()
  await until(() => isClosed)
  expect(streams.size).toBe(0)
  await new Promise((resolve) => server.close(resolve))
})

/** Opens a stream and returns its server side and its client side. */
async function openStream(streams: StreamSet) {
  let stream: ServerResponse | undefined
  const server = createServer((_, response) => {
    stream = response
    streams.openStream(response, ': begin', () => undefined)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : 0
  const clientRequest = request({ port, agent: false }).end()
  const clientResponse = await new Promise<IncomingMessage>((resolve) =>
    clientRequest.on('response', resolve),
  )
  clientResponse.on('error', () => undefined)
  const close = (): void => {
    server.close().closeAllConnections()
  }
  return { stream: assertDefined(stream, 'a stream'), clientResponse, close }
}

test('a client that reads survives repeated bursts above the buffer limit', async () => {
  const streams = new StreamSet(createTestScope(), 1000)
  const { stream, clientResponse, close } = await openStream(streams)
  let receivedBytes = 0
  clientResponse.on('data', (chunk: Uint8Array) => (receivedBytes += chunk.length))
  for (let burst = 1; burst <= 3; burst++) {
    for (let i = 0; i < 64; i++) streams.write(stream, 'x'.repeat(25_000))
    await new Promise(setImmediate)
    streams.write(stream, 'and more')
    await until(() => receivedBytes === 7 + burst * (64 * 25_000 + 8))
  }
  close()
})

test('a client that does not read is disconnected, even if the data comes in bursts', async () => {
  const streams = new StreamSet(createTestScope(), 1000)
  const { stream, close } = await openStream(streams)
  for (let burst = 0; burst < 100 && !stream.destroyed; burst++) {
    for (let i = 0; i < 10; i++) streams.write(stream, 'x'.repeat(100_000))
    await new Promise(setImmediate)
  }
  expect(stream.destroyed).toBe(true)
  close()
})
