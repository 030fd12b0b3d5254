/** Tests how the two SQLite examples use their files: beside readers, from older formats, and in scans. */
import { afterEach, describe, expect, test } from '@jest/globals'
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Engine } from '../../src/base/storage.ts'
import { loadEngine } from '../../src/features/kv/agent/load-engine.ts'

const FILE = 'rows.sqlite'
const PAGE_BYTES = 4096
const hasPython = spawnSync('python3', ['-c', 'import sqlite3']).status === 0
const cleanups: (() => unknown)[] = []
const toKey = (i: number): Buffer => Buffer.from(`key${String(i).padStart(4, '0')}`)

afterEach(async () => {
  for (const cleanUp of cleanups.splice(0).reverse()) await cleanUp()
})

function createDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'murmur-sqlite-'))
  cleanups.push(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

function startPython(...args: readonly string[]) {
  const child = spawn('python3', args, { stdio: ['pipe', 'pipe', 'inherit'] })
  cleanups.push(() => child.kill())
  return child
}

async function connect(directory: string, sql: string): Promise<ChildProcess> {
  const program = `import sqlite3, sys
db = sqlite3.connect(sys.argv[1])
db.executescript(sys.argv[2])
print(flush=True)
sys.stdin.read()
db.close()`
  const child = startPython('-c', program, join(directory, FILE), sql)
  await once(child.stdout, 'data')
  return child
}

async function disconnect(child: ChildProcess): Promise<void> {
  child.stdin?.end()
  await once(child, 'exit')
}

/** Creates 1,000 rows in a file with a rollback journal, as the examples of 0.7.0 did. */
async function createRows(): Promise<string> {
  const directory = createDirectory()
  const sql = `PRAGMA page_size = ${PAGE_BYTES};
    CREATE TABLE rows (key BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;
    WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 999)
    INSERT INTO rows SELECT CAST(printf('key%04d', i) AS BLOB), zeroblob(100) FROM n`
  await disconnect(await connect(directory, sql))
  return directory
}

/** Returns a copy of the directory, as a crash would leave it. Another process reads it, to keep our locks. */
function copyAsAfterCrash(directory: string): string {
  const copy = createDirectory()
  expect(spawnSync('cp', ['-R', `${directory}/.`, copy]).status).toBe(0)
  return copy
}

async function countRows(engine: Engine, to: Uint8Array | null = null): Promise<number> {
  let count = 0
  for await (const rows of engine.scan({ from: toKey(0), to })) count += rows.length
  return count
}

;(hasPython ? describe : describe.skip).each(['sqlite.mjs', 'engine.py'])('%s', (name) => {
  const isPython = name === 'engine.py'

  let python: ChildProcess | undefined

  async function open(directory: string): Promise<Engine> {
    let storage = `examples/engines/${name}`
    if (isPython) {
      const socket = join(createDirectory(), 'socket')
      python = startPython(storage, join(directory, FILE), socket)
      storage = `unix:${socket}`
    }
    const engine = await (await loadEngine(storage)).open(directory)
    cleanups.push(() => engine.close())
    return engine
  }

  test('writes during and after a read by another program survive a crash', async () => {
    const directory = await createRows()
    const engine = await open(directory)
    const reader = await connect(directory, 'BEGIN; SELECT count(*) FROM rows')
    await engine.write([{ key: toKey(1000), value: toKey(0) }])
    await disconnect(reader)
    await engine.write([{ key: toKey(1001), value: toKey(0) }])
    expect(await countRows(await open(copyAsAfterCrash(directory)))).toBe(1002)
  })

  test('an interrupted write in a file with a rollback journal is undone', async () => {
    const directory = await createRows()
    await connect(directory, 'PRAGMA cache_size = 1; BEGIN; DELETE FROM rows WHERE length(key) > 0')
    expect(await countRows(await open(copyAsAfterCrash(directory)))).toBe(1000)
  })

  test('after a clean stop, a copy of the one file has all rows', async () => {
    const directory = await createRows()
    const engine = await open(directory)
    await engine.write([{ key: toKey(1000), value: toKey(0) }])
    const closeEngine = cleanups.pop()
    await closeEngine?.()
    if (python?.kill()) await once(python, 'exit')
    const copy = createDirectory()
    writeFileSync(join(copy, FILE), readFileSync(join(directory, FILE)))
    expect(await countRows(await open(copy))).toBe(1001)
  })

  test('a scan or a drop of the first rows never reads the last page', async () => {
    const directory = await createRows()
    const bytes = readFileSync(join(directory, FILE))
    const offset = Math.floor(bytes.lastIndexOf(toKey(999)) / PAGE_BYTES) * PAGE_BYTES
    writeFileSync(join(directory, FILE), bytes.fill(0xff, offset, offset + PAGE_BYTES))
    const engine = await open(directory)
    await engine.drop({ from: toKey(0), to: toKey(1) })
    expect(await countRows(engine, toKey(3))).toBe(2)
    await expect(countRows(engine)).rejects.toThrow()
  })
})
