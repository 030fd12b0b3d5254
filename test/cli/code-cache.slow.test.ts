/** Starts the built agent from an installation whose code cache is in various states. */
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, chownSync, cpSync, existsSync, mkdtempSync, readFileSync } from 'node:fs'
import { mkdirSync, readdirSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { ensureBuilt } from '../harness/built.ts'
import { TEST_TIMEOUT_MS } from '../harness/until.ts'

const OTHER_USER = 65534
/** Prints which form of the agent has called it. */
const PROGRAM = `export default (agent) => {
  console.log(/murmur-agent\\.cjs/.test(new Error().stack) ? 'script' : 'modules')
  void agent.stop('drain')
}`

/** Reports that it is being loaded, and then keeps the agent from starting. */
const STALLED_PROGRAM = `console.log('starting')
await new Promise(() => setInterval(() => undefined, 1000))`
/** Reports that the agent has started, and leaves it running. */
const IDLE_PROGRAM = `export default () => console.log('started')`
/** The code in a bad cache. The variable FAULT selects how it ends the start. */
const BAD_CODE = `
if (process.env.FAULT === 'crashes') process.kill(process.pid, 'SIGSEGV')
if (process.env.FAULT === 'throws') throw new TypeError('bad bytecode')
;() => ({ runAgentCommand: () => new Promise(() => undefined) })`
/**
 * Runs the warm-up on a V8 that serializes the wrong code. V8 accepts such a cache, because it
 * compares only the lengths of the sources.
 */
const BAD_WARM_UP = `import { readFileSync } from 'node:fs'
import { Script } from 'node:vm'
const { length } = readFileSync('dist/murmur-agent.cjs', 'utf8')
const data = new Script(${JSON.stringify(BAD_CODE)}.padEnd(length)).createCachedData()
Script.prototype.createCachedData = () => data
await import('./murmur-warm-up.js')`
const AGENT_ARGS = 'agent --ephemeral --bind 127.0.0.1:0 --api off --log-level error'.split(' ')

const testAsRoot = process.getuid?.() === 0 ? test : test.skip
const home = mkdtempSync(join(tmpdir(), 'murmur-installed-'))
const cache = join(home, 'dist/.murmur-agent.cjs.cache')
/** A copy, because another user may be unable to reach the original. */
const node = join(home, 'node')
const userHome = join(home, 'user')
let warmCache = Buffer.alloc(0)
let badCache = Buffer.alloc(0)

function run(
  file: string,
  args: readonly string[],
  options: { uid?: number; env?: NodeJS.ProcessEnv },
) {
  const common = { cwd: home, encoding: 'utf8', timeout: TEST_TIMEOUT_MS } as const
  const env = { HOME: userHome, ...options.env }
  return spawnSync(node, [join('dist', file), ...args], { ...common, ...options, env })
}

/** @returns the form of the agent that ran */
function startAgent(options: Parameters<typeof run>[2] = {}): string {
  const args = [...AGENT_ARGS, '--program', 'program.mjs']
  const { status, stdout, stderr } = run('murmur.js', args, options)
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return stdout.trim()
}

/**
 * Starts an agent of another user, and waits for its program's first output.
 * @returns a function that kills the agent
 */
async function spawnAgent(program: string): Promise<(signal?: NodeJS.Signals) => Promise<void>> {
  writeFileSync(join(home, 'spawned.mjs'), program)
  const args = ['dist/murmur.js', ...AGENT_ARGS, '--program', 'spawned.mjs']
  const child = spawn(node, args, { cwd: home, env: { HOME: userHome }, uid: OTHER_USER })
  await once(child.stdout, 'data')
  return async (signal = 'SIGKILL') => {
    child.kill(signal)
    await once(child, 'close')
  }
}

beforeAll(async () => {
  await ensureBuilt()
  chmodSync(home, 0o755)
  cpSync(process.execPath, node)
  cpSync('package.json', join(home, 'package.json'))
  const filter = (path: string): boolean =>
    /^dist($|.(murmur|chunks))/.test(path) && !basename(path).endsWith('.map')
  cpSync('dist', join(home, 'dist'), { recursive: true, filter })
  cpSync('node_modules/classic-level', join(home, 'node_modules/classic-level'), {
    recursive: true,
  })
  writeFileSync(join(home, 'program.mjs'), PROGRAM)
  writeFileSync(join(home, 'dist/bad-warm-up.js'), BAD_WARM_UP)
  expect(run('bad-warm-up.js', [], {}).status).toBe(0)
  badCache = readFileSync(cache)
  // The warm-up must replace a bad cache without running it. It would also fail if it took this
  // setting from its environment.
  expect(run('murmur-warm-up.js', [], { env: { MURMUR_CONFIG: 'absent.yaml' } }).status).toBe(0)
  warmCache = readFileSync(cache)
}, TEST_TIMEOUT_MS)

beforeEach(() => {
  rmSync(cache, { force: true })
  writeFileSync(cache, warmCache)
  chmodSync(cache, 0o644)
  rmSync(userHome, { recursive: true, force: true })
  mkdirSync(userHome)
  chmodSync(userHome, 0o777)
})

afterAll(() => rmSync(home, { recursive: true }))

test('an agent with options for Node runs the modules', () => {
  expect(startAgent({ env: { NODE_OPTIONS: '--max-old-space-size=150' } })).toBe('modules')
})

test("the owner's agent writes a missing cache while it runs", () => {
  rmSync(cache)
  const waiter = `import { existsSync } from 'node:fs'
    import { setTimeout } from 'node:timers/promises'
    export default async (agent) => {
      while (!existsSync(${JSON.stringify(cache)})) await setTimeout(100)
      void agent.stop('drain')
    }`
  writeFileSync(join(home, 'waiter.mjs'), waiter)
  expect(run('murmur.js', [...AGENT_ARGS, '--program', 'waiter.mjs'], {}).status).toBe(0)
  expect(existsSync(cache)).toBe(true)
})

testAsRoot("another user's agent runs the script from the owner's cache", () => {
  expect(startAgent({ uid: OTHER_USER })).toBe('script')
})

testAsRoot.each([
  ['is missing', () => rmSync(cache)],
  ['is truncated', () => writeFileSync(cache, warmCache.subarray(0, 100_000))],
  ['is unreadable', () => chmodSync(cache, 0o600)],
  ['cannot be tried safely, for lack of a writable home', () => chmodSync(userHome, 0o555)],
  ['belongs to that user', () => chownSync(cache, OTHER_USER, OTHER_USER)],
])("another user's agent runs the modules if the cache %s", (_, damage) => {
  damage()
  expect(startAgent({ uid: OTHER_USER })).toBe('modules')
})

testAsRoot('an agent ignores the cache after its Node.js executable was replaced', () => {
  const { atime, mtime } = statSync(node)
  utimesSync(node, atime, new Date(0))
  try {
    expect(startAgent({ uid: OTHER_USER })).toBe('modules')
  } finally {
    utimesSync(node, atime, mtime)
  }
})

const FAULTS = ['crashes', 'throws', 'ends silently']

test.each(FAULTS)("a cache whose code %s stops the owner's agent only once", (FAULT) => {
  writeFileSync(cache, badCache)
  expect(run('murmur.js', AGENT_ARGS, { env: { FAULT } }).status).not.toBe(0)
  expect(startAgent({ env: { FAULT } })).toBe('script')
})

testAsRoot.each(FAULTS)(
  "a cache whose code %s stops another user's agent only once, and the next cache is used",
  (FAULT) => {
    const options = { uid: OTHER_USER, env: { FAULT } }
    writeFileSync(cache, badCache)
    expect(run('murmur.js', AGENT_ARGS, options).status).not.toBe(0)
    expect([startAgent(options), startAgent(options)]).toEqual(['modules', 'modules'])
    writeFileSync(cache, warmCache)
    expect(startAgent(options)).toBe('script')
    expect(readdirSync(userHome)).toEqual(['.murmur'])
  },
)

testAsRoot('an agent uses the cache while another one is starting from it', async () => {
  const kill = await spawnAgent(STALLED_PROGRAM)
  try {
    expect(startAgent({ uid: OTHER_USER })).toBe('script')
  } finally {
    await kill()
  }
})

testAsRoot('the cache stays in use after an agent is stopped while it starts', async () => {
  const kill = await spawnAgent(STALLED_PROGRAM)
  await kill('SIGTERM')
  expect(startAgent({ uid: OTHER_USER })).toBe('script')
})

testAsRoot('the cache stays in use after an agent that has started is killed', async () => {
  const kill = await spawnAgent(IDLE_PROGRAM)
  await kill()
  expect(startAgent({ uid: OTHER_USER })).toBe('script')
})

testAsRoot.each([
  ['--check', 0],
  ['--no-such-flag', 2],
  ['--program=absent.mjs', 1],
])('the cache stays in use after an agent with %s has exited with %i', (flag, status) => {
  expect(run('murmur.js', [...AGENT_ARGS, flag], { uid: OTHER_USER }).status).toBe(status)
  expect(startAgent({ uid: OTHER_USER })).toBe('script')
})
