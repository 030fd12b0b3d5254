/** Tests that the limit on client data in flight also bounds the number of rows being written. */
import { expect, test } from '@jest/globals'
import {
  ByteSemaphore,
  MAX_IN_FLIGHT_ROW_BYTES,
} from '../../../../src/features/kv/core/byte-semaphore.js'
import { MAX_API_BATCH_ROWS } from '../../../../src/client/request-schemas.js'
import { serveIndependentWrites } from '../../../../src/features/kv/agent/independent-writes.js'
import { serveBatch } from '../../../../src/features/kv/agent/row-batches.js'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.js'
import type { KeyValue } from '../../../../src/features/kv/core/requests/key-value.js'

const KEYS = Array.from({ length: MAX_API_BATCH_ROWS }, (_, i) => `${i}`)
const QUERY = { keyspace: 'shop', level: 'QUORUM', timeoutMs: 2000, seen: MIN_HLC_TIME } as const

type StartWrites = (rowCount: number) => Promise<never>

function sendBatch(semaphore: ByteSemaphore, startWrites: StartWrites): Promise<unknown> {
  const kv: Pick<KeyValue, 'putAll'> = { putAll: (puts) => startWrites(puts.length) }
  const semaphores = { inProgress: semaphore, unconsumed: semaphore }
  return serveBatch(kv as KeyValue, QUERY, JSON.stringify({ delete: KEYS }), semaphores)
}

function sendWrites(semaphore: ByteSemaphore, startWrites: StartWrites): Promise<unknown> {
  const body = JSON.stringify({ writes: KEYS.map((key) => ({ key, delete: true })) })
  return serveIndependentWrites(body, semaphore, () => startWrites(1))
}

test.each([
  { requests: 'batches', send: sendBatch },
  { requests: 'merged writes', send: sendWrites },
])('while replicas are silent, $requests of tiny rows queue after 4,096 rows', ({ send }) => {
  const semaphore = new ByteSemaphore(MAX_IN_FLIGHT_ROW_BYTES, () => () => undefined)
  let rowsInFlight = 0
  const startWrites: StartWrites = (rowCount) => {
    rowsInFlight += rowCount
    return new Promise(() => undefined)
  }
  for (let i = 0; i < 40; i++) void send(semaphore, startWrites)
  expect(rowsInFlight).toBeGreaterThan(3000)
  expect(rowsInFlight).toBeLessThanOrEqual(4096)
})

test('a request counts its size in bytes, not in characters', () => {
  const value = '語'.repeat(100_000)
  const semaphore = new ByteSemaphore(Buffer.byteLength(value), () => () => undefined)
  let admittedCount = 0
  const write = (): Promise<never> => new Promise(() => admittedCount++)
  const kv: Pick<KeyValue, 'putAll'> = { putAll: write }
  const other = new ByteSemaphore(Buffer.byteLength(value), () => () => undefined)
  const batch = JSON.stringify({ put: [['key', value]] })
  void serveBatch(kv as KeyValue, QUERY, batch, { inProgress: other, unconsumed: other })
  void serveIndependentWrites(JSON.stringify({ writes: [{ key: 'key', value }] }), semaphore, write)
  expect(admittedCount).toBe(0)
})
