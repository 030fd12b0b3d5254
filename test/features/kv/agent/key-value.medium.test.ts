/** Tests the key-value API with three services over a fake RPC layer and in-memory stores. */
import { beforeEach, describe, expect, jest, test } from '@jest/globals'
import { json } from 'node:stream/consumers'
import { setImmediate as yieldToEventLoop } from 'node:timers/promises'
import * as v from 'valibot'
import { HttpResponse } from '../../../../src/agent/api/http-response.ts'
import { READ_AHEAD_ROWS } from '../../../../src/features/kv/agent/batch-reads.ts'
import { RowSlicer } from '../../../../src/features/kv/agent/row-slicer.ts'
import { serveBatch } from '../../../../src/features/kv/agent/row-batches.ts'
import { rejectKvDisabled } from '../../../../src/features/kv/agent/row-errors.ts'
import { parseRowQuery, type RowQuery } from '../../../../src/features/kv/agent/row-query.ts'
import { getReplicas, getRow, putRow } from '../../../../src/features/kv/agent/single-rows.ts'
import { startTimer as timer, machineClock } from '../../../../src/agent/system/clock.ts'
import { ByteSemaphore } from '../../../../src/base/collections/byte-semaphore.ts'
import { rowSchemas } from '../../../../src/client/api/row-schemas.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { KeyValue } from '../../../../src/features/kv/core/requests/key-value.ts'
import { deferred, type Deferred } from '../../../../src/agent/system/deferred.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import {
  ALL_ROWS,
  MAX_ROW_VALUE_BYTES,
  encodeRowEntry,
} from '../../../../src/features/kv/core/row.ts'
import { StorageError } from '../../../../src/base/storage.ts'
import { MAX_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.ts'
import { RpcError, type Rpc } from '../../../../src/base/rpc.ts'
import { getKeyspaceLabel } from '../../../../src/cluster/record/record.ts'
import { createFirstRecord } from '../../../../src/cluster/plan/first-record.ts'
import { MAX_FEATURE_LEVEL } from '../../../../src/cluster/record/features.ts'
import { encodeRecord } from '../../../../src/cluster/record/record-codec.ts'
import { networkTopologyStrategy } from '../../../../src/ring/replication.ts'
import {
  applyChanges,
  bootstrapRing,
  hostIdFor,
  createJoiningNode,
  withKeyspace,
} from '../../../cluster/fixture.ts'
import { until } from '../../../harness/until.ts'
import { mustExist } from './must-exist.ts'

const NAMES = ['n1', 'n2', 'n3'] as const
const initialRecord = withKeyspace(bootstrapRing(...NAMES))

interface WriteResponse {
  readonly stamp: string
  readonly seen: string
}

/** Nodes that are down and known to be down. */
const down = new Set<string>()
/** Nodes that are unreachable but still considered up. */
const unreachable = new Set<string>()
/** Nodes that accept requests and never respond, with the number of bytes sent to each. */
const hung = new Map<string, number>()
/** Replicas reported to have missed a write. */
const reportedMisses = new Set<string>()
/** Replicas reported to have stored a write. */
const reportedAcks = new Set<string>()
/** The method of every RPC between the nodes. */
const rpcMethods: string[] = []
const services = new Map<string, KeyValue>()
const stores = new Map<string, MemoryStorage>()
const versionedStores = new Map<string, VersionedStore>()

function createFakeRpc(): Rpc {
  return {
    serve: () => undefined,
    ask: async (to, method, body) => {
      rpcMethods.push(method)
      const service = services.get(to)
      if (service === undefined || down.has(to) || unreachable.has(to))
        throw new RpcError('unreachable', `${to} is unreachable`)
      const bytesReceived = hung.get(to)
      if (bytesReceived !== undefined) {
        hung.set(to, bytesReceived + body.length)
        return new Promise(() => undefined)
      }
      return service.answer(method, body)
    },
    open: () => {
      throw new Error('unexpected stream')
    },
    close: () => Promise.resolve(),
  }
}

/** Creates the service of a node whose ring history is `records`. */
function createService(name: string, records = [initialRecord], startupGraceMs = 0): KeyValue {
  const node = {
    records,
    trusted: true,
    time: () => Date.now(),
    isPresent: (hostId: string) =>
      !NAMES.some((each) => hostIdFor(each) === hostId && down.has(each)),
    addressOf: (hostId: string) => NAMES.find((each) => hostIdFor(each) === hostId),
  }
  const storage = new MemoryStorage()
  stores.set(name, storage)
  const cluster = new ClusterView(node, hostIdFor(name), 'dc1')
  const deps = { storage, store: new VersionedStore(storage), rpc: createFakeRpc(), cluster }
  versionedStores.set(name, deps.store)
  const missedLog = {
    recordMissWhileDown: (hostId: string, keyspace: string) =>
      void reportedMisses.add(`${hostId} ${keyspace}`),
    recordMissWhileUp: (hostId: string, keyspace: string) =>
      void reportedMisses.add(`${hostId} ${keyspace}`),
    onWriteAccepted: (hostId: string) => void reportedAcks.add(hostId),
  }
  return new KeyValue({
    ...deps,
    time: machineClock,
    missedLog,
    sendCommand: () => undefined,
    startupGraceMs,
  })
}

beforeEach(() => {
  down.clear()
  unreachable.clear()
  hung.clear()
  reportedMisses.clear()
  reportedAcks.clear()
  rpcMethods.length = 0
  for (const name of NAMES) services.set(name, createService(name))
})

function getService(name: string): KeyValue {
  return mustExist(services.get(name))
}

function createQuery(query: Record<string, string> = {}, keyspace = 'shop'): RowQuery {
  const read = parseRowQuery(keyspace, { timeout: '30000', ...query })
  if (read instanceof HttpResponse) throw new Error(String(read.status))
  return read
}

/** Returns the response body, parsed as JSON if it is streamed. */
async function readBody(response: Promise<HttpResponse>): Promise<unknown> {
  const { body } = await response
  const isBuffered = body === null || typeof body !== 'object' || !(Symbol.asyncIterator in body)
  return isBuffered ? body : json(body as AsyncIterable<Uint8Array>)
}

const APPLE_VALUE = new TextEncoder().encode('0.80')
const limits = {
  inProgress: new ByteSemaphore(1024 * 1024 * 16, timer),
  unconsumed: new ByteSemaphore(1024 * 1024 * 16, timer),
  slicer: new RowSlicer(timer),
}

describe('reading and writing rows', () => {
  test('a write on one node is readable on another, and a later delete hides it', async () => {
    const writeResult = await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)
    expect(writeResult).toMatchObject({ status: 200, body: { key: 'apple', level: 'QUORUM' } })
    const read = await getRow(getService('n2'), createQuery({ level: 'all' }), 'apple')
    expect(read.body).toMatchObject({ found: true, value: '0.80', encoding: 'utf8' })
    expect((await putRow(getService('n3'), createQuery(), 'apple', null)).status).toBe(200)
    const gone = await getRow(getService('n1'), createQuery(), 'apple')
    expect(gone.body).toMatchObject({ found: false, value: null })
  })

  test('getReplicas shows the version on each replica without repairing it', async () => {
    await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)
    unreachable.add('n3')
    const { stamp } = (await putRow(getService('n1'), createQuery(), 'apple', encodeUtf8('0.90')))
      .body as WriteResponse
    unreachable.clear()
    down.add('n2')
    const fetchReplicas = async (): Promise<readonly unknown[]> => {
      const { body } = await getReplicas(getService('n1'), createQuery(), 'apple')
      return [...v.parse(rowSchemas.replicas, body).replicas].sort((a, b) =>
        a.name < b.name ? -1 : 1,
      )
    }
    const seen = await fetchReplicas()
    expect(seen).toMatchObject([
      { name: 'n1', newest: true, value: '0.90', stamp, why: null },
      { name: 'n2', newest: false, found: false, stamp: null, why: 'no response' },
      { name: 'n3', newest: false, value: '0.80', why: null },
    ])
    expect(await fetchReplicas()).toEqual(seen)
  })

  test('a write is timestamped after the client\'s "seen" value, unless that is implausibly far ahead', async () => {
    const ahead = `${Date.now() + 60_000}.7`
    const writeResult = await putRow(
      getService('n1'),
      createQuery({ seen: ahead }),
      'apple',
      APPLE_VALUE,
    )
    expect(writeResult.body).toMatchObject({ seen: `${ahead.split('.')[0] ?? ''}.8` })
    const broken = await putRow(
      getService('n1'),
      createQuery({ seen: '9999999999999.0' }),
      'apple',
      APPLE_VALUE,
    )
    expect(broken).toMatchObject({ status: 409, body: { error: { code: 'kv.clock' } } })
  })

  test('a write retried with its original timestamp does not undo later writes', async () => {
    const { seen } = (await readBody(
      serveBatch(getService('n1'), createQuery(), '{"get":["pear"]}', limits),
    )) as WriteResponse
    // Assume that the client gets no response, or only an error with the timestamp.
    const { stamp: first } = (await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE))
      .body as WriteResponse
    expect(
      (await putRow(getService('n2'), createQuery(), 'apple', encodeUtf8('0.95'))).status,
    ).toBe(200)
    for (const stamp of [first, seen]) {
      expect(
        (await putRow(getService('n3'), createQuery({ stamp }), 'apple', APPLE_VALUE)).status,
      ).toBe(200)
      expect((await getRow(getService('n1'), createQuery(), 'apple')).body).toMatchObject({
        value: '0.95',
      })
    }
  })

  test.each([
    { name: 'everywhere', holders: NAMES },
    { name: 'on a majority', holders: ['n2', 'n3'] },
  ])(
    'a row timestamped a year ahead $name is readable, and later writes and deletes win',
    async ({ holders }) => {
      const stamp = {
        millis: Date.now() + 365 * 86_400_000,
        counter: 65_535,
        hostId: hostIdFor('n9'),
      }
      const keyspace = getKeyspaceLabel(mustExist(initialRecord.record.keyspaces[0]))
      const row = encodeRowEntry({
        keyspace,
        key: encodeUtf8('apple'),
        value: encodeUtf8('old'),
        stamp,
      })
      for (const name of holders) await mustExist(stores.get(name)).write([row])
      const old = (await getRow(getService('n1'), createQuery(), 'apple')).body as WriteResponse & {
        value: string
      }
      expect(old.value).toBe('old')
      const writeResult = await putRow(
        getService('n1'),
        createQuery({ seen: old.seen }),
        'apple',
        APPLE_VALUE,
      )
      expect(writeResult.status).toBe(200)
      const read = await getRow(getService('n2'), createQuery(), 'apple')
      expect(read.body).toMatchObject({
        value: '0.80',
        stamp: (writeResult.body as WriteResponse).stamp,
      })
      const { seen } = writeResult.body as WriteResponse
      expect((await putRow(getService('n3'), createQuery({ seen }), 'apple', null)).status).toBe(
        200,
      )
      expect((await getRow(getService('n2'), createQuery(), 'apple')).body).toMatchObject({
        found: false,
      })
      const again = await putRow(getService('n1'), createQuery({ seen }), 'pear', APPLE_VALUE)
      expect(Number.parseInt((again.body as WriteResponse).stamp)).toBeLessThan(Date.now() + 60_000)
    },
  )

  test('a write wins over an earlier one whose clock was minutes ahead, also after a restart', async () => {
    const level3 = withKeyspace(
      createFirstRecord(
        NAMES.map((name) => createJoiningNode(name, 8)),
        0,
      ),
    )
    for (const name of NAMES) services.set(name, createService(name, [level3]))
    const seen = `${Date.now() + 600_000}.0`
    expect(
      (await putRow(getService('n1'), createQuery({ seen }), 'apple', encodeUtf8('old'))).status,
    ).toBe(200)
    // The restarted n3 has forgotten the timestamps that it saw.
    services.set('n3', createService('n3', [level3]))
    expect((await putRow(getService('n3'), createQuery(), 'apple', APPLE_VALUE)).status).toBe(200)
    const read = await getRow(getService('n2'), createQuery(), 'apple')
    expect(read.body).toMatchObject({ value: '0.80' })
  })

  test('a value that is not UTF-8 is returned in base64', async () => {
    await putRow(getService('n1'), createQuery(), 'bytes', Uint8Array.of(255, 0))
    const read = await getRow(getService('n1'), createQuery(), 'bytes')
    expect(read.body).toMatchObject({ value: '/wA=', encoding: 'base64' })
  })

  test('a batch returns a separate result for each row', async () => {
    const put = JSON.stringify({ put: [['a', '1'], ['b', '2'], ['x'.repeat(40_000), '3']] }) // oxfmt-ignore
    const writeResult = await readBody(serveBatch(getService('n1'), createQuery(), put, limits))
    expect(writeResult).toMatchObject({
      results: [{ key: 'a' }, { key: 'b' }, { error: { code: 'kv.too-long' } }],
    })
    const get = JSON.stringify({ get: ['b', 'nothing'] })
    const read = await readBody(serveBatch(getService('n2'), createQuery(), get, limits))
    expect(read).toMatchObject({ results: [{ value: '2' }, { found: false }] })
    const gone = JSON.stringify({ delete: ['b', 'x'.repeat(40_000)] })
    expect(await readBody(serveBatch(getService('n1'), createQuery(), gone, limits))).toMatchObject(
      {
        results: [{ key: 'b', missed: [] }, { error: { code: 'kv.too-long' } }],
      },
    )
    expect((await getRow(getService('n3'), createQuery(), 'b')).body).toMatchObject({
      found: false,
    })
    // JSON turns an unset value into null, so null must not delete a row.
    for (const text of ['{}', '{"put":[["a",null]]}'])
      expect((await serveBatch(getService('n1'), createQuery(), text, limits)).status).toBe(400)
    expect((await getRow(getService('n3'), createQuery(), 'a')).body).toMatchObject({ value: '1' })
  })
})

/** Rows are written singly until the new stores have scanned for their latest timestamp. */
async function waitForTimestampBounds(): Promise<void> {
  for (const store of versionedStores.values())
    while ((await store.getLatestTimestamp()).millis === MAX_HLC_TIME.millis)
      await yieldToEventLoop()
}

describe('batch writes', () => {
  const founders = NAMES.map((name) => createJoiningNode(name, 8, MAX_FEATURE_LEVEL))
  const ring = withKeyspace(createFirstRecord(founders, 0))
  const pairs = Array.from({ length: 100 }, (_, i) => [`key ${i}`, `${i}`] as const)
  const written = pairs.map(([key]) => ({ key, missed: [] as string[] }))
  const write = (): Promise<unknown> =>
    readBody(serveBatch(getService('n1'), createQuery(), JSON.stringify({ put: pairs }), limits))
  const countRows = async (name: string): Promise<number> => {
    let count = 0
    for await (const batch of mustExist(stores.get(name)).scan(ALL_ROWS)) count += batch.length
    return count
  }
  /**
   * Overwrites one row while the batch still waits for `reply`, then checks that node `last` reads
   * the new value.
   */
  const overwriteDuringBatch = async (
    batch: Promise<unknown>,
    reply: Deferred<undefined>,
    last: string,
  ): Promise<void> => {
    const read = await getRow(getService('n2'), createQuery(), 'key 7')
    expect(read.body).toMatchObject({ value: '7' })
    const { seen } = read.body as WriteResponse
    expect(
      (await putRow(getService('n2'), createQuery({ seen }), 'key 7', APPLE_VALUE)).status,
    ).toBe(200)
    reply.resolve(undefined)
    expect(await batch).toMatchObject({ results: written.map(({ key }) => ({ key })) })
    const reread = await getRow(getService(last), createQuery(), 'key 7')
    expect(reread.body).toMatchObject({ value: '0.80' })
  }
  /** Holds back the replies of n2 and n3 to batches until `reply` resolves. */
  const delayBatchReplies = (
    reply: Deferred<undefined>,
    onReply?: (name: string) => void,
  ): void => {
    for (const name of ['n2', 'n3']) {
      const service = getService(name)
      const originalAnswer = service.answer.bind(service)
      jest.spyOn(service, 'answer').mockImplementation(async (method, body) => {
        if (method !== 'kv/batch') return originalAnswer(method, body)
        const response = await originalAnswer(method, body).finally(() => reply.promise)
        onReply?.(name)
        return response
      })
    }
  }
  /** Checks that a batch does not undo a write made while the batch waits for its quorum. */
  const expectNotUndone = async (): Promise<void> => {
    const reply = deferred<undefined>()
    delayBatchReplies(reply)
    const batch = write()
    while ((await countRows('n1')) < pairs.length) await yieldToEventLoop()
    await overwriteDuringBatch(batch, reply, 'n1')
  }
  beforeEach(async () => {
    for (const name of NAMES) services.set(name, createService(name, [ring]))
    await waitForTimestampBounds()
  })

  test('need one timestamp query, and one RPC per remote replica', async () => {
    expect(await write()).toMatchObject({ results: written })
    expect(rpcMethods).toEqual(['kv/ask', 'kv/batch', 'kv/batch'])
    for (const name of NAMES) expect(await countRows(name)).toBe(pairs.length)
    const read = await getRow(getService('n3'), createQuery(), 'key 7')
    expect(read.body).toMatchObject({ value: '7' })
  })

  test('report a replica that is down as missed', async () => {
    down.add('n3')
    const missed = written.map(({ key }) => ({ key, missed: ['n3'] }))
    expect(await write()).toMatchObject({ results: missed })
  })

  test('succeed if a replica is unreachable, and record it as missing the rows', async () => {
    unreachable.add('n3')
    expect(await write()).toMatchObject({ results: written.map(({ key }) => ({ key })) })
    expect(await countRows('n2')).toBe(pairs.length)
    expect([...reportedMisses]).toEqual([expect.stringContaining(hostIdFor('n3'))])
  })

  test('do not undo a later write when a replica fails', async () => {
    const reply = deferred<undefined>()
    delayBatchReplies(reply, (name) => {
      if (name === 'n3') throw new RpcError('broken', 'n3 is gone')
    })
    const batch = write()
    while ((await countRows('n1')) + (await countRows('n2')) < 2 * pairs.length)
      await yieldToEventLoop()
    await overwriteDuringBatch(batch, reply, 'n3')
  })

  test('do not undo a later write when the ring changes during the write', async () => {
    const change = {
      kind: 'replace',
      hostId: hostIdFor('n3'),
      by: createJoiningNode('n4', 8, MAX_FEATURE_LEVEL),
    } as const
    const records = [ring]
    for (const name of NAMES) services.set(name, createService(name, records))
    await waitForTimestampBounds()
    const store = mustExist(stores.get('n1'))
    const originalWrite = store.write.bind(store)
    jest.spyOn(store, 'write').mockImplementationOnce(async (changes) => {
      await originalWrite(changes)
      records.push(applyChanges(ring, [{ ...change, loseData: false }]))
    })
    await expectNotUndone()
  })

  test('do not undo a later write when a disk stores the rows but reports failure', async () => {
    for (const name of NAMES) {
      const store = mustExist(stores.get(name))
      const originalWrite = store.write.bind(store)
      jest.spyOn(store, 'write').mockImplementationOnce(async (changes) => {
        await originalWrite(changes)
        throw new StorageError('failed', 'The disk did not sync.', 'Check the disk.')
      })
    }
    await expectNotUndone()
  })

  test('reject a fenced row and write the others', async () => {
    await putRow(getService('n2'), createQuery({ fence: 'till:7' }), 'key 7', APPLE_VALUE)
    const results: object[] = [...written]
    results[7] = { error: { code: 'kv.guarded' } }
    expect(await write()).toMatchObject({ results })
    const read = await getRow(getService('n3'), createQuery(), 'key 7')
    expect(read.body).toMatchObject({ value: '0.80' })
  })

  test('count a replica as missed if its range changes during the write', async () => {
    const change = {
      kind: 'replace',
      hostId: hostIdFor('n3'),
      by: createJoiningNode('n4', 8, MAX_FEATURE_LEVEL),
    } as const
    const records = [ring]
    services.set('n2', createService('n2', records))
    await waitForTimestampBounds()
    const store = mustExist(stores.get('n2'))
    const originalWrite = store.write.bind(store)
    jest.spyOn(store, 'write').mockImplementation(async (changes) => {
      await originalWrite(changes)
      if (records.length === 1) records.push(applyChanges(ring, [{ ...change, loseData: false }]))
    })
    expect(await write()).toMatchObject({ results: written.map(({ key }) => ({ key })) })
    await until(() => reportedMisses.size > 0)
    expect([...reportedMisses]).toEqual([expect.stringContaining(hostIdFor('n2'))])
  })
})

describe('fenced rows', () => {
  const fencedQuery = (fence: string): RowQuery => createQuery({ fence, level: 'ONE' })
  const initialNodes = NAMES.map((name) => createJoiningNode(name, 8))
  const level2Record = withKeyspace(createFirstRecord(initialNodes, 0))
  beforeEach(() => {
    for (const name of NAMES) services.set(name, createService(name, [level2Record]))
  })

  test('accept the lock holder, and reject other clients with the name of the lock', async () => {
    await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)
    const read = await getRow(getService('n2'), fencedQuery('doc:17:7'), 'apple')
    expect(read.body).toMatchObject({ value: '0.80', level: 'QUORUM', fence: 'doc:17:7' })
    const writeResult = await putRow(
      getService('n3'),
      fencedQuery('doc:17:7'),
      'apple',
      encodeUtf8('0.90'),
    )
    expect(writeResult).toMatchObject({ status: 200, body: { missed: [] } })
    expect((await getRow(getService('n1'), createQuery(), 'apple')).body).toMatchObject({
      value: '0.90',
    })
    const refused = { status: 409, body: { error: { code: 'kv.guarded' } } }
    for (const other of [createQuery(), fencedQuery('doc:17:6'), fencedQuery('till:9')]) {
      const response = await putRow(getService('n1'), other, 'apple', APPLE_VALUE)
      expect(response).toMatchObject(refused)
      expect(JSON.stringify(response.body)).toContain('doc:17')
    }
    expect(await getRow(getService('n2'), fencedQuery('doc:17:6'), 'apple')).toMatchObject(refused)
    expect(reportedMisses.size).toBe(0)
  })

  test('have their lock name shell-quoted in the error advice', async () => {
    await putRow(getService('n1'), fencedQuery('my till:1'), 'apple', APPLE_VALUE)
    expect(
      (await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)).body,
    ).toMatchObject({
      error: { next: expect.stringContaining("--fencing-token 'my till:TOKEN'") },
    })
  })

  test('are unfenced once the holder deletes them', async () => {
    await putRow(getService('n1'), fencedQuery('till:1'), 'apple', APPLE_VALUE)
    expect(await putRow(getService('n2'), fencedQuery('till:1'), 'apple', null)).toMatchObject({
      status: 200,
    })
    expect(await putRow(getService('n3'), createQuery(), 'apple', APPLE_VALUE)).toMatchObject({
      status: 200,
    })
    const read = await getRow(getService('n1'), createQuery(), 'apple')
    expect(read.body).toMatchObject({ value: '0.80' })
    expect(read.body).not.toHaveProperty('fence')
  })

  test('are reported as not found if never written', async () => {
    const read = await getRow(getService('n1'), fencedQuery('till:1'), 'none')
    expect(read.body).toMatchObject({ found: false, value: null })
  })

  test('require a well-formed fencing token', () => {
    for (const fence of [
      'till',
      'till:',
      ':7',
      'till:0',
      'till:1.5',
      `${'x'.repeat(256)}:1`,
      'a\n:1',
    ])
      expect(parseRowQuery('shop', { fence })).toMatchObject({ status: 400 })
  })
})

test('a batch gives kv.busy when the memory budget is exhausted', async () => {
  const exhausted = {
    inProgress: new ByteSemaphore(0, timer),
    unconsumed: new ByteSemaphore(1024 * 1024 * 16, timer),
    slicer: new RowSlicer(timer),
  }
  const get = JSON.stringify({ get: ['a', 'b'] })
  const read = await readBody(serveBatch(getService('n1'), createQuery(), get, exhausted))
  expect(read).toMatchObject({
    results: [{ error: { code: 'kv.busy' } }, { error: { code: 'kv.busy' } }],
  })
  const put = JSON.stringify({ put: [['a', '1']] })
  expect((await serveBatch(getService('n1'), createQuery(), put, exhausted)).status).toBe(503)
})

test('a slow batch sends data often enough to avoid client timeouts', async () => {
  jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
  try {
    jest
      .spyOn(getService('n1'), 'get')
      .mockImplementation(
        () => new Promise((resolve) => setTimeout(() => resolve({ kind: 'busy' }), 30_000)),
      )
    const { body } = await serveBatch(getService('n1'), createQuery(), '{"get":["a","b"]}', limits)
    const received = { text: '', lastChunkAt: Date.now(), longestGapMs: 0, isDone: false }
    void (async () => {
      for await (const chunk of body as AsyncIterable<Uint8Array>) {
        received.text += Buffer.from(chunk).toString()
        received.longestGapMs = Math.max(received.longestGapMs, Date.now() - received.lastChunkAt)
        received.lastChunkAt = Date.now()
      }
      received.isDone = true
    })()
    while (!received.isDone)
      await jest.advanceTimersByTimeAsync(1000).then(() => yieldToEventLoop())
    expect(received.longestGapMs).toBeLessThan(10_000)
    expect(JSON.parse(received.text)).toMatchObject({ results: [{}, {}] })
  } finally {
    jest.useRealTimers()
  }
})

test("a batch read of large rows follows the client's pace, with bounded read-ahead", async () => {
  await putRow(
    getService('n1'),
    createQuery(),
    'large',
    new Uint8Array(MAX_ROW_VALUE_BYTES).fill(120),
  )
  const read = jest.spyOn(getService('n1'), 'get')
  const get = JSON.stringify({ get: Array.from({ length: 500 }, () => 'large') })
  const { body } = await serveBatch(getService('n1'), createQuery(), get, limits)
  const reader = (body as AsyncGenerator)[Symbol.asyncIterator]()
  expect(await reader.next()).toMatchObject({ done: false })
  expect(read.mock.calls.length).toBeLessThanOrEqual(2 * READ_AHEAD_ROWS)
  await reader.return(undefined)
  expect(read.mock.calls.length).toBeLessThanOrEqual(2 * READ_AHEAD_ROWS)
})

test('a keyspace that is dropped and recreated is empty', async () => {
  const records = [initialRecord]
  for (const name of NAMES) services.set(name, createService(name, records))
  await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)
  const dropped = applyChanges(initialRecord, [{ kind: 'drop', name: 'shop' }])
  records.push(dropped)
  expect(await getRow(getService('n1'), createQuery(), 'apple')).toMatchObject({ status: 404 })
  records.push(withKeyspace(dropped))
  const read = await getRow(getService('n1'), createQuery({ level: 'ALL' }), 'apple')
  expect(read.body).toMatchObject({ found: false, value: null })
})

describe('failed requests', () => {
  test('with one replica down, QUORUM succeeds and ALL fails immediately', async () => {
    down.add('n3')
    expect(
      (await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)).body,
    ).toMatchObject({
      missed: ['n3'],
    })
    const all = await putRow(getService('n1'), createQuery({ level: 'ALL' }), 'apple', APPLE_VALUE)
    expect(all).toMatchObject({ status: 503, body: { error: { code: 'kv.unavailable' } } })
    expect(JSON.stringify(all.body)).toContain('3 replicas are required, but these are down: n3')
  })

  test('an EACH_QUORUM error names only datacenters that lack replicas', async () => {
    const ring = applyChanges(bootstrapRing('n1', 'n3@dc2/rack1'), [
      { kind: 'create', name: 'both', replication: networkTopologyStrategy({ dc1: 1, dc2: 1 }) },
    ])
    down.add('n3')
    const each = { ...createQuery({ level: 'EACH_QUORUM' }), keyspace: 'both' }
    const { body } = await getRow(createService('n1', [ring]), each, 'a')
    const message =
      '"a" at EACH_QUORUM: unavailable: 1 replicas are required in datacenter dc2, but these are down: n3.'
    expect(body).toMatchObject({ error: { message } })
  })

  test.each([
    { keyspace: 'one', level: 'TWO', why: '2 replicas are required, but the row has only 1' },
    { keyspace: 'eu', level: 'QUORUM', why: 'the row has no replicas' },
    { keyspace: 'eu', level: 'LOCAL_QUORUM', why: 'the row has no replicas in datacenter dc1' },
    { keyspace: 'eu', level: 'LOCAL_ONE', why: 'the row has no replicas in datacenter dc1' },
  ])(
    'keyspace $keyspace with too few replicas for $level advises keyspace alter',
    async ({ keyspace, level, why }) => {
      const ring = applyChanges(bootstrapRing('n1', 'n4@dc2/rack1'), [
        { kind: 'create', name: 'eu', replication: networkTopologyStrategy({ dc2: 1 }) },
      ])
      const members = ring.record.members.filter(({ dc }) => dc === 'dc1')
      const left = mustExist(encodeRecord({ ...ring.record, members }))
      const both = applyChanges(left, [
        { kind: 'create', name: 'one', replication: networkTopologyStrategy({ dc1: 1 }) },
      ])
      const { body } = await getRow(
        createService('n1', [both]),
        { ...createQuery({ level }), keyspace },
        'a',
      )
      expect(body).toMatchObject({
        error: { code: 'kv.unavailable', message: `"a" at ${level}: unavailable: ${why}.` },
      })
      expect(JSON.stringify(body)).toContain(`murmur keyspace alter ${keyspace} `)
    },
  )

  test.each([
    { change: 'adding', from: { dc2: 1 }, to: { dc1: 1, dc2: 1 }, advisesMoves: true },
    { change: 'retiring', from: { dc1: 1, dc2: 1 }, to: { dc2: 1 }, advisesMoves: false },
  ])(
    'a local write during an alter $change its datacenter is not advised to alter again',
    async ({ from, to, advisesMoves }) => {
      const created = applyChanges(bootstrapRing('n1', 'n2@dc2/rack1'), [
        { kind: 'create', name: 'shop', replication: networkTopologyStrategy(from) },
      ])
      const altering = applyChanges(created, [
        { kind: 'alter', name: 'shop', replication: networkTopologyStrategy(to) },
      ])
      const query = createQuery({ level: 'LOCAL_QUORUM' })
      const { body } = await putRow(createService('n1', [altering]), query, 'a', APPLE_VALUE)
      expect(body).toMatchObject({
        error: { code: 'kv.unavailable', message: expect.stringContaining('dc1') },
      })
      expect(JSON.stringify(body)).not.toContain('murmur keyspace alter')
      expect(JSON.stringify(body).includes('murmur moves')).toBe(advisesMoves)
    },
  )

  test('reading an oversized key gives kv.too-long, not a replica error', async () => {
    const read = await getRow(getService('n1'), createQuery(), 'k'.repeat(70_000))
    expect(read).toMatchObject({ status: 413, body: { error: { code: 'kv.too-long' } } })
  })

  test('a node that has just started waits for replicas that it has not seen yet', async () => {
    const service = createService('n1', [initialRecord], 60_000)
    down.add('n2').add('n3')
    const row = createQuery({ timeout: '20000' })
    const repeated = createQuery({ timeout: '20000', stamp: `${Date.now()}.0` })
    const requests = [
      putRow(service, row, 'apple', APPLE_VALUE),
      putRow(service, repeated, 'plum', APPLE_VALUE),
      getRow(service, row, 'pear'),
    ]
    setTimeout(() => down.clear(), 20)
    expect((await Promise.all(requests)).map(({ status }) => status)).toEqual([200, 200, 200])
    down.add('n2').add('n3')
    // The service polls every 50 ms, but only if the deadline leaves time for another poll.
    let now = machineClock.now()
    jest.spyOn(machineClock, 'now').mockImplementation(() => now)
    jest.spyOn(machineClock, 'sleep').mockImplementation((span) => Promise.resolve((now += span)))
    const read = await getRow(service, createQuery({ timeout: '95' }), 'apple')
    jest.restoreAllMocks()
    expect(read.status).toBe(503)
  })

  test('a node that was paused past the deadline does not send the write', async () => {
    const service = createService('n1', [initialRecord], 60_000)
    down.add('n2').add('n3')
    jest.spyOn(machineClock, 'sleep').mockImplementationOnce(() => {
      down.clear()
      jest.spyOn(machineClock, 'now').mockReturnValue(machineClock.now() + 40_000)
      return Promise.resolve()
    })
    const writeResult = await putRow(service, createQuery(), 'apple', APPLE_VALUE)
    jest.restoreAllMocks()
    expect(writeResult).toMatchObject({ status: 504, body: { error: { code: 'kv.timeout' } } })
    expect(rpcMethods).toEqual([])
  })

  test('a write names the unreachable replicas that are not yet marked down', async () => {
    unreachable.add('n2').add('n3')
    const writeResult = await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)
    expect(writeResult).toMatchObject({ status: 503, body: { error: { code: 'kv.refused' } } })
    expect(JSON.stringify(writeResult.body)).toContain('n2: unreachable')
  })

  test.each([
    { code: 'full', expected: 'n2: disk is full' },
    { code: 'failed', expected: 'n2: storage error' },
  ] as const)(
    'a read reports the cause if the storage of a replica is $code',
    async ({ code, expected }) => {
      for (const name of ['n2', 'n3'])
        mustExist(stores.get(name)).get = () =>
          Promise.reject(new StorageError(code, 'The read failed.', 'Check the disk.'))
      const read = await getRow(getService('n1'), createQuery(), 'apple')
      expect(read.status).toBe(503)
      expect(JSON.stringify(read.body)).toContain(expected)
    },
  )

  test('a write times out if the replicas are at a later epoch', async () => {
    const change = {
      kind: 'replace',
      hostId: hostIdFor('n3'),
      by: createJoiningNode('n4', 8, MAX_FEATURE_LEVEL),
      loseData: false,
    } as const
    const later = applyChanges(initialRecord, [change])
    for (const name of ['n2', 'n3']) services.set(name, createService(name, [initialRecord, later]))
    const writeResult = await putRow(
      getService('n1'),
      createQuery({ timeout: '200' }),
      'apple',
      APPLE_VALUE,
    )
    expect(writeResult).toMatchObject({ status: 504, body: { error: { code: 'kv.timeout' } } })
  })

  test('an agent without a ring gives ring.none, not kv.no-keyspace', async () => {
    const alone = createService('n1', [])
    const none = { status: 409, body: { error: { code: 'ring.none' } } }
    expect(await getRow(alone, createQuery(), 'apple')).toMatchObject(none)
    expect(await putRow(alone, createQuery(), 'apple', APPLE_VALUE)).toMatchObject(none)
    expect(await getReplicas(alone, createQuery(), 'apple')).toMatchObject(none)
    alone.close()
  })

  test('an unknown keyspace, an invalid query and disabled storage give errors', async () => {
    const none = await getRow(getService('n1'), createQuery({}, 'none'), 'apple')
    expect(none).toMatchObject({ status: 404, body: { error: { code: 'kv.no-keyspace' } } })
    for (const query of [{ level: 'SOME' }, { timeout: '0' }, { seen: 'x' }])
      expect(parseRowQuery('shop', query)).toMatchObject({ status: 400 })
    expect(rejectKvDisabled().status).toBe(409)
  })
})

test('only replicas that are down, unreachable or rejecting are recorded as missing a write', async () => {
  const [label] = initialRecord.record.keyspaces.map(({ name, born }) => `${name}@${born}`)
  expect(
    (await putRow(getService('n1'), createQuery({ level: 'ALL' }), 'apple', APPLE_VALUE)).status,
  ).toBe(200)
  expect([reportedMisses.size, [...reportedAcks].sort()]).toEqual([0, NAMES.map(hostIdFor)])
  for (const gone of [down, unreachable]) {
    reportedMisses.clear()
    gone.add('n3')
    expect((await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)).status).toBe(200)
    await getRow(getService('n1'), createQuery(), 'apple')
    expect([...reportedMisses]).toEqual([`${hostIdFor('n3')} ${mustExist(label)}`])
    gone.clear()
  }
  reportedMisses.clear()
  // n3 is at a later epoch and rejects the write. The other two form a quorum.
  const change = {
    kind: 'replace',
    hostId: hostIdFor('n3'),
    by: createJoiningNode('n4', 8, MAX_FEATURE_LEVEL),
    loseData: false,
  } as const
  services.set('n3', createService('n3', [initialRecord, applyChanges(initialRecord, [change])]))
  expect((await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)).status).toBe(200)
  await getRow(getService('n1'), createQuery(), 'apple')
  expect([...reportedMisses]).toEqual([`${hostIdFor('n3')} ${mustExist(label)}`])
  reportedMisses.clear()
  for (const each of ['n2', 'n3']) down.add(each)
  // The write was never sent, so no replica missed it.
  expect((await putRow(getService('n1'), createQuery(), 'apple', APPLE_VALUE)).status).toBe(503)
  expect([...reportedMisses]).toEqual([])
})

test('writes wait for the slow local store, which is not recorded as missing them', async () => {
  const store = mustExist(stores.get('n1'))
  const write = store.write.bind(store)
  const disk = deferred<undefined>()
  jest.spyOn(store, 'write').mockImplementation(async (changes) => {
    await disk.promise
    return write(changes)
  })
  let completedCount = 0
  const writeResult = Array.from({ length: 50 }, async (_, i) => {
    const { status } = await putRow(getService('n1'), createQuery(), `row ${i}`, APPLE_VALUE)
    completedCount++
    return status
  })
  const counts = async (): Promise<number[]> =>
    Promise.all(
      ['n2', 'n3'].map(
        async (name) => (await mustExist(stores.get(name)).digest(ALL_ROWS)).entries,
      ),
    )
  while ((await counts()).some((rows) => rows < 50)) await yieldToEventLoop()
  for (let turns = 0; turns < 50; turns++) await yieldToEventLoop()
  expect(completedCount).toBe(0)
  disk.resolve(undefined)
  expect(new Set(await Promise.all(writeResult))).toEqual(new Set([200]))
  expect(reportedMisses.size).toBe(0)
})

test('the backlog for a hung replica is limited to a few MiB, and the rest is recorded as missed', async () => {
  hung.set('n3', 0)
  const large = new Uint8Array(MAX_ROW_VALUE_BYTES)
  const writeResult = Array.from({ length: 30 }, (_, i) =>
    putRow(getService('n1'), createQuery(), `row ${i}`, large),
  )
  for (const { status } of await Promise.all(writeResult)) expect(status).toBe(200)
  await until(() => reportedMisses.size > 0)
  expect(hung.get('n3')).toBeGreaterThan(0)
  expect(hung.get('n3')).toBeLessThan(5 * 1024 * 1024)
  expect([...reportedMisses]).toEqual([expect.stringContaining(hostIdFor('n3'))])
})

test('the last value of a duplicate key wins, also in a batch with a fixed timestamp', async () => {
  const smallLimits = {
    inProgress: new ByteSemaphore(1024 * 1024, timer),
    unconsumed: new ByteSemaphore(1024 * 1024, timer),
    slicer: new RowSlicer(timer),
  }
  const batch = JSON.stringify({ put: ['9', '1'].map((value) => ['apple', value]) })
  const { body } = await serveBatch(
    getService('n1'),
    createQuery({ stamp: `${Date.now()}.0` }),
    batch,
    smallLimits,
  )
  expect(body).toMatchObject({ results: [{ key: 'apple' }, { key: 'apple' }] })
  expect((await getRow(getService('n1'), createQuery(), 'apple')).body).toMatchObject({
    value: '1',
  })
})
