/** Tests that the locks of a killed application are released without waiting for the lease. */
import { beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { ensureBuilt } from '../../harness/built.js'
import { until } from '../../harness/until.js'
import { setUpAgentCleanup, startAgent } from './ring.js'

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

test.each(['with', 'without'])(
  'the locks of a killed application are released early, %s bash',
  async (bashMode) => {
    const n1 = await startAgent('n1', { expect: 3 })
    const n2 = await startAgent('n2', { expect: 3 })
    const folder = await mkdtemp(join(tmpdir(), 'murmur-killed-'))
    const args = ['--input-type=module', '-e', PROGRAM, folder, n1.address]
    await symlink('/bin/sleep', join(folder, 'sleep'))
    const env = bashMode === 'with' ? process.env : { ...process.env, PATH: folder }
    const program = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], env })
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
