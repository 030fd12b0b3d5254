/** What Patroni asks, as it asks it, and what Consul would answer. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { createFinding } from '../../../src/cluster/reports/finding.js'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openAccess, type Access } from '../../../src/agent/api/access.js'
import { newGrant } from '../../../src/agent/api/grants.js'
import { openConsul, type ConsulListener } from '../../../src/agent/consul/listener.js'
import { machineClock } from '../../../src/agent/system/clock.js'
import { TEXT_BYTES } from '../../../src/cluster/locks/lock.js'
import { noServices } from '../services/no-services.js'
import { FakeText } from './fake-text.js'

const BEGIN = {
  name: 'shop-pg1',
  checks: [],
  lockdelay: '0.001s',
  behavior: 'delete',
  ttl: '15.0s',
}
const LEADER = 'kv/service/shop/leader'

let store: FakeText
/** Two agents over one store. */
let doors: ConsulListener[] = []

function open(access?: Access): Promise<ConsulListener> {
  const log = { say: () => undefined }
  const journal = { speaker: { name: 'h1', hostId: 'h1' } }
  const agent = {
    log,
    journal,
    record: () => undefined,
    succeeded: () => undefined,
    filled: () => undefined,
    services: noServices,
  }
  const sources = { ...agent, locks: store }
  return openConsul({ host: '127.0.0.1', port: 0 }, Promise.resolve(sources), access)
}

beforeEach(async () => {
  store = new FakeText()
  doors = [await open(), await open()]
})

afterEach(async () => {
  await Promise.all(doors.map((door) => door.close()))
  // Agents that follow the text hear that they are closed.
  store.news()
})

interface Said {
  readonly status: number
  readonly index: number
  /** Of JSON its value. */
  readonly body: unknown
}

async function ask(method: string, path: string, body?: string, by = 0): Promise<Said> {
  const init = body === undefined ? { method } : { method, body }
  const response = await fetch(`http://${doors[by]?.address ?? ''}/v1/${path}`, init)
  const text = await response.text()
  const isJson = response.headers.get('content-type') === 'application/json' && text !== ''
  const index = Number(response.headers.get('x-consul-index'))
  return { status: response.status, index, body: isJson ? JSON.parse(text) : text }
}

async function session(): Promise<string> {
  const { body } = await ask('PUT', 'session/create', JSON.stringify(BEGIN))
  return (body as { readonly ID: string }).ID
}

test('the leader of a database is taken by one session, and read with its index', async () => {
  const [first, second] = [await session(), await session()]
  expect(await ask('PUT', `${LEADER}?acquire=${first}`, 'pg1')).toMatchObject({ body: true })
  expect(await ask('PUT', `${LEADER}?acquire=${second}`, 'pg2', 1)).toMatchObject({ body: false })
  await ask('PUT', 'kv/service/shop/config?cas=0', '{"ttl":30}')
  expect(await ask('GET', 'kv/service/shop/?recurse=1&consistent=1', undefined, 1)).toEqual({
    status: 200,
    index: 4,
    body: [
      {
        ...{ LockIndex: 0, Key: 'service/shop/config', Flags: 0 },
        ...{ Value: 'eyJ0dGwiOjMwfQ==', CreateIndex: 4, ModifyIndex: 4 },
      },
      {
        ...{ LockIndex: 1, Key: 'service/shop/leader', Flags: 0, Value: 'cGcx' },
        ...{ CreateIndex: 3, ModifyIndex: 3, Session: first },
      },
    ],
  })
  expect(await ask('PUT', `session/renew/${first}`)).toMatchObject({
    body: [{ ID: first, Name: 'shop-pg1', TTL: '15s' }],
  })
})

test('a database that Patroni asks for in vain is named', async () => {
  store.silent = 'majority'
  await ask('GET', 'kv/service/shop/?recurse=1&consistent=1')
  const outage = createFinding('locks.frozen', {
    voters: 1,
    unavailable: ['a'],
    arePrevious: false,
  })
  expect(doors[0]?.unwritable(outage)).toEqual([])
  const later = jest.spyOn(machineClock, 'now').mockReturnValue(machineClock.now() + 20_000)
  const found = doors.map((door) => door.unwritable(outage))
  later.mockRestore()
  expect(found).toMatchObject([[{ database: 'shop' }], []])
})

test('a change by cas is made by whoever read last, a deletion too', async () => {
  const key = 'kv/service/shop/sync'
  expect((await ask('PUT', `${key}?cas=0`, 'a')).body).toBe(true)
  expect((await ask('PUT', `${key}?cas=0`, 'b', 1)).body).toBe(false)
  const { index } = await ask('GET', key)
  expect((await ask('PUT', `${key}?cas=${index}`, 'c', 1)).body).toBe(true)
  expect((await ask('DELETE', `${key}?cas=${index}`)).body).toBe(false)
  expect((await ask('DELETE', `${key}?cas=${index + 1}`)).body).toBe(true)
  expect(await ask('GET', key)).toMatchObject({ status: 404, body: '' })
  // As when the answer to the first deletion was lost.
  expect((await ask('DELETE', `${key}?cas=${index + 1}`)).body).toBe(true)
  await ask('PUT', key, 'd')
  expect((await ask('DELETE', 'kv/service/shop/?recurse=1')).body).toBe(true)
  expect(await ask('GET', 'kv/service/shop/?recurse=1')).toMatchObject({ status: 404 })
})

test('who waits for an index is answered by the change, made by another agent', async () => {
  await ask('PUT', LEADER, 'pg1')
  const waits = ask('GET', `${LEADER}?index=1&wait=40s`, undefined, 1)
  await ask('DELETE', `${LEADER}?cas=1`)
  expect(await waits).toMatchObject({ status: 404, index: 2 })
  await ask('PUT', LEADER, 'pg2')
  const unchanged = await ask('GET', `${LEADER}?index=3&wait=0.01s`)
  expect(unchanged).toMatchObject({ status: 200, index: 3 })
})

test('who waits is answered at once by an agent that stops', async () => {
  await ask('PUT', LEADER, 'pg1')
  const began = performance.now()
  const waits = ask('GET', `${LEADER}?index=1&wait=4s`, undefined, 1)
  await ask('GET', LEADER, undefined, 1)
  await doors[1]?.close()
  expect(await waits).toMatchObject({ status: 200, index: 1 })
  expect(performance.now() - began).toBeLessThan(2000)
})

test('settings that Patroni had for Consul are taken: a datacenter, and checks of the session', async () => {
  const begin = JSON.stringify({ ...BEGIN, checks: ['serfHealth'] })
  const { body } = await ask('PUT', 'session/create?dc=dc1', begin)
  const { ID } = body as { readonly ID: string }
  expect(await ask('PUT', `session/renew/${ID}?dc=dc1`)).toMatchObject({ status: 200 })
  expect((await ask('PUT', `${LEADER}?acquire=${ID}&dc=dc1`, 'pg1')).body).toBe(true)
  expect(await ask('GET', 'kv/service/shop/?recurse=1&dc=dc1')).toMatchObject({ index: 2 })
  expect((await ask('DELETE', `${LEADER}?cas=2&dc=dc1`)).body).toBe(true)
})

test('a request that comes while the agent stops gets no answer, which could be taken for one', async () => {
  const [host = '', port] = (doors[0]?.address ?? '').split(':')
  const socket = connect({ host, port: Number(port) })
  const request = 'PUT /v1/kv/a HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: 1\r\n\r\nx'
  let said = ''
  socket.setEncoding('utf8').on('data', (text: string) => (said += text))
  socket.write(request)
  await once(socket, 'data')
  expect(said).toMatch(/^HTTP\/1.1 200 .*true$/s)
  const late = connect({ host, port: Number(port) })
  await once(late, 'connect')
  said = ''
  const closed = doors[0]?.close()
  for (const each of [socket, late]) each.on('error', () => undefined).write(request)
  late.setEncoding('utf8').on('data', (text: string) => (said += text))
  await Promise.all([once(socket, 'close'), once(late, 'close'), closed])
  expect(said).toBe('')
})

test('a request that cannot be taken is refused by a status that every library knows', async () => {
  const url = `http://${doors[0]?.address ?? ''}/v1/kv/a`
  const large = await fetch(url, { method: 'PUT', body: 'x'.repeat(1024 * 1024 + 1) })
  expect([large.status, await large.text()]).toEqual([400, expect.stringMatching(/\d+ bytes/)])
  const packed = { 'content-encoding': 'zstd' }
  expect((await fetch(url, { method: 'PUT', body: 'x', headers: packed })).status).toBe(400)
})

test('who has waited in vain is told no older state than there is', async () => {
  await ask('PUT', LEADER, 'pg1')
  await ask('GET', LEADER, undefined, 1)
  // The other agent hears of no change by itself.
  store.isQuiet = true
  store.news()
  await ask('PUT', LEADER, 'pg2')
  const waited = await ask('GET', `${LEADER}?index=2&wait=0.01s`, undefined, 1)
  expect(waited).toMatchObject({ status: 200, index: 2 })
})

test('who need not wait is told no older state than there is, and none by an agent that is cut off', async () => {
  await ask('PUT', 'kv/a', 'x')
  await ask('PUT', LEADER, 'pg1')
  await ask('GET', LEADER, undefined, 1)
  store.isQuiet = true
  store.news()
  await ask('PUT', LEADER, 'pg2')
  const asked = `${LEADER}?index=1&wait=40s`
  expect(await ask('GET', asked, undefined, 1)).toMatchObject({ status: 200, index: 3 })
  store.silent = 'majority'
  expect(await ask('GET', asked, undefined, 1)).toMatchObject({ status: 500 })
})

test('an agent that has read nothing yet does not say that there is nothing', async () => {
  await ask('PUT', LEADER, 'pg1')
  // As with Consul, 0 waits for nothing.
  expect(await ask('GET', `${LEADER}?index=0`, undefined, 1)).toMatchObject({ status: 200 })
  doors.push(await open())
  store.silent = 'majority'
  const waited = await ask('GET', `${LEADER}?index=1&wait=0.01s`, undefined, 2)
  expect(waited).toMatchObject({ status: 500 })
})

test('the same value again is no change, and its flags are 0 unless given', async () => {
  const key = 'kv/service/shop/status'
  await ask('PUT', `${key}?flags=7`, 'a')
  expect((await ask('PUT', `${key}?cas=1&flags=7`, 'a')).body).toBe(true)
  expect(await ask('GET', key)).toMatchObject({ index: 1, body: [{ Flags: 7 }] })
  await ask('PUT', key, 'a')
  expect(await ask('GET', key)).toMatchObject({ index: 2, body: [{ Flags: 0 }] })
})

test('changes made side by side through two agents are each made once', async () => {
  const count = async (by: number): Promise<void> => {
    for (let made = 0; made < 5;) {
      const { status, index, body } = await ask('GET', 'kv/n', undefined, by)
      const [found] = status === 200 ? (body as { readonly Value: string }[]) : []
      const next = Number(Buffer.from(found?.Value ?? '', 'base64').toString()) + 1
      const cas = status === 200 ? index : 0
      if ((await ask('PUT', `kv/n?cas=${cas}`, String(next), by)).body === true) made++
    }
  }
  await Promise.all([count(0), count(0), count(1), count(1)])
  const { body } = await ask('GET', 'kv/n')
  expect(body).toMatchObject([{ Value: Buffer.from('20').toString('base64') }])
})

test('a session that is over, or never was, is named as Consul does', async () => {
  expect(await ask('PUT', 'session/renew/gone')).toMatchObject({ status: 404 })
  const { status, body } = await ask('PUT', `${LEADER}?acquire=gone`, 'pg1')
  expect([status, body]).toEqual([500, 'invalid session "gone"'])
  const short = JSON.stringify({ ...BEGIN, ttl: '5.0s' })
  const refused = await ask('PUT', 'session/create', short)
  expect(refused).toMatchObject({
    status: 500,
    body: expect.stringMatching(/^Invalid Session TTL/),
  })
  expect(await ask('GET', 'agent/self')).toMatchObject({
    body: { Config: { SessionTTLMin: 10_000_000_000 } },
  })
})

test.each([
  ['GET', 'catalog/nodes'],
  ['PUT', 'txn'],
  ['PUT', 'kv/a?release=x'],
  ['GET', 'kv/a?keys'],
  ['DELETE', 'session/create'],
])('all else is refused by its name, and nothing is done: %s %s', async (method, path) => {
  const { status, body } = await ask(method, path, method === 'GET' ? undefined : 'x')
  expect([status, body]).toEqual([501, expect.stringContaining(`/v1/${path.split('?')[0] ?? ''}`)])
  expect(store.text).toBe('')
})

test.each([
  ['behavior', 'keep'],
  ['lockdelay', '15s'],
  ['node', 'pg1'],
])('a session of another kind is refused by what is strange: %s', async (field, value) => {
  const body = JSON.stringify({ ...BEGIN, [field]: value })
  const said = await ask('PUT', 'session/create', body)
  expect(said).toMatchObject({ status: 501, body: expect.stringMatching(new RegExp(field, 'i')) })
})

test('a store that is full takes renewals and a leader, and says so to whoever wants more', async () => {
  const id = await session()
  const most = 'x'.repeat((TEXT_BYTES * 3) / 8)
  expect((await ask('PUT', 'kv/service/shop/history', most)).body).toBe(true)
  const { status, body } = await ask('PUT', 'kv/service/shop/config', most)
  expect([status, body]).toEqual([
    500,
    expect.stringMatching(/256 KiB.*largest key is service\/shop\/history/),
  ])
  expect((await ask('PUT', `session/renew/${id}`)).status).toBe(200)
  expect((await ask('PUT', `${LEADER}?acquire=${id}`, 'pg1')).body).toBe(true)
})

test.each([
  ['majority', 'murmur doctor'],
  ['ring', 'joins a ring'],
] as const)('a store without voters says what to do: %s', async (why, next) => {
  store.silent = why
  const said = await ask('PUT', LEADER, 'pg1')
  expect(said).toMatchObject({ status: 500, body: expect.stringContaining(next) })
})

test('Patroni alone may deregister by GET', async () => {
  const url = `http://${doors[0]?.address}/v1/agent/service/deregister/shop/pg1`
  const statusOf = async (agent: string): Promise<number> =>
    (await fetch(url, { headers: { 'user-agent': agent } })).status
  expect([await statusOf('Patroni/3.0.2'), await statusOf('Mozilla/5.0')]).toEqual([200, 501])
})

test('a token of the tokens file is asked for, with the role rows', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-consul-'))
  const [rows, read] = [newGrant('patroni', 'rows'), newGrant('someone', 'read')]
  const operate = newGrant('web', 'operate')
  await writeFile(join(folder, 'tokens'), `${rows.line}\n${read.line}\n${operate.line}\n`)
  const access = await openAccess(join(folder, 'tokens'), () => undefined)
  const door = await open(access)
  doors.push(door)
  const statusWith = async (
    headers: Readonly<Record<string, string>>,
    path = 'kv/none',
  ): Promise<number> => (await fetch(`http://${door.address}/v1/${path}`, { headers })).status
  expect(await statusWith({})).toBe(403)
  expect(await statusWith({ 'x-consul-token': read.token })).toBe(403)
  expect(await statusWith({ 'x-consul-token': rows.token })).toBe(404)
  // Whoever reads the catalogue asks first which datacenter it is.
  expect(await statusWith({}, 'agent/self')).toBe(403)
  expect(await statusWith({ 'x-consul-token': read.token }, 'agent/self')).toBe(200)
  expect(await statusWith({ 'x-consul-token': rows.token }, 'agent/self')).toBe(200)
  const told = (path: string): Promise<number[]> =>
    Promise.all(
      [read, rows, operate].map(async ({ token }) => {
        const asked = { method: 'PUT', headers: { 'x-consul-token': token }, body: '{}' }
        return (await fetch(`http://${door.address}/v1/agent/${path}`, asked)).status
      }),
    )
  // Patroni goes on with its own role alone.
  expect(await told('service/deregister/web')).toEqual([403, 200, 200])
  expect(await told('check/pass/service:web')).toEqual([403, 403, 404])
  access.close()
  await rm(folder, { recursive: true })
})
