/** The loopback key among processes: of two users, of two releases, and without a home directory. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals'
import { ensureBuilt } from '../../harness/built.ts'
import { freeAddress } from '../../harness/ports.ts'
import { buildCommit, LAST_RELEASE } from '../../harness/release-builds.ts'

const NOBODY = 65_534
/** Not even root can create a directory below a file. */
const NOWHERE = '/dev/null'
/** Prints the size of the ring that the agent has joined, or why it did not start. */
const PROGRAM = `export default async (agent) => {
  await agent.joined
  console.log('ring of', agent.ring().members.length)
}`

const testAsRoot = process.getuid?.() === 0 ? test : test.skip
const folder = mkdtempSync(join(tmpdir(), 'murmur-loopback-key-'))
const builds = { current: join(folder, 'dist/murmur.js'), released: '' }
const children: ChildProcess[] = []

beforeAll(async () => {
  await ensureBuilt()
  builds.released = buildCommit(LAST_RELEASE)
  // Copies, because another user may be unable to reach the originals.
  chmodSync(folder, 0o1777)
  cpSync(process.execPath, join(folder, 'node'))
  for (const path of ['package.json', 'node_modules/classic-level'])
    cpSync(path, join(folder, path), { recursive: true })
  const filter = (path: string): boolean => /^dist($|.(murmur|chunks))/.test(path)
  cpSync('dist', dirname(builds.current), { recursive: true, filter })
  writeFileSync(join(folder, 'program.mjs'), PROGRAM)
})

afterEach(async () => {
  const running = children.splice(0).filter(({ exitCode }) => exitCode === null)
  for (const child of running) child.kill('SIGKILL')
  await Promise.all(running.map((child) => once(child, 'exit')))
})

afterAll(() => rmSync(folder, { recursive: true }))

interface Launch {
  readonly build?: keyof typeof builds
  readonly env: NodeJS.ProcessEnv
  readonly uid?: number
}

/** Starts an agent, and returns the size of its ring or its exit code. */
function launch({ build = 'current', ...options }: Launch, ...flags: string[]): Promise<string> {
  const args = [builds[build], 'agent', '--ephemeral', '--api', 'off', '--program', 'program.mjs']
  const child = spawn(join(folder, 'node'), [...args, ...flags], { cwd: folder, ...options })
  children.push(child)
  return new Promise((resolve) => {
    createInterface(child.stdout).on('line', (line) => line.startsWith('ring of') && resolve(line))
    child.on('exit', (code) => resolve(`exit code ${code}`))
  })
}

/** Bootstraps a ring, and returns a function that starts an agent with it as the seed. */
async function startSeed(first: Launch) {
  const seed = await freeAddress()
  expect(await launch(first, '--bind', seed, '--expect', '1')).toBe('ring of 1')
  return (next: Launch, ...flags: string[]) =>
    launch(next, '--bind', '127.0.0.1:0', '--seeds', seed, ...flags)
}

const createHome = (): NodeJS.ProcessEnv => ({ HOME: mkdtempSync(join(folder, 'home-')) })

testAsRoot('an agent of another user neither joins a ring nor founds one beside it', async () => {
  const env = { HOME: NOWHERE, TMPDIR: folder }
  const startNext = await startSeed({ env })
  expect(await startNext({ env, uid: NOBODY }, '--expect', '1')).toBe('exit code 2')
  expect(await startNext({ env })).toBe('ring of 2')
})

test('processes that can store no key found no ring beside each other', async () => {
  const env = { HOME: NOWHERE, TMPDIR: NOWHERE }
  const startNext = await startSeed({ env })
  expect(await startNext({ env }, '--expect', '1')).toBe('exit code 2')
})

test('an agent shares the key with a seed of the last release', async () => {
  const env = createHome()
  const startNext = await startSeed({ build: 'released', env })
  expect(await startNext({ env }, '--expect', '1')).toBe('ring of 2')
})

test('an instance shares the key with a running one of the last release', async () => {
  const env = createHome()
  const flags = ['--application', 'shop', '--expect', '1']
  expect(await launch({ build: 'released', env }, ...flags)).toBe('ring of 1')
  expect(await launch({ env }, ...flags)).toBe('ring of 2')
})
