/** Tests that an application's HTTP server finishes its requests before the agent stops. */
import { expect, test } from '@jest/globals'
import http, { createServer, type ServerResponse } from 'node:http'
import { once } from 'node:events'
import { connect, type AddressInfo } from 'node:net'
import {
  checkServer,
  prepareGracefulShutdown,
  type HttpServer,
} from '../../../src/agent/process/server-shutdown.js'
import { until } from '../../until.js'

test('draining waits for requests in flight but not for event streams', async () => {
  const waiting = new Map<string, ServerResponse>()
  const server = createServer((request, response) => {
    waiting.set(request.url ?? '', response)
    server.emit(`asked ${request.url}`)
  })
  const drain = prepareGracefulShutdown(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const agent = new http.Agent({ keepAlive: true })
  const sendRequest = async (path: string, accept: string) => {
    const asked = once(server, `asked ${path}`)
    const headers = { accept }
    const answer = once(http.get({ host: '127.0.0.1', port, path, agent, headers }), 'response')
    await asked
    return { answer: answer as Promise<[http.IncomingMessage]>, response: waiting.get(path) }
  }
  const stream = await sendRequest('/events', 'text/event-stream')
  stream.response?.flushHeaders()
  const [events] = await stream.answer
  // Model Context Protocol clients accept both types and usually get JSON.
  const page = await sendRequest('/page', 'application/json, text/event-stream')

  let isDrained = false
  const drained = drain().then(() => (isDrained = true))
  await new Promise(setImmediate)
  expect(isDrained).toBe(false)
  page.response?.end('all of it')
  const [{ statusCode, headers }] = await page.answer
  expect([statusCode, headers.connection]).toEqual([200, 'close'])
  await drained

  events.destroy()
  agent.destroy()
  server.closeAllConnections()
})

test.each([
  ['may stay unused for long', 60_000],
  // In Node.js, 0 disables the timeout.
  ['may stay unused for ever', 0],
])('a keep-alive connection that %s serves one more request during the drain', async (_, time) => {
  const server = createServer((_request, response) => response.end('answered'))
  server.keepAliveTimeout = time
  const drain = prepareGracefulShutdown(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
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
})

test('clients that connect during the drain are served or refused, never reset', async () => {
  const server = createServer((_, response) => response.end('answered'))
  const drain = prepareGracefulShutdown(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const answers = Array.from({ length: 50 }, async () => {
    const request = http.get({ host: '127.0.0.1', port, agent: false })
    const answered = once(request, 'response') as Promise<[http.IncomingMessage]>
    return answered.then(
      ([response]) => response.resume().statusCode,
      (error: unknown) => (error as NodeJS.ErrnoException).code,
    )
  })
  await drain()
  const others = (await Promise.all(answers)).filter((each) => each !== 'ECONNREFUSED')
  expect(new Set(others)).toEqual(new Set([200]))
})

test('checkServer rejects an object that is not an HTTP server', () => {
  expect(() => checkServer(createServer())).not.toThrow()
  const application = { prependListener: () => undefined, listen: createServer }
  for (const given of [application, {}])
    expect(() => checkServer(given as unknown as HttpServer)).toThrow('`http.createServer`')
})

test('draining does not wait for pipelined requests of a disconnected client', async () => {
  let asked = 0
  const server = createServer(() => asked++)
  const drain = prepareGracefulShutdown(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  client.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(20))
  await until(() => asked === 20)
  client.destroy()
  let isDrained = false
  void drain().then(() => (isDrained = true))
  await until(() => isDrained)
  expect(server.listening).toBe(false)
})
