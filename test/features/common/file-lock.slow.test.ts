/** Tests the lock file that serializes commands which read, modify and write a file. */
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { withFileLock } from '../../../src/features/common/cli/file-lock.ts'
import { readLocalState, recordAgentPid } from '../../../src/cli/client/local-cluster-state.ts'
import { runCli } from '../../../src/cli/run.ts'
import { FakeContext } from '../../cli/fake-context.ts'
import { freeBasePort } from '../../harness/ports.ts'

let dir = ''
let file = ''
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'murmur-alone-'))
  file = join(dir, 'file')
  writeFileSync(file, '0')
})
afterEach(() => rmSync(dir, { recursive: true }))

const addOne = async (): Promise<void> => {
  const current = Number(await readFile(file, 'utf8'))
  await writeFile(file, String(current + 1))
}

test('concurrent updates lose no write and leave no lock file', async () => {
  const failing = withFileLock(file, () => Promise.reject(new Error('its own')))
  await Promise.all([
    expect(failing).rejects.toThrow('its own'),
    ...Array.from({ length: 20 }, () => withFileLock(file, addOne)),
  ])
  expect([readFileSync(file, 'utf8'), readdirSync(dir)]).toEqual(['20', ['file']])
})

test.each([
  {
    owner: 'of a process that has ended',
    text: () => `${spawnSync('true').pid} ${hostname()}`,
    ageMs: 0,
  },
  {
    owner: 'of an earlier process with the same PID',
    text: () => `${process.pid} ${hostname()} former`,
    ageMs: 0,
  },
  {
    owner: 'whose PID was reused by another process',
    text: () => `${process.ppid} ${hostname()} former`,
    ageMs: 61_000,
  },
  { owner: 'of another host, from long ago', text: () => '1 elsewhere', ageMs: 61_000 },
])('a stale lock file $owner is removed and does not block', async ({ text, ageMs }) => {
  writeFileSync(`${file}.murmur-lock`, text())
  const modifiedAt = new Date(Date.now() - ageMs)
  utimesSync(`${file}.murmur-lock`, modifiedAt, modifiedAt)
  await Promise.all(Array.from({ length: 5 }, () => withFileLock(file, addOne)))
  expect([readFileSync(file, 'utf8'), readdirSync(dir)]).toEqual(['5', ['file']])
})

test.each<[string, (path: string) => void]>([
  ['a file of another program', (path) => writeFileSync(path, '# of a package manager\n')],
  ['a folder', (path) => mkdirSync(path)],
])('%s at the lock path is left in place and does not block', async (_, create) => {
  create(`${file}.murmur-lock`)
  utimesSync(`${file}.murmur-lock`, 0, 0)
  await withFileLock(file, addOne)
  expect([readFileSync(file, 'utf8'), readdirSync(dir)]).toEqual([
    '1',
    ['file', 'file.murmur-lock'],
  ])
})

test("a script's flock file is left in place and does not block", async () => {
  writeFileSync(`${file}.lock`, '')
  await withFileLock(file, addOne)
  expect(readdirSync(dir)).toEqual(['file', 'file.lock'])
})

test('concurrent `key new` commands produce one valid keyring', async () => {
  const keyring = join(dir, 'keyring')
  const runKeyNew = () => runCli(['key', 'new', keyring], new FakeContext())
  expect(await Promise.all(Array.from({ length: 5 }, runKeyNew))).toEqual([0, 0, 0, 0, 0])
  const context = new FakeContext()
  expect([await runCli(['key', 'check', keyring, '--json'], context), context.err.text]).toEqual([
    0,
    '',
  ])
  expect(JSON.parse(context.out.text)).toMatchObject({
    keys: [1, 2, 3, 4, 5].map((id) => ({ id })),
  })
})

/** Each agent fails later than the one before, and creates its data directory only then. */
const CREATE_DATA_DIR_SCRIPT = `
  const getFlag = (name) => process.argv[process.argv.indexOf(name) + 1]
  const number = Number(getFlag('--name').slice(1))
  setTimeout(() => require('fs').mkdirSync(getFlag('--data-dir')), 300 * (number - 1))`

test.each([
  {
    scenario: 'concurrently are all recorded, although others exit meanwhile',
    count: 4,
    agentSource: CREATE_DATA_DIR_SCRIPT,
    names: ['n1', 'n2', 'n3', 'n4', 'n5'],
  },
  {
    scenario: 'with flags that prevent startup are not recorded',
    count: 1,
    agentSource: '',
    names: ['n1'],
  },
])('local add: agents added $scenario', async ({ count, agentSource, names }) => {
  const { argv } = process
  const script = join(dir, 'ends-at-once.cjs')
  writeFileSync(script, agentSource)
  process.argv = [process.execPath, script]
  const runLocal = (...words: string[]) =>
    runCli(['local', ...words, '--dir', join(dir, 'l')], new FakeContext())
  let silent: ChildProcess | undefined
  try {
    const base = String(await freeBasePort())
    await runLocal('up', '-n', '1', '--base-port', base, '--detach')
    // An agent with data is kept while another one runs, and does not say whether the ring names it.
    const n1 = ['-e', 'setInterval(Date, 1000)', 'agent', '--data-dir', join(dir, 'l/n1/data')]
    silent = spawn(process.execPath, n1, { stdio: 'ignore' })
    recordAgentPid(join(dir, 'l'), 'n1', silent.pid ?? null)
    await Promise.all(Array.from({ length: count }, () => runLocal('add')))
  } finally {
    process.argv = argv
    silent?.kill('SIGKILL')
  }
  expect(readLocalState(join(dir, 'l'))?.agents.map(({ name }) => name)).toEqual(names)
})
