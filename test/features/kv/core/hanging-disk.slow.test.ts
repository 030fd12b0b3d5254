/** Tests that the writes of a coordinator's clients do not pile up in front of its own disk. */
import { expect, test } from '@jest/globals'
import { encodeUtf8 } from '../../../../src/base/utf8.ts'
import { MIN_HLC_TIME } from '../../../../src/features/kv/core/hybrid-clock.ts'
import { startDatacenters } from './data-cluster/layouts.ts'

const TIMEOUT_MS = 2000
const ROUNDS = 6

test.each([
  { rowCount: 4000, valueBytes: 10, maxQueuedRows: 16_384 },
  { rowCount: 60, valueBytes: 200_000, maxQueuedRows: 335 },
])(
  'a coordinator queues at most $maxQueuedRows rows of $valueBytes bytes for its hanging disk, and stores hints for the rest',
  async ({ rowCount, valueBytes, maxQueuedRows }) => {
    const cluster = await startDatacenters([3])
    const { kv, store } = cluster.getNode('n11')
    const putAll = store.putAll.bind(store)
    const stalled: (() => void)[] = []
    let queuedRows = 0
    store.putAll = async (entries) => {
      queuedRows += entries.length
      await new Promise<void>((resolve) => stalled.push(resolve))
      return putAll(entries)
    }
    const value = new Uint8Array(valueBytes)
    const row = { keyspace: 'shop', value, level: 'QUORUM', seen: MIN_HLC_TIME } as const
    const puts = Array.from({ length: rowCount }, (_, i) => ({ ...row, key: encodeUtf8(`${i}`) }))
    const writeRows = async (): Promise<void> => {
      const writing = kv.putAll(puts, TIMEOUT_MS)
      await cluster.advance(TIMEOUT_MS + 1)
      const outcomes = (await writing).map((each) => each.kind === 'ended' && each.outcome.kind)
      expect(new Set(outcomes)).toEqual(new Set(['written']))
    }
    for (let round = 0; round < ROUNDS; round++) await writeRows()
    expect(queuedRows).toBeLessThanOrEqual(maxQueuedRows)
    expect(cluster.listHinted(`${rowCount - 1}`)).toEqual(['n11'])

    store.putAll = putAll
    for (const resume of stalled) resume()
    await cluster.advance(TIMEOUT_MS)
    cluster.hints.clear()
    await writeRows()
    expect(cluster.hints.size).toBe(0)
  },
)
