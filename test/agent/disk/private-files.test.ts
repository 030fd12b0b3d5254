/** Tests that only the agent's user can read its files, including those from earlier runs. */
import { expect, test } from '@jest/globals'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { LevelStorage } from '../../../src/features/kv/agent/leveldb/level-storage.ts'
import { RecordingFiles } from '../../../src/features/recording/agent/files.ts'
import { MAGIC } from '../../../src/features/recording/agent/segment.ts'
import { tornState, writeTornState } from './torn-state.ts'

/** Lists the files and directories under `directory` whose mode is not 600 or 700. */
function listNonPrivate(directory: string): string[] {
  const names = ['.', ...readdirSync(directory, { recursive: true, encoding: 'utf8' })]
  return names.flatMap((name) => {
    const stats = statSync(join(directory, name))
    const mode = (stats.mode & 0o777).toString(8)
    return mode === (stats.isDirectory() ? '700' : '600') ? [] : [`${name} ${mode}`]
  })
}

test('data directories and recordings of released builds are made private at the next start', async () => {
  const base = mkdtempSync(join(tmpdir(), 'murmur-private-'))
  // The umask of released builds. `murmur agent` now uses 077.
  const previousUmask = process.umask(0o022)
  try {
    const dataDir = join(base, 'data')
    await writeTornState(dataDir)
    const rows = await LevelStorage.open(join(dataDir, 'rows'))
    await rows.close()
    for (const name of ['record', 'record.1']) writeFileSync(join(base, name), MAGIC)
    // In the Linux packages, the data directory is also the home directory.
    mkdirSync(join(dataDir, '.murmur'), 0o700)
    chmodSync(dataDir, 0o755)
    expect(listNonPrivate(base).length).toBeGreaterThan(8)
    process.umask(0o077)
    const { database } = await openDataDirectory(dataDir, tornState.cluster)
    const files = await RecordingFiles.open(join(base, 'record'), 4, () => undefined)
    await files.close()
    expect(listNonPrivate(base)).toEqual([])
    await database.close()
  } finally {
    process.umask(previousUmask)
    rmSync(base, { recursive: true })
  }
})

test.each([
  ['1777', []],
  ['2770', []],
  ['770', []],
  ['755', ['theirs']],
])(
  'a directory with mode %s and files %j counts as shared and keeps its mode',
  async (mode, names) => {
    const dataDir = mkdtempSync(join(tmpdir(), 'murmur-private-'))
    try {
      for (const name of [...names, 'missed.json']) {
        writeFileSync(join(dataDir, name), '')
        chmodSync(join(dataDir, name), 0o644)
      }
      chmodSync(dataDir, mode)
      const getMode = (name: string): string =>
        (statSync(join(dataDir, name)).mode & 0o7777).toString(8)
      // The system may not let this user set all of these bits.
      const before = getMode('.')
      const { database } = await openDataDirectory(dataDir, 'blue')
      await database.close()
      expect(['.', 'missed.json'].map(getMode)).toEqual([before, '600'])
      expect(statSync(join(dataDir, 'state')).mode & 0o777).toBe(0o700)
      for (const name of names) expect(getMode(name)).toBe('644')
    } finally {
      rmSync(dataDir, { recursive: true })
    }
  },
)
