/**
 * Tests the client's failover with stub agents that fail in different ways. The client must find an
 * agent that can serve the request.
 */
import { expect, jest, test } from '@jest/globals'
import * as fc from 'fast-check'
import { API_METADATA_KEY } from '../../src/base/metadata-keys.ts'
import { HOST_ID_HEADER } from '../../src/client/api/identity-headers.ts'
import { Client } from '../../src/client/index.ts'

/**
 * How a stub agent responds to a row request: success, an HTTP status with an error code, or a
 * connection error.
 */
const BEHAVIOURS = {
  'is healthy': undefined,
  'has no ring': [409, 'ring.none'],
  'has no store': [409, 'kv.off'],
  'is full': [503, 'api.full'],
  'is busy': [503, 'kv.busy'],
  'is down': 'ECONNREFUSED',
} as const
type Behaviour = keyof typeof BEHAVIOURS

const jsonResponse = (status: number, body: object): Response =>
  new Response(JSON.stringify(body), { status, headers: { 'content-type': 'application/json' } })

/** @param overrides field overrides for members, by index */
function createGossipResponse(
  count: number,
  selfIndex: number,
  overrides: readonly object[] = [],
): object {
  const member = (index: number): object => {
    const text = `127.0.0.1:${index + 1}`
    const identity = { hostId: `${index}`, name: `${index}`, address: text, dc: 'd', rack: 'r' }
    const status = {
      liveness: 'up',
      gone: null,
      status: null,
      observers: [],
      generation: 1,
      incarnation: 0,
      phi: null,
    }
    const facts = [{ key: API_METADATA_KEY, version: 1, size: text.length, text }]
    const fields = {
      ...identity,
      ...status,
      version: 1,
      ring: null,
      self: index === selfIndex,
      facts,
    }
    return { ...fields, ...overrides[index] }
  }
  return { phiThreshold: 8, members: Array.from({ length: count }, (_, index) => member(index)) }
}

const writeResult = {
  keyspace: 'k',
  key: 'x',
  level: 'QUORUM',
  stamp: '1.0@a',
  seen: '1.0',
  missed: [],
}
const readResult = { ...writeResult, found: true, value: 'v', encoding: 'utf8' }

/** Stub agents on ports 1, 2 and so on, served through a fake `fetch`. */
class StubCluster {
  behaviours: readonly Behaviour[] = []
  /** Overrides for each agent's entry in the gossip response. */
  gossipOverrides: readonly object[] = []
  /** The host ID of the agent actually listening on each port. Defaults to its index. */
  hostIds: readonly string[] = []
  /** The port of the agent that applied each write, in order. */
  readonly writers: number[] = []

  readonly fetch = (url: string | URL | Request, init?: RequestInit): Promise<Response> => {
    const { port, pathname } = new URL(url instanceof Request ? url.url : url)
    const index = Number(port) - 1
    const failure = BEHAVIOURS[this.behaviours[index] ?? 'is down']
    if (typeof failure === 'string') {
      const cause = Object.assign(new Error(failure), { code: failure, syscall: 'connect' })
      return Promise.reject(new TypeError('fetch failed', { cause }))
    }
    const expectedHostId = new Headers(init?.headers).get(HOST_ID_HEADER)
    if (expectedHostId !== null && expectedHostId !== (this.hostIds[index] ?? `${index}`))
      return Promise.resolve(
        jsonResponse(409, { error: { code: 'agent.other', message: '', next: '' } }),
      )
    if (pathname === '/v1/gossip')
      return Promise.resolve(
        jsonResponse(
          200,
          createGossipResponse(this.behaviours.length, index, this.gossipOverrides),
        ),
      )
    if (failure !== undefined) {
      const [status, code] = failure
      return Promise.resolve(jsonResponse(status, { error: { code, message: code, next: '' } }))
    }
    if (init?.method !== 'PUT') return Promise.resolve(jsonResponse(200, readResult))
    this.writers.push(Number(port))
    return Promise.resolve(jsonResponse(200, writeResult))
  }
}

const behaviourArbitrary = fc.constantFrom(...(Object.keys(BEHAVIOURS) as Behaviour[]))

test('a request succeeds if any known agent can serve it, and a write is applied once', async () => {
  const round = fc.record({
    behaviours: fc.array(behaviourArbitrary, { minLength: 4, maxLength: 4 }),
    healthyIndex: fc.nat(3),
  })
  await fc.assert(
    fc.property(fc.array(round, { minLength: 1, maxLength: 6 }), async (rounds) => {
      const stubs = new StubCluster()
      stubs.behaviours = Array.from({ length: 4 }, () => 'is healthy')
      const client = new Client({ agents: '127.0.0.1:1', fetch: stubs.fetch })
      await client.get('k', 'x')
      // Let the client finish discovering the other agents in the background.
      await new Promise((resolve) => setImmediate(resolve))
      for (const { behaviours, healthyIndex } of rounds) {
        stubs.behaviours = behaviours.map((each, index) =>
          index === healthyIndex ? 'is healthy' : each,
        )
        expect((await client.get('k', 'x')).value).toBe('v')
        const before = stubs.writers.length
        await client.put('k', 'x', 'v')
        expect(stubs.writers).toHaveLength(before + 1)
      }
    }),
  )
})

test("if all agents fail, an agent's own error is reported in preference to a connection error", async () => {
  const stubs = new StubCluster()
  stubs.behaviours = ['has no ring', 'is down']
  const client = new Client({ agents: ['127.0.0.1:1', '127.0.0.1:2'], fetch: stubs.fetch })
  await expect(client.get('k', 'x')).rejects.toMatchObject({ code: 'ring.none' })
})

test('api.full is thrown even on a route where 503 is a normal response', async () => {
  const stubs = new StubCluster()
  stubs.behaviours = ['is full']
  const client = new Client({ agents: '127.0.0.1:1', fetch: stubs.fetch })
  await expect(client.mayStop()).rejects.toMatchObject({ code: 'api.full' })
})

test('the request timeout extends to cover a longer replica timeout', async () => {
  const slow: typeof fetch = (_, init) =>
    new Promise((resolve, reject) => {
      setTimeout(() => resolve(jsonResponse(200, writeResult)), 25_000)
      init?.signal?.addEventListener('abort', () => reject(new Error('aborted')))
    })
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
  try {
    const client = new Client({ agents: '127.0.0.1:1', fetch: slow })
    const written = client.put('k', 'x', 'v', { timeout: 30_000 }).catch((error: unknown) => error)
    await jest.advanceTimersByTimeAsync(26_000)
    expect(await written).toEqual(writeResult)
  } finally {
    jest.useRealTimers()
  }
})

test('closing the event iterator at a gap leaves no stream open', async () => {
  let streams = 0
  let open = 0
  const stubs = new StubCluster()
  stubs.behaviours = ['is down', 'is healthy']
  const streaming: typeof fetch = (url, init) => {
    if (typeof url !== 'string' || !url.endsWith('/v1/events')) return stubs.fetch(url, init)
    if (streams++ === 0) return Promise.resolve(new Response('id: 1-1\n\n'))
    if (url.includes(':1/')) return stubs.fetch(url, init)
    open++
    return Promise.resolve(new Response(new ReadableStream({ cancel: () => void (open -= 1) })))
  }
  const events = new Client({ agents: ['127.0.0.1:1', '127.0.0.1:2'], fetch: streaming }).events()
  expect((await events.next()).value).toMatchObject({ event: 'gap' })
  await events.return(undefined)
  expect(open).toBe(0)
})

test('a remembered timestamp that is too far ahead fails only one write', async () => {
  const fetch = (url: string | URL | Request): Promise<Response> => {
    const { pathname, searchParams } = new URL(url instanceof Request ? url.url : url)
    if (pathname === '/v1/gossip')
      return Promise.resolve(jsonResponse(200, createGossipResponse(1, 0)))
    const error = { code: 'kv.clock', message: 'It is ahead.', next: 'Set the clocks.' }
    return Promise.resolve(
      searchParams.has('seen') ? jsonResponse(409, { error }) : jsonResponse(200, writeResult),
    )
  }
  const client = new Client({ agents: ['127.0.0.1:1'], fetch })
  await client.put('k', 'x', 'v')
  await expect(client.put('k', 'x', 'v')).rejects.toMatchObject({ code: 'kv.clock' })
  expect(await client.put('k', 'x', 'v')).toMatchObject(writeResult)
})

/** Creates a client for two agents: `first` serves port 1, and a healthy stub serves port 2. */
function createTwoAgentClient(first: typeof fetch, timeout?: number): Client {
  const stubs = new StubCluster()
  stubs.behaviours = ['is healthy', 'is healthy']
  const routeByPort: typeof fetch = (url, init) => {
    const { port, pathname } = new URL(url instanceof Request ? url.url : url)
    if (port === '1') return first(url, init)
    if (!pathname.startsWith('/v1/locks/')) return stubs.fetch(url, init)
    return Promise.resolve(new Response('{"event":"granted","token":2}\n'))
  }
  return new Client({ agents: ['127.0.0.1:1', '127.0.0.1:2'], fetch: routeByPort, timeout })
}

const hangingFetch: typeof fetch = (_, init) =>
  new Promise((__, reject) => {
    init?.signal?.addEventListener('abort', () => reject(new Error('aborted')))
  })

test('after a write times out, the next write goes to another agent', async () => {
  const hangsOnWrites: typeof fetch = (url, init) =>
    init?.method === 'PUT'
      ? hangingFetch(url, init)
      : Promise.resolve(jsonResponse(200, { alive: true }))
  const client = createTwoAgentClient(hangsOnWrites, 100)
  await expect(client.put('k', 'x', 'v')).rejects.toMatchObject({ code: 'agent.silent' })
  expect(await client.put('k', 'x', 'v')).toEqual(writeResult)
})

test.each([
  ['speaks no HTTPS', Object.assign(new Error('TLS'), { code: 'ERR_SSL_WRONG_VERSION_NUMBER' })],
  [
    'has a certificate that is not yet valid',
    Object.assign(new Error('TLS'), { code: 'CERT_NOT_YET_VALID' }),
  ],
  ['has a port that `fetch` refuses', new Error('bad port')],
])('a write fails over if the agent %s, since nothing was sent', async (_, cause) => {
  const client = createTwoAgentClient(() =>
    Promise.reject(new TypeError('fetch failed', { cause })),
  )
  expect(await client.put('k', 'x', 'v')).toEqual(writeResult)
})

test('a lock request fails over if the agent disconnects before reporting on it', async () => {
  const client = createTwoAgentClient(() => Promise.resolve(new Response('{"event":"beat"}\n')))
  expect((await client.lock('a')).token).toBe(2)
})

test('a lock request fails over from a hung agent after `timeout`', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
  try {
    const granted = jest.fn()
    void createTwoAgentClient(hangingFetch, 1000).lock('a', { wait: 5000 }).then(granted)
    await jest.advanceTimersByTimeAsync(2000)
    expect(granted).toHaveBeenCalled()
  } finally {
    jest.useRealTimers()
  }
})

test("a lock wait beyond the agent's maximum is sent as unlimited", async () => {
  const first = jest.fn<typeof fetch>(() => Promise.reject(new Error('no answer')))
  await createTwoAgentClient(first).lock('a', { wait: Number.MAX_SAFE_INTEGER })
  expect(first.mock.calls[0]?.[0]).toBe('http://127.0.0.1:1/v1/locks/a')
})

test.each<{ scenario: string; setup: Partial<StubCluster>; writerPort: number }>([
  {
    scenario: 'not to a different node at a discovered address',
    setup: { hostIds: ['0', 'stranger'] },
    writerPort: 3,
  },
  {
    scenario: 'to one of the same datacenter first',
    setup: { gossipOverrides: [{}, { dc: 'far' }] },
    writerPort: 3,
  },
  {
    scenario: 'to one on another address of loopback',
    setup: { gossipOverrides: [{}, { address: '127.0.0.2:2' }] },
    writerPort: 2,
  },
  {
    scenario: 'even if that agent saw all others as down',
    setup: { gossipOverrides: [{}, { liveness: 'down' }, { liveness: 'down' }] },
    writerPort: 2,
  },
])('the client fails over from an unreachable agent: $scenario', async ({ setup, writerPort }) => {
  const stubs = Object.assign(new StubCluster(), setup)
  stubs.behaviours = ['is healthy', 'is healthy', 'is healthy']
  const client = new Client({ agents: '127.0.0.1:1', fetch: stubs.fetch })
  await client.get('k', 'x')
  await new Promise((resolve) => setImmediate(resolve))
  stubs.behaviours = ['is down', 'is healthy', 'is healthy']
  await client.put('k', 'x', 'v')
  expect(stubs.writers).toEqual([writerPort])
})

test('a write with an API token passes over every discovered host that is dead', async () => {
  const stubs = new StubCluster()
  stubs.behaviours = ['is healthy', 'is healthy', 'is healthy', 'is healthy']
  let now = 0
  const clock = jest.spyOn(performance, 'now').mockImplementation(() => now)
  const withDeadHosts: typeof fetch = (url, init) => {
    if (!['2', '3'].includes(new URL(url instanceof Request ? url.url : url).port))
      return stubs.fetch(url, init)
    now += 10_000
    const cause = { code: 'UND_ERR_CONNECT_TIMEOUT' }
    return Promise.reject(new TypeError('fetch failed', { cause }))
  }
  const client = new Client({ agents: '127.0.0.1:1', token: 'secret', fetch: withDeadHosts })
  await client.put('k', 'x', 'v')
  await new Promise(setImmediate)
  stubs.behaviours = ['is down', 'is healthy', 'is healthy', 'is healthy']
  await client.put('k', 'x', 'v').finally(() => clock.mockRestore())
  expect(stubs.writers).toEqual([1, 4])
})

test('a client also discovers the agents that its first agent sees as down', async () => {
  const stubs = new StubCluster()
  stubs.behaviours = ['is healthy', 'is healthy', 'is healthy', 'is healthy']
  stubs.gossipOverrides = [{}, { liveness: 'down' }, { liveness: 'down' }]
  const client = new Client({ agents: '127.0.0.1:1', fetch: stubs.fetch })
  await client.get('k', 'x')
  await new Promise((resolve) => setImmediate(resolve))
  stubs.behaviours = ['is down', 'is healthy', 'is healthy', 'is healthy']
  await client.put('k', 'x', 'v')
  stubs.behaviours = ['is down', 'is healthy', 'is healthy', 'is down']
  await client.put('k', 'x', 'v')
  expect(stubs.writers).toEqual([4, 2])
})

const httpsMetadata = [
  { key: API_METADATA_KEY, version: 2, size: 11, text: '127.0.0.1:2' },
  { key: 'apiScheme', version: 1, size: 5, text: 'https' },
]

test.each([
  { scenario: 'advertises its scheme', overrides: { facts: httpsMetadata }, writerPort: 2 },
  { scenario: 'is too old to advertise its scheme', overrides: {}, writerPort: 3 },
])(
  'no token is sent in plain text to an HTTPS agent that $scenario',
  async ({ overrides, writerPort }) => {
    const stubs = new StubCluster()
    stubs.behaviours = ['is healthy', 'is healthy', 'is healthy']
    stubs.gossipOverrides = [{}, overrides]
    const plainTextTokens: unknown[] = []
    const fetch: typeof globalThis.fetch = (url, init) => {
      if (typeof url !== 'string' || !url.startsWith('http://127.0.0.1:2/'))
        return stubs.fetch(url, init)
      plainTextTokens.push(new Headers(init?.headers).get('authorization') ?? [])
      return Promise.reject(new TypeError('fetch failed'))
    }
    const client = new Client({ agents: '127.0.0.1:1', token: 'secret', fetch })
    await client.get('k', 'x')
    await new Promise((resolve) => setImmediate(resolve))
    stubs.behaviours = ['is down', 'is healthy', 'is healthy']
    await client.put('k', 'x', 'v').catch(() => undefined)
    expect([plainTextTokens.flat(), stubs.writers]).toEqual([[], [writerPort]])
  },
)

test('a reinstalled agent with no peers does not make the client forget the other agents', async () => {
  const stubs = new StubCluster()
  stubs.behaviours = ['is healthy', 'is healthy']
  stubs.gossipOverrides = [{ ring: { epoch: 1, digest: 'd' } }]
  const client = new Client({ agents: '127.0.0.1:1', fetch: stubs.fetch })
  const requestAndDiscover = async (): Promise<void> => {
    await client.openApi()
    await new Promise((resolve) => setImmediate(resolve))
  }
  await requestAndDiscover()
  stubs.behaviours = ['is healthy']
  stubs.gossipOverrides = []
  const clock = jest.spyOn(performance, 'now').mockReturnValue(performance.now() + 61_000)
  await requestAndDiscover().finally(() => clock.mockRestore())
  stubs.behaviours = ['has no ring', 'is healthy']
  await client.put('k', 'x', 'v')
  expect(stubs.writers).toEqual([2])
})

test('a watch continues while a restarted agent briefly has no ring', async () => {
  const recordResponse = (epoch: number): Response =>
    new Response(
      `id: ${epoch}\nevent: record\ndata: ${JSON.stringify({ epoch, digest: '', generation: 0, why: [], members: [], moves: [], decided: [] })}\n\n`,
    )
  const noRingResponse = jsonResponse(409, { error: { code: 'ring.none', message: '', next: '' } })
  const responses = [recordResponse(1), noRingResponse, recordResponse(2)]
  const fetch = (url: string | URL | Request): Promise<Response> => {
    const isWatch = typeof url === 'string' && url.endsWith('/v1/watch')
    return Promise.resolve(
      (isWatch ? responses.shift() : undefined) ?? jsonResponse(200, createGossipResponse(1, 0)),
    )
  }
  const records = new Client({ agents: '127.0.0.1:1', fetch }).watch()
  expect((await records.next()).value).toMatchObject({ epoch: 1 })
  expect((await records.next()).value).toMatchObject({ epoch: 2 })
  await records.return(undefined)
})

test.each(['ring.none', 'kv.busy'])(
  'a batch fails over only if all its rows fail with %s',
  async (code) => {
    const failedRow = { error: { code, message: '', next: '' } }
    const runBatch = (...responses: readonly object[][]) => {
      const fetch = (url: string | URL | Request): Promise<Response> => {
        const { port } = new URL(url instanceof Request ? url.url : url)
        return Promise.resolve(jsonResponse(200, { results: responses[Number(port) - 1] }))
      }
      const client = new Client({ agents: ['127.0.0.1:1', '127.0.0.1:2'], fetch })
      return client.batch('k', { delete: ['x', 'y'] })
    }
    expect(await runBatch([failedRow, failedRow], [writeResult, writeResult])).toEqual([
      writeResult,
      writeResult,
    ])
    expect(await runBatch([failedRow, failedRow], [failedRow, failedRow])).toEqual([
      failedRow,
      failedRow,
    ])
    expect(await runBatch([failedRow, writeResult], [writeResult, writeResult])).toEqual([
      failedRow,
      writeResult,
    ])
  },
)

test('after a proxy error, a read is retried on another agent but a write that was sent is not', async () => {
  const proxy = (): Promise<Response> => Promise.resolve(new Response('Gone', { status: 502 }))
  expect(await createTwoAgentClient(proxy).get('k', 'x')).toEqual(readResult)
  expect(await createTwoAgentClient(proxy).put('k', 'x', 'v')).toEqual(writeResult)
  const client = createTwoAgentClient((_, init) =>
    init?.method === 'PUT' ? proxy() : Promise.resolve(new Response('Not found', { status: 404 })),
  )
  await expect(client.put('k', 'x', 'v')).rejects.toMatchObject({ status: 502 })
  expect(await client.put('k', 'x', 'v')).toEqual(writeResult)
})

test('a client that only follows events discovers agents that join later', async () => {
  const stubs = new StubCluster()
  stubs.behaviours = ['is healthy']
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>()
  const first = writable.getWriter()
  const up = 'data: {"event":"member.up"}\n\n'
  const fetch: typeof stubs.fetch = (url, init) => {
    if (url === 'http://127.0.0.1:2/v1/events') return Promise.resolve(new Response(up))
    const isFirst = url === 'http://127.0.0.1:1/v1/events' && !readable.locked
    return isFirst ? Promise.resolve(new Response(readable)) : stubs.fetch(url, init)
  }
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
  try {
    const onEvent = jest.fn()
    const events = new Client({ agents: '127.0.0.1:1', fetch }).events()
    void events.next().then(onEvent)
    for (let beats = 0; beats < 5; beats++) {
      await jest.advanceTimersByTimeAsync(15_000)
      stubs.behaviours = ['is healthy', 'is healthy']
      await first.write(Buffer.from(': still here\n\n'))
    }
    await jest.advanceTimersByTimeAsync(1000)
    stubs.behaviours = ['is down', 'is healthy']
    await first.abort()
    await jest.advanceTimersByTimeAsync(1000)
    expect(onEvent).toHaveBeenCalledWith({
      done: false,
      value: expect.objectContaining({ event: 'gap' }),
    })
    await events.return(undefined)
  } finally {
    jest.useRealTimers()
  }
})

test('a long lock note is truncated to fit the request path', async () => {
  const first = jest.fn<typeof fetch>(() => Promise.reject(new Error('no answer')))
  await createTwoAgentClient(first).lock('a', { note: 'x'.repeat(20_000) })
  expect(first.mock.calls[0]?.[0]).toBe(`http://127.0.0.1:1/v1/locks/a?note=${'x'.repeat(200)}`)
})

test('a trailing newline is stripped from the API token', async () => {
  const fetchMock = jest.fn<typeof fetch>(() => Promise.resolve(jsonResponse(200, { alive: true })))
  await new Client({ agents: '127.0.0.1:1', token: 'word\n', fetch: fetchMock }).alive()
  expect(fetchMock.mock.calls[0]?.[1]?.headers).toEqual({ authorization: 'Bearer word' })
})

test('a request for services passes over an agent that has not synchronized', async () => {
  const error = { code: 'agent.unsynchronized', message: '', next: '' }
  let requests = 0
  const fetch = (url: string | URL | Request): Promise<Response> => {
    const { port, pathname } = new URL(url instanceof Request ? url.url : url)
    if (pathname !== '/v1/services')
      return Promise.resolve(jsonResponse(200, createGossipResponse(2, Number(port) - 1)))
    const isFirst = ++requests === 1
    return Promise.resolve(
      jsonResponse(isFirst ? 503 : 200, isFirst ? { error } : { services: [] }),
    )
  }
  await new Client({ agents: ['127.0.0.1:1', '127.0.0.1:2'], fetch }).services()
  expect(requests).toBe(2)
})
