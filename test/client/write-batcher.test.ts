/** Tests that calls which the client merges into one request behave as if each were sent alone. */
import { expect, test } from '@jest/globals'
import { setImmediate as nextTick } from 'node:timers/promises'
import * as fc from 'fast-check'
import { errorResponse } from '../../src/agent/api/error-response.ts'
import { HttpResponse } from '../../src/agent/api/http-response.ts'
import { assertDefined } from '../../src/base/assert.ts'
import { startTimer } from '../../src/agent/system/clock.ts'
import { RowSlicer } from '../../src/features/kv/agent/row-slicer.ts'
import { ByteSemaphore } from '../../src/base/collections/byte-semaphore.ts'
import { Client, ClientError } from '../../src/client/index.ts'
import { serveIndependentWrites } from '../../src/features/kv/agent/independent-writes.ts'

/** Serves merged writes without a memory limit. */
async function serveWrites(
  body: string,
  writeRow: Parameters<typeof serveIndependentWrites>[2],
): Promise<HttpResponse> {
  const unlimited = {
    inProgress: new ByteSemaphore(Infinity, startTimer),
    slicer: new RowSlicer(startTimer),
  }
  return assertDefined(await serveIndependentWrites(body, unlimited, writeRow), 'a response')
}

/** Stub agents on ports 1 and 2. The key of a row decides whether its write fails. */
class StubAgents {
  /** The writes that were executed, in order. */
  readonly executed: string[] = []
  /** The method and path of each row request. */
  readonly requests: string[] = []
  knowsMergedWrites = true
  /** Called for each row request. It may throw, as a broken connection does. */
  onRequest: (port: string) => Promise<void> | void = () => undefined

  readonly client: Client

  /** @param timeout the client's `timeout` option */
  constructor(timeout?: number) {
    this.client = new Client({
      agents: ['127.0.0.1:1', '127.0.0.1:2'],
      token: 'test',
      timeout,
      fetch: async (input, init = {}) => {
        const { status, body } = await this.respond(new Request(input, init))
        return new Response(JSON.stringify(body), { status })
      },
    })
  }

  private async respond(request: Request): Promise<HttpResponse> {
    const url = new URL(request.url)
    const [, , service, , segment = ''] = url.pathname.split('/')
    const unknownRoute = errorResponse(404, 'route.unknown', 'Unknown route.', '')
    if (service !== 'kv') return unknownRoute
    this.requests.push(`${request.method} ${url.pathname}${url.search}`)
    await this.onRequest(url.port)
    const writeRow = (key: string, value: Uint8Array | null): Promise<HttpResponse> =>
      Promise.resolve(this.writeRow(url, key, value))
    if (request.method === 'POST')
      return this.knowsMergedWrites ? serveWrites(await request.text(), writeRow) : unknownRoute
    const value = request.method === 'PUT' ? new Uint8Array(await request.arrayBuffer()) : null
    return writeRow(decodeURIComponent(segment), value)
  }

  private writeRow(url: URL, key: string, value: Uint8Array | null): HttpResponse {
    const keyspace = url.pathname.split('/')[3]
    const level = url.searchParams.get('level') ?? 'QUORUM'
    if (key === 'fenced') return errorResponse(409, 'kv.guarded', 'Fenced.', '')
    if (key === 'slow') return errorResponse(504, 'kv.timeout', 'Timed out.', '')
    if (key === 'busy' && url.port === '1') return errorResponse(503, 'kv.busy', 'Busy.', '')
    const hex = value && Buffer.from(value).toString('hex')
    this.executed.push(`${keyspace} ${key} ${hex} ${level} ${url.searchParams.get('fence')}`)
    return new HttpResponse(200, { keyspace, key, level, stamp: '7.0@a', seen: '7.0', missed: [] })
  }
}

const toOutcome = (call: Promise<unknown>): Promise<unknown> =>
  call.catch((error: unknown) =>
    error instanceof ClientError ? `${error.status} ${error.code}` : error,
  )

const arbitraryWrite = fc.record({
  keyspace: fc.constantFrom('shop', 'bank'),
  key: fc.constantFrom('a', 'b/é', 'fenced', 'slow', 'busy', '..', '\ud800', 'k'.repeat(600)),
  value: fc.constantFrom(null, '', 'é\0', '\ud800', Uint8Array.of(255, 0), 'v'.repeat(3000)),
  options: fc.constantFrom({}, { level: 'ONE' } as const, { fence: { name: 'till', token: 3 } }),
})

test('concurrent writes have the same outcomes and effects as sequential ones', async () => {
  const writes = fc.array(arbitraryWrite, { minLength: 10, maxLength: 20 })
  const property = fc.property(writes, fc.boolean(), async (calls, knowsMergedWrites) => {
    const sequential = new StubAgents()
    const concurrent = new StubAgents()
    concurrent.knowsMergedWrites = knowsMergedWrites
    const call = ({ client }: StubAgents, { keyspace, key, value, options }: (typeof calls)[0]) =>
      toOutcome(
        value === null
          ? client.delete(keyspace, key, options)
          : client.put(keyspace, key, value, options),
      )
    const expected: unknown[] = []
    for (const each of calls) expected.push(await call(sequential, each))
    expect(await Promise.all(calls.map((each) => call(concurrent, each)))).toEqual(expected)
    expect(concurrent.executed.sort()).toEqual(sequential.executed.sort())
  })
  await fc.assert(property, { seed: 1, numRuns: 15 })
})

test('concurrent writes share a request, in call order and with the latest timestamp', async () => {
  const { client, requests, executed } = new StubAgents()
  await client.put('shop', 'a', '')
  await Promise.all([client.put('shop', 'b', 'B'), client.delete('shop', 'b')])
  expect(requests).toEqual(['PUT /v1/kv/shop/a', 'POST /v1/kv/shop/writes?seen=7.0'])
  expect(executed.slice(1)).toEqual(['shop b 42 QUORUM null', 'shop b null QUORUM null'])
})

test.each([
  { writes: 1, knowsMergedWrites: true },
  { writes: 3, knowsMergedWrites: true },
  { writes: 3, knowsMergedWrites: false },
])('a write keeps its bytes if the caller reuses the buffer: %j', async (scenario) => {
  const agents = new StubAgents()
  agents.knowsMergedWrites = scenario.knowsMergedWrites
  const buffer = Buffer.alloc(1)
  const calls = Array.from({ length: scenario.writes }, (_, i) =>
    agents.client.put('shop', `k${i}`, buffer.fill(i)),
  )
  buffer.fill(255)
  await Promise.all(calls)
  expect(agents.executed.sort()).toEqual(calls.map((_, i) => `shop k${i} 0${i} QUORUM null`))
})

test.each([
  { clientTimeout: 2000, timeout: undefined, requests: 2 },
  { clientTimeout: 5000, timeout: 8000, requests: 2 },
  { clientTimeout: 5000, timeout: undefined, requests: 1 },
  { clientTimeout: 2000, timeout: 500, requests: 1 },
  { clientTimeout: undefined, timeout: 30_000, requests: 1 },
])(
  'writes are merged only if a slow one cannot make the request time out: %j',
  async ({ clientTimeout, timeout, requests }) => {
    const agents = new StubAgents(clientTimeout)
    await Promise.all(['a', 'b'].map((key) => agents.client.put('shop', key, '', { timeout })))
    expect(agents.requests).toHaveLength(requests)
  },
)

test('the client stops merging writes for an agent that lacks the route', async () => {
  const agents = new StubAgents()
  agents.knowsMergedWrites = false
  for (let round = 0; round < 2; round++)
    await Promise.all(['a', 'b'].map((key) => agents.client.put('shop', key, '')))
  const methods = agents.requests.map((request) => request.split(' ')[0])
  expect(methods).toEqual(['POST', 'PUT', 'PUT', 'PUT', 'PUT'])
})

test('merged writes are not resent if the agent may have executed them', async () => {
  const agents = new StubAgents()
  agents.onRequest = () => Promise.reject(new Error('connection reset'))
  const calls = ['a', 'b'].map((key) => toOutcome(agents.client.put('shop', key, '')))
  expect(await Promise.all(calls)).toEqual(['0 agent.silent', '0 agent.silent'])
  expect(agents.requests).toHaveLength(1)
})

test.each(['before the request', 'before a failover'])(
  'a write that is aborted %s is never sent, and the others succeed',
  async (when) => {
    const agents = new StubAgents()
    const stop = new AbortController()
    agents.onRequest = (port) => {
      if (port !== '1') return
      stop.abort('stopped')
      throw Object.assign(new Error('refused'), { code: 'ECONNREFUSED', syscall: 'connect' })
    }
    const calls = ['a', 'b', 'c'].map((key) =>
      toOutcome(agents.client.put('shop', key, '', key === 'b' ? { signal: stop.signal } : {})),
    )
    if (when === 'before the request') stop.abort('stopped')
    expect(await Promise.all(calls)).toMatchObject([{ key: 'a' }, 'stopped', { key: 'c' }])
    expect(agents.executed.map((write) => write.split(' ')[1])).toEqual(['a', 'c'])
  },
)

test('an aborted write rejects without waiting for the response to its merged request', async () => {
  const agents = new StubAgents()
  const stop = new AbortController()
  const aborted = toOutcome(agents.client.put('shop', 'a', '', { signal: stop.signal }))
  const other = agents.client.put('shop', 'b', '')
  agents.onRequest = async () => {
    stop.abort('stopped')
    await aborted
  }
  expect(await other).toMatchObject({ key: 'b' })
  expect(await aborted).toBe('stopped')
})

test.each([
  { rejected: 'the write', knowsMergedWrites: true },
  { rejected: 'the merged request', knowsMergedWrites: false },
])(
  'an aborted write is not resent if the agent rejects $rejected',
  async ({ knowsMergedWrites }) => {
    const agents = new StubAgents()
    const stop = new AbortController()
    agents.knowsMergedWrites = knowsMergedWrites
    agents.onRequest = () => stop.abort('stopped')
    const aborted = toOutcome(agents.client.put('shop', 'busy', '', { signal: stop.signal }))
    expect(await agents.client.put('shop', 'b', '')).toMatchObject({ key: 'b' })
    expect(await aborted).toBe('stopped')
    // An unhandled rejection would be reported during this tick.
    await nextTick()
    expect(agents.executed).toHaveLength(1)
  },
)

test.each([
  { writes: [{ key: 'a' }] },
  { writes: [{ key: 'a', value: null }] },
  { writes: [{ key: 'a', value: '', delete: true }] },
  { writes: [{ key: 'a', value: '!', encoding: 'base64' }] },
  { writes: [{ key: 'a', value: '' }], level: 'ONE' },
])('the agent rejects the malformed list of writes %j without writing', async (body) => {
  const response = await serveWrites(JSON.stringify(body), () =>
    Promise.reject(new Error('unexpected write')),
  )
  expect(response).toMatchObject({ status: 400, body: { error: { code: 'kv.malformed' } } })
})
