/** Runs the built command with a home directory of its own, which may hold a compile cache. */
import { afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { ensureBuilt } from '../harness/built.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const AGENT = ['agent', '--bind', '127.0.0.1:0', '--api', 'off', '--program', './stop.mjs']
const SIMULATION = ['simulate', 'convergence', '--nodes', '3']
const COMMANDS = [{ args: AGENT }, { args: SIMULATION }]

let folder: string

beforeAll(ensureBuilt)

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-compile-cache-'))
  for (const name of ['home', 'tmp']) mkdirSync(join(folder, name))
  writeFileSync(join(folder, 'stop.mjs'), "export default (agent) => void agent.stop('drain')")
})

afterEach(() => rmSync(folder, { recursive: true }))

/** Returns the exit code. */
function run(args: readonly string[], env: NodeJS.ProcessEnv = {}): number | null {
  return spawnSync(process.execPath, [resolve('dist/murmur.js'), ...args], {
    cwd: folder,
    env: { HOME: join(folder, 'home'), TMPDIR: join(folder, 'tmp'), ...env },
    timeout: TEST_TIMEOUT_MS,
  }).status
}

/** Lists the files of all compile caches, Node's default one included. */
function listCachedFiles(): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && relativeFolder(entry.parentPath).includes('compile-cache'))
    .map(({ parentPath, name }) => join(parentPath, name))
}

const relativeFolder = (path: string): string => path.slice(folder.length)

test.each(COMMANDS)('$args.0 fills a cache in the home directory', ({ args }) => {
  expect(run(args)).toBe(0)
  const paths = listCachedFiles().map(relativeFolder)
  expect(paths.length).toBeGreaterThan(0)
  expect(paths.filter((path) => !path.startsWith('/home/.murmur/'))).toEqual([])
})

test('an agent flushes its cache at its start, and not only at its exit', () => {
  writeFileSync(
    join(folder, 'stop.mjs'),
    "export default () => process.kill(process.pid, 'SIGKILL')",
  )
  expect(run(AGENT)).toBeNull()
  expect(listCachedFiles().length).toBeGreaterThan(0)
})

test.each(COMMANDS)(
  '$args.0 starts without a private directory, and caches nothing',
  ({ args }) => {
    mkdirSync(join(folder, `tmp/murmur-${process.geteuid?.()}`), { mode: 0o755 })
    expect(run(args, { HOME: '/dev/null' })).toBe(0)
    expect(listCachedFiles()).toEqual([])
  },
)

test.each([
  { source: 'a flag', args: ['--ephemeral'], env: {} },
  { source: 'a variable', args: [], env: { MURMUR_EPHEMERAL: 'true' } },
  { source: 'a file', args: ['--config', 'agent.yaml'], env: {} },
])('an agent that is ephemeral by $source caches nothing', ({ args, env }) => {
  writeFileSync(join(folder, 'agent.yaml'), 'ephemeral: true\n')
  expect(run([...AGENT, ...args], env)).toBe(0)
  expect(listCachedFiles()).toEqual([])
})

test('an agent starts from a cache whose files are truncated or corrupt', () => {
  expect(run(AGENT)).toBe(0)
  const truncate = (bytes: Buffer) => bytes.subarray(0, bytes.length >> 1)
  const invertEnd = (bytes: Buffer) => bytes.map((byte, i) => (i > bytes.length / 2 ? ~byte : byte))
  for (const damage of [truncate, invertEnd]) {
    for (const path of listCachedFiles()) writeFileSync(path, damage(readFileSync(path)))
    expect(run(AGENT)).toBe(0)
  }
})
