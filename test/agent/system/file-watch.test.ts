/** Tests file watching through symlinks and replaced directories, and explicit reloads. */
import { afterEach, beforeEach, jest, test } from '@jest/globals'
import { mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { FileWatch, reloadWatchedFiles } from '../../../src/agent/system/file-watch.ts'
import { until } from '../../harness/until.ts'
import { createTestScope } from '../test-scope.ts'

let base = ''
let watched: FileWatch | undefined

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-watch-'))
  for (const folder of ['etc', 'srv', 'new']) mkdirSync(join(base, folder))
})

afterEach(() => {
  watched?.close()
  rmSync(base, { recursive: true, force: true })
})

/**
 * Watches a file.
 * @returns a function that applies a change and waits for the watcher's callback
 */
function startWatching(name: string): (change: () => void) => Promise<void> {
  let notifications = 0
  const path = join(base, name)
  // Created under fake timers, so that periodic polling never fires.
  jest.useFakeTimers()
  watched = new FileWatch(createTestScope(), [path], () => notifications++)
  jest.useRealTimers()
  return async (change) => {
    const before = notifications
    change()
    await until(() => notifications > before)
  }
}

test('a symlinked file is watched at its target, also after the link changes', async () => {
  const retargetLink = (to: string): void => {
    symlinkSync(to, join(base, 'etc/next'))
    renameSync(join(base, 'etc/next'), join(base, 'etc/tokens'))
  }
  writeFileSync(join(base, 'srv/tokens'), 'one')
  writeFileSync(join(base, 'new/tokens'), 'two')
  retargetLink('../srv/tokens')
  const expectNoticed = startWatching('etc/tokens')
  await expectNoticed(() => writeFileSync(join(base, 'srv/tokens'), 'three'))
  await expectNoticed(() => retargetLink('../new/tokens'))
  await expectNoticed(() => writeFileSync(join(base, 'new/tokens'), 'four'))
})

test('an explicit reload fires without a file change', async () => {
  const expectNoticed = startWatching('etc/missing')
  await expectNoticed(reloadWatchedFiles)
})

test.each([
  ['moved away', (folder: string) => renameSync(folder, `${folder}.old`)],
  ['deleted', (folder: string) => rmSync(folder, { recursive: true })],
])(
  'a file is still watched after its directory was %s and replaced',
  async (_, removeDirectory) => {
    for (const folder of ['etc', 'new']) writeFileSync(join(base, folder, 'tokens'), folder)
    const expectNoticed = startWatching('etc/tokens')
    await expectNoticed(() => {
      removeDirectory(join(base, 'etc'))
      renameSync(join(base, 'new'), join(base, 'etc'))
    })
    await expectNoticed(() => writeFileSync(join(base, 'etc/tokens'), 'fewer'))
  },
)

test('a file is still watched after a symlink in its path is retargeted', async () => {
  for (const folder of ['srv', 'new']) writeFileSync(join(base, folder, 'tokens'), folder)
  symlinkSync('srv', join(base, 'current'))
  symlinkSync('../current/tokens', join(base, 'etc/tokens'))
  const expectNoticed = startWatching('etc/tokens')
  await expectNoticed(() => {
    symlinkSync('new', join(base, 'next'))
    renameSync(join(base, 'next'), join(base, 'current'))
  })
  await expectNoticed(() => writeFileSync(join(base, 'new/tokens'), 'fewer'))
})
