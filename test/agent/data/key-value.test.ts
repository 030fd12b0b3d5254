/** Tests the key-value API with three services over a fake RPC layer and in-memory stores. */
import { beforeEach, describe, expect, jest, test } from '@jest/globals'
import { json } from 'node:stream/consumers'
import { setImmediate as turn } from 'node:timers/promises'
import * as v from 'valibot'
import { HttpAnswer } from '../../../src/agent/api/answer.js'
import {
  getReplicas,
  getRow,
  putRow,
  READ_AHEAD,
  readRowQuery,
  serveBatch,
  withoutRows,
  type RowQuery,
} from '../../../src/agent/api/kv.js'
import { after as timer, machineClock } from '../../../src/agent/system/clock.js'
import { Room } from '../../../src/base/room.js'
import { rowAnswers } from '../../../src/client/row-answers.js'
import { encodeUtf8 } from '../../../src/base/utf8.js'
import { KeyValue } from '../../../src/rows/requests/key-value.js'
import { deferred, type Deferred } from '../../../src/agent/system/deferred.js'
import { MemoryStorage } from '../../../src/rows/memory-storage.js'
import { VersionedStore } from '../../../src/rows/store/versioned-store.js'
import { ALL_ROWS, ROW_VALUE_BYTES, rowEntry } from '../../../src/rows/row.js'
import { StorageError } from '../../../src/rows/storage.js'
import { NodeSight } from '../../../src/rows/node-sight.js'
import { RpcError, type Rpc } from '../../../src/base/rpc.js'
import { labelOf } from '../../../src/cluster/record/record.js'
import { firstRecord } from '../../../src/cluster/plan/first.js'
import { network } from '../../../src/ring/replication.js'
import { after, finished, founders, idOf, newcomer, withKeyspace } from '../../cluster/fixture.js'
import { the } from './rig.js'

const NAMES = ['n1', 'n2', 'n3'] as const
const first = withKeyspace(founders(...NAMES))

interface Told {
  readonly stamp: string
  readonly seen: string
}

/**
 * Nodes that are down and known to be down. The next set holds nodes that are unreachable but still
 * considered up.
 */
const dead = new Set<string>()
const silent = new Set<string>()
/** Nodes that accept requests and never respond, with the number of bytes sent to each. */
const stuck = new Map<string, number>()
/**
 * Replicas reported to have missed a write. The next set holds those reported to have stored one.
 */
const behind = new Set<string>()
const took = new Set<string>()
/** The method of every RPC between the nodes. */
const questions: string[] = []
const services = new Map<string, KeyValue>()
const stores = new Map<string, MemoryStorage>()

function rpcTo(): Rpc {
  return {
    serve: () => undefined,
    ask: async (to, method, body) => {
      questions.push(method)
      const service = services.get(to)
      if (service === undefined || dead.has(to) || silent.has(to))
        throw new RpcError('unreachable', `${to} is not there`)
      const taken = stuck.get(to)
      if (taken !== undefined) {
        stuck.set(to, taken + body.length)
        return new Promise(() => undefined)
      }
      return service.answer(method, body)
    },
    open: () => {
      throw new Error('nothing is streamed')
    },
    close: () => Promise.resolve(),
  }
}

/** Creates the service of a node whose ring history is `records`. */
function serviceOf(name: string, records = [first], meeting = 0): KeyValue {
  const node = {
    records,
    trusted: true,
    time: () => Date.now(),
    isPresent: (hostId: string) => !NAMES.some((each) => idOf(each) === hostId && dead.has(each)),
    addressOf: (hostId: string) => NAMES.find((each) => idOf(each) === hostId),
  }
  const storage = new MemoryStorage()
  stores.set(name, storage)
  const sight = new NodeSight(node, idOf(name), 'dc1')
  const parts = { storage, versions: new VersionedStore(storage), rpc: rpcTo(), sight }
  const misses = {
    missedWhileDown: (hostId: string, keyspace: string) => void behind.add(`${hostId} ${keyspace}`),
    missedWhileUp: (hostId: string, keyspace: string) => void behind.add(`${hostId} ${keyspace}`),
    took: (hostId: string) => void took.add(hostId),
  }
  return new KeyValue({ ...parts, time: machineClock, misses, command: () => undefined, meeting })
}

beforeEach(() => {
  dead.clear()
  silent.clear()
  stuck.clear()
  behind.clear()
  took.clear()
  questions.length = 0
  for (const name of NAMES) services.set(name, serviceOf(name))
})

function kv(name: string): KeyValue {
  return the(services.get(name))
}

function asked(query: Record<string, string> = {}, keyspace = 'shop'): RowQuery {
  const read = readRowQuery(keyspace, { timeout: '30000', ...query })
  if (read instanceof HttpAnswer) throw new Error(String(read.status))
  return read
}

/** Returns the response body, parsed as JSON if it is streamed. */
async function told(answer: Promise<HttpAnswer>): Promise<unknown> {
  const { body } = await answer
  const isWhole = body === null || typeof body !== 'object' || !(Symbol.asyncIterator in body)
  return isWhole ? body : json(body as AsyncIterable<Uint8Array>)
}

const apple = new TextEncoder().encode('0.80')
const rooms = {
  work: new Room(1024 * 1024 * 16, timer),
  untaken: new Room(1024 * 1024 * 16, timer),
}

describe('reading and writing rows', () => {
  test('a write on one node is readable on another, and a later delete hides it', async () => {
    const wrote = await putRow(kv('n1'), asked(), 'apple', apple)
    expect(wrote).toMatchObject({ status: 200, body: { key: 'apple', level: 'QUORUM' } })
    const read = await getRow(kv('n2'), asked({ level: 'all' }), 'apple')
    expect(read.body).toMatchObject({ found: true, value: '0.80', encoding: 'utf8' })
    expect((await putRow(kv('n3'), asked(), 'apple', null)).status).toBe(200)
    const gone = await getRow(kv('n1'), asked(), 'apple')
    expect(gone.body).toMatchObject({ found: false, value: null })
  })

  test('getReplicas shows the version on each replica without repairing it', async () => {
    await putRow(kv('n1'), asked(), 'apple', apple)
    silent.add('n3')
    const { stamp } = (await putRow(kv('n1'), asked(), 'apple', encodeUtf8('0.90'))).body as Told
    silent.clear()
    dead.add('n2')
    const look = async (): Promise<readonly unknown[]> => {
      const { body } = await getReplicas(kv('n1'), asked(), 'apple')
      return [...v.parse(rowAnswers.replicas, body).replicas].sort((a, b) =>
        a.name < b.name ? -1 : 1,
      )
    }
    const seen = await look()
    expect(seen).toMatchObject([
      { name: 'n1', newest: true, value: '0.90', stamp, why: null },
      { name: 'n2', newest: false, found: false, stamp: null, why: 'no response' },
      { name: 'n3', newest: false, value: '0.80', why: null },
    ])
    expect(await look()).toEqual(seen)
  })

  test('a write is timestamped after the client\'s "seen" value, unless that is implausibly far ahead', async () => {
    const ahead = `${Date.now() + 60_000}.7`
    const wrote = await putRow(kv('n1'), asked({ seen: ahead }), 'apple', apple)
    expect(wrote.body).toMatchObject({ seen: `${ahead.split('.')[0] ?? ''}.8` })
    const broken = await putRow(kv('n1'), asked({ seen: '9999999999999.0' }), 'apple', apple)
    expect(broken).toMatchObject({ status: 409, body: { error: { code: 'kv.clock' } } })
  })

  test('a write retried with its original timestamp does not undo later writes', async () => {
    const { seen } = (await told(serveBatch(kv('n1'), asked(), '{"get":["pear"]}', rooms))) as Told
    // Assume that the client gets no response, or only an error with the timestamp.
    const { stamp: first } = (await putRow(kv('n1'), asked(), 'apple', apple)).body as Told
    expect((await putRow(kv('n2'), asked(), 'apple', encodeUtf8('0.95'))).status).toBe(200)
    for (const stamp of [first, seen]) {
      expect((await putRow(kv('n3'), asked({ stamp }), 'apple', apple)).status).toBe(200)
      expect((await getRow(kv('n1'), asked(), 'apple')).body).toMatchObject({ value: '0.95' })
    }
  })

  test.each([
    ['everywhere', NAMES],
    ['on a majority', ['n2', 'n3']],
  ])(
    'a row timestamped a year ahead %s is readable, and later writes and deletes win',
    async (_, on) => {
      const stamp = { millis: Date.now() + 365 * 86_400_000, counter: 65_535, hostId: idOf('n9') }
      const keyspace = labelOf(the(first.record.keyspaces[0]))
      const row = rowEntry({ keyspace, key: encodeUtf8('apple'), value: encodeUtf8('old'), stamp })
      for (const name of on) await the(stores.get(name)).write([row])
      const old = (await getRow(kv('n1'), asked(), 'apple')).body as Told & { value: string }
      expect(old.value).toBe('old')
      const wrote = await putRow(kv('n1'), asked({ seen: old.seen }), 'apple', apple)
      expect(wrote.status).toBe(200)
      const read = await getRow(kv('n2'), asked(), 'apple')
      expect(read.body).toMatchObject({ value: '0.80', stamp: (wrote.body as Told).stamp })
      const { seen } = wrote.body as Told
      expect((await putRow(kv('n3'), asked({ seen }), 'apple', null)).status).toBe(200)
      expect((await getRow(kv('n2'), asked(), 'apple')).body).toMatchObject({ found: false })
      const again = await putRow(kv('n1'), asked({ seen }), 'pear', apple)
      expect(Number.parseInt((again.body as Told).stamp)).toBeLessThan(Date.now() + 60_000)
    },
  )

  test('a write wins over an earlier one whose clock was minutes ahead, also after a restart', async () => {
    const level3 = withKeyspace(
      firstRecord(
        NAMES.map((name) => newcomer(name, 8, 3)),
        0,
      ),
    )
    for (const name of NAMES) services.set(name, serviceOf(name, [level3]))
    const seen = `${Date.now() + 600_000}.0`
    expect((await putRow(kv('n1'), asked({ seen }), 'apple', encodeUtf8('old'))).status).toBe(200)
    // The restarted n3 has forgotten the timestamps that it saw.
    services.set('n3', serviceOf('n3', [level3]))
    expect((await putRow(kv('n3'), asked(), 'apple', apple)).status).toBe(200)
    const read = await getRow(kv('n2'), asked(), 'apple')
    expect(read.body).toMatchObject({ value: '0.80' })
  })

  test('a value that is not UTF-8 is returned in base64', async () => {
    await putRow(kv('n1'), asked(), 'bytes', Uint8Array.of(255, 0))
    const read = await getRow(kv('n1'), asked(), 'bytes')
    expect(read.body).toMatchObject({ value: '/wA=', encoding: 'base64' })
  })

  test('a batch returns a separate result for each row', async () => {
    const put = JSON.stringify({ put: [['a', '1'], ['b', '2'], ['x'.repeat(40_000), '3']] }) // prettier-ignore
    const wrote = await told(serveBatch(kv('n1'), asked(), put, rooms))
    expect(wrote).toMatchObject({
      results: [{ key: 'a' }, { key: 'b' }, { error: { code: 'kv.too-long' } }],
    })
    const get = JSON.stringify({ get: ['b', 'nothing'] })
    const read = await told(serveBatch(kv('n2'), asked(), get, rooms))
    expect(read).toMatchObject({ results: [{ value: '2' }, { found: false }] })
    const gone = JSON.stringify({ delete: ['b', 'x'.repeat(40_000)] })
    expect(await told(serveBatch(kv('n1'), asked(), gone, rooms))).toMatchObject({
      results: [{ key: 'b', missed: [] }, { error: { code: 'kv.too-long' } }],
    })
    expect((await getRow(kv('n3'), asked(), 'b')).body).toMatchObject({ found: false })
    // JSON turns an unset value into null, so null must not delete a row.
    for (const text of ['{}', '{"put":[["a",null]]}'])
      expect((await serveBatch(kv('n1'), asked(), text, rooms)).status).toBe(400)
    expect((await getRow(kv('n3'), asked(), 'a')).body).toMatchObject({ value: '1' })
  })
})

describe('batch writes', () => {
  const third = withKeyspace(
    firstRecord(
      NAMES.map((name) => newcomer(name, 8, 3)),
      0,
    ),
  )
  const pairs = Array.from({ length: 100 }, (_, i) => [`key ${i}`, `${i}`] as const)
  const written = pairs.map(([key]) => ({ key, missed: [] as string[] }))
  const write = (): Promise<unknown> =>
    told(serveBatch(kv('n1'), asked(), JSON.stringify({ put: pairs }), rooms))
  const rowsOf = async (name: string): Promise<number> => {
    let count = 0
    for await (const batch of the(stores.get(name)).scan(ALL_ROWS)) count += batch.length
    return count
  }
  /**
   * Overwrites one row while the batch still waits for `reply`, then checks that node `last` reads
   * the new value.
   */
  const changeMeanwhile = async (
    writing: Promise<unknown>,
    reply: Deferred<undefined>,
    last: string,
  ): Promise<void> => {
    const read = await getRow(kv('n2'), asked(), 'key 7')
    expect(read.body).toMatchObject({ value: '7' })
    const { seen } = read.body as Told
    expect((await putRow(kv('n2'), asked({ seen }), 'key 7', apple)).status).toBe(200)
    reply.resolve(undefined)
    expect(await writing).toMatchObject({ results: written.map(({ key }) => ({ key })) })
    const then = await getRow(kv(last), asked(), 'key 7')
    expect(then.body).toMatchObject({ value: '0.80' })
  }
  /** Checks that a batch does not undo a write made while the batch waits for a slow n3. */
  const expectNotUndone = async (): Promise<void> => {
    const reply = deferred<undefined>()
    const slow = the(services.get('n3'))
    const answer = slow.answer.bind(slow)
    jest.spyOn(slow, 'answer').mockImplementationOnce(async (method, body) => {
      await reply.promise
      return answer(method, body)
    })
    const writing = write()
    while ((await rowsOf('n1')) < pairs.length) await turn()
    await changeMeanwhile(writing, reply, 'n1')
  }
  beforeEach(() => {
    for (const name of NAMES) services.set(name, serviceOf(name, [third]))
  })

  test('need one RPC per remote replica', async () => {
    expect(await write()).toMatchObject({ results: written })
    expect(questions).toEqual(['kv/batch', 'kv/batch'])
    for (const name of NAMES) expect(await rowsOf(name)).toBe(pairs.length)
    const read = await getRow(kv('n3'), asked(), 'key 7')
    expect(read.body).toMatchObject({ value: '7' })
  })

  test('fall back to single writes below feature level 3 or while a replica is down', async () => {
    dead.add('n3')
    const missed = written.map(({ key }) => ({ key, missed: ['n3'] }))
    expect(await write()).toMatchObject({ results: missed })
    dead.clear()
    for (const name of NAMES) services.set(name, serviceOf(name, [first]))
    expect(await write()).toMatchObject({ results: written })
    expect(new Set(questions)).toEqual(new Set(['kv/ask']))
  })

  test('are retried row by row if a replica does not respond', async () => {
    silent.add('n3')
    expect(await write()).toMatchObject({ results: written.map(({ key }) => ({ key })) })
    expect(await rowsOf('n2')).toBe(pairs.length)
    expect([...behind]).toEqual([expect.stringContaining(idOf('n3'))])
  })

  test('do not undo a later write when a replica fails', async () => {
    const reply = deferred<undefined>()
    const slow = the(services.get('n3'))
    jest.spyOn(slow, 'answer').mockImplementationOnce(async () => {
      await reply.promise
      throw new RpcError('broken', 'n3 is gone')
    })
    const writing = write()
    while ((await rowsOf('n1')) + (await rowsOf('n2')) < 2 * pairs.length) await turn()
    await changeMeanwhile(writing, reply, 'n3')
  })

  test('do not undo a later write when the ring changes during the write', async () => {
    const wish = { kind: 'replace', hostId: idOf('n3'), by: newcomer('n4', 8, 3) } as const
    const records = [third]
    for (const name of NAMES) services.set(name, serviceOf(name, records))
    const store = the(stores.get('n1'))
    const keep = store.write.bind(store)
    jest.spyOn(store, 'write').mockImplementationOnce(async (changes) => {
      await keep(changes)
      records.push(after(third, [{ ...wish, loseData: false }]))
    })
    await expectNotUndone()
  })

  test('do not undo a later write when a disk stores the rows but reports failure', async () => {
    for (const name of NAMES) {
      const store = the(stores.get(name))
      const keep = store.write.bind(store)
      jest.spyOn(store, 'write').mockImplementationOnce(async (changes) => {
        await keep(changes)
        throw new StorageError('failed', 'The disk did not sync.', 'Look at it.')
      })
    }
    await expectNotUndone()
  })

  test('reject a fenced row and write the others', async () => {
    await putRow(kv('n2'), asked({ fence: 'till:7' }), 'key 7', apple)
    const results: object[] = [...written]
    results[7] = { error: { code: 'kv.guarded' } }
    expect(await write()).toMatchObject({ results })
    const read = await getRow(kv('n3'), asked(), 'key 7')
    expect(read.body).toMatchObject({ value: '0.80' })
  })

  test('count a replica as missed if its range changes during the write', async () => {
    const wish = { kind: 'replace', hostId: idOf('n3'), by: newcomer('n4', 8, 3) } as const
    const records = [third]
    services.set('n2', serviceOf('n2', records))
    const store = the(stores.get('n2'))
    const keep = store.write.bind(store)
    jest.spyOn(store, 'write').mockImplementation(async (changes) => {
      await keep(changes)
      if (records.length === 1) records.push(after(third, [{ ...wish, loseData: false }]))
    })
    const missed = written.map(({ key }) => ({ key, missed: ['n2'] }))
    expect(await write()).toMatchObject({ results: missed })
  })
})

describe('fenced rows', () => {
  const shown = (fence: string): RowQuery => asked({ fence, level: 'ONE' })
  const founding = NAMES.map((name) => newcomer(name, 8, 2))
  const second = withKeyspace(firstRecord(founding, 0))
  beforeEach(() => {
    for (const name of NAMES) services.set(name, serviceOf(name, [second]))
  })

  test('accept the lock holder, and reject other clients with the name of the lock', async () => {
    await putRow(kv('n1'), asked(), 'apple', apple)
    const read = await getRow(kv('n2'), shown('doc:17:7'), 'apple')
    expect(read.body).toMatchObject({ value: '0.80', level: 'QUORUM', fence: 'doc:17:7' })
    const wrote = await putRow(kv('n3'), shown('doc:17:7'), 'apple', encodeUtf8('0.90'))
    expect(wrote).toMatchObject({ status: 200, body: { missed: [] } })
    expect((await getRow(kv('n1'), asked(), 'apple')).body).toMatchObject({ value: '0.90' })
    const refused = { status: 409, body: { error: { code: 'kv.guarded' } } }
    for (const other of [asked(), shown('doc:17:6'), shown('till:9')]) {
      const answer = await putRow(kv('n1'), other, 'apple', apple)
      expect(answer).toMatchObject(refused)
      expect(JSON.stringify(answer.body)).toContain('doc:17')
    }
    expect(await getRow(kv('n2'), shown('doc:17:6'), 'apple')).toMatchObject(refused)
    expect(behind.size).toBe(0)
  })

  test('have their lock name shell-quoted in the error advice', async () => {
    await putRow(kv('n1'), shown('my till:1'), 'apple', apple)
    expect((await putRow(kv('n1'), asked(), 'apple', apple)).body).toMatchObject({
      error: { next: expect.stringContaining("--fencing-token 'my till:TOKEN'") },
    })
  })

  test('are unfenced once the holder deletes them', async () => {
    await putRow(kv('n1'), shown('till:1'), 'apple', apple)
    expect(await putRow(kv('n2'), shown('till:1'), 'apple', null)).toMatchObject({ status: 200 })
    expect(await putRow(kv('n3'), asked(), 'apple', apple)).toMatchObject({ status: 200 })
    const read = await getRow(kv('n1'), asked(), 'apple')
    expect(read.body).toMatchObject({ value: '0.80' })
    expect(read.body).not.toHaveProperty('fence')
  })

  test('are reported as not found if never written', async () => {
    const read = await getRow(kv('n1'), shown('till:1'), 'none')
    expect(read.body).toMatchObject({ found: false, value: null })
  })

  test('require feature level 2 and a well-formed fencing token', async () => {
    const old = withKeyspace(founders('n1'), 1)
    services.set('n1', serviceOf('n1', [old]))
    const answer = await putRow(kv('n1'), shown('till:1'), 'apple', apple)
    expect(answer).toMatchObject({ status: 409, body: { error: { code: 'kv.level' } } })
    expect(await getRow(kv('n1'), asked(), 'apple')).toMatchObject({ body: { found: false } })
    for (const fence of [
      'till',
      'till:',
      ':7',
      'till:0',
      'till:1.5',
      `${'x'.repeat(256)}:1`,
      'a\n:1',
    ])
      expect(readRowQuery('shop', { fence })).toMatchObject({ status: 400 })
  })
})

test('a batch gives kv.busy when the memory budget is exhausted', async () => {
  const none = { work: new Room(0, timer), untaken: new Room(1024 * 1024 * 16, timer) }
  const get = JSON.stringify({ get: ['a', 'b'] })
  const read = await told(serveBatch(kv('n1'), asked(), get, none))
  expect(read).toMatchObject({
    results: [{ error: { code: 'kv.busy' } }, { error: { code: 'kv.busy' } }],
  })
  const put = JSON.stringify({ put: [['a', '1']] })
  expect((await serveBatch(kv('n1'), asked(), put, none)).status).toBe(503)
})

test('a slow batch sends data often enough to avoid client timeouts', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
  try {
    jest
      .spyOn(kv('n1'), 'get')
      .mockImplementation(
        () => new Promise((resolve) => setTimeout(() => resolve({ kind: 'busy' }), 30_000)),
      )
    const { body } = await serveBatch(kv('n1'), asked(), '{"get":["a","b"]}', rooms)
    const heard = { text: '', at: Date.now(), longest: 0, isOver: false }
    void (async () => {
      for await (const piece of body as AsyncIterable<Uint8Array>) {
        heard.text += Buffer.from(piece).toString()
        heard.longest = Math.max(heard.longest, Date.now() - heard.at)
        heard.at = Date.now()
      }
      heard.isOver = true
    })()
    while (!heard.isOver) await jest.advanceTimersByTimeAsync(1000).then(() => turn())
    expect(heard.longest).toBeLessThan(10_000)
    expect(JSON.parse(heard.text)).toMatchObject({ results: [{}, {}] })
  } finally {
    jest.useRealTimers()
  }
})

test("a batch read of large rows follows the client's pace, with bounded read-ahead", async () => {
  await putRow(kv('n1'), asked(), 'large', new Uint8Array(ROW_VALUE_BYTES).fill(120))
  const read = jest.spyOn(kv('n1'), 'get')
  const get = JSON.stringify({ get: Array.from({ length: 500 }, () => 'large') })
  const { body } = await serveBatch(kv('n1'), asked(), get, rooms)
  const reader = (body as AsyncGenerator)[Symbol.asyncIterator]()
  expect(await reader.next()).toMatchObject({ done: false })
  expect(read.mock.calls.length).toBeLessThanOrEqual(2 * READ_AHEAD)
  await reader.return(undefined)
  expect(read.mock.calls.length).toBeLessThanOrEqual(2 * READ_AHEAD)
})

test('a keyspace that is dropped and recreated is empty', async () => {
  const records = [first]
  for (const name of NAMES) services.set(name, serviceOf(name, records))
  await putRow(kv('n1'), asked(), 'apple', apple)
  const dropped = after(first, [{ kind: 'drop', name: 'shop' }])
  records.push(dropped)
  expect(await getRow(kv('n1'), asked(), 'apple')).toMatchObject({ status: 404 })
  records.push(withKeyspace(dropped))
  const read = await getRow(kv('n1'), asked({ level: 'ALL' }), 'apple')
  expect(read.body).toMatchObject({ found: false, value: null })
})

describe('failed requests', () => {
  test('with one replica down, QUORUM succeeds and ALL fails immediately', async () => {
    dead.add('n3')
    expect((await putRow(kv('n1'), asked(), 'apple', apple)).body).toMatchObject({ missed: ['n3'] })
    const all = await putRow(kv('n1'), asked({ level: 'ALL' }), 'apple', apple)
    expect(all).toMatchObject({ status: 503, body: { error: { code: 'kv.unavailable' } } })
    expect(JSON.stringify(all.body)).toContain('3 replicas are required, but these are down: n3')
  })

  test('an EACH_QUORUM error names only datacenters that lack replicas', async () => {
    const ring = after(founders('n1', 'n3@dc2/rack1'), [
      { kind: 'create', name: 'both', replication: network({ dc1: 1, dc2: 1 }) },
    ])
    dead.add('n3')
    const each = { ...asked({ level: 'EACH_QUORUM' }), keyspace: 'both' }
    const { body } = await getRow(serviceOf('n1', [ring]), each, 'a')
    const message =
      '"a" at EACH_QUORUM: unavailable: 1 replicas are required, but these are down: n3.'
    expect(body).toMatchObject({ error: { message } })
  })

  test.each([
    ['one', 'TWO', '2 replicas are required, but the row has only 1'],
    ['eu', 'QUORUM', 'the row has no replicas'],
    ['eu', 'LOCAL_QUORUM', 'the row has no replicas in this datacenter'],
  ])(
    'keyspace %s with too few replicas for %s advises keyspace alter',
    async (keyspace, level, why) => {
      const ring = after(founders('n1', 'n4@dc2/rack1'), [
        { kind: 'create', name: 'eu', replication: network({ dc2: 1 }) },
      ])
      const left = finished(after(ring, [{ kind: 'leave', hostId: idOf('n4'), force: true }]))
      const both = after(left, [{ kind: 'create', name: 'one', replication: network({ dc1: 1 }) }])
      const { body } = await getRow(serviceOf('n1', [both]), { ...asked({ level }), keyspace }, 'a')
      expect(body).toMatchObject({
        error: { code: 'kv.unavailable', message: `"a" at ${level}: unavailable: ${why}.` },
      })
      expect(JSON.stringify(body)).toContain(`murmur keyspace alter ${keyspace} `)
    },
  )

  test('reading an oversized key gives kv.too-long, not a replica error', async () => {
    const read = await getRow(kv('n1'), asked(), 'k'.repeat(70_000))
    expect(read).toMatchObject({ status: 413, body: { error: { code: 'kv.too-long' } } })
  })

  test('a node that has just started waits for replicas that it has not seen yet', async () => {
    const service = serviceOf('n1', [first], 60_000)
    dead.add('n2').add('n3')
    const row = asked({ timeout: '20000' })
    const repeated = asked({ timeout: '20000', stamp: `${Date.now()}.0` })
    const asking = [
      putRow(service, row, 'apple', apple),
      putRow(service, repeated, 'plum', apple),
      getRow(service, row, 'pear'),
    ]
    setTimeout(() => dead.clear(), 20)
    expect((await Promise.all(asking)).map(({ status }) => status)).toEqual([200, 200, 200])
    dead.add('n2').add('n3')
    // The service polls every 50 ms, but only if the deadline leaves time for another poll.
    let now = machineClock.now()
    jest.spyOn(machineClock, 'now').mockImplementation(() => now)
    jest.spyOn(machineClock, 'sleep').mockImplementation((span) => Promise.resolve((now += span)))
    const read = await getRow(service, asked({ timeout: '95' }), 'apple')
    jest.restoreAllMocks()
    expect(read.status).toBe(503)
  })

  test('a node that was paused past the deadline does not send the write', async () => {
    const service = serviceOf('n1', [first], 60_000)
    dead.add('n2').add('n3')
    jest.spyOn(machineClock, 'sleep').mockImplementationOnce(() => {
      dead.clear()
      jest.spyOn(machineClock, 'now').mockReturnValue(machineClock.now() + 40_000)
      return Promise.resolve()
    })
    const wrote = await putRow(service, asked(), 'apple', apple)
    jest.restoreAllMocks()
    expect(wrote).toMatchObject({ status: 504, body: { error: { code: 'kv.timeout' } } })
    expect(questions).toEqual([])
  })

  test('a write names the unreachable replicas that are not yet marked down', async () => {
    silent.add('n2').add('n3')
    const wrote = await putRow(kv('n1'), asked(), 'apple', apple)
    expect(wrote).toMatchObject({ status: 503, body: { error: { code: 'kv.refused' } } })
    expect(JSON.stringify(wrote.body)).toContain('n2: unreachable')
  })

  test.each([
    ['full', 'n2: disk is full'],
    ['failed', 'n2: storage error'],
  ] as const)(
    'a read reports the cause if the storage of a replica is %s',
    async (trouble, says) => {
      for (const name of ['n2', 'n3'])
        the(stores.get(name)).get = () =>
          Promise.reject(new StorageError(trouble, 'It refuses.', 'Look.'))
      const read = await getRow(kv('n1'), asked(), 'apple')
      expect(read.status).toBe(503)
      expect(JSON.stringify(read.body)).toContain(says)
    },
  )

  test('a write times out if the replicas are at a later epoch', async () => {
    const wish = {
      kind: 'replace',
      hostId: idOf('n3'),
      by: newcomer('n4'),
      loseData: false,
    } as const
    const later = after(first, [wish])
    for (const name of ['n2', 'n3']) services.set(name, serviceOf(name, [first, later]))
    const wrote = await putRow(kv('n1'), asked({ timeout: '200' }), 'apple', apple)
    expect(wrote).toMatchObject({ status: 504, body: { error: { code: 'kv.timeout' } } })
  })

  test('an agent without a ring gives ring.none, not kv.no-keyspace', async () => {
    const alone = serviceOf('n1', [])
    const none = { status: 409, body: { error: { code: 'ring.none' } } }
    expect(await getRow(alone, asked(), 'apple')).toMatchObject(none)
    expect(await putRow(alone, asked(), 'apple', apple)).toMatchObject(none)
    expect(await getReplicas(alone, asked(), 'apple')).toMatchObject(none)
    alone.close()
  })

  test('an unknown keyspace, an invalid query and disabled storage give errors', async () => {
    const none = await getRow(kv('n1'), asked({}, 'none'), 'apple')
    expect(none).toMatchObject({ status: 404, body: { error: { code: 'kv.no-keyspace' } } })
    for (const query of [{ level: 'SOME' }, { timeout: '0' }, { seen: 'x' }])
      expect(readRowQuery('shop', query)).toMatchObject({ status: 400 })
    expect(withoutRows().status).toBe(409)
  })
})

test('only replicas that are down, unreachable or rejecting are recorded as missing a write', async () => {
  const [label] = first.record.keyspaces.map(({ name, born }) => `${name}@${born}`)
  expect((await putRow(kv('n1'), asked({ level: 'ALL' }), 'apple', apple)).status).toBe(200)
  expect([behind.size, [...took].sort()]).toEqual([0, NAMES.map(idOf)])
  for (const gone of [dead, silent]) {
    behind.clear()
    gone.add('n3')
    expect((await putRow(kv('n1'), asked(), 'apple', apple)).status).toBe(200)
    await getRow(kv('n1'), asked(), 'apple')
    expect([...behind]).toEqual([`${idOf('n3')} ${the(label)}`])
    gone.clear()
  }
  behind.clear()
  // n3 is at a later epoch and rejects the write. The other two form a quorum.
  const wish = { kind: 'replace', hostId: idOf('n3'), by: newcomer('n4'), loseData: false } as const
  services.set('n3', serviceOf('n3', [first, after(first, [wish])]))
  expect((await putRow(kv('n1'), asked(), 'apple', apple)).status).toBe(200)
  await getRow(kv('n1'), asked(), 'apple')
  expect([...behind]).toEqual([`${idOf('n3')} ${the(label)}`])
  behind.clear()
  for (const each of ['n2', 'n3']) dead.add(each)
  // The write was never sent, so no replica missed it.
  expect((await putRow(kv('n1'), asked(), 'apple', apple)).status).toBe(503)
  expect([...behind]).toEqual([])
})

test('writes wait for the slow local store, which is not recorded as missing them', async () => {
  const store = the(stores.get('n1'))
  const write = store.write.bind(store)
  const disk = deferred<undefined>()
  jest.spyOn(store, 'write').mockImplementation(async (changes) => {
    await disk.promise
    return write(changes)
  })
  let answered = 0
  const wrote = Array.from({ length: 50 }, async (_, i) => {
    const { status } = await putRow(kv('n1'), asked(), `row ${i}`, apple)
    answered++
    return status
  })
  const counts = async (): Promise<number[]> =>
    Promise.all(
      ['n2', 'n3'].map(async (name) => (await the(stores.get(name)).digest(ALL_ROWS)).entries),
    )
  while ((await counts()).some((rows) => rows < 50)) await turn()
  for (let turns = 0; turns < 50; turns++) await turn()
  expect(answered).toBe(0)
  disk.resolve(undefined)
  expect(new Set(await Promise.all(wrote))).toEqual(new Set([200]))
  expect(behind.size).toBe(0)
})

test('the backlog for a hung replica is limited to a few MiB, and the rest is recorded as missed', async () => {
  stuck.set('n3', 0)
  const large = new Uint8Array(ROW_VALUE_BYTES)
  const wrote = Array.from({ length: 30 }, (_, i) => putRow(kv('n1'), asked(), `row ${i}`, large))
  for (const { status } of await Promise.all(wrote)) expect(status).toBe(200)
  expect(stuck.get('n3')).toBeGreaterThan(0)
  expect(stuck.get('n3')).toBeLessThan(5 * 1024 * 1024)
  expect([...behind]).toEqual([expect.stringContaining(idOf('n3'))])
})

test('the last value of a duplicate key wins, also in a batch with a fixed timestamp', async () => {
  const rooms = { work: new Room(1024, timer), untaken: new Room(1024, timer) }
  const batch = JSON.stringify({ put: ['9', '1'].map((value) => ['apple', value]) })
  const { body } = await serveBatch(kv('n1'), asked({ stamp: `${Date.now()}.0` }), batch, rooms)
  expect(body).toMatchObject({ results: [{ key: 'apple' }, { key: 'apple' }] })
  expect((await getRow(kv('n1'), asked(), 'apple')).body).toMatchObject({ value: '1' })
})
