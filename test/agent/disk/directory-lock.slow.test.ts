/** Tests that a data directory has one owner, and that a refused open leaves its lock intact. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { ClassicLevel } from 'classic-level'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import { configurationOf } from '../../../src/agent/configuration/configuration.ts'
import { openDataDirectory } from '../../../src/agent/disk/data-directory.ts'
import { OWNER_DIRECTORY } from '../../../src/agent/disk/leveldb/level-lock.ts'
import { withFreeDataDirectory } from '../../../src/agent/joining/local-directories.ts'
import { bundleTestProgram } from '../../harness/bundled.ts'
import { tryOpen } from './open-elsewhere.ts'

const program = await bundleTestProgram('test/agent/disk/open-elsewhere.ts')

let base = ''
let directory = ''

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'murmur-lock-'))
  directory = join(base, 'data')
})

afterEach(() => rmSync(base, { recursive: true }))

/** Opens the directory in a thread, which ends without closing it. */
async function tryInWorker(): Promise<unknown> {
  const code = `const { parentPort, workerData } = require('node:worker_threads')
    import('${program}').then(async ({ tryOpen }) => parentPort.postMessage(await tryOpen(workerData)))`
  const worker = new Worker(code, { eval: true, workerData: directory })
  const [result] = (await once(worker, 'message')) as unknown[]
  await worker.terminate()
  return result
}

function runNode(code: string): string {
  const options = ['--input-type=module', '--eval', code, directory]
  return execFileSync(process.execPath, options, { encoding: 'utf8' }).trim()
}

const tryInProcess = (): string =>
  runNode(`console.log(await (await import('${program}')).tryOpen(process.argv[1]))`)

/** Older versions rely on LevelDB's own lock alone. */
const tryAsOlderVersion = (): string =>
  runNode(`import { ClassicLevel } from 'classic-level'
    const opening = new ClassicLevel(process.argv[1] + '/state').open()
    console.log(await opening.then(() => 'opened', (error) => error.cause.code))`)

/** Probes the directory as an agent with default settings does, and takes the next one. */
async function probeForFreeDirectory(): Promise<unknown> {
  const results: string[] = []
  const defaults = { ...configurationOf({}), dataDir: directory }
  await withFreeDataDirectory(defaults, async ({ dataDir }) => {
    results.push(dataDir)
    await (await openDataDirectory(dataDir, 'blue')).database.close()
  })
  return results.at(-1) === `${directory}-2` ? 'data.locked' : results
}

function tryThroughLink(): Promise<string> {
  symlinkSync(directory, join(base, 'link'))
  return tryOpen(join(base, 'link'))
}

test.each([
  ['on the same thread', () => tryOpen(directory)],
  ['through a symbolic link', tryThroughLink],
  ['on a worker thread', tryInWorker],
  ['by the search for a free directory', probeForFreeDirectory],
])('a refused open %s leaves the lock and the files of the owner intact', async (_, tryAgain) => {
  const { database } = await openDataDirectory(directory, 'blue')
  await database.write([{ key: 'x/1', bytes: Uint8Array.of(1) }])
  const listFiles = (): string[] =>
    readdirSync(join(directory, 'state')).filter((name) => name !== 'LOG.old')
  const files = listFiles()
  expect(await tryAgain()).toBe('data.locked')
  expect([tryInProcess(), tryAsOlderVersion()]).toEqual(['data.locked', 'LEVEL_LOCKED'])
  expect(listFiles()).toEqual(files)
  await database.close()
})

test('a worker thread that ends releases the directory', async () => {
  expect(await tryInWorker()).toBe('opened')
  const opened = await openDataDirectory(directory, 'blue')
  await opened.database.close()
  expect(opened.hasLostWrites).toBe(false)
})

test('a directory that an older version holds is refused before its log is judged', async () => {
  await (await openDataDirectory(directory, 'blue')).database.close()
  const state = join(directory, 'state')
  const older = new ClassicLevel(state)
  await older.open()
  for (const name of readdirSync(state)) if (name.endsWith('.log')) rmSync(join(state, name))
  expect(tryInProcess()).toBe('data.locked')
  await older.close()
  expect(readdirSync(directory)).toEqual(['state'])
})

test('a damaged lock database is replaced', async () => {
  await (await openDataDirectory(directory, 'blue')).database.close()
  writeFileSync(join(directory, 'state', OWNER_DIRECTORY, 'CURRENT'), '')
  const opened = await openDataDirectory(directory, 'blue')
  expect(await tryOpen(directory)).toBe('data.locked')
  await opened.database.close()
})
