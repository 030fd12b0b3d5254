/**
 * Tests repair rounds: replicas are equal afterwards, and rows are sent only to replicas that lack
 * them.
 */
import { expect, jest, test } from '@jest/globals'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { assertDefined } from '../../../../src/base/assert.ts'
import { compareBytes } from '../../../../src/base/wire/byte-order.ts'
import { Random } from '../../../../src/base/random.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import { VersionedStore } from '../../../../src/features/kv/core/store/versioned-store.ts'
import {
  ALL_ROWS,
  encodeRowEntry,
  getRangeSpans,
  decodeRowToken,
} from '../../../../src/features/kv/core/row.ts'
import type { Entry, Span, Storage } from '../../../../src/base/storage.ts'
import { decodeRowVersion } from '../../../../src/features/kv/core/version.ts'
import { getKeyspaceLabel, type RingRecord } from '../../../../src/cluster/record/record.ts'
import { AdaptiveRateLimiter } from '../../../../src/features/kv/core/rate-limiter.ts'
import { TimeSlicer } from '../../../../src/features/kv/core/time-slicer.ts'
import { RepairReplica } from '../../../../src/features/kv/core/repair/repair-replica.ts'
import {
  computeRepairSegments,
  type RepairSegment,
} from '../../../../src/features/kv/core/repair/segment.ts'
import type {
  RepairRoundRequest,
  RepairResponse,
} from '../../../../src/features/kv/core/repair/repair-messages.ts'
import {
  encodeRepairRequest,
  decodeRepairRequest,
  decodeRepairResponse,
  encodeRepairResponse,
} from '../../../../src/features/kv/core/repair/repair-messages.ts'
import {
  RepairLeader,
  type RepairRoundResult,
} from '../../../../src/features/kv/core/repair/round.ts'
import type { HostId } from '../../../../src/gossip/identity.ts'
import { rangeContains } from '../../../../src/ring/range.ts'
import { bootstrapRing, hostIdFor, withKeyspace } from '../../../cluster/fixture.ts'
import { sample, seeds } from '../../../harness/soak.ts'

const NAMES = ['n1', 'n2', 'n3']
const NOW = 1_000_000

class TestReplica {
  storage: Storage = new MemoryStorage()
  store = new VersionedStore(this.storage)
  /** Set when the replica detects that its store was restored from an older backup. */
  reportedStaleDisk = false
  isSnapshotActive = false
  sessionId = 1
  time = NOW
  /** Number of rows received through repair. */
  rowsReceived = 0
  rateLimiter = new AdaptiveRateLimiter(0, { now: () => 0, sleep: () => Promise.resolve() })

  handleRequest(
    request: RepairRoundRequest,
    record: RingRecord,
  ): Promise<RepairResponse | undefined> {
    if (request.operation.kind === 'merge') this.rowsReceived += request.operation.entries.length
    const cluster = { self: request.to, record, trusted: true, time: () => this.time }
    const time = { now: () => 0, sleep: () => Promise.resolve() }
    return new RepairReplica({
      storage: this.storage,
      store: this.store,
      cluster,
      time,
      sessionId: this.sessionId,
      rateLimiter: this.rateLimiter,
      timeSlicer: new TimeSlicer(time),
      isSnapshotActive: () => this.isSnapshotActive,
      onStaleDisk: () => (this.reportedStaleDisk = true),
      onRowsMissing: () => undefined,
    }).handleRequest(request)
  }

  /** Backs up the disk. The returned function restarts the replica from that backup. */
  async backUpDisk(): Promise<() => Promise<void>> {
    const entries: Entry[] = []
    for await (const batch of this.storage.scan({ from: new Uint8Array(), to: null }))
      entries.push(...batch)
    return async () => {
      this.storage = new MemoryStorage()
      this.store = new VersionedStore(this.storage)
      this.sessionId++
      await this.storage.write(entries)
    }
  }

  async rows(): Promise<readonly string[]> {
    const found: string[] = []
    for await (const batch of this.storage.scan(ALL_ROWS))
      for (const { key, value } of batch) found.push(`${key.join()} ${value.join()}`)
    return found
  }
}

const { record: shop } = withKeyspace(bootstrapRing(...NAMES), 3)
const record = shop
const label = getKeyspaceLabel(assertDefined(record.keyspaces[0], 'a keyspace'))

/** A single segment can cover the whole ring, because all three nodes replicate every key. */
const RING_END = { hi: 0x7fffffff, lo: 0xffffffff }
const WHOLE_RING: RepairSegment = {
  keyspace: label,
  range: { left: RING_END, right: RING_END },
  replicas: NAMES.map(hostIdFor),
}

function createRow(key: number, millis: number, value: string | null): Entry {
  const stamp = { millis, counter: 0, hostId: hostIdFor('n1') }
  const bytes = value === null ? null : new TextEncoder().encode(value)
  return encodeRowEntry({
    keyspace: label,
    key: new TextEncoder().encode(`k${key}`),
    stamp,
    value: bytes,
  })
}

async function runRound(
  replicas: ReadonlyMap<HostId, TestReplica>,
  segment: RepairSegment,
  {
    time = NOW,
    purgeWatermark = 0,
    mayRaise = true,
    shouldRespond = (_: RepairRoundRequest): boolean => true,
    onBytesSent = (_: number): void => undefined,
    ring = record,
  } = {},
): Promise<RepairRoundResult> {
  const { keyspace, range } = segment
  const round = { epoch: ring.epoch, leader: hostIdFor('n1'), keyspace, range }
  const leader = new RepairLeader(
    { ...round, writeBarrier: time, upTo: time, purgeWatermark },
    segment,
  )
  const steps = leader.run(() => mayRaise)
  let step = steps.next()
  while (step.done !== true) {
    const responses = step.value.map(async (sentRequest): Promise<RepairResponse | undefined> => {
      const bytes = assertDefined(encodeRepairRequest(sentRequest), 'bytes')
      const request = assertDefined(decodeRepairRequest(bytes), 'a request')
      expect(request).toEqual(sentRequest)
      const response = await assertDefined(replicas.get(request.to), 'a replica').handleRequest(
        request,
        ring,
      )
      if (response === undefined || !shouldRespond(request)) return undefined
      const responseBytes = assertDefined(encodeRepairResponse(response), 'bytes')
      if (request.to !== request.leader) onBytesSent(bytes.length + responseBytes.length)
      return decodeRepairResponse(responseBytes)
    })
    step = steps.next(await Promise.all(responses))
  }
  return step.value
}

function createReplicas(): Map<HostId, TestReplica> {
  return new Map(NAMES.map((name) => [hostIdFor(name), new TestReplica()]))
}

const ROW_COUNT = sample(3000, 500)

test.each(seeds(1, 2, 3, 4))('random replicas are equal after a round, seed %i', async (seed) => {
  const random = Random.from(seed)
  const replicas = createReplicas()
  let lacking = 0
  for (let key = 0; key < ROW_COUNT; key++) {
    const old = createRow(key, 1 + random.int(1000), 'old')
    const last = createRow(key, 2000 + random.int(1000), random.int(3) === 0 ? null : 'new')
    for (const { store } of replicas.values()) {
      await store.put(old)
      if (random.int(50) === 0) lacking++
      else await store.put(last)
    }
  }
  for (const segment of computeRepairSegments(record, hostIdFor('n1'), 8)) {
    const result = await runRound(replicas, segment)
    expect(result).toMatchObject({ isEqual: true, compared: segment.replicas })
  }
  const [first, ...others] = await Promise.all([...replicas.values()].map((each) => each.rows()))
  expect(first).toHaveLength(ROW_COUNT)
  for (const other of others) expect(other).toEqual(first)
  // If all three replicas missed a row's last write, they are equal and nothing is sent.
  const rowsReceived = [...replicas.values()].reduce((sum, each) => sum + each.rowsReceived, 0)
  expect(rowsReceived).toBeLessThanOrEqual(lacking)
  expect(rowsReceived).toBeGreaterThan(lacking - 9)
  for (const { store } of replicas.values())
    expect((await store.readWatermarks()).lowestIn(ALL_ROWS).purgeWatermark).toBe(0)
  const spans = computeRepairSegments(record, hostIdFor('n1'), 1).flatMap((each) =>
    getRangeSpans(label, each.range),
  )
  for (const { store } of replicas.values())
    for (const span of spans)
      expect((await store.readWatermarks()).lowestIn(span).purgeWatermark).toBe(NOW)
})

test("overwrites during a sketch of an agent's store do not make the round read rows again", async () => {
  const directory = await mkdtemp(join(tmpdir(), 'murmur-repair-'))
  const replicas = createReplicas()
  const slow = assertDefined(replicas.get(hostIdFor('n2')), 'n2')
  const options = { reserve: 0, maxHoldMs: Infinity, scansCurrentRows: true }
  slow.storage = await LevelStorage.open(directory, options)
  slow.store = new VersionedStore(slow.storage)
  const writeRows = ({ store }: TestReplica, millis: number) =>
    Promise.all(
      Array.from({ length: 60 }, (_, key) =>
        store.put(createRow(key, millis, 'x'.repeat(100_000))),
      ),
    )
  try {
    for (const replica of replicas.values()) await writeRows(replica, 1)
    jest.spyOn(slow.rateLimiter, 'acquire').mockImplementationOnce(async () => {
      await writeRows(slow, NOW + 1)
    })
    const kinds = new Set<string>()
    const shouldRespond = ({ operation }: RepairRoundRequest) => kinds.add(operation.kind).size > 0
    expect(await runRound(replicas, WHOLE_RING, { shouldRespond })).toMatchObject({ isEqual: true })
    expect([...kinds]).toEqual(['sketch', 'raiseWatermark'])
  } finally {
    await slow.storage.close()
    await rm(directory, { recursive: true })
  }
})

test('with one replica down, the others converge but the purge watermark does not rise', async () => {
  const replicas = createReplicas()
  const [one, two, three] = [...replicas.values()]
  await one?.store.put(createRow(1, 5, 'a'))
  const absentReplica = hostIdFor('n3')
  for (const segment of computeRepairSegments(record, hostIdFor('n1'), 1)) {
    const result = await runRound(replicas, segment, {
      shouldRespond: ({ to }) => to !== absentReplica,
    })
    expect(result.compared).not.toContain(absentReplica)
    const [span] = getRangeSpans(label, segment.range)
    const watermarks = (await assertDefined(one, 'n1').store.readWatermarks()).lowestIn(
      assertDefined(span, 'a span'),
    )
    expect(watermarks).toEqual({ writeBarrier: NOW, purgeWatermark: 0 })
  }
  expect(await two?.rows()).toEqual(await one?.rows())
  expect(await three?.rows()).toEqual([])
})

test('a replica that restarts during a round does not raise its purge watermark', async () => {
  const replicas = createReplicas()
  const other = assertDefined(replicas.get(hostIdFor('n2')), 'n2')
  const [segment] = computeRepairSegments(record, hostIdFor('n1'), 1)
  const result = await runRound(replicas, assertDefined(segment, 'a segment'), {
    shouldRespond: ({ operation, to }) => {
      if (operation.kind === 'sketch' && to === hostIdFor('n2')) other.sessionId++
      return true
    },
  })
  // The replicas were equal, so the only later request was to raise the purge watermark.
  expect(result.isEqual).toBe(true)
  const [span] = getRangeSpans(label, assertDefined(segment, 'a segment').range)
  expect(
    (await other.store.readWatermarks()).lowestIn(assertDefined(span, 'a span')).purgeWatermark,
  ).toBe(0)
})

test('repairing a few scattered rows transfers few bytes, whichever replica lacks them', async () => {
  const count = 10_000
  const size = 200
  const written = Array.from({ length: count }, (_, key) => createRow(key, 2, 'n'.repeat(size)))
  const missed = Array.from({ length: count / 100 }, (_, key) =>
    createRow(key, 1, 'o'.repeat(size)),
  )
  const byKey = (a: Entry, b: Entry): number => compareBytes(a.key, b.key)
  for (const absentReplica of sample(NAMES, NAMES.slice(0, 2))) {
    const replicas = createReplicas()
    for (const { storage } of replicas.values()) await storage.write([...written].sort(byKey))
    await replicas.get(hostIdFor(absentReplica))?.storage.write(missed)
    let bytes = 0
    const { rowsSent } = await runRound(replicas, WHOLE_RING, {
      onBytesSent: (size) => (bytes += size),
    })
    expect(rowsSent).toBe(count / 100)
    expect(bytes).toBeLessThan(size * (2 * rowsSent + count / 100))
  }
})

test.each(NAMES)('a round that compares filters finds a row that only %s lacks', async (name) => {
  const replicas = createReplicas()
  const lacking = assertDefined(replicas.get(hostIdFor(name)), name)
  const missed = createRow(0, 5, 'missed')
  const rest = Array.from({ length: 8000 }, (_, key) => createRow(key + 1, 5, ''))
  rest.sort((a, b) => compareBytes(a.key, b.key))
  for (const replica of replicas.values())
    await replica.storage.write(replica === lacking ? rest : [...rest, missed])
  const operationKinds = new Set<string>()
  await runRound(replicas, WHOLE_RING, {
    shouldRespond: ({ operation }) => {
      operationKinds.add(operation.kind)
      return true
    },
  })
  expect([...operationKinds]).toEqual(expect.arrayContaining(['filter', 'raiseWatermark']))
  expect(await lacking.storage.get(missed.key)).toEqual(missed.value)
})

test('repair restores a row lost by one replica, and deletes a row resurrected by a stale disk', async () => {
  const replicas = createReplicas()
  const [segment] = computeRepairSegments(record, hostIdFor('n1'), 1).filter(({ range }) => {
    return rangeContains(range, assertDefined(decodeRowToken(createRow(1, 5, '').key), 'a token'))
  })
  const allReplicas = [...replicas.values()]
  for (const { store } of allReplicas) await store.put(createRow(1, 5, 'kept'))
  const round = (): Promise<RepairRoundResult> =>
    runRound(replicas, assertDefined(segment, 'a segment'))
  expect(await round()).toMatchObject({ isEqual: true })
  await allReplicas[1]?.storage.write([{ key: createRow(1, 5, '').key, value: null }])
  expect(await round()).toMatchObject({ isEqual: false })
  expect(await round()).toMatchObject({ isEqual: true, rowsSent: 1 })
  for (const each of allReplicas) expect(await each.rows()).toHaveLength(1)
  // Simulate a deletion whose tombstone was purged everywhere, with one stale disk still holding
  // the row.
  for (const { storage } of allReplicas.slice(1))
    await storage.write([{ key: createRow(1, 5, '').key, value: null }])
  expect(await round()).toMatchObject({ isEqual: false })
  expect(await round()).toMatchObject({ isEqual: true, rowsSent: 0 })
  for (const each of allReplicas) expect(await each.rows()).toEqual([])
})

test('only a replica restored from an old backup reports a stale disk, and it receives the missing rows', async () => {
  const replicas = createReplicas()
  const allReplicas = [...replicas.values()]
  const [, other] = allReplicas
  const repairAllSegments = async (
    time: number,
    purgeWatermark: number,
  ): Promise<readonly boolean[]> => {
    for (const each of allReplicas) each.time = time
    for (const segment of computeRepairSegments(record, hostIdFor('n1'), 4))
      await runRound(replicas, segment, { time, purgeWatermark })
    return allReplicas.map(({ reportedStaleDisk }) => reportedStaleDisk)
  }
  const restoreEmptyBackup = await assertDefined(other, 'n2').backUpDisk()
  await repairAllSegments(NOW, 0)
  const restoreOldBackup = await assertDefined(other, 'n2').backUpDisk()
  for (const { store } of allReplicas) await store.put(createRow(1, NOW + 1, 'new'), 'client')
  // Neither a plain restart nor a disk without any write barrier counts as a stale disk.
  await assertDefined(other, 'n2')
    .backUpDisk()
    .then((restart) => restart())
  expect(await repairAllSegments(NOW + 2, NOW)).toEqual([false, false, false])
  await restoreEmptyBackup()
  expect(await repairAllSegments(NOW + 3, NOW + 2)).toEqual([false, false, false])
  await restoreOldBackup()
  expect(await repairAllSegments(NOW + 4, NOW + 3)).toEqual([false, true, false])
  expect(await other?.rows()).toEqual(await allReplicas[0]?.rows())
  expect(await other?.rows()).toHaveLength(1)
})

test('a disputed row is neither restored nor deleted while the third replica is down', async () => {
  const replicas = createReplicas()
  const allReplicas = [...replicas.values()]
  for (const { store } of allReplicas) await store.put(createRow(1, 5, 'kept'))
  const repairAllSegments = async (
    shouldRespond = (_: RepairRoundRequest): boolean => true,
  ): Promise<void> => {
    for (const segment of computeRepairSegments(record, hostIdFor('n1'), 1))
      await runRound(replicas, segment, { shouldRespond })
  }
  await repairAllSegments()
  await allReplicas[1]?.storage.write([{ key: createRow(1, 5, '').key, value: null }])
  await repairAllSegments(({ to }) => to !== hostIdFor('n3'))
  expect(await allReplicas[0]?.rows()).toHaveLength(1)
  expect(await allReplicas[1]?.rows()).toEqual([])
})

test('of two replicas, a restored one brings no deleted row back, and one that lost a row gets it', async () => {
  const ring = withKeyspace(bootstrapRing('n1', 'n2'), 2).record
  const one = new TestReplica()
  const two = new TestReplica()
  const replicas = new Map([one, two].map((each, i) => [hostIdFor(`n${i + 1}`), each]))
  const segment = { ...WHOLE_RING, replicas: [...replicas.keys()] }
  const repair = (time: number) => runRound(replicas, segment, { ring, time, purgeWatermark: time })
  const kept = createRow(1, 5, 'kept')
  const deleted = createRow(2, 5, 'deleted')
  for (const { store } of [one, two]) for (const row of [kept, deleted]) await store.put(row)
  await repair(NOW)
  const restore = await two.backUpDisk()
  for (const { store } of [one, two]) await store.put(createRow(2, NOW + 1, null), 'client')
  for (const time of [NOW + 2, NOW + 3]) await repair(time)
  const rows = await one.rows()
  expect(rows).toHaveLength(1)

  await restore()
  for (const time of [NOW + 4, NOW + 5, NOW + 6]) await repair(time)
  expect([await one.rows(), await two.rows()]).toEqual([rows, rows])
  await two.storage.write([{ key: kept.key, value: null }])
  for (const time of [NOW + 7, NOW + 8]) await repair(time)
  expect([await one.rows(), await two.rows()]).toEqual([rows, rows])
})

test('a replica rejects a write barrier that is ahead of its clock', async () => {
  const replicas = createReplicas()
  assertDefined(replicas.get(hostIdFor('n2')), 'n2').time = NOW - 60_001
  const [segment] = computeRepairSegments(record, hostIdFor('n1'), 1)
  const { compared } = await runRound(replicas, assertDefined(segment, 'a segment'))
  expect(compared).not.toContain(hostIdFor('n2'))
  expect(compared).toHaveLength(2)
})

test('the purge watermark does not rise while a former owner may still hold rows', async () => {
  const replicas = createReplicas()
  for (const segment of computeRepairSegments(record, hostIdFor('n1'), 1)) {
    const result = await runRound(replicas, segment, { mayRaise: false })
    expect(result).toMatchObject({ isEqual: true, compared: segment.replicas })
  }
  const spans = computeRepairSegments(record, hostIdFor('n1'), 1).flatMap(({ range }) =>
    getRangeSpans(label, range),
  )
  for (const { store } of replicas.values())
    for (const span of spans)
      expect((await store.readWatermarks()).lowestIn(span)).toEqual({
        writeBarrier: NOW,
        purgeWatermark: 0,
      })
})

test('a replica persists its write barrier before scanning its rows', async () => {
  const calls: string[] = []
  class RecordingStorage extends MemoryStorage {
    override async write(...args: Parameters<MemoryStorage['write']>): Promise<void> {
      await super.write(...args)
      calls.push('barrier written')
    }

    override scan(span: Span): AsyncIterable<readonly Entry[]> {
      if (compareBytes(span.from, ALL_ROWS.from) >= 0) calls.push('rows scanned')
      return super.scan(span)
    }
  }
  const replica = new TestReplica()
  replica.storage = new RecordingStorage()
  replica.store = new VersionedStore(replica.storage)
  const [segment] = computeRepairSegments(record, hostIdFor('n1'), 1)
  const { keyspace, range } = assertDefined(segment, 'a segment')
  const header = {
    epoch: record.epoch,
    leader: hostIdFor('n1'),
    to: hostIdFor('n2'),
    keyspace,
    range,
    sessionId: 0,
  }
  const request = { ...header, writeBarrier: NOW, upTo: NOW, purgeWatermark: 0 }
  const response = await replica.handleRequest(
    { ...request, operation: { kind: 'sketch', buckets: 4 } },
    record,
  )
  expect(response?.kind).toBe('sketches')
  expect(calls.slice(0, 2)).toEqual(['barrier written', 'rows scanned'])
})

test('a row with a timestamp far in the future is sent to a replica that lacks it', async () => {
  const replicas = createReplicas()
  const [first, ...others] = replicas.values()
  for (const { store } of replicas.values()) await store.put(createRow(1, 1000, 'old'))
  const YEAR = 365 * 24 * 3_600_000
  for (const { store } of others)
    await store.merge([createRow(1, NOW + YEAR, null), createRow(2, NOW + YEAR, 'ahead')])
  await runRound(replicas, WHOLE_RING)
  expect(await first?.rows()).toEqual(await others[0]?.rows())
})

test('the rate limiter counts key bytes as well as value bytes', async () => {
  const replicas = createReplicas()
  const { storage, rateLimiter } = assertDefined(replicas.get(hostIdFor('n1')), 'a replica')
  const acquire = jest.spyOn(rateLimiter, 'acquire')
  const { key, value } = createRow(1e20, 1000, '')
  await storage.write([{ key, value }])
  await runRound(replicas, WHOLE_RING)
  expect(acquire).toHaveBeenNthCalledWith(1, key.length + value.length)
})

test('a replica receives a missing row even if the leader overwrites it during the round', async () => {
  const replicas = createReplicas()
  const leader = assertDefined(replicas.get(hostIdFor('n1')), 'n1')
  const lacking = assertDefined(replicas.get(hostIdFor('n3')), 'n3')
  const acknowledged = createRow(0, 5, 'acknowledged')
  const rest = Array.from({ length: 8000 }, (_, key) => createRow(key + 1, 5, ''))
  rest.sort((a, b) => compareBytes(a.key, b.key))
  for (const replica of replicas.values())
    await replica.storage.write(replica === lacking ? rest : [...rest, acknowledged])
  const operationKinds = new Set<string>()
  await runRound(replicas, WHOLE_RING, {
    shouldRespond: ({ operation, leader: leaderId, to }) => {
      operationKinds.add(operation.kind)
      if (operation.kind === 'sketch' && to === leaderId)
        void leader.storage.write([createRow(0, NOW + 1, 'partial write')])
      return true
    },
  })
  expect([...operationKinds]).toEqual(expect.arrayContaining(['filter', 'raiseWatermark']))
  expect(await lacking.storage.get(acknowledged.key)).toEqual(acknowledged.value)
})

test('a round keeps a row that a majority has, even if only one of them stored a fencing token', async () => {
  const replicas = createReplicas()
  const kept = createRow(1, 5, 'kept')
  for (const { store } of replicas.values()) await store.put(kept)
  await runRound(replicas, WHOLE_RING)
  const stamp = { millis: NOW, counter: 0, hostId: hostIdFor('n1') }
  await replicas
    .get(hostIdFor('n1'))
    ?.store.presentToken(kept.key, { lock: 'till', token: 7, stamp })
  await replicas.get(hostIdFor('n3'))?.storage.write([{ key: kept.key, value: null }])
  for (let round = 0; round < 3; round++) await runRound(replicas, WHOLE_RING)
  for (const { storage } of replicas.values()) {
    const stored = await storage.get(kept.key)
    expect(stored && decodeRowVersion(stored)?.value).toEqual(new TextEncoder().encode('kept'))
  }
})

test('a round keeps a row that one replica has lost while another has overwritten it', async () => {
  const replicas = createReplicas()
  const getReplica = (name: string) => assertDefined(replicas.get(hostIdFor(name)), 'a replica')
  const kept = createRow(1, 5, 'kept')
  const partialWrite = createRow(1, NOW + 1, 'partial write')
  for (const { store } of replicas.values()) await store.put(kept)
  await runRound(replicas, WHOLE_RING)
  await getReplica('n1').storage.write([{ key: kept.key, value: null }])
  await getReplica('n3').store.put(partialWrite)
  expect((await runRound(replicas, WHOLE_RING)).isEqual).toBe(false)
  expect(await getReplica('n2').storage.get(kept.key)).toEqual(kept.value)
  expect((await runRound(replicas, WHOLE_RING, { time: NOW + 1 })).isEqual).toBe(true)
  for (const { storage } of replicas.values())
    expect(await storage.get(kept.key)).toEqual(partialWrite.value)
})

test.each([
  { name: 'does not respond', size: 1, responds: false },
  { name: 'needs two responses to send them', size: 300_000, responds: true },
])(
  'a round keeps rows lost by one replica if the replica that overwrote them $name',
  async ({ size, responds }) => {
    const replicas = createReplicas()
    const getReplica = (name: string) => assertDefined(replicas.get(hostIdFor(name)), 'a replica')
    const kept = [1, 2].map((key) => createRow(key, 5, 'kept'))
    for (const { store } of replicas.values()) for (const each of kept) await store.put(each)
    await runRound(replicas, WHOLE_RING)
    await getReplica('n1').storage.write(kept.map(({ key }) => ({ key, value: null })))
    for (const key of [1, 2])
      await getReplica('n3').store.put(createRow(key, NOW + 1, 'x'.repeat(size)))
    await runRound(replicas, WHOLE_RING, {
      shouldRespond: ({ to, operation }) =>
        responds || to !== hostIdFor('n3') || operation.kind !== 'fetch',
    })
    for (const { key, value } of kept)
      expect(await getReplica('n2').storage.get(key)).toEqual(value)
  },
)

test('a replica keeps its tombstones until a snapshot has finished reading it', async () => {
  const replicas = createReplicas()
  const reader = assertDefined(replicas.get(hostIdFor('n2')), 'n2')
  await reader.store.put(createRow(1, 5, null))
  await runRound(replicas, WHOLE_RING)
  for (const isActive of [true, true, false]) {
    reader.isSnapshotActive = isActive
    expect((await runRound(replicas, WHOLE_RING, { purgeWatermark: NOW })).isEqual).toBe(true)
    expect(await reader.rows()).toHaveLength(isActive ? 1 : 0)
  }
})
