/**
 * The roles of the host's users on macOS. It is imitated on Linux: the agent gets another
 * `process.platform`, and runs Linux's `lsof`.
 */
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { ensureBuilt } from '../../harness/built.ts'
import { freeAddress } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'

const OWNER = 4001
const OTHER = 4002
const ROOT = 0
const ALL_ROLES = ['read', 'rows', 'operate']
/** Notes each run of `lsof` on the standard error. With `LSOF`, that program runs in its place. */
const PRELOAD = `Object.defineProperty(process, 'platform', { value: 'darwin' })
  require('node:diagnostics_channel').subscribe('tracing:child_process.spawn:start', ({ options }) => {
    if (options.file !== 'lsof') return
    console.error('runs lsof')
    options.file = process.env.LSOF ?? options.file
  })`

const canImitate =
  process.platform === 'linux' && process.getuid?.() === 0 && !spawnSync('lsof', ['-v']).error
const testAsRoot = canImitate ? test : test.skip
const folder = mkdtempSync(join(tmpdir(), 'murmur-macos-'))
const agents: ChildProcess[] = []

beforeAll(async () => {
  await ensureBuilt()
  // Copies, because another user may be unable to reach the originals.
  chmodSync(folder, 0o1777)
  cpSync(process.execPath, join(folder, 'node'))
  cpSync('package.json', join(folder, 'package.json'))
  const filter = (path: string): boolean => /^dist($|.(murmur|chunks))/.test(path)
  cpSync('dist', join(folder, 'dist'), { recursive: true, filter })
  writeFileSync(join(folder, 'macos.cjs'), PRELOAD)
})

afterEach(async () => {
  for (const agent of agents.splice(0)) if (agent.kill('SIGKILL')) await once(agent, 'exit')
})

afterAll(() => rmSync(folder, { recursive: true }))

async function startAgent(uid: number, variables = {}) {
  const api = await freeAddress()
  const flags = ['--ephemeral', '--bind', await freeAddress(), '--api', api]
  const args = ['--require', './macos.cjs', 'dist/murmur.js', 'agent', ...flags]
  const env = { HOME: join(folder, `home-${uid}`), ...variables }
  const agent = spawn(join(folder, 'node'), args, { cwd: folder, uid, env })
  agents.push(agent)
  let output = ''
  for (const stream of [agent.stdout, agent.stderr])
    stream.on('data', (data) => (output += String(data)))
  await until(async () => (await fetch(`http://${api}/livez`).catch(() => undefined))?.ok === true)
  return {
    countLookups: () => output.split('runs lsof').length - 1,
    namesWayOut: () => output.includes('unix:PATH'),
    /** Returns the roles that the user gets on each of `count` simultaneous connections. */
    async getRoles(user: number, count = 1): Promise<unknown[]> {
      const urls = Array.from({ length: count }, () => `http://${api}/v1/access`)
      const curlArgs = ['-qsS', '--noproxy', '*', '--parallel', '--parallel-immediate', ...urls]
      const { stdout } = await promisify(execFile)('curl', curlArgs, { uid: user })
      return (stdout.match(/\{.*?\}/gs) ?? []).map(
        (body) => (JSON.parse(body) as { roles: unknown }).roles,
      )
    },
  }
}

testAsRoot('only the user of the agent has all roles', async () => {
  const agent = await startAgent(OWNER)
  const roles = await Promise.all([OWNER, OTHER, ROOT].map((user) => agent.getRoles(user)))
  expect(roles).toEqual([[ALL_ROLES], [['read']], [['read']]])
  expect(agent.namesWayOut()).toBe(false)

  const before = agent.countLookups()
  expect(await agent.getRoles(OWNER, 40)).toEqual(Array.from({ length: 40 }, () => ALL_ROLES))
  expect(agent.countLookups() - before).toBeLessThan(40)
})

testAsRoot.each([
  { why: 'lsof is missing', user: OWNER, variables: { LSOF: '/nowhere' } },
  { why: 'it runs as root', user: ROOT, variables: {} },
])('an agent grants nothing, and names the way out, if $why', async ({ user, variables }) => {
  const agent = await startAgent(user, variables)
  await until(agent.namesWayOut)
  expect(await agent.getRoles(user)).toEqual([['read']])
})
