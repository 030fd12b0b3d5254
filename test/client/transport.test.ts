/** Tests the client's option `transport` against servers on loopback that fail in different ways. */
import { afterEach, expect, jest, test } from '@jest/globals'
import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { deferred } from '../../src/agent/system/deferred.ts'
import { Client, type ClientError, type ClientOptions } from '../../src/client/index.ts'
import { freeAddress } from '../harness/ports.ts'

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

/** Lets time pass until a call has ended, and returns its outcome and the seconds that it took. */
async function measure(call: Promise<unknown>) {
  const start = Date.now()
  let outcome: string | undefined
  call.then(
    () => (outcome = 'done'),
    (error: unknown) => (outcome = (error as ClientError).code),
  )
  for (;;) {
    await new Promise(setImmediate)
    if (outcome !== undefined) return { outcome, seconds: Math.round((Date.now() - start) / 1000) }
    await jest.advanceTimersByTimeAsync(100)
  }
}

/**
 * Agents on the ports 1, 2 and so on. A host that is dead never responds, and its `fetch` has no
 * timeout of its own.
 */
function createHosts(count: number, getDelay: (port: number) => number, options?: ClientOptions) {
  const requests: string[] = []
  const fetch: typeof globalThis.fetch = (input, init) =>
    new Promise((resolve, reject) => {
      const { port, pathname } = new URL(input instanceof Request ? input.url : input)
      if (pathname !== '/v1/gossip') requests.push(`${init?.method ?? 'GET'} ${port} ${pathname}`)
      init?.signal?.addEventListener('abort', () => reject(new Error('aborted')))
      const delay = getDelay(Number(port))
      const body = { ...WRITTEN, found: true, value: 'v', encoding: 'utf8', results: [WRITTEN] }
      if (delay < Infinity) setTimeout(() => resolve(Response.json(body)), delay)
    })
  const agents = Array.from({ length: count }, (_, i) => `127.0.0.1:${i + 1}`)
  useFakeTimeouts()
  const listWrites = (): string[] => requests.filter((each) => !each.startsWith('GET'))
  return { client: new Client({ ...options, agents, fetch }), requests, listWrites }
}

const CALLS = {
  put: (client: Client) => client.put('k', 'x', 'v'),
  get: (client: Client) => client.get('k', 'x'),
  batch: (client: Client) => client.batch('k', { delete: ['x'] }),
}
const KINDS = ['put', 'get', 'batch'] as const

test.each(KINDS.flatMap((kind) => [1, 2, 5, 100].map((count) => ({ kind, count }))))(
  'a $kind of a client that is cut off from $count agents fails within 25 s, and so does the next',
  async ({ kind, count }) => {
    let delay = 0
    const { client, listWrites } = createHosts(count, () => delay)
    await measure(CALLS.put(client))
    await jest.advanceTimersByTimeAsync(7000)
    delay = Infinity
    for (let i = 0; i < 2; i++) {
      const { outcome, seconds } = await measure(CALLS[kind](client))
      expect([outcome, seconds < 25]).toEqual([count === 1 ? 'agent.silent' : 'agent.absent', true])
    }
    expect(listWrites()).toHaveLength(count === 1 && kind !== 'get' ? 3 : 1)
  },
)

test.each([
  ['put', 1, undefined, 2],
  ['batch', 5, undefined, 4],
  ['put', 200, undefined, 8],
  ['get', 200, undefined, 18],
  ['put', 5, 1000, 2],
  ['put', 1, Infinity, 2],
] as const)(
  'a %s passes %d dead hosts, with the timeout %s, in %d s',
  async (kind, dead, timeout, seconds) => {
    const hosts = createHosts(dead + 2, (port) => (port > dead ? 0 : Infinity), { timeout })
    expect(await measure(CALLS[kind](hosts.client))).toEqual({ outcome: 'done', seconds })
    expect(hosts.listWrites().map((each) => each.split(' ')[1])).toEqual(
      kind === 'get' ? [] : [`${dead + 1}`],
    )
  },
)

test('a slower agent keeps its place in the order, and only a silent one costs further probes', async () => {
  const slow = createHosts(3, (port) => (port === 1 ? 1500 : 0))
  await measure(CALLS.put(slow.client))
  expect(slow.requests).toEqual(['GET 1 /livez', 'PUT 1 /v1/kv/k/x'])
  const second = createHosts(3, (port) => [Infinity, 1500][port - 1] ?? 0)
  await measure(CALLS.put(second.client))
  expect(second.listWrites()).toEqual(['PUT 2 /v1/kv/k/x'])
})

test('concurrent writes share a probe, and those of a busy client need none', async () => {
  const { client, requests } = createHosts(3, () => 10)
  await measure(Promise.all([CALLS.batch(client), CALLS.batch(client), CALLS.put(client)]))
  for (let i = 0; i < 30; i++) await measure(CALLS.put(client))
  expect(requests.filter((each) => each.startsWith('GET'))).toEqual(['GET 1 /livez'])
})

test('a busy client sends no further writes after one that its agent has not answered', async () => {
  let isDead = false
  const { client, listWrites } = createHosts(2, (port) => (port === 1 && isDead ? Infinity : 10))
  await measure(CALLS.put(client))
  isDead = true
  const outcomes: Promise<string>[] = []
  for (let i = 0; i < 4; i++) {
    const written = CALLS.batch(client)
    outcomes.push(written.then(() => 'done').catch((error: unknown) => (error as ClientError).code))
    await jest.advanceTimersByTimeAsync(200)
  }
  await measure(Promise.all(outcomes))
  expect(await Promise.all(outcomes)).toEqual(['agent.silent', 'done', 'done', 'done'])
  expect(listWrites().map((each) => each.split(' ')[1])).toEqual(['1', '1', '2', '2', '2'])
})

test('the time for which the application blocks its event loop counts against no agent', async () => {
  const { client, listWrites } = createHosts(2, (port) => (port === 1 ? 1000 : 0))
  const now = performance.now.bind(performance)
  const block = (): void =>
    void jest.spyOn(performance, 'now').mockImplementation(() => now() + 60_000)
  setTimeout(block, 250)
  expect(await measure(CALLS.put(client))).toMatchObject({ outcome: 'done' })
  expect(listWrites()).toEqual(['PUT 1 /v1/kv/k/x'])
})

test('an abort ends only its own wait for a shared probe', async () => {
  const { client, listWrites } = createHosts(2, (port) => (port === 1 ? Infinity : 0))
  const stop = new AbortController()
  const aborted = client.batch('k', { delete: ['y'] }, stop).catch((error: unknown) => error)
  setTimeout(() => stop.abort('cancelled'), 500)
  expect(await measure(CALLS.batch(client))).toEqual({ outcome: 'done', seconds: 2 })
  expect([await aborted, listWrites()]).toEqual(['cancelled', ['POST 2 /v1/kv/k']])
})

test('with node:http, a listed agent keeps its place after its host was unreachable', async () => {
  const [first, second, third] = await Promise.all([listen(), listen(), listen()])
  const { isConnecting } = createUnreachableHost()
  const byName = first.address.replace('127.0.0.1', 'localhost')
  const client = connect([byName, second.address, third.address], 2000)
  useFakeTimeouts()
  const written = client.put('k', 'x', 'v')
  await isConnecting
  await jest.advanceTimersByTimeAsync(2000)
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
  'times out': () => jest.advanceTimersByTime(10_000),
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

test('a write passes a proxy whose agent is dead, and uses one that routes only the API', async () => {
  const client = new Client({
    agents: ['127.0.0.1:1', '127.0.0.1:2'],
    fetch: (input, init) => {
      const { port, pathname } = new URL(input instanceof Request ? input.url : input)
      const isWrite = init?.method === 'PUT'
      if (isWrite) written.push(port)
      const isRouted = port === '2' && pathname.startsWith('/v1/')
      const status = !isRouted ? 503 : isWrite ? 200 : 404
      return Promise.resolve(
        new Response(status === 200 ? JSON.stringify(WRITTEN) : '', { status }),
      )
    },
  })
  const written: string[] = []
  await client.put('k', 'x', 'v')
  expect(written).toEqual(['2'])
})

test.each(['fetch', 'node:http'] as const)(
  'with %s, a write uses a proxy that redirects other paths to a login page out of reach',
  async (transport) => {
    const location = `http://${await freeAddress()}/login`
    const proxy = createServer((request, response) => {
      if (request.method === 'PUT') return acknowledge(response)
      response.writeHead(request.url?.startsWith('/v1/') === true ? 404 : 302, { location }).end()
    })
    servers.push(proxy.listen(0, '127.0.0.1'))
    await once(proxy, 'listening')
    const agents = [`127.0.0.1:${(proxy.address() as AddressInfo).port}`, await freeAddress()]
    expect(await new Client({ agents, transport }).put('k', 'x', 'v')).toEqual(WRITTEN)
  },
)
