/** Tests the in-memory cache of recently written and read rows. */
import { expect, test } from '@jest/globals'
import { LevelEngine } from '../../../../src/features/kv/agent/leveldb/level-engine.ts'
import { ChecksummedStorage } from '../../../../src/features/kv/agent/checksummed-storage.ts'
import { hashCacheKey } from '../../../../src/features/kv/agent/row-cache.ts'
import { at } from '../../../../src/base/assert.ts'
import {
  ALL_KEYS,
  MAX_STORAGE_KEY_BYTES,
  type Change,
  type Engine,
} from '../../../../src/base/storage.ts'
import { LevelFile } from '../../../../src/agent/disk/leveldb/level-file.ts'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FullDiskStorage } from '../core/full-disk-storage.ts'
import { Random } from '../../../../src/base/random.ts'
import { MemoryStorage } from '../../../../src/features/kv/core/memory-storage.ts'
import {
  findLinearizabilityViolation,
  type RegisterOperation,
} from '../../../../simulations/checkers/linearizability.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'

const createChanges = (count: number, text: string): Change[] =>
  Array.from({ length: count }, (_, i) => ({ key: Buffer.from(`k${i}`), value: Buffer.from(text) }))

test('a bulk write updates cached rows but adds no new ones', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-recent-'))
  const storage = new ChecksummedStorage(
    new LevelEngine(await LevelFile.open(folder, { reserve: 0 })),
  )
  const cached = (i: number): string | undefined => {
    const value = storage.recent(Buffer.from(`k${i}`))
    return value ? Buffer.from(value).toString() : undefined
  }
  try {
    await storage.write(createChanges(2, 'client write'))
    await storage.write(createChanges(2000, 'bulk write'))
    expect([0, 1, 2, 1999].map(cached)).toEqual(['bulk write', 'bulk write', undefined, undefined])
    expect(Buffer.from((await storage.get(Buffer.from('k2'))) ?? '').toString()).toBe('bulk write')
    expect(cached(2)).toBe('bulk write')
  } finally {
    await storage.close()
    rmSync(folder, { recursive: true })
  }
})

test('a failed write that later reaches the disk is not hidden by the cache', async () => {
  const engine = new FullDiskStorage()
  const storage = new ChecksummedStorage(engine)
  const value = async (): Promise<string> =>
    Buffer.from((await storage.get(Buffer.from('k0'))) ?? '').toString()
  await storage.write(createChanges(1, 'old'))
  engine.isFull = true
  await expect(storage.write(createChanges(1, 'refused'))).rejects.toThrow('space')
  expect(await value()).toBe('old')
  engine.isFull = false
  await storage.write([{ key: Buffer.from('another'), value: Buffer.from('row') }])
  expect(await value()).toBe('refused')
})

/**
 * Returns an engine that delays each call before and after its effect. A write that it rejects
 * takes effect later, at the latest with the next write or drop.
 */
function createSlowEngine(random: Random, time: VirtualTime): Engine {
  const memory = new MemoryStorage()
  const pause = (): Promise<unknown> =>
    time.clock().sleep(random.pick([0.1, 1, 10]) * random.between(0.5, 1))
  const delayed = <T>(action: () => Promise<T>): Promise<T> => pause().then(action).finally(pause)
  const rejected: Change[] = []
  const applyRejected = (): Promise<void> => memory.write(rejected.splice(0))
  return {
    get: (key) => delayed(() => memory.get(key)),
    write: (changes) =>
      delayed(async () => {
        await applyRejected()
        if (random.int(4) === 0) {
          rejected.push(...changes)
          void pause().then(pause).then(applyRejected)
          throw new Error('the write timed out')
        }
        await memory.write(changes)
      }),
    drop: (span) => delayed(() => applyRejected().then(() => memory.drop(span))),
    scan: (span) => memory.scan(span),
    close: () => memory.close(),
  }
}

test('a row is linearizable although engine calls overtake each other and writes fail', async () => {
  const key = Buffer.from('row')
  let hits = 0
  for (let seed = 1; seed <= 100; seed++) {
    const random = Random.from(seed)
    const time = new VirtualTime()
    const storage = new ChecksummedStorage(createSlowEngine(random, time))
    const history: RegisterOperation[] = []
    const read = async (): Promise<void> => {
      const start = time.now
      const cached = storage.recent(key)
      if (cached !== undefined) hits++
      // Some callers do not look into the cache first.
      const found = cached === undefined || random.int(4) === 0 ? await storage.get(key) : cached
      const value = found ? Buffer.from(found).toString() : null
      history.push({ kind: 'read', value, start, end: time.now })
    }
    const mutate = async (): Promise<void> => {
      for (let i = 0; i < 8; i++) {
        const start = time.now
        const value = random.int(4) === 0 ? null : `v${i}`
        const done =
          value === null
            ? storage.drop(ALL_KEYS)
            : storage.write([{ key, value: Buffer.from(value) }])
        const end = await done.then(
          () => time.now,
          () => Infinity,
        )
        history.push({ kind: 'write', value, start, end })
        await time.clock().sleep(random.between(0.1, 10))
      }
    }
    for (let i = 0; i < 60; i++) time.after(random.between(0, 100), () => void read())
    void mutate()
    await time.until(() => false, Infinity)
    expect([seed, findLinearizabilityViolation(history)]).toEqual([seed, undefined])
  }
  expect(hits).toBeGreaterThan(500)
})

function findCollidingKeys(): Buffer[] {
  const keys = new Map<number, Buffer>()
  for (let i = 0; ; i++) {
    const key = Buffer.from(`row${i}`)
    const other = keys.get(hashCacheKey(key))
    if (other !== undefined) return [other, key]
    keys.set(hashCacheKey(key), key)
  }
}

test('the cache agrees with the engine after reads race with writes, even if keys have the same hash', async () => {
  const keys = [...findCollidingKeys(), Buffer.from('other'), Buffer.alloc(MAX_STORAGE_KEY_BYTES)]
  const bulk = createChanges(300, 'streamed')
  const toText = (value: Uint8Array | null | undefined): string | null =>
    value ? Buffer.from(value).toString() : null
  let hits = 0
  for (let seed = 1; seed <= 20; seed++) {
    const random = Random.from(seed)
    const time = new VirtualTime()
    const engine = createSlowEngine(random, time)
    const storage = new ChecksummedStorage(engine)
    for (let round = 0; round < 10; round++) {
      const changes = Array.from({ length: random.int(4) }, (_, i) => ({
        key: random.pick(keys),
        value: random.int(4) === 0 ? null : Buffer.from(`v${round}.${i}`),
      }))
      for (let i = 0; i < 4; i++)
        time.after(random.between(0, 20), () => void storage.get(random.pick(keys)))
      storage.write(random.int(4) === 0 ? [...bulk, ...changes] : changes).catch(() => undefined)
      await time.until(() => false, Infinity)

      const stored = Promise.all(keys.map((key) => new ChecksummedStorage(engine).get(key)))
      await time.until(() => false, Infinity)
      for (const [i, value] of (await stored).entries()) {
        const cached = storage.recent(at(keys, i))
        if (cached === undefined) continue
        hits++
        expect([seed, i, toText(cached)]).toEqual([seed, i, toText(value)])
      }
    }
  }
  expect(hits).toBeGreaterThan(100)
})
