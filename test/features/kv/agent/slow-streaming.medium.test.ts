/**
 * Tests the rate of streaming, that it completes from a heavily throttled source, and that deleted
 * rows do not return when two sources are merged.
 */
import { expect, test } from '@jest/globals'
import { MemberLifetime } from '../../../../src/base/member-lifetime.ts'
import { openResumableStream } from '../../../../src/features/common/core/rpc/resumable-stream.ts'
import {
  STREAM_WINDOW_BYTES,
  RpcError,
  type StreamChunk,
  type Rpc,
} from '../../../../src/base/rpc.ts'
import { countEntryBytes } from '../../../../src/base/storage.ts'
import { StreamingSource } from '../../../../src/features/kv/core/streaming/streaming-source.ts'
import { StreamingJournal } from '../../../../src/features/kv/core/streaming/streaming-journal.ts'
import { assertDefined } from '../../../../src/base/assert.ts'
import { RangeStreamer } from '../../../../src/features/kv/core/streaming/range-streamer.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import type { StreamingView } from '../../../../src/features/kv/core/cluster-view.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { ALL_ROWS, decodeVersionTimestamp } from '../../../../src/features/kv/core/row.ts'
import { raiseWatermarksTo } from '../../../../src/features/kv/core/store/repair-watermarks.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import { token } from '../../../ring/arbitrary.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'
import { MemoryWal, createRow, createRows } from '../core/memory-fixtures.ts'
import { mustExist } from './must-exist.ts'

const MIB = 1024 * 1024
const HOUR = 3_600_000

/**
 * Models `TcpRpc` in virtual time: the source sends while it has credit, and the receiver times out
 * if nothing arrives.
 */
async function* withFlowControl(
  time: VirtualTime,
  chunks: AsyncIterable<StreamChunk>,
  timeout: number,
): AsyncGenerator<StreamChunk, void, undefined> {
  const queue: StreamChunk[] = []
  let credit = STREAM_WINDOW_BYTES
  const state = { isCancelled: false, isEnded: false }
  let wakeReceiver = (): void => undefined
  let wakeSource = (): void => undefined
  const send = async (): Promise<void> => {
    for await (const chunk of chunks) {
      credit -= chunk.bytes.length
      queue.push(chunk)
      wakeReceiver()
      while (credit <= 0 && !state.isCancelled)
        await new Promise<void>((resolve) => (wakeSource = resolve))
      if (state.isCancelled) return
    }
    state.isEnded = true
    wakeReceiver()
  }
  void send()
  try {
    for (;;) {
      const chunk = queue.shift()
      if (chunk !== undefined) {
        credit += chunk.bytes.length
        wakeSource()
        yield chunk
      } else if (state.isEnded) return
      else {
        const isTimedOut = await new Promise<boolean>((resolve) => {
          const cancelTimer = time.after(timeout, () => resolve(true))
          wakeReceiver = () => {
            cancelTimer()
            resolve(false)
          }
        })
        if (isTimedOut) throw new RpcError('timeout', `no chunk within ${timeout} ms`)
      }
    }
  } finally {
    state.isCancelled = true
    wakeSource()
  }
}

async function* withoutKeepalives(
  chunks: AsyncIterable<StreamChunk>,
): AsyncGenerator<StreamChunk, void> {
  for await (const chunk of chunks) if (chunk.bytes.length > 0) yield chunk
}

function createClusterView(self: string): StreamingView {
  return {
    self,
    epoch: 5,
    trusted: true,
    isInOtherDatacenter: () => false,
    isMoveInProgress: () => true,
    hasKeyspace: () => true,
    isDown: () => false,
    canServeRows: () => true,
    addressOf: () => 'there',
    nameOf: (hostId: string) => hostId,
    findHandoverRejection: () => undefined,
    untilLeavesRing: new MemberLifetime<string>(),
  }
}

interface StreamOptions {
  readonly dropsKeepalives?: boolean
  readonly boundaryQuarters?: readonly number[]
  /** By default 1 MiB/s, which drops to 1/16 because the source's event loop lags. */
  readonly createSourceLimiter?: (time: VirtualTime) => AdaptiveRateLimiter
  /** Whether the receiver has all rows already, and only compares them. */
  readonly refills?: boolean
  /** The receiver's limit before it is set to 1 MiB/s. */
  readonly firstRate?: number
}

/** Streams 8 MB, by default in four ranges, to a node with a limit of 1 MiB/s. */
async function runThrottledStream({
  dropsKeepalives = false,
  boundaryQuarters = [-2, -1, 0, 1, -2],
  createSourceLimiter = (time) => new AdaptiveRateLimiter(MIB, time.clock(10), () => 2),
  refills = false,
  firstRate = MIB,
}: StreamOptions = {}) {
  const time = new VirtualTime()
  const sourceStorage = new MemoryStorage()
  const targetStorage = new MemoryStorage()
  const rows = createRows(2000, 4000)
  await sourceStorage.write(rows)
  if (refills) await targetStorage.write(rows)
  const source = new StreamingSource({
    storage: sourceStorage,
    store: new VersionedStore(sourceStorage),
    cluster: createClusterView('c'),
    rateLimiter: createSourceLimiter(time),
  })
  const rpc: Rpc = {
    serve: () => undefined,
    ask: (_, method, body) => source.answer(method, body),
    open: (_, method, body, { timeout }) => {
      const open = (from: Uint8Array): AsyncIterable<StreamChunk> => {
        const chunks = source.stream(method, body, from)
        return withFlowControl(time, dropsKeepalives ? withoutKeepalives(chunks) : chunks, timeout)
      }
      return openResumableStream(open, timeout, time.clock())
    },
    close: () => Promise.resolve(),
  }
  const completedMoves: string[] = []
  const streamer = new RangeStreamer({
    storage: targetStorage,
    store: new VersionedStore(targetStorage),
    rpc,
    journal: await StreamingJournal.open(new MemoryWal()),
    cluster: createClusterView('d'),
    settings: { rate: firstRate, linkRate: 0, parallel: 4 },
    time: time.clock(),
    onMoveStreamed: (move) => completedMoves.push(move),
  })
  streamer.setRate(MIB)
  const boundaries = boundaryQuarters.map((quarters) => token(BigInt(quarters * 2 ** 62)))
  const tasks = boundaries.slice(1).map((right, i) => ({
    keyspace: 'shop',
    range: { left: mustExist(boundaries[i]), right },
    source: 'c',
    others: [],
    quorums: [{ of: ['c'], needed: 1 }],
    share: 0.25,
    ...(refills && { refills }),
  }))
  streamer.startMove({ move: 'm1', epoch: 5, tasks })
  let received = 0
  /** The bytes received when the progress first reported 75 %. */
  let bytesAtThreeQuarters = 0
  const isDone = await time.until(() => {
    received = streamer.progress()[0]?.bytes ?? received
    if ((streamer.progress()[0]?.fraction ?? 0) >= 0.75) bytesAtThreeQuarters ||= received
    return completedMoves.length > 0
  }, HOUR)
  streamer.close()
  return {
    isDone,
    minutes: time.now / 60_000,
    mibPerSecond: countEntryBytes(rows) / MIB / (time.now / 1000),
    received: received / MIB,
    fractionAtThreeQuarters: bytesAtThreeQuarters / received,
  }
}

test.each([
  { bottleneck: 'a source that also verifies', sourceMib: 1, refills: false, expected: 0.8 },
  { bottleneck: 'a receiver of rows', sourceMib: 0, refills: false, expected: 1 },
  { bottleneck: 'a receiver that only compares', sourceMib: 0, refills: true, expected: 4 },
])('$bottleneck runs at $expected times its limit', async ({ sourceMib, refills, expected }) => {
  const { mibPerSecond } = await runThrottledStream({
    createSourceLimiter: (time) => new AdaptiveRateLimiter(sourceMib * MIB, time.clock()),
    // Ranges of different sizes, so that some are streamed while others are verified.
    boundaryQuarters: [-2, -1.25, -0.75, -0.375, -0.125, 0.5, 1, 1.375, 1.625, 1.75, 1.875, -2],
    refills,
  })
  expect(mibPerSecond / expected).toBeGreaterThan(0.9)
  expect(mibPerSecond / expected).toBeLessThan(1.05)
})

test('a new limit also applies to a receiver that only compares', async () => {
  const { mibPerSecond } = await runThrottledStream({
    createSourceLimiter: (time) => new AdaptiveRateLimiter(0, time.clock()),
    refills: true,
    firstRate: 100 * MIB,
  })
  expect(mibPerSecond / 4).toBeLessThan(1.05)
})

test('streaming from a throttled source does not time out', async () => {
  const { isDone, minutes, received } = await runThrottledStream()
  expect(isDone).toBe(true)
  expect(minutes).toBeLessThan(3)
  expect(received).toBeLessThan(9)
})

test('streaming from a source that sends no keepalives resumes after timeouts', async () => {
  const { isDone, received } = await runThrottledStream({ dropsKeepalives: true })
  expect(isDone).toBe(true)
  expect(received).toBeLessThan(16)
})

test('progress is accurate for a range that wraps around the ring', async () => {
  const { fractionAtThreeQuarters } = await runThrottledStream({ boundaryQuarters: [0, -1] })
  expect(fractionAtThreeQuarters).toBeCloseTo(0.75, 1)
})

/**
 * Sets up two sources: one has purged the tombstone of a row, and a stale disk still has the row.
 */
async function createTwoSources(others: readonly string[]) {
  const time = new VirtualTime()
  const deleted = createRow('deleted', 5, 'on a stale disk')
  const createSource = (name: string) => {
    const storage = new MemoryStorage()
    const store = new VersionedStore(storage)
    const rateLimiter = new AdaptiveRateLimiter(0, time.clock())
    return {
      store,
      source: new StreamingSource({
        storage,
        store,
        cluster: createClusterView(name),
        rateLimiter,
      }),
    }
  }
  const repaired = createSource('repaired')
  const stale = createSource('stale')
  await repaired.store.updateWatermarks(
    [ALL_ROWS],
    raiseWatermarksTo({ writeBarrier: 10, purgeWatermark: 10 }),
  )
  await stale.store.put(deleted)
  const rpc: Rpc = {
    serve: () => undefined,
    ask: (to, method, body) => (to === 'stale' ? stale : repaired).source.answer(method, body),
    open: (to, method, body) =>
      (to === 'stale' ? stale : repaired).source.stream(method, body, new Uint8Array()),
    close: () => Promise.resolve(),
  }
  const storage = new MemoryStorage()
  const wal = new MemoryWal()
  const range = { left: token(0n), right: token(0n) }
  const quorums = [{ of: others, needed: 2 }]
  const tasks = [{ keyspace: 'shop', range, source: null, others, quorums, share: 1 }]
  const tryStreaming = async (journal: StreamingJournal): Promise<boolean> => {
    let isDone = false
    const streamer = new RangeStreamer({
      storage,
      store: new VersionedStore(storage),
      rpc,
      journal,
      time: time.clock(),
      cluster: { ...createClusterView('d'), addressOf: (hostId) => hostId },
      settings: { rate: 0, linkRate: 0, parallel: 1 },
      onMoveStreamed: () => (isDone = true),
    })
    streamer.startMove({ move: 'm1', epoch: 5, tasks })
    return time.until(() => isDone, time.now + 1000)
  }
  return { deleted, repaired, storage, wal, tryStreaming }
}

test('a node killed between two sources does not resurrect a deleted row from the second', async () => {
  const { deleted, storage, wal, tryStreaming } = await createTwoSources(['repaired', 'stale'])
  const journal = await StreamingJournal.open(wal)
  const recordProgress = journal.recordProgress.bind(journal)
  journal.recordProgress = (transfer, progress) =>
    recordProgress(transfer, progress).then(() => new Promise(() => undefined))
  expect(await tryStreaming(journal)).toBe(false)
  expect(await tryStreaming(await StreamingJournal.open(wal))).toBe(true)
  expect(await storage.get(deleted.key)).toBeUndefined()
})

test('a fencing token on the second source does not resurrect a deleted row', async () => {
  const { deleted, repaired, storage, wal, tryStreaming } = await createTwoSources([
    'stale',
    'repaired',
  ])
  const stamp = assertDefined(decodeVersionTimestamp(deleted.value), 'a timestamp')
  const tokenOnly = await repaired.store.presentToken(deleted.key, {
    lock: 'till',
    token: 7,
    stamp,
  })
  expect(await tryStreaming(await StreamingJournal.open(wal))).toBe(true)
  expect(await storage.get(deleted.key)).toEqual(tokenOnly)
})
