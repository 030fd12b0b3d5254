/** Tests that the row store replaces a long manifest, and that its users do not notice. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, rm, stat, truncate } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readManifestName } from '../../../../src/agent/disk/leveldb/level-manifest.ts'
import { ALL_KEYS } from '../../../../src/base/storage.ts'
import { LevelStorage } from '../../../../src/features/kv/agent/leveldb/level-storage.ts'
import { MAX_MANIFEST_GROWTH_BYTES } from '../../../../src/features/kv/agent/leveldb/manifest-growth.ts'

const key = Uint8Array.of(1)

let directory = ''
let storage: LevelStorage
let freeBytes = 0

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-manifest-'))
  freeBytes = 1e9
  storage = await LevelStorage.open(directory, {
    free: () => Promise.resolve(freeBytes),
    onLoss: () => Promise.reject(new Error('a loss was reported')),
  })
  await storage.write([{ key, value: key }])
  await storage.probe()
  // LevelDB skips zeros at the end of a manifest.
  const manifest = join(directory, await readManifestName(directory))
  await truncate(manifest, (await stat(manifest)).size + MAX_MANIFEST_GROWTH_BYTES)
})

afterEach(async () => {
  await storage.close()
  await rm(directory, { recursive: true })
})

async function isReplacedByProbe(): Promise<boolean> {
  const before = await readManifestName(directory)
  await storage.probe()
  return (await readManifestName(directory)) !== before
}

test('a long manifest is replaced once, while reads and writes continue to succeed', async () => {
  const clients = new AbortController()
  const repeat = async (request: () => Promise<void>): Promise<void> => {
    while (!clients.signal.aborted) await request()
  }
  const read = async () => expect((await storage.getEach([key]))?.[0]?.[0]).toBe(1)
  const write = () => storage.write([{ key, value: key }])
  const [isReplaced] = await Promise.all([
    isReplacedByProbe().finally(() => clients.abort()),
    ...[read, read, read, write].map(repeat),
  ])
  expect([isReplaced, await isReplacedByProbe(), await isReplacedByProbe()]).toEqual([
    true,
    false,
    false,
  ])
})

test('a long manifest is kept until an open scan has ended', async () => {
  const scan = storage.scan(ALL_KEYS)[Symbol.asyncIterator]()
  await scan.next()
  expect(await isReplacedByProbe()).toBe(false)
  expect(await scan.next()).toMatchObject({ done: true })
  expect(await isReplacedByProbe()).toBe(true)
})

test('a long manifest is kept until a full disk has space again', async () => {
  freeBytes = 0
  expect(await isReplacedByProbe()).toBe(false)
  freeBytes = 1e9
  expect(await isReplacedByProbe()).toBe(true)
})

test('a long manifest is kept until a long log has been flushed', async () => {
  await storage.write([{ key, value: new Uint8Array(5 * 2 ** 20) }])
  expect(await isReplacedByProbe()).toBe(false)
  await storage.compact(key, key)
  expect(await isReplacedByProbe()).toBe(true)
})
