/** Starts the built agent from an installation whose code cache is in various states. */
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { chmodSync, chownSync, cpSync, existsSync, mkdtempSync, readFileSync } from 'node:fs'
import { rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { ensureBuilt } from '../harness/built.js'
import { TEST_TIMEOUT_MS } from '../harness/until.js'

const OTHER_USER = 65534
/** Prints which form of the agent has called it. */
const PROGRAM = `export default (agent) => {
  console.log(/murmur-agent\\.cjs/.test(new Error().stack) ? 'script' : 'modules')
  void agent.stop('drain')
}`

const testAsRoot = process.getuid?.() === 0 ? test : test.skip
const home = mkdtempSync(join(tmpdir(), 'murmur-installed-'))
const cache = join(home, 'dist/.murmur-agent.cjs.cache')
/** A copy, because another user may be unable to reach the original. */
const node = join(home, 'node')
let warmCache = Buffer.alloc(0)

function run(
  file: string,
  args: readonly string[],
  options: { uid?: number; env?: NodeJS.ProcessEnv },
) {
  const common = { cwd: home, env: {}, encoding: 'utf8', timeout: TEST_TIMEOUT_MS } as const
  return spawnSync(node, [join('dist', file), ...args], { ...common, ...options })
}

/** @returns the form of the agent that ran */
function startAgent(options: Parameters<typeof run>[2] = {}): string {
  const flags = ['--ephemeral', '--bind', '127.0.0.1:0', '--api', 'off', '--log-level', 'error']
  const { status, stdout, stderr } = run(
    'murmur.js',
    ['agent', ...flags, '--program', 'program.mjs'],
    options,
  )
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return stdout.trim()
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
  // The warm-up would fail if it took this setting from its environment.
  expect(run('murmur-warm-up.js', [], { env: { MURMUR_CONFIG: 'absent.yaml' } }).status).toBe(0)
  warmCache = readFileSync(cache)
}, TEST_TIMEOUT_MS)

beforeEach(() => {
  rmSync(cache, { force: true })
  writeFileSync(cache, warmCache)
  chmodSync(cache, 0o644)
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
  const flags = ['--ephemeral', '--bind', '127.0.0.1:0', '--api', 'off', '--program', 'waiter.mjs']
  expect(run('murmur.js', ['agent', ...flags], {}).status).toBe(0)
  expect(existsSync(cache)).toBe(true)
})

testAsRoot("another user's agent runs the script from the owner's cache", () => {
  expect(startAgent({ uid: OTHER_USER })).toBe('script')
})

testAsRoot.each([
  ['is missing', () => rmSync(cache)],
  ['is truncated', () => writeFileSync(cache, warmCache.subarray(0, 100_000))],
  ['is unreadable', () => chmodSync(cache, 0o600)],
  ['belongs to that user', () => chownSync(cache, OTHER_USER, OTHER_USER)],
])("another user's agent runs the modules if the cache %s", (_, damage) => {
  damage()
  expect(startAgent({ uid: OTHER_USER })).toBe('modules')
})
