/** Tests that the locks of a killed application are released without waiting for the lease. */
import { beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { openUserDirectory } from '../../../src/agent/disk/user-directory.ts'
import { ensureBuilt } from '../../harness/built.ts'
import { until } from '../../harness/until.ts'
import { setUpAgentCleanup, startAgent } from './ring.ts'

beforeAll(ensureBuilt)
setUpAgentCleanup()
// The watcher of the previous test's agent may still be exiting.
beforeEach(() => until(() => !hasExitWatcher()))

/** Without the release on exit, the locks would last between this and 60 s. */
const MIN_LEASE_MS = 45_000

const PROGRAM = `
  import { configurationOf, runAgent } from './dist/index.js'
  const [dataDir, seed] = process.argv.slice(1)
  const own = { dataDir, seeds: [seed], bind: '127.0.0.1:0', api: 'off', expect: 3 }
  const agent = await runAgent(configurationOf({ ...own, lockTtl: 60_000 }))
  await agent.lock('doc', { wait: 300_000 })
  console.log('locked')
`

interface Launch {
  readonly node?: string
  readonly env?: NodeJS.ProcessEnv
}

/** Each prepares a kind of host in a folder, and returns how an application starts there. */
const HOSTS: Record<string, (folder: string) => Promise<Launch>> = {
  'with bash': () => Promise.resolve({}),
  async 'without bash'(folder) {
    await symlink('/bin/sleep', join(folder, 'sleep'))
    return { env: { PATH: folder } }
  },
  async 'whose Node.js has its version in its name'(folder) {
    const node = join(folder, `node-${Number.parseInt(process.versions.node)}`)
    await copyFile(process.execPath, node)
    return { node }
  },
  // Bash reads .bashrc if its input is a socket and no other bash has started it.
  async 'whose .bashrc replaces the shell'(folder) {
    await writeFile(join(folder, '.bashrc'), 'exec true\n')
    // The agents must share their loopback key.
    await symlink((await openUserDirectory()) ?? '', join(folder, '.murmur'))
    return { env: { HOME: folder, SHLVL: '0' } }
  },
  async 'whose BASH_ENV replaces the shell'(folder) {
    await writeFile(join(folder, 'profile'), 'exec true\n')
    return { env: { BASH_ENV: join(folder, 'profile'), SHLVL: '2' } }
  },
}

test.each(Object.entries(HOSTS))(
  'the locks of a killed application are released early on a host %s',
  async (_, prepareHost) => {
    const n1 = await startAgent('n1', { expect: 3 })
    const n2 = await startAgent('n2', { expect: 3 })
    const folder = await mkdtemp(join(tmpdir(), 'murmur-killed-'))
    const args = ['--input-type=module', '-e', PROGRAM, folder, n1.address]
    const { node = process.execPath, env } = await prepareHost(folder)
    const program = spawn(node, args, {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: { ...process.env, ...env },
    })
    await once(createInterface(program.stdout), 'line')
    await expect(n2.lock('doc', { wait: 0 })).rejects.toMatchObject({ code: 'lock.held' })
    let isGranted = false
    const next = n2.lock('doc').then((lock) => {
      isGranted = true
      return lock
    })
    const killedAt = performance.now()
    program.kill('SIGKILL')
    await until(() => isGranted)
    expect(performance.now() - killedAt).toBeLessThan(MIN_LEASE_MS)
    await (await next).release()
    await rm(folder, { recursive: true })
  },
)

/** Returns whether a child shell is waiting to release the locks when this process exits. */
function hasExitWatcher(): boolean {
  return spawnSync('pgrep', ['-P', String(process.pid), '-f', 'read -r line']).status === 0
}

test('no exit watcher runs with keepLocks', async () => {
  const agent = await startAgent('n1', { expect: 1, keepLocks: true })
  await agent.lock('own')
  expect(hasExitWatcher()).toBe(false)
})

test('the exit watcher stops once an API client holds a lock, because that client may outlive the agent', async () => {
  const agent = await startAgent('n1', { expect: 1 })
  await agent.lock('own')
  await until(hasExitWatcher)
  const stream = await fetch(`http://${agent.api}/v1/locks/doc`, { method: 'POST' })
  await until(() => !hasExitWatcher())
  expect(stream.status).toBe(200)
  await stream.body?.cancel()
})
