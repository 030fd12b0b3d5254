/** Which files a child process inherits from a process that has databases open. */
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals'
import { execFile, execFileSync } from 'node:child_process'
import { closeSync, mkdirSync, mkdtempSync, openSync, readdirSync } from 'node:fs'
import { realpathSync, rmSync, statSync, symlinkSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ClassicLevel } from 'classic-level'
import { markNewLog, openPrivately } from '../../../src/agent/disk/leveldb/level-descriptors.ts'
import { LevelFile } from '../../../src/agent/disk/leveldb/level-file.ts'
import { listLogs } from '../../../src/agent/disk/leveldb/level-logs.ts'
import { StateDatabase } from '../../../src/agent/disk/state-database.ts'
import { getLibc } from '../../../src/agent/system/libc.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip
/** Prints the path of each descriptor of the shell. */
const LIST = ['-c', 'readlink /proc/$$/fd/*; true']
const KEY = Uint8Array.of(1)
let folder = ''
let directory = ''

beforeEach(() => {
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'murmur-descriptors-')))
  mkdirSync(join(folder, 'real'))
  symlinkSync('real', join(folder, 'link'))
  directory = join(folder, 'link/db')
})

afterEach(() => {
  jest.restoreAllMocks()
  rmSync(folder, { recursive: true })
})

const select = (output: string): string[] =>
  output.split('\n').filter((path) => path.startsWith(folder))
const listInherited = (): string[] => select(execFileSync('sh', LIST, { encoding: 'utf8' }))
const listLogsIn = (paths: string[]): string[] => paths.filter((path) => path.endsWith('.log'))
const findNewestLog = (): number | undefined => listLogs(readdirSync(directory)).at(-1)?.number

function hasWrittenLogAfter(previous: number | undefined): boolean {
  const newest = listLogs(readdirSync(directory)).at(-1)
  return newest?.number !== previous && statSync(join(directory, newest?.name ?? '')).size > 0
}

/** Blocks, as an application may, until a worker thread has begun the log after this one. */
function blockUntilLogAfter(previous: number | undefined): void {
  while (findNewestLog() === previous)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)
}

testOnLinux(
  'a child gets no file of an open database, but keeps those of the application',
  async () => {
    const own = join(folder, 'real/own')
    const descriptor = openSync(own, 'w')
    // As an addon would open it.
    getLibc()?.fcntl(descriptor, 2, 0)
    const file = await LevelFile.open(directory, { reserve: 0 })
    try {
      expect(listInherited()).toEqual([own])
      await file.reopenIfIdle(() => true)
      expect(listInherited()).toEqual([own])
    } finally {
      closeSync(descriptor)
      await file.close()
    }
  },
)

testOnLinux(
  'a new log of rows is marked after its write, or else before an asynchronous spawn',
  async () => {
    const file = await LevelFile.open(directory, { reserve: 0, writeBuffer: 65_536 })
    const fill = [{ key: KEY, value: new Uint8Array(100_000) }]
    try {
      for (let i = 0; i < 2; i++) await file.write(0, (commit) => commit(fill))
      expect(listLogsIn(listInherited())).toEqual([])
      await file.write(0, async (commit) => {
        const previous = findNewestLog()
        const written = commit(fill)
        blockUntilLogAfter(previous)
        // The name can appear before the descriptor, so wait until a child would get it.
        while (listLogsIn(listInherited()).length === 0);
        const { stdout } = await promisify(execFile)('sh', LIST)
        expect(listLogsIn(select(stdout))).toEqual([])
        await written
      })
    } finally {
      await file.close()
    }
  },
)

testOnLinux("a child that starts during a write does not get the votes' new log", async () => {
  const { database } = await StateDatabase.open(directory)
  const fill = [{ key: 'vote', bytes: new Uint8Array(200_000) }]
  try {
    await database.write(fill)
    const previous = findNewestLog()
    let isWritten = false
    // On a busy host, the worker thread takes longer than the write would wait for it.
    const { wait } = Atomics
    const newLogWait = jest.spyOn(Atomics, 'wait').mockImplementation((...args) => {
      newLogWait.mockImplementation(wait)
      while (!hasWrittenLogAfter(previous)) wait(...args)
      return 'timed-out'
    })
    const written = database.write(fill).then(() => (isWritten = true))
    // Only microtasks run here, so the write starts, but its end is not handled.
    for (let i = 0; i < 100; i++) await Promise.resolve()
    blockUntilLogAfter(previous)
    expect({ isWritten, logs: listLogsIn(listInherited()) }).toEqual({ isWritten: false, logs: [] })
    await written
  } finally {
    await database.close()
  }
})

testOnLinux(
  'a stalled vote blocks the thread only briefly, and a spawn beside it longer',
  async () => {
    mkdirSync(directory)
    await using level = new ClassicLevel(directory)
    await openPrivately(level)
    await level.put('vote', 'earlier')
    let now = performance.now()
    jest.spyOn(performance, 'now').mockImplementation(() => now)
    // On a busy host, each wait takes longer than it asks for.
    jest.spyOn(Atomics, 'wait').mockImplementation(() => (now++, 'timed-out'))
    const measureBlock = (work: () => unknown): number => {
      const before = now
      work()
      return Math.round(now - before)
    }
    const spawns: Promise<unknown>[] = []
    const spawn = (): number => spawns.push(promisify(execFile)('true'))
    const stalled = Promise.withResolvers<undefined>()
    let written: Promise<void> | undefined
    expect(measureBlock(() => (written = markNewLog(level, () => stalled.promise)))).toBeLessThan(
      10,
    )
    expect(measureBlock(spawn)).toBeGreaterThan(50)
    stalled.resolve(undefined)
    await written
    expect(measureBlock(spawn)).toBe(0)
    await Promise.all(spawns)
  },
)

/** Counts the passes over all descriptors, each of which begins at 0. */
function countPasses(): () => number {
  const libc = getLibc()
  const calls = libc && jest.spyOn(libc, 'fcntl').mock.calls
  return () => calls?.filter(([descriptor]) => descriptor === 0).length ?? NaN
}

testOnLinux('a write marks a table that a read has opened in an unchanged directory', async () => {
  const file = await LevelFile.open(directory, { reserve: 0 })
  let now = performance.now()
  jest.spyOn(performance, 'now').mockImplementation(() => now)
  const write = async (): Promise<void> => {
    now += 2000
    await file.write(0, (commit) => commit([{ key: KEY, value: KEY }]))
  }
  for (let i = 0; i < 3; i++) await write()
  // As a read does, once any databases of the process have used LevelDB's 1,000 memory maps.
  const descriptor = openSync(join(directory, 'CURRENT'), 'r')
  getLibc()?.fcntl(descriptor, 2, 0)
  try {
    await write()
    expect(listInherited()).toEqual([])
  } finally {
    closeSync(descriptor)
    await file.close()
  }
})

testOnLinux('among many descriptors, a spawn repeats the pass only for new files', async () => {
  // The table of descriptors never shrinks.
  for (const each of Array.from({ length: 4096 }, () => openSync('/dev/null', 'r'))) closeSync(each)
  const file = await LevelFile.open(directory, { reserve: 0 })
  const spawn = async (): Promise<string[]> =>
    select((await promisify(execFile)('sh', LIST)).stdout)
  let table: number | undefined
  try {
    await spawn()
    const now = performance.now.bind(performance)
    jest.spyOn(performance, 'now').mockImplementation(() => now() + 60_000)
    await spawn()
    const getPasses = countPasses()
    for (let i = 0; i < 3; i++) await spawn()
    expect(getPasses()).toBe(0)
    // As LevelDB opens a table. Its name can appear before its descriptor.
    table = openSync(join(directory, 'table'), 'w')
    utimesSync(directory, 1, 1)
    await spawn()
    getLibc()?.fcntl(table, 2, 0)
    expect(await spawn()).toEqual([])
  } finally {
    if (table !== undefined) closeSync(table)
    await file.close()
  }
})
