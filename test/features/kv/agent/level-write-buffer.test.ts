/** Counts the flushes of the row store, after each of which reads can make LevelDB rewrite it. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { mkdtemp, readdir, rm, truncate, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { listLogs } from '../../../../src/agent/disk/level-logs.js'
import { LevelStorage } from '../../../../src/features/kv/agent/level-storage.js'

const MIB = 2 ** 20
const ROW = { key: Uint8Array.of(1), value: new Uint8Array(6 * MIB) }

let directory = ''

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'murmur-buffer-'))
})

afterEach(() => rm(directory, { recursive: true, force: true }))

const findNewestLog = async () => listLogs(await readdir(directory)).at(-1)?.number

test.each([
  { store: 'a large store', sizeMib: 256, freeMib: [4000, 4000], flushes: false },
  { store: 'a small store', sizeMib: 200, freeMib: [4000, 4000], flushes: true },
  { store: 'a store on a tight disk', sizeMib: 256, freeMib: [1000, 1000], flushes: true },
  { store: 'a store whose disk fills up', sizeMib: 256, freeMib: [4000, 1000], flushes: true },
])('$store flushes within 24 MiB of writes: $flushes', async ({ sizeMib, freeMib, flushes }) => {
  await writeFile(join(directory, 'sparse'), '')
  await truncate(join(directory, 'sparse'), sizeMib * MIB)
  let phase = 0
  const free = () => Promise.resolve((freeMib[phase] ?? 0) * MIB)
  const storage = await LevelStorage.open(directory, { free })
  phase++
  const firstLog = await findNewestLog()
  for (let i = 0; i < 4; i++) await storage.write([ROW])
  await storage.close()
  expect((await findNewestLog()) !== firstLog).toBe(flushes)
})
