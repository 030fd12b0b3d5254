/** Tests how many rows of clients are being written at once, and how many start in one turn. */
import { expect, test } from '@jest/globals'
import { ByteSemaphore } from '../../../../src/base/collections/byte-semaphore.ts'
import { MAX_IN_FLIGHT_ROW_BYTES } from '../../../../src/features/kv/core/row.ts'
import { MAX_API_BATCH_ROWS } from '../../../../src/client/api/request-schemas.ts'
import { serveIndependentWrites } from '../../../../src/features/kv/agent/independent-writes.ts'
import { serveBatch } from '../../../../src/features/kv/agent/row-batches.ts'
import { ROWS_PER_TURN, RowSlicer } from '../../../../src/features/kv/agent/row-slicer.ts'
import type { RowLimits } from '../../../../src/features/kv/agent/write-admission.ts'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import type { KeyValue } from '../../../../src/features/kv/core/requests/key-value.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'

const KEYS = Array.from({ length: MAX_API_BATCH_ROWS }, (_, i) => `${i}`)
const QUERY = { keyspace: 'shop', level: 'QUORUM', timeoutMs: 2000, seen: MIN_HLC_TIME } as const

type StartWrites = (rowCount: number) => Promise<never>

/** Each turn of the event loop takes a millisecond, and no waiting request times out. */
function createLimits(time: VirtualTime, capacity = MAX_IN_FLIGHT_ROW_BYTES): RowLimits {
  const semaphore = new ByteSemaphore(capacity, () => () => undefined)
  const slicer = new RowSlicer((_, callback) => time.after(1, callback))
  return { inProgress: semaphore, unconsumed: semaphore, slicer }
}

function sendBatch(limits: RowLimits, startWrites: StartWrites, keys = KEYS): Promise<unknown> {
  const kv: Pick<KeyValue, 'putAll'> = { putAll: (puts) => startWrites(puts.length) }
  return serveBatch(kv as KeyValue, QUERY, JSON.stringify({ delete: keys }), limits)
}

function sendWrites(limits: RowLimits, startWrites: StartWrites, keys = KEYS): Promise<unknown> {
  const body = JSON.stringify({ writes: keys.map((key) => ({ key, delete: true })) })
  return serveIndependentWrites(body, limits, () => startWrites(1))
}

const REQUEST_KINDS = [
  { requests: 'batches', send: sendBatch },
  { requests: 'merged writes', send: sendWrites },
]

test.each(REQUEST_KINDS)(
  'while replicas are silent, $requests start a slice of rows in each turn, and queue after 4,096 rows',
  async ({ send }) => {
    const time = new VirtualTime()
    const limits = createLimits(time)
    const rowsByTurn = new Map<number, number>()
    const startWrites: StartWrites = (rowCount) => {
      rowsByTurn.set(time.now, (rowsByTurn.get(time.now) ?? 0) + rowCount)
      return new Promise(() => undefined)
    }
    for (let i = 0; i < 40; i++) void send(limits, startWrites)
    await time.until(() => false, 1000)
    const rowsInFlight = [...rowsByTurn.values()].reduce((sum, count) => sum + count, 0)
    expect(rowsInFlight).toBeGreaterThan(3000)
    expect(rowsInFlight).toBeLessThanOrEqual(4096)
    expect(Math.max(...rowsByTurn.values())).toBe(ROWS_PER_TURN)
  },
)

test.each(REQUEST_KINDS)(
  'small $requests start in the turn in which they arrive, and wait for one slice of a large request at most',
  async ({ send }) => {
    const time = new VirtualTime()
    const limits = createLimits(time)
    const startedAt: number[] = []
    const startSmall: StartWrites = () => new Promise(() => startedAt.push(time.now))
    void send(limits, startSmall, ['a'])
    void send(limits, startSmall, ['b'])
    void send(limits, () => new Promise(() => undefined))
    void send(limits, startSmall, ['c'])
    await time.until(() => false, 1000)
    expect(startedAt).toEqual([0, 0, 2])
  },
)

test('a request counts its size in bytes, not in characters', async () => {
  const time = new VirtualTime()
  const value = '語'.repeat(100_000)
  const bytes = Buffer.byteLength(value)
  let admittedCount = 0
  const write = (): Promise<never> => new Promise(() => admittedCount++)
  const kv: Pick<KeyValue, 'putAll'> = { putAll: write }
  const batch = JSON.stringify({ put: [['key', value]] })
  void serveBatch(kv as KeyValue, QUERY, batch, createLimits(time, bytes))
  const writes = JSON.stringify({ writes: [{ key: 'key', value }] })
  void serveIndependentWrites(writes, createLimits(time, bytes), write)
  await time.until(() => false, 1000)
  expect(admittedCount).toBe(0)
})
