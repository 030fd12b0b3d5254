/**
 * Measures how the cost of one replica's store grows with its size: the CPU time to load random
 * rows of 200 bytes, including the compactions that this causes, and then that of random reads.
 */
import { randomBytes, randomInt } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LevelStorage } from '../../src/features/kv/agent/level-storage.js'
import { encodeRowKey } from '../../src/features/kv/core/row.js'
import { VersionedStore } from '../../src/features/kv/core/store/versioned-store.js'
import { encodeRowVersion } from '../../src/features/kv/core/version.js'
import type { Figure } from './figure.js'

const VALUE_BYTES = 200
const BATCH_ROWS = 2000
const READS = 8000
const CONCURRENT_READS = 16
const HOST_ID = '00000000-0000-0000-0000-000000000001'
/** The compactions have ended when the process takes less than this share of a CPU. */
const IDLE_CPU_SHARE = 0.01

interface StoreCosts {
  readonly loadSeconds: number
  readonly readMicros: number
}

export async function benchGrowth(): Promise<Figure[]> {
  // The first run only warms up the compiler.
  await measureStore(100_000)
  const small = await measureStore(100_000)
  const large = await measureStore(1_000_000)
  const compare = (what: string, cost: keyof StoreCosts, unit: string, times: number): Figure => ({
    what: `CPU time ${what} 1,000,000 rows, beside 100,000`,
    unit,
    ours: [large[cost]],
    bar: { etcd: [small[cost]], times },
  })
  return [
    compare('to load', 'loadSeconds', 's', 13),
    compare('of a read among', 'readMicros', 'µs', 2),
  ]
}

async function measureStore(rows: number): Promise<StoreCosts> {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-growth-'))
  const storage = await LevelStorage.open(folder)
  try {
    const store = new VersionedStore(storage)
    const loadSeconds = await measureCpuSeconds(async () => {
      for (let first = 0; first < rows; first += BATCH_ROWS) await store.putAll(createBatch(first))
      await waitUntilIdle()
    })
    const readRandomRow = () => storage.get(createKey(randomInt(rows)))
    const readSeconds = await measureCpuSeconds(async () => {
      for (let done = 0; done < READS; done += CONCURRENT_READS)
        await Promise.all(Array.from({ length: CONCURRENT_READS }, readRandomRow))
    })
    return { loadSeconds, readMicros: (readSeconds / READS) * 1e6 }
  } finally {
    await storage.close()
    rmSync(folder, { recursive: true })
  }
}

function createKey(row: number): Uint8Array {
  return encodeRowKey('bench', Buffer.from(`user:${String(row).padStart(9, '0')}`))
}

function createBatch(first: number) {
  const values = randomBytes(BATCH_ROWS * VALUE_BYTES)
  return Array.from({ length: BATCH_ROWS }, (_, i) => ({
    key: createKey(first + i),
    value: encodeRowVersion({
      stamp: { millis: Date.now(), counter: i, hostId: HOST_ID },
      value: values.subarray(i * VALUE_BYTES, (i + 1) * VALUE_BYTES),
    }),
  }))
}

async function waitUntilIdle(): Promise<void> {
  while ((await measureCpuSeconds(() => sleep(1000))) > IDLE_CPU_SHARE);
}

async function measureCpuSeconds(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1e6
}
