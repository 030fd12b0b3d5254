/**
 * Tests corrupt rows on three key-value services: a corrupt row is never returned, is restored from
 * the other replicas, and is reported if it cannot be restored.
 */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { syncBuiltinESMExports } from 'node:module'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import { STREAMING_METADATA_KEY } from '../../../../src/base/metadata-keys.ts'
import { HttpResponse } from '../../../../src/agent/api/http-response.ts'
import { parseRowQuery } from '../../../../src/features/kv/agent/row-query.ts'
import { getRow, putRow } from '../../../../src/features/kv/agent/single-rows.ts'
import { machineClock } from '../../../../src/agent/system/clock.ts'
import { StreamingSource } from '../../../../src/features/kv/core/streaming/streaming-source.ts'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.ts'
import { KeyValue } from '../../../../src/features/kv/core/requests/key-value.ts'
import {
  encodeReplicaRequest,
  REPLICA_REQUEST_METHOD,
} from '../../../../src/features/kv/core/requests/request-codec.ts'
import { SelfRepairingStorage } from '../../../../src/features/kv/core/store/self-repairing-storage.ts'
import { RangeStreamer } from '../../../../src/features/kv/core/streaming/range-streamer.ts'
import { SnapshotScans } from '../../../../src/features/kv/core/streaming/snapshot-scans.ts'
import {
  WATERMARK_KEYS_SPAN,
  NO_WATERMARKS,
  raiseWatermarksTo,
} from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import {
  decodeRpcRejection,
  encodeRpcRejection,
} from '../../../../src/features/common/core/rpc/rpc-rejection.ts'
import {
  hasChecksum,
  addValueChecksum,
  stripValueChecksum,
} from '../../../../src/features/kv/agent/checksummed-storage.ts'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { ClusterView } from '../../../../src/features/kv/core/cluster-view.ts'
import { RpcError } from '../../../../src/base/rpc.ts'
import {
  ALL_ROWS,
  encodeRowEntry,
  encodeRowKey,
  getKeyspaceSpan,
} from '../../../../src/features/kv/core/row.ts'
import { encodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import {
  CorruptRowError,
  type Change,
  type Entry,
  type Span,
} from '../../../../src/base/storage.ts'
import { encodeStreamProgress } from '../../../../src/cluster/changes/wire/streaming-metadata.ts'
import type { EncodedRecord } from '../../../../src/cluster/record/record-codec.ts'
import { diagnose } from '../../../../src/features/doctor/core/doctor.ts'
import { MIN_TOKEN } from '../../../../src/ring/token.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'
import { bootstrapCluster, getRingView } from '../../../cluster/simulated/ring-helpers.ts'
import { nth, getGossipView } from '../../../gossip/simulated/cluster-helpers.ts'
import { MemoryWal } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'
import { TEST_MOVE_ID } from './streaming-fixtures.ts'

const NAMES = ['n1', 'n2', 'n3'] as const
type Name = (typeof NAMES)[number]

/** An in-memory store in which chosen rows fail their checksum until they are overwritten. */
class CorruptibleStorage extends MemoryStorage {
  private readonly corruptKeys = new Set<string>()

  corrupt(key: Uint8Array): void {
    this.corruptKeys.add(key.join())
  }

  override get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.corruptKeys.has(key.join()))
      return Promise.reject(new CorruptRowError(key, 'checksum mismatch'))
    return super.get(key)
  }

  override write(changes: readonly Change[]): Promise<void> {
    for (const { key } of changes) this.corruptKeys.delete(key.join())
    return super.write(changes)
  }

  override async *scan(span: Span): AsyncIterable<readonly Entry[]> {
    for await (const batch of super.scan(span)) {
      const corruptIndex = batch.findIndex(({ key }) => this.corruptKeys.has(key.join()))
      if (corruptIndex !== 0) yield batch.slice(0, corruptIndex < 0 ? undefined : corruptIndex)
      const key = batch[corruptIndex]?.key
      if (key !== undefined) throw new CorruptRowError(key, 'checksum mismatch')
    }
  }
}

interface Replica {
  readonly storage: CorruptibleStorage
  readonly store: VersionedStore
  readonly cluster: ClusterView
  readonly keyValue: KeyValue
  readonly warnings: string[]
}

const replicas = new Map<string, Replica>()
const down = new Set<string>()

function createReplica(name: Name, record: EncodedRecord): Replica {
  const node = {
    records: [record],
    trusted: true,
    time: (now: number) => now + Date.now() - performance.now(),
    isPresent: (hostId: string) =>
      !NAMES.some((each) => hostIdFor(each) === hostId && down.has(each)),
    addressOf: (hostId: string) => NAMES.find((each) => hostIdFor(each) === hostId),
  }
  const storage = new CorruptibleStorage()
  const warnings: string[] = []
  const store = new VersionedStore(storage)
  const cluster = new ClusterView(node, hostIdFor(name), 'dc1')
  const keyValue = new KeyValue({
    time: machineClock,
    storage,
    store,
    cluster,
    sendCommand: () => undefined,
    missedLog: {
      recordMissWhileDown: () => undefined,
      recordMissWhileUp: () => undefined,
      onWriteAccepted: () => undefined,
    },
    warn: (text) => warnings.push(text),
    rpc: {
      ask: (to, method, body) =>
        down.has(to)
          ? Promise.reject(new RpcError('unreachable', `${to} is unreachable`))
          : getReplica(to).keyValue.answer(method, body),
    },
  })
  return { storage, store, cluster, keyValue, warnings }
}

function getReplica(name: string): Replica {
  return mustExist(replicas.get(name))
}

function createCluster(replicationFactor: number): void {
  for (const name of NAMES)
    replicas.set(
      name,
      createReplica(name, withKeyspace(bootstrapRing(...NAMES), replicationFactor)),
    )
}

beforeEach(() => {
  down.clear()
  createCluster(3)
})

const key = encodeRowKey('shop@2', encodeUtf8('apple'))

function createQuery(level: string, seen = '0.0') {
  const read = parseRowQuery('shop', { timeout: '30000', level, seen })
  if (read instanceof HttpResponse) throw new Error(String(read.status))
  return read
}

const put = (name: Name, value: string | null, level = 'QUORUM'): Promise<HttpResponse> =>
  putRow(
    getReplica(name).keyValue,
    createQuery(level),
    'apple',
    value === null ? null : encodeUtf8(value),
  )
const get = (name: Name, level = 'QUORUM'): Promise<HttpResponse> =>
  getRow(getReplica(name).keyValue, createQuery(level), 'apple')

/**
 * Encodes a fenced write request. With `follows`, it applies only if the lock already fences the
 * row.
 */
function encodeFencedWrite(to: Name, requiresFence: boolean): Uint8Array {
  const stamp = { millis: Date.now() + 1000, counter: 0, hostId: hostIdFor('n2') }
  const guard = { lock: 'nightly', token: 1, own: true, free: false }
  const value = encodeRowVersion({ stamp, value: encodeUtf8('green'), guard })
  const ask = {
    kind: 'write',
    entry: { key, value },
    ...(requiresFence && { follows: requiresFence }),
  } as const
  const { epoch } = withKeyspace(bootstrapRing(...NAMES)).record
  return encodeReplicaRequest({ epoch, by: hostIdFor('n2'), to: hostIdFor(to), ask })
}

test('a snapshot does not discard a corrupt watermark boundary as an unneeded row', async () => {
  const { storage, store, cluster, keyValue, warnings } = getReplica('n1')
  await store.updateWatermarks(
    [getKeyspaceSpan('cart@1')],
    raiseWatermarksTo({ writeBarrier: 5000, purgeWatermark: 5000 }),
  )
  for await (const steps of storage.scan(WATERMARK_KEYS_SPAN))
    storage.corrupt(mustExist(steps.at(-1)).key)
  const selfRepairing = new SelfRepairingStorage(storage, (corruptKey) =>
    keyValue.corruptRows.restore(corruptKey),
  )
  const scans = new SnapshotScans({
    storage: selfRepairing,
    rawStorage: {},
    restoreRow: (corruptKey) => keyValue.corruptRows.restore(corruptKey),
    store,
    ackGate: keyValue.ackGate,
    cluster,
    rateLimiter: new AdaptiveRateLimiter(0, machineClock),
    time: machineClock,
    sessionId: 0,
    warn: () => undefined,
  })
  await scans.read({ acceptsLostRows: false, scanId: undefined }).next()
  // Without the boundary, the purge watermark would extend over the next keyspace after a restart,
  // and its older rows would count as deleted.
  expect((await new VersionedStore(storage).readWatermarks()).at(key)).toEqual(NO_WATERMARKS)
  expect(warnings).toEqual([])
})

describe('a corrupt row', () => {
  test.each(['ALL', 'QUORUM', 'ONE'])(
    'is restored from other replicas before a read at %s',
    async (level) => {
      await put('n1', 'red', 'ALL')
      getReplica('n1').storage.corrupt(key)
      expect((await get('n1', level)).body).toMatchObject({ value: 'red' })
      await get('n1', 'ALL')
      expect(await getReplica('n1').storage.get(key)).toEqual(
        await getReplica('n2').storage.get(key),
      )
      expect(getReplica('n1').keyValue.corruptRows.counts).toEqual({
        corrupt: 1,
        repaired: 1,
        lost: 0,
      })
      expect(getReplica('n1').warnings).toEqual([expect.stringMatching(/"apple".*"shop@2"/)])
    },
  )

  test('is restored as a tombstone if the row was deleted', async () => {
    await put('n1', 'red', 'ALL')
    await put('n2', null, 'ALL')
    getReplica('n3').storage.corrupt(key)
    expect((await get('n3', 'ALL')).body).toMatchObject({ found: false })
  })

  test('is restored before an older version is merged, so the newer value survives', async () => {
    await put('n1', 'red', 'ALL')
    const stamp = { millis: 1, counter: 0, hostId: hostIdFor('n1') }
    const older = encodeRowEntry({
      keyspace: 'shop@2',
      key: encodeUtf8('apple'),
      value: key,
      stamp,
    })
    getReplica('n3').storage.corrupt(key)
    const store = new VersionedStore(getReplica('n3').storage)
    store.restoreRow = (corruptKey) => getReplica('n3').keyValue.corruptRows.restore(corruptKey)
    await store.mergeSorted([older])
    expect((await get('n3', 'ALL')).body).toMatchObject({ value: 'red' })
    const stored = await getReplica('n3').storage.get(key)
    expect(compareBytes(mustExist(stored), older.value)).toBeGreaterThan(0)
  })

  test('makes reads fail until the other replicas are back', async () => {
    await put('n1', 'red', 'ALL')
    getReplica('n1').storage.corrupt(key)
    down.add('n2')
    expect(await get('n1', 'ALL')).toMatchObject({ status: 503 })
    expect(await get('n1')).toMatchObject({ status: 503 })
    down.clear()
    expect((await get('n1')).body).toMatchObject({ value: 'red' })
  })

  test('is overwritten by a provably newer write while another replica is down', async () => {
    await put('n1', 'red', 'ALL')
    getReplica('n1').storage.corrupt(key)
    down.add('n2')
    expect(await get('n1')).toMatchObject({ status: 503 })
    const later = createQuery('QUORUM', `${Date.now() + 1000}.0`)
    const writeResult = await putRow(getReplica('n1').keyValue, later, 'apple', encodeUtf8('green'))
    expect(writeResult).toMatchObject({ status: 200 })
    expect((await get('n3')).body).toMatchObject({ value: 'green' })
    expect(getReplica('n1').keyValue.corruptRows.counts).toEqual({
      corrupt: 1,
      repaired: 1,
      lost: 0,
    })
  })

  test('on a majority of replicas fails QUORUM reads until it is written again', async () => {
    await put('n1', 'red', 'ALL')
    for (const name of ['n1', 'n2']) getReplica(name).storage.corrupt(key)
    const rejection = await get('n1')
    expect(rejection.status).toBe(503)
    expect(JSON.stringify(rejection.body)).toContain('corrupt')
    expect((await get('n3', 'ONE')).body).toMatchObject({ value: 'red' })
    expect((await put('n2', 'green', 'ALL')).status).toBe(200)
    expect((await get('n1', 'ALL')).body).toMatchObject({ value: 'green' })
  })

  test('with replication factor 1 is reported as lost until it is written again', async () => {
    createCluster(1)
    await put('n1', 'red')
    for (const name of NAMES) getReplica(name).storage.corrupt(key)
    expect(JSON.stringify((await get('n1')).body)).toContain('corrupt')
    const owner = NAMES.map(getReplica).find(({ warnings }) => warnings.length > 0)
    expect(owner?.warnings).toEqual([expect.stringContaining('no other replica can restore it')])
    const criticalFlags: boolean[] = []
    mustExist(owner).keyValue.corruptRows.reportFinding = ({ code, grave }) => {
      if (code === 'rows.damaged') criticalFlags.push(grave)
    }
    expect((await put('n2', 'green')).status).toBe(200)
    expect((await get('n3')).body).toMatchObject({ value: 'green' })
    // The doctor advises rewriting such rows, so the finding must no longer be critical afterwards.
    expect(criticalFlags.at(-1)).toBe(false)
    expect(mustExist(owner).keyValue.corruptRows.counts).toEqual({
      corrupt: 1,
      repaired: 1,
      lost: 0,
    })
  })

  test.each([
    { state: 'cannot be restored yet', corrupt: ['n1'], lacking: ['n3'], down: ['n2'] },
    { state: 'is lost', corrupt: ['n1', 'n3'], lacking: [], down: [] },
  ] as const)(
    'that $state is replaced by a fenced write, but not by the fencing token alone',
    async (testCase) => {
      for (const name of testCase.lacking) down.add(name)
      // A QUORUM write could still be on its way to the third replica, and would replace the row
      // there after it has been corrupted.
      const level = testCase.lacking.length === 0 ? 'ALL' : 'QUORUM'
      expect(await put('n1', 'red', level)).toMatchObject({ status: 200 })
      down.clear()
      for (const name of testCase.corrupt) getReplica(name).storage.corrupt(key)
      for (const name of testCase.down) down.add(name)
      expect(await get('n1')).toMatchObject({ status: 503 })
      const send = (requiresFence: boolean) =>
        Promise.all(
          testCase.corrupt.map((to) =>
            getReplica(to).keyValue.answer(
              REPLICA_REQUEST_METHOD,
              encodeFencedWrite(to, requiresFence),
            ),
          ),
        )
      // The first attempt only presents the token. If the token alone replaced the corrupt row, the
      // row would seem never to have been written, and a read would return 404.
      await send(true)
      down.add('n2')
      expect(await get('n1')).toMatchObject({ status: 503 })
      await send(false)
      expect((await get('n1')).body).toMatchObject({ value: 'green' })
    },
  )

  test('does not fail other writes in the same disk batch', async () => {
    await put('n1', 'red', 'ALL')
    const { storage } = getReplica('n1')
    storage.corrupt(key)
    const store = new VersionedStore(storage)
    const other = { key: encodeRowKey('shop@2', encodeUtf8('pear')), value: Uint8Array.of(1) }
    const [corrupt, intact] = await Promise.allSettled([
      store.merge([{ key, value: Uint8Array.of(1) }]),
      store.merge([other]),
    ])
    expect([corrupt.status, intact.status]).toEqual(['rejected', 'fulfilled'])
  })

  test('is restored during scans and digests', async () => {
    await put('n1', 'red', 'ALL')
    const { storage, keyValue } = getReplica('n1')
    const expectedDigest = await storage.digest(ALL_ROWS)
    storage.corrupt(key)
    const selfRepairing = new SelfRepairingStorage(storage, (corruptKey) =>
      keyValue.corruptRows.restore(corruptKey),
    )
    const read: Entry[] = []
    for await (const batch of selfRepairing.scan(ALL_ROWS)) read.push(...batch)
    expect(read.length).toBe(1)
    storage.corrupt(key)
    expect(await selfRepairing.digest(ALL_ROWS)).toEqual(expectedDigest)
  })

  test('fails the scan if it is corrupt again right after being restored', async () => {
    await put('n1', 'red', 'ALL')
    const { storage } = getReplica('n1')
    storage.corrupt(key)
    let attempts = 0
    const selfRepairing = new SelfRepairingStorage(storage, () =>
      ++attempts > 9 ? Promise.reject(new Error('endless retries')) : Promise.resolve('restored'),
    )
    const first = selfRepairing.scan(ALL_ROWS)[Symbol.asyncIterator]().next()
    await expect(first).rejects.toThrow('checksum mismatch')
  })
})

describe('streaming that is blocked by a corrupt row', () => {
  const MAX_WAIT_SECONDS = 20
  const yieldToEventLoop = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

  beforeEach(() => {
    jest.useFakeTimers({ doNotFake: ['nextTick', 'queueMicrotask', 'setImmediate'] })
    syncBuiltinESMExports()
  })
  afterEach(() => {
    jest.useRealTimers()
  })

  const createClusterView = (self: string) => ({
    self: hostIdFor(self),
    epoch: 2,
    trusted: true,
    isMoveInProgress: () => true,
    hasKeyspace: () => true,
    isInOtherDatacenter: () => false,
    findHandoverRejection: () => undefined,
    untilLeavesRing: new MemberLifetime<string>(),
    isDown: (hostId: string) => NAMES.some((name) => hostIdFor(name) === hostId && down.has(name)),
    canServeRows: (hostId: string) =>
      NAMES.some((name) => hostIdFor(name) === hostId && !down.has(name)),
    addressOf: (hostId: string) => NAMES.find((name) => hostIdFor(name) === hostId),
    nameOf: (hostId: string) => NAMES.find((name) => hostIdFor(name) === hostId) ?? '',
  })

  /** Creates the source side of streaming for a node. */
  function createStreamingHandlers(name: string): StreamingSource {
    const { storage, keyValue } = getReplica(name)
    const selfRepairing = new SelfRepairingStorage(storage, (corruptKey) =>
      keyValue.corruptRows.restore(corruptKey),
    )
    const common = {
      store: new VersionedStore(storage),
      cluster: createClusterView(name),
      rateLimiter: new AdaptiveRateLimiter(0, machineClock),
    }
    return new StreamingSource({ storage: selfRepairing, ...common })
  }

  const rejection = (error: unknown): never => {
    throw decodeRpcRejection(...encodeRpcRejection(error))
  }

  async function createJoiningStreamer(completedMoves: string[]): Promise<RangeStreamer> {
    const storage = new MemoryStorage()
    return new RangeStreamer({
      storage,
      store: new VersionedStore(storage),
      cluster: createClusterView('n4'),
      time: machineClock,
      journal: await StreamingJournal.open(new MemoryWal()),
      settings: { rate: 0, linkRate: 0, parallel: 1 },
      onMoveStreamed: (move) => completedMoves.push(move),
      rpc: {
        serve: () => undefined,
        ask: (to, method, body) =>
          createStreamingHandlers(to).answer(method, body).catch(rejection),
        async *open(to, method, body) {
          try {
            yield* createStreamingHandlers(to).stream(method, body, new Uint8Array())
          } catch (error) {
            rejection(error)
          }
        },
        close: () => Promise.resolve(),
      },
    })
  }

  /**
   * Publishes the streaming progress in a simulated cluster and returns the advice of the
   * copy.waits finding.
   */
  function getDoctorAdvice(streamer: RangeStreamer): string | undefined {
    const { world, hosts } = bootstrapCluster(1, { seed: 1 })
    const first = nth(hosts, 0)
    const value = encodeStreamProgress(streamer.progress())
    world.sendCommand(first, { kind: 'publish', key: STREAMING_METADATA_KEY, value })
    const found = diagnose(getGossipView(world, first), getRingView(first), Date.now())
    return found.find(({ code }) => code === 'copy.waits')?.next
  }

  const restartReplicas = (): Promise<void> => {
    down.clear()
    return yieldToEventLoop()
  }
  test.each([
    { advice: 'Start the other replicas of that row', followAdvice: restartReplicas },
    { advice: 'or write the row again', followAdvice: () => put('n3', 'green') },
  ])('resumes after following the advice "$advice"', async ({ advice, followAdvice }) => {
    const completedMoves: string[] = []
    const advanceUntil = async (condition: () => boolean): Promise<void> => {
      for (let i = 0; i < MAX_WAIT_SECONDS && !condition(); i++) {
        for (let turns = 0; turns < 100; turns++) await yieldToEventLoop()
        jest.advanceTimersByTime(1000)
      }
    }
    await put('n1', 'red', 'ALL')
    getReplica('n1').storage.corrupt(key)
    down.add('n2')
    const hostIds = NAMES.map(hostIdFor)
    const streamer = await createJoiningStreamer(completedMoves)
    const [source = '', ...others] = hostIds
    const range = { left: MIN_TOKEN, right: MIN_TOKEN }
    const quorums = [{ of: hostIds, needed: 2 }]
    const task = { keyspace: 'shop@2', range, source, others, quorums, share: 1 }
    streamer.startMove({ move: TEST_MOVE_ID, epoch: 2, tasks: [task] })
    await advanceUntil(() => getDoctorAdvice(streamer) !== undefined)
    expect(getDoctorAdvice(streamer)).toContain(advice)
    await advanceUntil(() => false)
    expect(completedMoves).toEqual([])
    await followAdvice()
    await advanceUntil(() => completedMoves.length > 0)
    expect(completedMoves).toEqual([TEST_MOVE_ID])
  })
})

test('a single bit flip in a value, key or checksum never yields a wrong value', () => {
  const row = encodeUtf8('a key')
  const value = encodeUtf8('a value')
  const stored = addValueChecksum(row, value)
  expect(stripValueChecksum(row, stored, false)).toEqual(Buffer.from(value))
  const flipped = (bytes: Uint8Array, bit: number): Uint8Array =>
    bytes.map((byte, i) => (i === bit >> 3 ? byte ^ (1 << (bit & 7)) : byte))
  for (let bit = 0; bit < stored.length * 8; bit++) {
    for (const allowLegacy of [true, false]) {
      const read = stripValueChecksum(row, flipped(Uint8Array.from(stored), bit), allowLegacy)
      expect(read === undefined || compareBytes(read, value) === 0).toBe(true)
    }
  }
  for (let bit = 0; bit < row.length * 8; bit++)
    expect(stripValueChecksum(flipped(row, bit), stored, true)).toBeUndefined()
  expect(hasChecksum(value)).toBe(false)
  expect(stripValueChecksum(row, value, true)).toBe(value)
  expect(stripValueChecksum(row, value, false)).toBeUndefined()
})
