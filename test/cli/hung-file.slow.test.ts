/** Tests that `murmur agent` ends although one of Node's I/O threads hangs. */
import { expect, test } from '@jest/globals'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { awaitWithTimeout, until } from '../harness/until.ts'

const MAIN = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url))

test('a stopped agent ends by SIGTERM if a file operation never returns', async () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'murmur-hung-'))
  const cwd = directory.path
  // Opening a named pipe that nobody writes to blocks a thread, as a hung disk does.
  execFileSync('mkfifo', ['pipe'], { cwd })
  const preload = join(cwd, 'hang.cjs')
  writeFileSync(preload, "require('node:fs').promises.open('pipe')")
  const flags = '--bind 127.0.0.1:0 --api off --encryption off --log-format json'.split(' ')
  const child = spawn(process.execPath, ['--require', preload, MAIN, 'agent', ...flags], {
    cwd,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  using cleanup = new DisposableStack()
  cleanup.defer(() => void child.kill('SIGKILL'))
  let log = ''
  child.stdout.on('data', (chunk) => (log += String(chunk)))
  await until(() => log.includes('"agent.ready"'))
  child.kill('SIGTERM')
  expect(await awaitWithTimeout(once(child, 'close'), 'the exit')).toEqual([null, 'SIGTERM'])
  expect(log).toContain('"agent.stopped"')
})
