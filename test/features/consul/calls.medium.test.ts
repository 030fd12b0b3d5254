/** Tests the Consul-compatible KV and session API with the requests that Patroni sends. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { createFinding } from '../../../src/reports/finding.ts'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { AccessControl } from '../../../src/agent/api/api-security.ts'
import { openAccessControl } from '../../../src/features/security/api/access.ts'
import { createGrant } from '../../../src/features/security/api/grants.ts'
import { openConsul, type ConsulListener } from '../../../src/features/consul/agent/listener.ts'
import { machineClock } from '../../../src/agent/system/clock.ts'
import { MAX_REGISTER_VALUE_BYTES } from '../../../src/locks/lock.ts'
import { noServices } from '../services/no-services.ts'
import { FakeValueRegister } from './fake-value-register.ts'
import { createTestScope } from '../../agent/test-scope.ts'
import type { Host } from '../../../src/agent/feature.ts'
import type { Scope } from '../../../src/agent/system/scope.ts'
import { awaitWithTimeout } from '../../harness/until.ts'
import { waitForRequest } from '../../agent/api/received-request.ts'

const SESSION_REQUEST = {
  name: 'shop-pg1',
  checks: [],
  lockdelay: '0.001s',
  behavior: 'delete',
  ttl: '15.0s',
}
const LEADER_PATH = 'kv/service/shop/leader'

let store: FakeValueRegister
/** Two agents that share one store. */
let listeners: ConsulListener[] = []

/** The scope of each of `listeners`. */
let scopes: Scope[] = []

function openListener(access?: AccessControl): Promise<ConsulListener> {
  const log = { say: () => undefined }
  const journal = { localNode: { name: 'h1', hostId: 'h1' } }
  const host = {
    log,
    sources: { journal, record: () => undefined, auditOperatorAction: () => undefined },
    findings: { report: () => undefined, clear: () => undefined },
    emit: () => undefined,
  } as unknown as Host
  const sources = { host, locks: store, services: noServices }
  const scope = createTestScope().child()
  scopes.push(scope)
  return openConsul(scope, { host: '127.0.0.1', port: 0 }, Promise.resolve(sources), { access })
}

beforeEach(async () => {
  store = new FakeValueRegister()
  scopes = []
  listeners = [await openListener(), await openListener()]
})

afterEach(async () => {
  await Promise.all(scopes.map((scope) => scope.close()))
  // Wakes the agents that watch the store, so that they notice the close.
  store.notifyWatchers()
})

interface ConsulResponse {
  readonly status: number
  readonly index: number
  /** Parsed if the response is JSON. */
  readonly body: unknown
}

async function sendRequest(
  method: string,
  path: string,
  body?: string,
  agentIndex = 0,
): Promise<ConsulResponse> {
  const init = body === undefined ? { method } : { method, body }
  const response = await fetch(`http://${listeners[agentIndex]?.address ?? ''}/v1/${path}`, init)
  const text = await response.text()
  const isJson = response.headers.get('content-type') === 'application/json' && text !== ''
  const index = Number(response.headers.get('x-consul-index'))
  return { status: response.status, index, body: isJson ? JSON.parse(text) : text }
}

async function createSession(): Promise<string> {
  const { body } = await sendRequest('PUT', 'session/create', JSON.stringify(SESSION_REQUEST))
  return (body as { readonly ID: string }).ID
}

test('only one session acquires the leader key, and reads return the Consul indexes', async () => {
  const first = await createSession()
  const second = await createSession()
  expect(await sendRequest('PUT', `${LEADER_PATH}?acquire=${first}`, 'pg1')).toMatchObject({
    body: true,
  })
  expect(await sendRequest('PUT', `${LEADER_PATH}?acquire=${second}`, 'pg2', 1)).toMatchObject({
    body: false,
  })
  await sendRequest('PUT', 'kv/service/shop/config?cas=0', '{"ttl":30}')
  expect(await sendRequest('GET', 'kv/service/shop/?recurse=1&consistent=1', undefined, 1)).toEqual(
    {
      status: 200,
      index: 4,
      body: [
        {
          LockIndex: 0,
          Key: 'service/shop/config',
          Flags: 0,
          Value: 'eyJ0dGwiOjMwfQ==',
          CreateIndex: 4,
          ModifyIndex: 4,
        },
        {
          LockIndex: 1,
          Key: 'service/shop/leader',
          Flags: 0,
          Value: 'cGcx',
          CreateIndex: 3,
          ModifyIndex: 3,
          Session: first,
        },
      ],
    },
  )
  expect(await sendRequest('PUT', `session/renew/${first}`)).toMatchObject({
    body: [{ ID: first, Name: 'shop-pg1', TTL: '15s' }],
  })
})

test('a database whose requests keep failing is reported as unwritable', async () => {
  store.failure = 'majority'
  await sendRequest('GET', 'kv/service/shop/?recurse=1&consistent=1')
  const outage = createFinding('locks.frozen', {
    voters: 1,
    unavailable: ['a'],
    arePrevious: false,
  })
  expect(listeners[0]?.findUnwritableDatabases(outage)).toEqual([])
  const later = jest.spyOn(machineClock, 'now').mockReturnValue(machineClock.now() + 20_000)
  const found = listeners.map((listener) => listener.findUnwritableDatabases(outage))
  later.mockRestore()
  expect(found).toMatchObject([[{ database: 'shop' }], []])
})

test('PUT and DELETE with cas succeed only with the current index', async () => {
  const key = 'kv/service/shop/sync'
  expect((await sendRequest('PUT', `${key}?cas=0`, 'a')).body).toBe(true)
  expect((await sendRequest('PUT', `${key}?cas=0`, 'b', 1)).body).toBe(false)
  const { index } = await sendRequest('GET', key)
  expect((await sendRequest('PUT', `${key}?cas=${index}`, 'c', 1)).body).toBe(true)
  expect((await sendRequest('DELETE', `${key}?cas=${index}`)).body).toBe(false)
  expect((await sendRequest('DELETE', `${key}?cas=${index + 1}`)).body).toBe(true)
  expect(await sendRequest('GET', key)).toMatchObject({ status: 404, body: '' })
  // A retry after a lost response also succeeds.
  expect((await sendRequest('DELETE', `${key}?cas=${index + 1}`)).body).toBe(true)
  await sendRequest('PUT', key, 'd')
  expect((await sendRequest('DELETE', 'kv/service/shop/?recurse=1')).body).toBe(true)
  expect(await sendRequest('GET', 'kv/service/shop/?recurse=1')).toMatchObject({ status: 404 })
})

test('a blocking query returns on a change made through another agent', async () => {
  await sendRequest('PUT', LEADER_PATH, 'pg1')
  const blockingQuery = sendRequest('GET', `${LEADER_PATH}?index=1&wait=40s`, undefined, 1)
  await sendRequest('DELETE', `${LEADER_PATH}?cas=1`)
  expect(await blockingQuery).toMatchObject({ status: 404, index: 2 })
  await sendRequest('PUT', LEADER_PATH, 'pg2')
  const unchanged = await sendRequest('GET', `${LEADER_PATH}?index=3&wait=0.01s`)
  expect(unchanged).toMatchObject({ status: 200, index: 3 })
})

test('a blocking query returns at once when the agent stops', async () => {
  await sendRequest('PUT', LEADER_PATH, 'pg1')
  // The query would wait for longer than the test does.
  const path = `${LEADER_PATH}?index=1&wait=10m`
  const received = waitForRequest(`/v1/${path}`)
  const blockingQuery = sendRequest('GET', path, undefined, 1)
  await received
  await sendRequest('GET', LEADER_PATH, undefined, 1)
  await scopes[1]?.close()
  expect(await awaitWithTimeout(blockingQuery, 'the response')).toMatchObject({
    status: 200,
    index: 1,
  })
})

test("the dc parameter and session checks from Patroni's Consul settings are accepted", async () => {
  const sessionRequest = JSON.stringify({ ...SESSION_REQUEST, checks: ['serfHealth'] })
  const { body } = await sendRequest('PUT', 'session/create?dc=dc1', sessionRequest)
  const { ID } = body as { readonly ID: string }
  expect(await sendRequest('PUT', `session/renew/${ID}?dc=dc1`)).toMatchObject({ status: 200 })
  expect((await sendRequest('PUT', `${LEADER_PATH}?acquire=${ID}&dc=dc1`, 'pg1')).body).toBe(true)
  expect(await sendRequest('GET', 'kv/service/shop/?recurse=1&dc=dc1')).toMatchObject({ index: 2 })
  expect((await sendRequest('DELETE', `${LEADER_PATH}?cas=2&dc=dc1`)).body).toBe(true)
})

test('a request during shutdown is dropped without a response', async () => {
  const [host = '', port] = (listeners[0]?.address ?? '').split(':')
  const socket = connect({ host, port: Number(port) })
  const request = 'PUT /v1/kv/a HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: 1\r\n\r\nx'
  let received = ''
  socket.setEncoding('utf8').on('data', (text: string) => (received += text))
  socket.write(request)
  await once(socket, 'data')
  expect(received).toMatch(/^HTTP\/1.1 200 .*true$/s)
  const late = connect({ host, port: Number(port) })
  await once(late, 'connect')
  received = ''
  const closed = scopes[0]?.close()
  for (const each of [socket, late]) each.on('error', () => undefined).write(request)
  late.setEncoding('utf8').on('data', (text: string) => (received += text))
  await Promise.all([once(socket, 'close'), once(late, 'close'), closed])
  expect(received).toBe('')
})

test('an oversized body or unsupported encoding gives 400, which all Consul clients handle', async () => {
  const url = `http://${listeners[0]?.address ?? ''}/v1/kv/a`
  const large = await fetch(url, { method: 'PUT', body: 'x'.repeat(1024 * 1024 + 1) })
  expect([large.status, await large.text()]).toEqual([400, expect.stringMatching(/\d+ bytes/)])
  const compressed = { 'content-encoding': 'zstd' }
  expect((await fetch(url, { method: 'PUT', body: 'x', headers: compressed })).status).toBe(400)
})

test('a blocking query that times out does not return stale state', async () => {
  await sendRequest('PUT', LEADER_PATH, 'pg1')
  await sendRequest('GET', LEADER_PATH, undefined, 1)
  // The other agent gets no change notifications.
  store.suppressesNotifications = true
  store.notifyWatchers()
  await sendRequest('PUT', LEADER_PATH, 'pg2')
  const waited = await sendRequest('GET', `${LEADER_PATH}?index=2&wait=0.01s`, undefined, 1)
  expect(waited).toMatchObject({ status: 200, index: 2 })
})

test('a blocking query with an old index returns current state, or 500 without a quorum', async () => {
  await sendRequest('PUT', 'kv/a', 'x')
  await sendRequest('PUT', LEADER_PATH, 'pg1')
  await sendRequest('GET', LEADER_PATH, undefined, 1)
  store.suppressesNotifications = true
  store.notifyWatchers()
  await sendRequest('PUT', LEADER_PATH, 'pg2')
  const path = `${LEADER_PATH}?index=1&wait=40s`
  expect(await sendRequest('GET', path, undefined, 1)).toMatchObject({ status: 200, index: 3 })
  store.failure = 'majority'
  expect(await sendRequest('GET', path, undefined, 1)).toMatchObject({ status: 500 })
})

test('an agent that has not read the store yet does not report a key as missing', async () => {
  await sendRequest('PUT', LEADER_PATH, 'pg1')
  // As in Consul, index 0 does not block.
  expect(await sendRequest('GET', `${LEADER_PATH}?index=0`, undefined, 1)).toMatchObject({
    status: 200,
  })
  listeners.push(await openListener())
  store.failure = 'majority'
  const waited = await sendRequest('GET', `${LEADER_PATH}?index=1&wait=0.01s`, undefined, 2)
  expect(waited).toMatchObject({ status: 500 })
})

test('writing the same value keeps the index, and flags default to 0', async () => {
  const key = 'kv/service/shop/status'
  await sendRequest('PUT', `${key}?flags=7`, 'a')
  expect((await sendRequest('PUT', `${key}?cas=1&flags=7`, 'a')).body).toBe(true)
  expect(await sendRequest('GET', key)).toMatchObject({ index: 1, body: [{ Flags: 7 }] })
  await sendRequest('PUT', key, 'a')
  expect(await sendRequest('GET', key)).toMatchObject({ index: 2, body: [{ Flags: 0 }] })
})

test('concurrent cas increments through two agents are each applied once', async () => {
  const incrementFiveTimes = async (agentIndex: number): Promise<void> => {
    for (let increments = 0; increments < 5;) {
      const { status, index, body } = await sendRequest('GET', 'kv/n', undefined, agentIndex)
      const [found] = status === 200 ? (body as { readonly Value: string }[]) : []
      const next = Number(Buffer.from(found?.Value ?? '', 'base64').toString()) + 1
      const cas = status === 200 ? index : 0
      if ((await sendRequest('PUT', `kv/n?cas=${cas}`, String(next), agentIndex)).body === true)
        increments++
    }
  }
  await Promise.all([
    incrementFiveTimes(0),
    incrementFiveTimes(0),
    incrementFiveTimes(1),
    incrementFiveTimes(1),
  ])
  const { body } = await sendRequest('GET', 'kv/n')
  expect(body).toMatchObject([{ Value: Buffer.from('20').toString('base64') }])
})

test('unknown sessions and invalid TTLs give the same errors as Consul', async () => {
  expect(await sendRequest('PUT', 'session/renew/gone')).toMatchObject({ status: 404 })
  const { status, body } = await sendRequest('PUT', `${LEADER_PATH}?acquire=gone`, 'pg1')
  expect([status, body]).toEqual([500, 'invalid session "gone"'])
  const short = JSON.stringify({ ...SESSION_REQUEST, ttl: '5.0s' })
  const refused = await sendRequest('PUT', 'session/create', short)
  expect(refused).toMatchObject({
    status: 500,
    body: expect.stringMatching(/^Invalid Session TTL/),
  })
  expect(await sendRequest('GET', 'agent/self')).toMatchObject({
    body: { Config: { SessionTTLMin: 10_000_000_000 } },
  })
})

test.each([
  ['GET', 'coordinate/nodes'],
  ['PUT', 'txn'],
  ['PUT', 'kv/a?release=x'],
  ['GET', 'kv/a?keys'],
  ['DELETE', 'session/create'],
])('the unsupported %s %s gives 501 and has no effect', async (method, path) => {
  const { status, body } = await sendRequest(method, path, method === 'GET' ? undefined : 'x')
  expect([status, body]).toEqual([501, expect.stringContaining(`/v1/${path.split('?')[0] ?? ''}`)])
  expect(store.text).toBe('')
})

test.each([
  ['behavior', 'keep'],
  ['lockdelay', '15s'],
  ['node', 'pg1'],
])('a session with an unsupported %s gives 501', async (field, value) => {
  const body = JSON.stringify({ ...SESSION_REQUEST, [field]: value })
  const received = await sendRequest('PUT', 'session/create', body)
  expect(received).toMatchObject({
    status: 501,
    body: expect.stringMatching(new RegExp(field, 'i')),
  })
})

test('a full store rejects new data but accepts renewals and leader acquisition', async () => {
  const id = await createSession()
  const largeValue = 'x'.repeat((MAX_REGISTER_VALUE_BYTES * 3) / 8)
  expect((await sendRequest('PUT', 'kv/service/shop/history', largeValue)).body).toBe(true)
  const { status, body } = await sendRequest('PUT', 'kv/service/shop/config', largeValue)
  expect([status, body]).toEqual([
    500,
    expect.stringMatching(/256 KiB.*largest key is service\/shop\/history/),
  ])
  expect((await sendRequest('PUT', `session/renew/${id}`)).status).toBe(200)
  expect((await sendRequest('PUT', `${LEADER_PATH}?acquire=${id}`, 'pg1')).body).toBe(true)
})

test.each([
  ['majority', 'murmur doctor'],
  ['ring', 'joins a ring'],
] as const)('a store without a %s gives 500 with advice', async (why, next) => {
  store.failure = why
  const received = await sendRequest('PUT', LEADER_PATH, 'pg1')
  expect(received).toMatchObject({ status: 500, body: expect.stringContaining(next) })
})

test('only Patroni may deregister a service with GET', async () => {
  const url = `http://${listeners[0]?.address}/v1/agent/service/deregister/shop/pg1`
  const statusOf = async (agent: string): Promise<number> =>
    (await fetch(url, { headers: { 'user-agent': agent } })).status
  expect([await statusOf('Patroni/3.0.2'), await statusOf('Mozilla/5.0')]).toEqual([200, 501])
})

test('with a tokens file, each route requires a token with the right role', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-consul-'))
  const rows = createGrant('patroni', 'rows')
  const read = createGrant('someone', 'read')
  const operate = createGrant('web', 'operate')
  await writeFile(join(folder, 'tokens'), `${rows.line}\n${read.line}\n${operate.line}\n`)
  const scope = createTestScope()
  const access = await openAccessControl(scope, join(folder, 'tokens'), () => undefined)
  const listener = await openListener(access)
  listeners.push(listener)
  const statusWith = async (
    headers: Readonly<Record<string, string>>,
    path = 'kv/none',
  ): Promise<number> => (await fetch(`http://${listener.address}/v1/${path}`, { headers })).status
  expect(await statusWith({})).toBe(403)
  expect(await statusWith({ 'x-consul-token': read.token })).toBe(403)
  expect(await statusWith({ 'x-consul-token': rows.token })).toBe(404)
  // Catalogue clients first request the datacenter here, so the read role is enough.
  expect(await statusWith({}, 'agent/self')).toBe(403)
  expect(await statusWith({ 'x-consul-token': read.token }, 'agent/self')).toBe(200)
  expect(await statusWith({ 'x-consul-token': rows.token }, 'agent/self')).toBe(200)
  const putWithEachRole = (path: string, userAgent = 'curl'): Promise<number[]> =>
    Promise.all(
      [read, rows, operate].map(async ({ token }) => {
        const init = {
          method: 'PUT',
          headers: { 'x-consul-token': token, 'user-agent': userAgent },
          body: '{}',
        }
        return (await fetch(`http://${listener.address}/v1/agent/${path}`, init)).status
      }),
    )
  // Patroni needs only the rows role to deregister.
  expect(await putWithEachRole('service/deregister/web', 'Patroni/4')).toEqual([403, 200, 200])
  expect(await putWithEachRole('service/deregister/web')).toEqual([403, 403, 200])
  expect(await putWithEachRole('check/pass/service:web')).toEqual([403, 403, 404])
  await scope.close()
  await rm(folder, { recursive: true })
})
