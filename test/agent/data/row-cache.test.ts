/** Tests the in-memory cache of recently written and read rows. */
import { expect, test } from '@jest/globals'
import { LevelEngine } from '../../../src/features/kv/agent/level-engine.js'
import { ChecksummedStorage } from '../../../src/features/kv/agent/checksummed-storage.js'
import type { Change } from '../../../src/base/storage.js'
import { LevelFile } from '../../../src/agent/disk/level-file.js'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FullDiskStorage } from '../../rows/full-disk-storage.js'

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
