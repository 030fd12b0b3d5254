/**
 * Tests request validation in the HTTP API: unknown parameters, body limits and encodings,
 * cross-site requests, and compatibility with the CLI of the first release.
 */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { once } from 'node:events'
import { request, type IncomingMessage } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { hostname } from 'node:os'
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib'
import { checkHostAndOrigin } from '../../../src/agent/api/origin-check.ts'
import { createErrorBody } from '../../../src/agent/api/error-response.ts'
import { openApi, type Api } from '../../../src/agent/api/server.ts'
import { withFeatures, type FakeSources } from '../fake-sources.ts'
import type { EncodedRecord } from '../../../src/cluster/record/record-codec.ts'
import { Journal } from '../../../src/agent/events/journal.ts'

import { bootstrapRing, withKeyspace } from '../../cluster/fixture.ts'
import { until } from '../../harness/until.ts'
import { waitForRequest } from './received-request.ts'

let api: Api
/** The actions that reached the fake agent. */
let actions: string[] = []
let currentRecord: EncodedRecord | undefined
/** The values of the rows that were written. */
let values: string[] = []

function recordAction(action: string): undefined {
  actions.push(action)
}

const busyResult = Promise.resolve({ kind: 'busy' })

let logged: string[] = []
const LOG = { say: (_: string, text: string) => void logged.push(text), writes: () => false }

beforeEach(async () => {
  actions = []
  values = []
  logged = []
  currentRecord = undefined
  const view = { self: 'a', members: [], counters: {}, cluster: 'blue', seeds: [], clocks: [] }
  const sources = {
    view: () => view,
    status: () => ({ nodes: [] }),
    ring: () => ({
      current: null,
      votedDigest: '',
      initialMembers: [],
      peers: [],
      copies: [],
      history: [],
      unsupportedRecord: null,
      obstacle: null,
      bootstrap: null,
      foreignRings: [],
      localRequests: [],
      pendingRequests: [],
    }),
    record: () => currentRecord,
    command: ({ kind }: { kind: string }) => recordAction(kind),
    addSeeds: () => recordAction('addSeeds'),
    stop: (how: string) => recordAction(how),
    journal: new Journal({ name: 'n1', hostId: 'a' }, () => 0, 4),
    log: LOG,
    locks: { size: 0, listHeldNames: () => [] },
    kv: {
      putMerged: ({ value }: { value: Uint8Array | null }) => {
        if (value !== null) values.push(Buffer.from(value).toString())
        recordAction(value === null ? 'delete' : 'put')
        return busyResult
      },
      putAll: (rows: readonly { value: Uint8Array | null }[]) => {
        for (const { value } of rows) values.push(Buffer.from(value ?? []).toString())
        recordAction('put')
        return Promise.all(rows.map(() => busyResult))
      },
      getMerged: () => (recordAction('get'), busyResult),
      clockTime: { millis: 1, counter: 0 },
    },
  }
  api = await openApi(
    { host: '127.0.0.1', port: 0 },
    Promise.resolve(withFeatures(sources as unknown as FakeSources)),
  )
})

afterEach(() => api.close())

interface RawResponse {
  readonly status: number
  readonly text: string
}

function send(
  method: string,
  path: string,
  body: string | Buffer = '',
  headers: Readonly<Record<string, string>> = {},
): Promise<RawResponse> {
  const [host, port] = api.address.split(':')
  return new Promise((resolve, reject) => {
    const clientRequest = request({ host, port, path, method, headers }, (response) => {
      let text = ''
      response.on('data', (chunk) => (text += String(chunk)))
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }))
    })
    clientRequest.on('error', reject).end(body)
  })
}

const changes = [
  { kind: 'leave', force: false },
  { kind: 'leave', node: 'n4', force: true },
  { kind: 'remove', nodes: ['n3'], acceptDataLoss: false },
  { kind: 'replace', node: 'n3', by: 'n9', acceptDataLoss: false },
  { kind: 'rebalance', bar: 1.05 },
  { kind: 'cancel', id: '5f1c09a7b2e4d863' },
  { kind: 'create', keyspace: 'shop', replication: { dc1: '3' } },
  { kind: 'create', keyspace: 'shop', replication: { replication_factor: '3' } },
  { kind: 'alter', keyspace: 'shop', replication: { dc1: '2' } },
  { kind: 'drop', keyspace: 'shop' },
  { kind: 'configure', name: 'autoReplace', value: 'true' },
  { kind: 'configure', name: 'autoReplace', value: '' },
  { kind: 'upgrade' },
]

test.each<[method: string, path: string, body: unknown, status: number]>([
  ['POST', '/v1/changes', { kind: 'found' }, 202],
  // 409 shows that the request was parsed: it fails only because there is no ring.
  ...changes.flatMap((change): [string, string, unknown, number][] => [
    ['POST', '/v1/changes', change, 409],
    ['POST', '/v1/changes', { ...change, dry: true }, 409],
  ]),
  ['POST', '/v1/join', { seeds: ['127.0.0.1:7946'] }, 202],
  ['POST', '/v1/leave', undefined, 202],
  ['POST', '/v1/drain', undefined, 202],
  ['GET', '/v1/kv/shop/a?level=QUORUM', undefined, 503],
  ['PUT', '/v1/kv/shop/a?level=QUORUM', 'one', 503],
  ['PUT', '/v1/kv/shop/a%2Fb?level=ONE&seen=7.1', 'one', 503],
  ['DELETE', '/v1/kv/shop/a?level=QUORUM&seen=7.1', undefined, 503],
  ['POST', '/v1/kv/shop?level=QUORUM', { put: [['a', '1']] }, 200],
  ['POST', '/v1/kv/shop?level=QUORUM', { get: ['a'] }, 200],
])('accepts %s %s with body %j from the released CLI', async (method, path, body, status) => {
  const json = body === undefined ? '' : JSON.stringify(body)
  expect(await send(method, path, json)).toMatchObject({ status })
})

describe('unsupported input gives a 400 that names it, and has no effect', () => {
  const conditions = ['If-None-Match', 'If-Match', 'If-Unmodified-Since', 'Content-Range']
  test.each([
    ...conditions.flatMap((name) => [
      ['PUT', '/v1/kv/shop/a', { [name]: '*' }, '', name.toLowerCase()] as const,
      ['DELETE', '/v1/kv/shop/a', { [name]: '*' }, '', name.toLowerCase()] as const,
      ['POST', '/v1/drain', { [name]: '*' }, '', name.toLowerCase()] as const,
    ]),
    ['PUT', '/v1/kv/shop/a?ttl=5', {}, '1', 'ttl'],
    ['PUT', '/v1/kv/shop/a?levl=ALL', {}, '1', 'mean level?'],
    ['GET', '/v1/kv/shop/a?levl=ALL', {}, '', 'levl'],
    ['POST', '/v1/kv/shop?ttl=5', {}, '{"put":[]}', 'ttl'],
    ['POST', '/v1/kv/shop', {}, '{"put":[["a","1"]],"ttl":5}', 'ttl'],
    ['POST', '/v1/changes?dry=true', {}, '{"kind":"found"}', 'dry'],
    ['POST', '/v1/changes', {}, '{"kind":"found","dry":true}', 'dry'],
    ['POST', '/v1/join', {}, '{"seeds":["a:1"],"force":true}', 'force'],
    ['POST', '/v1/leave?dry=true', {}, '', 'dry'],
    ['POST', '/v1/leave', {}, '{"dry":true}', 'dry'],
    ['POST', '/v1/drain?safe=perhaps', {}, '', 'perhaps'],
    ['POST', '/v1/drain', {}, 'safe=perhaps', 'perhaps'],
    ['POST', '/v1/drain', {}, 'if-safe=true', 'if-safe'],
    ['POST', '/v1/drain', {}, '{safe:true}', '{safe:true}'],
    ['POST', '/v1/leave', {}, 'dry=true', 'dry'],
    ['PUT', '/v1/facts/role?ttl=5', {}, '1', 'ttl'],
    ['POST', '/v1/moves/m1/copied?dry=true', {}, '', 'dry'],
    ['PUT', '/v1/kv/shop/%ff', {}, '1', '%ff'],
    ['DELETE', '/v1/kv/shop/%ff', {}, '', '%ff'],
  ] as const)('%s %s %j %s', async (method, path, headers, body, expectedText) => {
    const response = await send(method, path, body, headers)
    expect(response).toMatchObject({ status: 400, text: expect.stringContaining(expectedText) })
    expect(actions).toEqual([])
  })
})

test.each(['reason=deploy', 'deploy of laundry', 'the kernel is unsafe', 'dry=false'])(
  '/v1/drain ignores a body that sets no condition: %s',
  async (body) => expect((await send('POST', '/v1/drain', body)).status).toBe(202),
)

test.each([{ put: [['caf\ud83d', 'cut']] }, { delete: ['caf\ud83d'] }, { get: ['caf\ud83d'] }])(
  'a key with a lone surrogate reaches no row in the batch %j',
  async (batch) => {
    const { text } = await send('POST', '/v1/kv/shop', JSON.stringify(batch))
    expect(JSON.parse(text)).toMatchObject({ results: [{ error: { code: 'request.encoding' } }] })
    expect(values).toEqual([])
  },
)

test('a key with a lone surrogate does not overwrite another key of the batch', async () => {
  const put = [
    ['caf\udce9', 'half'],
    ['caf\ufffd', 'whole'],
  ]
  const { text } = await send('POST', '/v1/kv/shop', JSON.stringify({ put }))
  const codes = ['request.encoding', 'kv.busy']
  expect(JSON.parse(text)).toMatchObject({ results: codes.map((code) => ({ error: { code } })) })
  expect(values).toEqual(['whole'])
})

test('read-only routes ignore unknown parameters and headers', async () => {
  const headers = { 'if-none-match': '"a"' }
  expect((await send('GET', '/livez?verbose=1', '', headers)).status).toBe(200)
  expect((await send('GET', '/v1/doctor?verbose=1', '', headers)).status).toBe(200)
})

test('an unknown path gives 404 and a malformed URL gives 400', async () => {
  for (const path of ['*', 'http://[', '/v1/kv/shop/', '/%', '//'])
    expect([path, (await send('OPTIONS', path)).status]).toEqual([
      path,
      path === 'http://[' ? 400 : 404,
    ])
})

test('HEAD returns no body and only reads', async () => {
  expect(await send('HEAD', '/livez')).toEqual({ status: 200, text: '' })
  expect((await send('HEAD', '/v1/kv/shop/a')).status).toBe(503)
  expect(actions).toEqual(['get'])
  for (const path of ['/v1/events', '/v1/watch', '/v1/moves/events'])
    expect(await send('HEAD', path)).toEqual({ status: 200, text: '' })
})

test('a body over the limit is 413 on every route that takes one, every time', async () => {
  const body = Buffer.alloc(5 * 1024 * 1024, 'a')
  const routes = [
    ['POST', '/v1/changes'],
    ['POST', '/v1/join'],
    ['POST', '/v1/drain'],
    ['PUT', '/v1/facts/role'],
    ['PUT', '/v1/kv/shop/a'],
    ['POST', '/v1/kv/shop'],
  ] as const
  for (const [method, path] of [...routes, ...routes])
    expect({ path, ...(await send(method, path, body)) }).toMatchObject({ path, status: 413 })
  expect(actions).toEqual([])
})

const ROUTES_WITH_BODY = [
  ['POST', '/v1/changes'],
  ['POST', '/v1/join'],
  ['POST', '/v1/repair'],
  ['POST', '/v1/leave'],
  ['POST', '/v1/drain'],
  ['POST', '/v1/repair/r1/compared'],
  ['PUT', '/v1/facts/role'],
  ['PUT', '/v1/settings/logLevel'],
  ['PUT', '/v1/kv/shop/a'],
  ['POST', '/v1/kv/shop'],
] as const

describe('a body with a Content-Encoding', () => {
  const text = 'x y'
  test.each([
    ['gzip', gzipSync(text)],
    ['X-GZIP', gzipSync(text)],
    ['deflate', deflateSync(text)],
    ['deflate', deflateRawSync(text)],
    ['br', brotliCompressSync(text)],
    ['identity', Buffer.from(text)],
    ['gzip', Buffer.alloc(0)],
  ])('%s is decoded before it is stored', async (coding, body) => {
    const headers = { 'content-encoding': coding }
    expect((await send('PUT', '/v1/kv/shop/a', body, headers)).status).toBe(503)
    expect(values).toEqual([body.length === 0 ? '' : text])
  })

  test.each(ROUTES_WITH_BODY)(
    '%s %s gives 415 for an unsupported encoding',
    async (method, path) => {
      for (const coding of ['zstd', 'gzip, br', 'constructor']) {
        const response = await send(method, path, 'x', { 'content-encoding': coding })
        expect(response).toMatchObject({
          status: 415,
          text: expect.stringContaining('gzip, deflate, br'),
        })
      }
      expect(actions).toEqual([])
    },
  )

  /** About 20 KB that inflate to 16 MiB. */
  const gzipBomb = gzipSync(Buffer.alloc(16 * 1024 * 1024))
  test.each(ROUTES_WITH_BODY)(
    '%s %s rejects a body that inflates beyond the limit or is truncated',
    async (method, path) => {
      const headers = { 'content-encoding': 'gzip' }
      expect((await send(method, path, gzipBomb, headers)).status).toBe(413)
      expect((await send(method, path, gzipSync('{}').subarray(0, 9), headers)).status).toBe(400)
      expect(actions).toEqual([])
    },
  )
})

test.each(ROUTES_WITH_BODY)('%s %s gives 413 from Content-Length alone', async (method, path) => {
  const [host, port] = api.address.split(':')
  const headers = { 'content-length': 2 ** 40 }
  const clientRequest = request({ host, port, path, method, headers }).on('error', () => undefined)
  clientRequest.write('the beginning, and no more')
  const [response] = (await once(clientRequest, 'response')) as IncomingMessage[]
  expect(response?.statusCode).toBe(413)
  clientRequest.destroy()
})

test.each([
  { header: 'connection: close', mebibytes: 7 },
  { header: 'connection: keep-alive', mebibytes: 70 },
  { header: 'expect: 100-continue', mebibytes: 30 },
])(
  'a client that sends all of $mebibytes MiB before it reads gets its 413 ($header)',
  async ({ header, mebibytes }) => {
    const [host, port] = api.address.split(':')
    const body = Buffer.alloc(mebibytes * 2 ** 20)
    const socket = connect({ host, port: Number(port) }).pause()
    socket.write(
      `PUT /v1/kv/shop/a HTTP/1.1\r\nhost: ${api.address}\r\n${header}\r\n` +
        `content-length: ${body.length}\r\n\r\n`,
    )
    socket.end(body)
    await once(socket, 'finish')
    expect(await text(socket)).toMatch(/^HTTP\/1.1 413 /)
  },
)

test('a rejected body that stalls has its connection closed after ten seconds', async () => {
  const [host, port] = api.address.split(':')
  const socket = connect({ host, port: Number(port) }).on('error', () => undefined)
  jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'performance', 'hrtime', 'Date'] })
  try {
    socket.write(`PUT /v1/kv/shop/a HTTP/1.1\r\nhost: ${api.address}\r\nconnection: close\r\n`)
    socket.write('content-length: 7000000\r\n\r\nthe beginning, and no more')
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 413 /)
    expect(jest.getTimerCount()).toBeGreaterThan(0)
    jest.advanceTimersByTime(10_000)
  } finally {
    jest.useRealTimers()
  }
  await once(socket, 'close')
})

test('an HTTP/1.0 request gets no 100 Continue', async () => {
  const [host, port] = api.address.split(':')
  const socket = connect({ host, port: Number(port) })
  socket.write(`PUT /v1/kv/shop/a HTTP/1.0\r\nhost: ${api.address}\r\nexpect: 100-continue\r\n`)
  socket.write('content-length: 1\r\n\r\nx')
  expect(await text(socket)).toMatch(/^HTTP\/1.1 503 /)
})

test('Expect: 100-continue gets 413 for an oversized body and 100 otherwise', async () => {
  const [host, port] = api.address.split(':')
  const sendWithExpect = async (size: number): Promise<unknown[]> => {
    const headers = { expect: '100-continue', 'content-length': size }
    const options = { host, port, path: '/v1/kv/shop/a', method: 'PUT', headers }
    const clientRequest = request(options)
    let gotContinue = false
    clientRequest.on('continue', () => {
      gotContinue = true
      clientRequest.end(Buffer.alloc(size))
    })
    clientRequest.flushHeaders()
    const [response] = (await once(clientRequest, 'response')) as IncomingMessage[]
    clientRequest.destroy()
    return [gotContinue, response?.statusCode]
  }
  expect(await sendWithExpect(2_000_000)).toEqual([false, 413])
  expect(await sendWithExpect(2000)).toEqual([true, 503])
})

test('the error for an oversized batch states the limit', async () => {
  const get = Array.from({ length: 1001 }, () => 'a')
  const tooManyKeys = await send('POST', '/v1/kv/shop', JSON.stringify({ get }))
  expect(tooManyKeys).toMatchObject({
    status: 400,
    text: expect.stringMatching(/\b1001\b.*\b1000\b/),
  })
  const long = await send('POST', '/v1/kv/shop', Buffer.alloc(1_048_577, 'a'))
  expect(long).toMatchObject({
    status: 413,
    text: expect.stringContaining('1048576 bytes'),
  })
})

test('error responses truncate long input', async () => {
  const long = 'a'.repeat(1_000_000)
  const requests = [
    ['POST', '/v1/join', { seeds: [long] }],
    ['POST', '/v1/join', { [long]: 1 }],
    ['POST', '/v1/changes', { kind: long }],
    ['POST', '/v1/changes', { kind: 'drop', keyspace: long }],
    ['POST', '/v1/drain', { [long]: 1 }],
    ['POST', '/v1/repair', { keyspace: `"${long} ${long.slice(0, 9)}` }],
    ['POST', '/v1/kv/shop', { [long]: 1 }],
    ['POST', '/v1/kv/shop', { get: [long] }],
  ] as const
  for (const [method, path, body] of requests) {
    const { text } = await send(method, path, JSON.stringify(body))
    expect([path, text.length]).toEqual([path, expect.any(Number)])
    expect(text.length).toBeLessThan(1000)
  }
  const { error } = createErrorBody(
    'x',
    `The name ${JSON.stringify(long)} is taken.`,
    'Take another.',
  )
  expect(error.message).toMatch(/^The name "a+ … a+" is taken\.$/)
})

describe('keyspace validation', () => {
  const routes = ['endpoints?key=a&', 'status?', 'ring?']
  test.each(routes)('/v1/%s rejects a keyspace that is not in the ring record', async (route) => {
    currentRecord = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
    const response = await send('GET', `/v1/${route}keyspace=shap`)
    expect(response).toMatchObject({
      status: 400,
      text: expect.stringContaining('Did you mean shop?'),
    })
    const validQueries = [`keyspace=shop`, `keyspace=shap&replication=2`]
    for (const each of validQueries)
      expect((await send('GET', `/v1/${route}${each}`)).status).toBe(200)
    currentRecord = bootstrapRing('n1', 'n2', 'n3')
    expect((await send('GET', `/v1/${route}keyspace=shap`)).status).toBe(200)
  })

  test.each(['create', 'alter'])('%s rejects transient replicas', async (kind) => {
    currentRecord = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
    for (const replication of [{ dc1: '3/1' }, { replication_factor: '3/1' }]) {
      const change = JSON.stringify({ kind, keyspace: 'shop', replication })
      const response = await send('POST', '/v1/changes', change)
      expect(response).toMatchObject({ status: 400, text: expect.stringContaining('3/1') })
    }
    expect(actions).toEqual([])
    const change = JSON.stringify({ kind, keyspace: 'shop', replication: { dc1: '3' } })
    expect((await send('POST', '/v1/changes', change)).status).toBe(202)
  })
})

describe('Host and Origin checks', () => {
  const openPolicy = { boundToLoopback: false, names: ['db1', 'murmur.example'], anyName: true }
  const isAllowed = (host: string, origin?: string, policy = openPolicy): boolean =>
    checkHostAndOrigin({ host, origin }, policy) === undefined

  test('reject a page that uses DNS rebinding', () => {
    expect(isAllowed('evil.example:7980', 'http://evil.example:7980')).toBe(false)
    expect(isAllowed('127.0.0.1.evil.example', 'http://127.0.0.1.evil.example')).toBe(false)
    expect(isAllowed('db1.evil.example', 'http://db1.evil.example')).toBe(false)
  })

  test('allow same-origin requests by IP address, localhost, host name or --api-hosts', () => {
    for (const host of ['10.0.0.5:7980', '[fd00::5]:7980', 'localhost', 'db1', 'murmur.example'])
      expect([host, isAllowed(host, `http://${host}`)]).toEqual([host, true])
    expect(isAllowed('10.0.0.5:7980', 'http://evil.example')).toBe(false)
    expect(isAllowed('10.0.0.5:7980', 'null')).toBe(false)
  })

  test('allow an --api-hosts name with a trailing dot', () => {
    const policy = { ...openPolicy, names: ['murmur.example.'] }
    expect(isAllowed('murmur.example.', 'http://murmur.example.', policy)).toBe(true)
  })

  test('reject a read by an unknown host name even without an Origin header', () => {
    const strictPolicy = { ...openPolicy, anyName: false }
    expect(isAllowed('evil.example:7980', undefined, strictPolicy)).toBe(false)
    for (const host of ['10.0.0.5:7980', '[fd00::5]', 'localhost', 'db1', 'murmur.example'])
      expect([host, isAllowed(host, undefined, strictPolicy)]).toEqual([host, true])
  })

  test('allow any host name without Origin on an API with tokens, unless it is bound to loopback', () => {
    expect(isAllowed('any.example:7980')).toBe(true)
    const policy = { boundToLoopback: true, names: ['murmur.example'], anyName: true }
    expect(isAllowed('any.example:7980', undefined, policy)).toBe(false)
    expect(isAllowed('127.evil.example', undefined, policy)).toBe(false)
    expect(isAllowed('murmur.example', undefined, policy)).toBe(true)
  })

  test('apply to an agent that listens on all addresses', async () => {
    await api.close()
    const journal = new Journal({ name: 'n1', hostId: 'a' }, () => 0, 4)
    const sources = Promise.resolve({
      stop: recordAction,
      log: LOG,
      journal,
      locks: {},
    } as unknown as FakeSources).then(withFeatures)
    api = await openApi({ host: '0.0.0.0', port: 0 }, sources, { names: ['ok.example'] })
    const postFromHost = async (host: string): Promise<number> =>
      (await send('POST', '/v1/leave?dry=1', '', { host, origin: `http://${host}` })).status
    // A 400 for the unknown parameter shows that the request passed the Host check.
    expect(await postFromHost('evil.example')).toBe(403)
    expect([await postFromHost('ok.example'), await postFromHost(hostname())]).toEqual([400, 400])
  })
})

test.each([
  ['PUT', '/v1/kv/shop/a'],
  ['POST', '/v1/kv/shop'],
  ['POST', '/v1/changes'],
])('%s %s logs no error if the client disconnects during the body', async (method, path) => {
  const [host, port] = api.address.split(':')
  const received = waitForRequest(path)
  const clientRequest = request({ host, port, path, method, headers: { 'content-length': 100 } })
  clientRequest.on('error', () => undefined).write('{"kind":')
  const response = await received
  // The handler listens for data once it reads the body.
  await until(() => response.req.listenerCount('data') > 0)
  clientRequest.destroy()
  await once(response, 'close')
  // Waits for the handler to finish.
  await api.drain()
  expect(logged).toEqual([])
  expect(actions).toEqual([])
})

test.each([
  ['POST', '/v1/kv/shop', '{"put":[["a","caf\xe9"]]}'],
  ['POST', '/v1/changes', '{"kind":"configure","name":"app.place","value":"caf\xe9"}'],
  ['PUT', '/v1/settings/logLevel', 'caf\xe9'],
])('%s %s rejects a body that is not UTF-8', async (method, path, text) => {
  currentRecord = withKeyspace(bootstrapRing('n1', 'n2', 'n3'))
  const response = await send(method, path, Buffer.from(text, 'latin1'))
  expect(response).toMatchObject({ status: 400, text: expect.stringContaining('UTF-8') })
  expect([actions, values]).toEqual([[], []])
})
