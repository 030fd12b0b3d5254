/**
 * Crashes the example SQLite engine at every write to its files. `murmur contract` kills it at a few
 * random moments, which rarely fall between two writes of one commit. Only the WebAssembly port writes
 * through `node:fs`, so it does the writing. Both it and Node's own SQLite must recover its files.
 */
import { afterAll, expect, jest, test } from '@jest/globals'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadEngine } from '../../src/features/kv/agent/load-engine.js'
import { openValidatedEngine, type NamedEngine } from '../../src/features/kv/agent/open-storage.js'
import {
  batchesForever,
  checkBatches,
} from '../../src/features/kv/core/contract/engine-contract.js'

const BATCHES = 2
const folder = fs.mkdtempSync(join(tmpdir(), 'murmur-sqlite-'))

afterAll(() => fs.rmSync(folder, { recursive: true, force: true }))

/** Opens the engine as on a version of Node without `node:sqlite`. */
async function openWithPort(sqlite: NamedEngine, directory: string) {
  const modules = jest.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined)
  return openValidatedEngine(sqlite, directory).finally(() => modules.mockRestore())
}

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
    const engine = await openWithPort(sqlite, directory)
    for await (acknowledged of batchesForever(engine)) if (acknowledged === BATCHES) break
    await engine.close()
    writes.mockRestore()

    expect(crashes.length).toBeGreaterThan(BATCHES)
    for (const crash of crashes)
      for (const open of [openWithPort, openValidatedEngine]) {
        const copy = `${crash.copy}-${open.name}`
        fs.cpSync(crash.copy, copy, { recursive: true })
        const reopened = await open(sqlite, copy)
        await checkBatches(reopened, crash.acknowledged).finally(() => reopened.close())
      }
  } finally {
    syncs.mockRestore()
    writes.mockRestore()
  }
})
