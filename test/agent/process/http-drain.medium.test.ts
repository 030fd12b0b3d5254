/** Tests that an application's HTTP server finishes its requests before the agent stops. */
import { afterEach, expect, jest, test } from '@jest/globals'
import http, { createServer, type ServerResponse } from 'node:http'
import { once } from 'node:events'
import { connect, type AddressInfo } from 'node:net'
import {
  checkServer,
  prepareGracefulShutdown,
  type HttpServer,
} from '../../../src/agent/process/server-shutdown.ts'
import { until } from '../../harness/until.ts'
import { freePort } from '../../harness/ports.ts'

/** Keeps the drain's deadlines from passing, however slowly the clients run. */
function stopClock(): void {
  jest.spyOn(performance, 'now').mockReturnValue(performance.now())
}

afterEach(() => void jest.restoreAllMocks())

test('draining waits for requests in flight but not for event streams', async () => {
  const pendingResponses = new Map<string, ServerResponse>()
  const server = createServer((request, response) => {
    pendingResponses.set(request.url ?? '', response)
    server.emit(`received ${request.url}`)
  })
  const drain = prepareGracefulShutdown(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const agent = new http.Agent({ keepAlive: true })
  const sendRequest = async (path: string, accept: string) => {
    const received = once(server, `received ${path}`)
    const headers = { accept }
    const clientResponse = once(
      http.get({ host: '127.0.0.1', port, path, agent, headers }),
      'response',
    )
    await received
    return {
      clientResponse: clientResponse as Promise<[http.IncomingMessage]>,
      response: pendingResponses.get(path),
    }
  }
  const stream = await sendRequest('/events', 'text/event-stream')
  stream.response?.flushHeaders()
  const [events] = await stream.clientResponse
  // Model Context Protocol clients accept both types and usually get JSON.
  const page = await sendRequest('/page', 'application/json, text/event-stream')

  let isDrained = false
  const drained = drain().then(() => (isDrained = true))
  await new Promise(setImmediate)
  expect(isDrained).toBe(false)
  page.response?.end('all of it')
  const [{ statusCode, headers }] = await page.clientResponse
  expect([statusCode, headers.connection]).toEqual([200, 'close'])
  await drained

  events.destroy()
  agent.destroy()
  server.closeAllConnections()
})

test.each([
  ['has a long idle timeout', 60_000],
  // In Node.js, 0 disables the timeout.
  ['has no idle timeout', 0],
])(
  'a keep-alive connection that %s serves one more request during the drain',
  async (_, keepAliveTimeout) => {
    stopClock()
    const server = createServer((_request, response) => response.end('answered'))
    server.keepAliveTimeout = keepAliveTimeout
    const drain = prepareGracefulShutdown(server)
    const port = await freePort()
    await once(server.listen(port, '127.0.0.1'), 'listening')
    const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
    const sendRequest = async () => {
      const request = http.get({ host: '127.0.0.1', port, agent })
      const [response] = (await once(request, 'response')) as [http.IncomingMessage]
      await once(response.resume(), 'end')
      return [request.reusedSocket, response.statusCode, response.headers.connection]
    }
    expect(await sendRequest()).toEqual([false, 200, 'keep-alive'])
    const drained = drain()
    await until(() => !server.listening)
    expect(await sendRequest()).toEqual([true, 200, 'close'])
    // The last connection has closed, so the drain finishes.
    await drained
    await expect(sendRequest()).rejects.toMatchObject({ code: 'ECONNREFUSED' })
    agent.destroy()
  },
)

test('clients that connect during the drain are served or refused, never reset', async () => {
  stopClock()
  const server = createServer((_, response) => response.end('answered'))
  const drain = prepareGracefulShutdown(server)
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const outcomes = Array.from({ length: 50 }, async () => {
    const request = http.get({ host: '127.0.0.1', port, agent: false })
    const responded = once(request, 'response') as Promise<[http.IncomingMessage]>
    return responded.then(
      ([response]) => response.resume().statusCode,
      (error: unknown) => (error as NodeJS.ErrnoException).code,
    )
  })
  await drain()
  const served = (await Promise.all(outcomes)).filter((each) => each !== 'ECONNREFUSED')
  expect(new Set(served)).toEqual(new Set([200]))
})

test('checkServer rejects an object that is not an HTTP server', () => {
  expect(() => checkServer(createServer())).not.toThrow()
  const application = { prependListener: () => undefined, listen: createServer }
  for (const candidate of [application, {}])
    expect(() => checkServer(candidate as unknown as HttpServer)).toThrow('`http.createServer`')
})

test('draining does not wait for pipelined requests of a disconnected client', async () => {
  let requestCount = 0
  const server = createServer(() => requestCount++)
  const drain = prepareGracefulShutdown(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  client.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(20))
  await until(() => requestCount === 20)
  client.destroy()
  let isDrained = false
  void drain().then(() => (isDrained = true))
  await until(() => isDrained)
  expect(server.listening).toBe(false)
})
