/**
 * Records the archives of this folder with a built checkout of version 0.9.0:
 *
 *   node test/features/kv/agent/hidden-rows/record.ts CHECKOUT
 *
 * It requests the compactions that LevelDB would run by itself in a larger store.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { LevelDatabase } from '../../../../../src/agent/disk/leveldb/level-binding.ts'
import { ALL_KEYS } from '../../../../../src/base/storage.ts'
import type * as entry from '../../../../../src/entry/storage.ts'
import { readTableBoundaries } from '../split-keys.ts'
import { FIXTURES, getArchivePath, KEY, NOISE, type Fixture } from './fixtures.ts'

interface ReleasedFile {
  read(operation: (level: LevelDatabase) => Promise<void>): Promise<void>
}

const released = resolve(process.argv[2] ?? '', 'dist/entry/storage.js')
const { LevelStorage } = (await import(released)) as typeof entry

for (const fixture of FIXTURES) {
  // A little fewer rows than fill a table of 4 MiB.
  let rowCount = 1013
  while (!(await record(fixture, rowCount))) rowCount++
}

/** Returns false if this many rows before the key do not end a table between its versions. */
async function record(fixture: Fixture, rowCount: number): Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), 'murmur-fixture-'))
  const storage = await LevelStorage.open(directory, { reserve: 0 })
  const file = Reflect.get(storage, 'file') as ReleasedFile
  const compact = (key: string) =>
    file.read((level) => level.compactRange(Buffer.from(key), Buffer.from(key)))
  const writeTable = async (...keys: string[]): Promise<void> => {
    await storage.write(keys.map((key) => ({ key: Buffer.from(key), value: NOISE })))
    await compact('~')
  }

  // Two tables in level 2, and one in level 1.
  await writeTable('a', 'a1', 'a2', 'a3', 'l')
  await writeTable('z')
  await storage.write([{ key: KEY, value: Buffer.from('old') }])
  await writeTable(...Array.from({ length: rowCount }, (_, i) => `b${i}`), 'z')

  const scan = storage.scan(ALL_KEYS)[Symbol.asyncIterator]()
  await scan.next()
  await storage.write([{ key: KEY, value: fixture === 'hidden-value' ? Buffer.from('new') : null }])
  await writeTable('y')
  await compact('y')
  const isSplit = (await readTableBoundaries(directory)).splitKeys.length > 0
  // Moves the table with the new version to level 2.
  if (fixture !== 'split-deletion') await compact('b0')
  if (fixture === 'hidden-value') {
    // Leaves the old version in the middle of a table too.
    await writeTable('j', 'y')
    await compact('y')
  }
  await scan.return?.()
  await storage.close()
  const files = ['--exclude', 'LOG*', '-C', directory, '.']
  if (isSplit) execFileSync('tar', ['-czf', getArchivePath(fixture), ...files])
  rmSync(directory, { recursive: true })
  return isSplit
}
