/**
 * Tests API shutdown with active clients: each request is either completed, or rejected before it
 * has any effect.
 */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { openApi, type Api } from '../../../src/agent/api/server.ts'
import { withFeatures, type FakeSources } from '../fake-sources.ts'
import { deferred } from '../../../src/agent/system/deferred.ts'
import { silentLog } from '../../../src/agent/events/log.ts'
import { splitAddress } from '../../../src/base/address.ts'
import type { NodeCommand } from '../../../src/node/node.ts'
import { withFakeTimers } from '../../harness/fake-timers.ts'
import { waitForRequest } from './received-request.ts'

let api: Api
let commands: NodeCommand[]

beforeEach(async () => {
  commands = []
  const command = (received: NodeCommand): undefined => void commands.push(received)
  const journal = { localNode: { name: 'n1' } }
  const sources = Promise.resolve({
    command,
    journal,
    log: silentLog,
    locks: {},
  } as unknown as FakeSources)
  api = await openApi({ host: '127.0.0.1', port: 0 }, sources.then(withFeatures))
})

afterEach(() => api.close())

/** Returns a connection that has completed one request and stays open. */
async function openKeepAliveConnection(): Promise<Socket> {
  const socket = connect(splitAddress(api.address) ?? { port: 0 }).setEncoding('utf8')
  socket.write('GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n')
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 200 .*keep-alive/s)
  return socket.pause()
}

const formatPutHeaders = (key: string): string =>
  `PUT /v1/facts/${key} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 3\r\n\r\n`

async function readToEnd(socket: Socket): Promise<string> {
  return (await socket.toArray()).join('')
}

test('shutdown completes requests in flight and rejects later ones without effect', async () => {
  const early = await openKeepAliveConnection()
  const concurrent = await openKeepAliveConnection()
  const received = waitForRequest('/v1/facts/early')
  early.write(formatPutHeaders('early'))
  await received
  const idle = await openKeepAliveConnection()
  const drained = api.drain()
  concurrent.write(`${formatPutHeaders('crossing')}one`)
  early.write('one')
  expect(await readToEnd(early)).toMatch(/^HTTP\/1.1 204 .*connection: close/is)
  await drained
  const late = connect(splitAddress(api.address) ?? { port: 0 }).setEncoding('utf8')
  late.write(`${formatPutHeaders('late')}one`)
  for (const socket of [concurrent, idle, late])
    expect(await readToEnd(socket)).toMatch(/^HTTP\/1.1 408 .*"code":"api.closed"/s)
  expect(commands).toMatchObject([{ kind: 'publish', key: 'early' }])
})

test('a client that disconnects during startup gets no lock and does not delay shutdown', async () => {
  const pendingSources = deferred<FakeSources>()
  const requestedLocks: string[] = []
  const locks = {
    lock: (name: string) => (requestedLocks.push(name), new Promise(() => undefined)),
  }
  const journal = { localNode: { name: 'n1' } }
  await api.close()
  api = await openApi({ host: '127.0.0.1', port: 0 }, pendingSources.promise.then(withFeatures))
  const address = splitAddress(api.address) ?? { port: 0 }
  const received = Promise.all([
    waitForRequest('/v1/locks/nightly?wait=0'),
    waitForRequest('/livez'),
  ])
  const disconnected = connect(address)
  disconnected.write('POST /v1/locks/nightly?wait=0 HTTP/1.1\r\nhost: localhost\r\n\r\n')
  const connected = connect(address).setEncoding('utf8')
  connected.write('GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n')
  const [lockResponse] = await received
  disconnected.destroy()
  await once(lockResponse, 'close')
  pendingSources.resolve({ locks, journal, log: silentLog } as unknown as FakeSources)
  expect(String(await once(connected, 'data'))).toMatch(/^HTTP\/1.1 200 /)
  expect(requestedLocks).toEqual([])
  // Time stops before the drain's timeout, so the drain ends only if no request is in flight.
  await withFakeTimers(async () => {
    const drained = api.drain()
    jest.advanceTimersByTime(1000)
    await drained
  })
})

test('shutdown waits for a chunked response to finish', async () => {
  const clockTime = { millis: 1, counter: 0 }
  const firstRead = deferred<undefined>()
  const kv = {
    clockTime,
    getMerged: async () => {
      firstRead.resolve(undefined)
      await sleep(150)
      return { kind: 'done', outcome: { kind: 'row', value: null } }
    },
  }
  const journal = { localNode: { name: 'n1' } }
  await api.close()
  const sources = { kv, journal, log: silentLog, locks: {} } as unknown as FakeSources
  api = await openApi({ host: '127.0.0.1', port: 0 }, Promise.resolve(withFeatures(sources)))
  const reader = await openKeepAliveConnection()
  const body = JSON.stringify({ get: Array.from({ length: 5 }, (_, i) => `k${i}`) })
  const head = `host: localhost\r\ncontent-length: ${body.length}`
  reader.write(`POST /v1/kv/shop HTTP/1.1\r\n${head}\r\n\r\n${body}`)
  await firstRead.promise
  await api.drain()
  await api.close()
  expect(await readToEnd(reader)).toContain('"seen":"1.0"}')
})
