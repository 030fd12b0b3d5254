/**
 * Crashes the example SQLite engine at every write to its files. `murmur contract` kills it at a few
 * random moments, which rarely fall between two writes of one commit.
 */
import { afterAll, expect, jest, test } from '@jest/globals'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadEngine } from '../../src/features/kv/agent/load-engine.js'
import { openValidatedEngine } from '../../src/features/kv/agent/open-storage.js'
import {
  batchesForever,
  checkBatches,
} from '../../src/features/kv/core/contract/engine-contract.js'

const BATCHES = 2
const folder = fs.mkdtempSync(join(tmpdir(), 'murmur-sqlite-'))

afterAll(() => fs.rmSync(folder, { recursive: true, force: true }))

test('the SQLite engine recovers the last acknowledged batch or the next one after a crash at any write', async () => {
  const sqlite = await loadEngine('examples/engines/sqlite.mjs')
  const directory = fs.mkdtempSync(join(folder, 'live-'))
  /** Copies of the directory, each as a killed process would have left it. */
  const crashes: { copy: string; acknowledged: number }[] = []
  let acknowledged = 0
  const { writeSync } = fs
  const copyAndWrite = (...args: unknown[]): number => {
    const copy = join(folder, String(crashes.length))
    fs.cpSync(directory, copy, { recursive: true })
    crashes.push({ copy, acknowledged })
    return Number(Reflect.apply(writeSync, fs, args))
  }
  // A killed process loses nothing that it wrote, so syncing would only cost time.
  const syncs = jest.spyOn(fs, 'fsyncSync').mockReturnValue()
  const writes = jest.spyOn(fs, 'writeSync').mockImplementation(copyAndWrite)
  try {
    const engine = await openValidatedEngine(sqlite, directory)
    for await (acknowledged of batchesForever(engine)) if (acknowledged === BATCHES) break
    await engine.close()
    writes.mockRestore()

    expect(crashes.length).toBeGreaterThan(BATCHES)
    for (const crash of crashes) {
      const reopened = await openValidatedEngine(sqlite, crash.copy)
      await checkBatches(reopened, crash.acknowledged).finally(() => reopened.close())
    }
  } finally {
    syncs.mockRestore()
    writes.mockRestore()
  }
})
