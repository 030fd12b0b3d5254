/** Tests the connection limit of the HTTP API. */
import { afterEach, expect, test } from '@jest/globals'
import { once } from 'node:events'
import { createServer, get, type RequestListener, type ServerResponse } from 'node:http'
import { connect, type AddressInfo, type Socket } from 'node:net'
import { ConnectionGate } from '../../../src/agent/api/connection-gate.ts'
import { until } from '../../harness/until.ts'

const cleanups: (() => unknown)[] = []

afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup()
})

/** Starts a server and returns its port. The response to /slow never ends. */
async function startServer(
  maxConnections: number,
  { closesSilently = false } = {},
): Promise<number> {
  const server = createServer()
  new ConnectionGate(
    server,
    (request, response) => {
      if (request.url === '/slow') response.write('here')
      else response.end('here')
    },
    { maxConnections, closesSilently },
  )
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  cleanups.push(() => {
    server.closeAllConnections()
    server.close()
  })
  const address = server.address()
  return typeof address === 'object' && address !== null ? address.port : 0
}

function connectAndWrite(port: number, text: string): Socket {
  const socket = connect({ port, host: '127.0.0.1' })
  socket.on('error', () => undefined)
  socket.write(text)
  cleanups.push(() => socket.destroy())
  return socket
}

async function fetchRoot(port: number): Promise<{ status: number | undefined; text: string }> {
  return new Promise((resolve, reject) => {
    get({ port, host: '127.0.0.1', path: '/', agent: false }, (response) => {
      let text = ''
      response.on('data', (chunk) => (text += String(chunk)))
      response.on('end', () => resolve({ status: response.statusCode, text }))
    }).on('error', reject)
  })
}

test('clients that never finish a request do not lock out others', async () => {
  const port = await startServer(4)
  const stalledClients = Array.from({ length: 40 }, () => connectAndWrite(port, 'GET / HT'))
  await until(() => stalledClients.slice(0, 30).every(({ closed }) => closed))
  expect(await fetchRoot(port)).toEqual({ status: 200, text: 'here' })
})

test('a client beyond the limit gets api.full if all connections are busy', async () => {
  const port = await startServer(2)
  const slow = [0, 1].map(() => connectAndWrite(port, 'GET /slow HTTP/1.1\r\nhost: a\r\n\r\n'))
  // Both have received part of a response, so both count as busy.
  await Promise.all(slow.map((socket) => once(socket, 'data')))
  const { status, text } = await fetchRoot(port)
  expect([status, text]).toEqual([503, expect.stringContaining('"code":"api.full"')])
})

test('in terse mode, a client beyond the limit is reset without a response', async () => {
  const port = await startServer(1, { closesSilently: true })
  const slow = connectAndWrite(port, 'GET /slow HTTP/1.1\r\nhost: a\r\n\r\n')
  await once(slow, 'data')
  await expect(fetchRoot(port)).rejects.toMatchObject({ code: 'ECONNRESET' })
})

test('each pipelined response is closed once when its connection closes', async () => {
  const server = createServer()
  const closeCounts = new Map<ServerResponse, number>()
  const handleRequest: RequestListener = (_, response) => {
    let count = 0
    closeCounts.set(response, count)
    response.on('close', () => closeCounts.set(response, ++count)).write('here')
  }
  new ConnectionGate(server, handleRequest)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  cleanups.push(() => server.close())
  const { port } = server.address() as AddressInfo
  const socket = connectAndWrite(port, 'GET /slow HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(3))
  await until(() => closeCounts.size === 3)
  socket.destroy()
  await until(() => [...closeCounts.values()].some((count) => count > 0))
  expect([...closeCounts.values()]).toEqual([1, 1, 1])
})
