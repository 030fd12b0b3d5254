/** Tests the client's option `transport` against servers on loopback that fail in different ways. */
import { afterEach, expect, jest, test } from '@jest/globals'
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { deferred } from '../../src/agent/system/deferred.js'
import { Client, type ClientError, type ClientOptions } from '../../src/client/index.js'
import { freeAddress } from '../harness/ports.js'

const WRITTEN = { keyspace: 'k', key: 'x', level: 'ONE', stamp: '1.0@a', seen: '1.0', missed: [] }
const servers: Server[] = []

afterEach(() => {
  jest.useRealTimers()
  jest.restoreAllMocks()
  for (const server of servers.splice(0)) server.close().closeAllConnections()
})

const acknowledge = (response: ServerResponse): void => void response.end(JSON.stringify(WRITTEN))
const rejectAsBusy = (response: ServerResponse): void =>
  void response.writeHead(503).end(JSON.stringify({ error: { code: 'kv.busy', message: '' } }))

/** Starts a server that counts the writes that it receives. */
async function listen(onWrite = acknowledge) {
  const stub = { address: '', writes: 0, isBusy: false }
  const server = createServer((request, response) => {
    if (request.method !== 'PUT') return void response.writeHead(404).end()
    stub.writes++
    request.resume().on('end', () => (stub.isBusy ? rejectAsBusy : onWrite)(response))
  })
  servers.push(server.listen(0, '127.0.0.1'))
  await once(server, 'listening')
  stub.address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return stub
}

/** Returns an address whose sockets never connect, because its name is never resolved. */
function createUnreachableHost() {
  const isConnecting = deferred<undefined>()
  const lookUp = (): void => isConnecting.resolve(undefined)
  jest.spyOn(dns, 'lookup').mockImplementation(lookUp)
  return { address: 'localhost:1', isConnecting: isConnecting.promise }
}

function useFakeTimeouts(): void {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
}

const connect = (agents: readonly string[], timeout?: number): Client =>
  new Client({ agents, timeout, transport: 'node:http' })

test.each([
  { transport: undefined, usesFetch: true },
  { transport: 'fetch', usesFetch: true },
  { transport: 'node:http', usesFetch: false },
] as const)(
  'with the transport $transport, a later mock of the global fetch sees requests: $usesFetch',
  async ({ transport, usesFetch }) => {
    const client = new Client({ agents: (await listen()).address, transport })
    const globalFetch = jest.spyOn(globalThis, 'fetch')
    expect(await client.put('k', 'x', 'v')).toEqual(WRITTEN)
    expect(globalFetch.mock.calls.length > 0).toBe(usesFetch)
  },
)

test.each([{ transport: 'http' }, { transport: 'node:http', fetch }])(
  'the options %j are rejected by name',
  (options) => {
    expect(() => new Client(options as ClientOptions)).toThrow(/transport/)
  },
)

test('a write fails over from an agent that refuses the connection', async () => {
  const healthy = await listen()
  expect(await connect([await freeAddress(), healthy.address]).put('k', 'x', 'v')).toEqual(WRITTEN)
})

test.each([
  { timeout: 2000, failsOverAt: 2000 },
  { timeout: undefined, failsOverAt: 10_000 },
  { timeout: Infinity, failsOverAt: 10_000 },
])(
  'with the timeout $timeout, a write fails over from an unreachable host after $failsOverAt ms',
  async ({ timeout, failsOverAt }) => {
    const healthy = await listen()
    const unreachable = createUnreachableHost()
    useFakeTimeouts()
    const written = connect([unreachable.address, healthy.address], timeout).put('k', 'x', 'v')
    await unreachable.isConnecting
    await new Promise(setImmediate)
    jest.advanceTimersByTime(failsOverAt)
    expect(await written).toEqual(WRITTEN)
    expect(healthy.writes).toBe(1)
  },
)

/** Like Node's `fetch`, which stops connecting after 10 s, by a timer that can be a second late. */
function connectInVain(init: RequestInit | undefined): Promise<never> {
  return new Promise((_, reject) => {
    const cause = { code: 'UND_ERR_CONNECT_TIMEOUT' }
    setTimeout(() => reject(new TypeError('fetch failed', { cause })), 11_000)
    init?.signal?.addEventListener('abort', () => reject(new Error('aborted')))
  })
}

function isAt(url: unknown, address: string): boolean {
  return typeof url === 'string' && url.includes(`//${address}/`)
}

function createFetchWithDeadHost(deadAddress: string) {
  const isConnecting = deferred<undefined>()
  const host = { attempts: 0, isConnecting: isConnecting.promise }
  const fetchWithDeadHost: typeof fetch = (url, init) => {
    if (!isAt(url, deadAddress)) return fetch(url, init)
    host.attempts++
    isConnecting.resolve(undefined)
    return connectInVain(init)
  }
  return { host, fetch: fetchWithDeadHost }
}

test('by default, a write fails over from a dead host, which is then tried last', async () => {
  const second = await listen()
  const third = await listen()
  const { host, fetch } = createFetchWithDeadHost('127.0.0.1:1')
  const client = new Client({ agents: ['127.0.0.1:1', second.address, third.address], fetch })
  useFakeTimeouts()
  const written = client.put('k', 'x', 'v')
  await host.isConnecting
  jest.advanceTimersByTime(11_000)
  expect(await written).toEqual(WRITTEN)

  jest.useRealTimers()
  second.isBusy = true
  expect(await client.put('k', 'x', 'v')).toEqual(WRITTEN)
  expect([host.attempts, second.writes, third.writes]).toEqual([1, 2, 1])
})

/** Makes a call whose first agents are on dead hosts, and returns its outcome and the time that it took. */
async function callBesideDeadHosts(
  deadHosts: number,
  options: ClientOptions,
  call: (client: Client) => Promise<unknown>,
) {
  const dead = Array.from({ length: deadHosts }, (_, i) => `127.0.0.1:${i + 1}`)
  const fetch: typeof globalThis.fetch = (url, init) =>
    dead.some((address) => isAt(url, address))
      ? connectInVain(init)
      : Promise.resolve(Response.json(WRITTEN))
  useFakeTimeouts()
  const client = new Client({ ...options, agents: [...dead, '127.0.0.1:99'], fetch })
  const start = Date.now()
  const ended = call(client)
    .then(
      () => 'written',
      (error: unknown) => (error as ClientError).code,
    )
    .then((outcome) => ({ outcome, seconds: Math.round((Date.now() - start) / 1000) }))
  for (let i = 0; i < 600; i++) {
    await new Promise(setImmediate)
    jest.advanceTimersByTime(100)
  }
  return ended
}

test.each([
  [1, {}, {}, 'written', 11],
  [5, {}, {}, 'agent.silent', 21],
  [1, {}, { timeout: 200 }, 'written', 11],
  [5, {}, { timeout: 200 }, 'agent.silent', 21],
  [5, {}, { timeout: 2000 }, 'written', 55],
  [1, { timeout: 5000 }, {}, 'agent.silent', 5],
  [5, { timeout: 12_000 }, {}, 'written', 55],
])(
  'beside %d dead hosts, a client with the options %j ends a write with %j as %s after %d s',
  async (deadHosts, options, writeOptions, outcome, seconds) => {
    const put = (client: Client) => client.put('k', 'x', 'v', writeOptions)
    expect(await callBesideDeadHosts(deadHosts, options, put)).toEqual({ outcome, seconds })
  },
)

test('a read waits 10 s for each dead host', async () => {
  const { seconds } = await callBesideDeadHosts(3, {}, (client) => client.get('k', 'x'))
  expect(seconds).toBe(30)
})

test('with node:http, a listed agent keeps its place after its host was unreachable', async () => {
  const [first, second, third] = await Promise.all([listen(), listen(), listen()])
  const { isConnecting } = createUnreachableHost()
  const byName = first.address.replace('127.0.0.1', 'localhost')
  const client = connect([byName, second.address, third.address], 2000)
  useFakeTimeouts()
  const written = client.put('k', 'x', 'v')
  await isConnecting
  await new Promise(setImmediate)
  jest.advanceTimersByTime(2000)
  await written

  jest.useRealTimers()
  jest.restoreAllMocks()
  second.isBusy = true
  await client.put('k', 'x', 'v')
  expect([first.writes, third.writes]).toEqual([1, 0])
})

test('an abort while connecting rejects with its reason, and tries no other agent', async () => {
  const healthy = await listen()
  const unreachable = createUnreachableHost()
  const controller = new AbortController()
  const { signal } = controller
  const written = connect([unreachable.address, healthy.address]).put('k', 'x', 'v', { signal })
  await unreachable.isConnecting
  controller.abort('cancelled')
  await expect(written).rejects.toBe('cancelled')
  expect(healthy.writes).toBe(0)
})

test('the timeout for connecting does not end a request that has been sent', async () => {
  const received = deferred<ServerResponse>()
  const slow = await listen((response) => received.resolve(response))
  useFakeTimeouts()
  const written = connect([slow.address], 60_000).put('k', 'x', 'v')
  const response = await received.promise
  jest.advanceTimersByTime(59_000)
  acknowledge(response)
  expect(await written).toEqual(WRITTEN)
})

const FAULTS: Record<string, (response: ServerResponse) => void> = {
  'times out': () => jest.advanceTimersByTime(12_000),
  'is reset': (response) => void response.socket?.resetAndDestroy(),
  'is cut short': (response) =>
    void response.writeHead(200, { 'content-length': 99 }).write('{', () => response.destroy()),
}

test.each(
  Object.entries(FAULTS).flatMap(([name, fault]) =>
    [0, 3].map((earlierWrites) => ({ name, fault, earlierWrites })),
  ),
)(
  'a write whose response $name is not repeated, after $earlierWrites earlier writes',
  async ({ fault, earlierWrites }) => {
    let remaining = earlierWrites
    const faulty = await listen((response) => (remaining-- > 0 ? acknowledge : fault)(response))
    const healthy = await listen()
    useFakeTimeouts()
    const client = connect([faulty.address, healthy.address])
    for (let i = 0; i < earlierWrites; i++) await client.put('k', 'x', 'v')
    await expect(client.put('k', 'x', 'v')).rejects.toMatchObject({ code: 'agent.silent' })
    expect([faulty.writes, healthy.writes]).toEqual([earlierWrites + 1, 0])
  },
)
