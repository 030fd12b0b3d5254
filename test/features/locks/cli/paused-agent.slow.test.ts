/** Pauses a real agent, whose lease is a minute long, while its clients hold locks. */
import { beforeAll, expect, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../../../src/client/index.ts'
import { CLIENT_STOP_MS } from '../../../../src/locks/timing.ts'
import { ensureBuilt } from '../../../harness/built.ts'
import { until } from '../../../harness/until.ts'

beforeAll(ensureBuilt)

test('direct clients keep their locks through a pause, and one behind a proxy does not', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-paused-'))
  const path = join(folder, 'api')
  const api = `unix:${path}`
  const children: ChildProcess[] = []
  const murmur = (...args: string[]): ChildProcess => {
    const child = spawn(process.execPath, ['dist/murmur.js', ...args], { stdio: 'ignore' })
    children.push(child)
    return child
  }
  const file = join(folder, 'command')
  const readLines = (): string[] =>
    existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []
  const proxy = createServer((socket) => {
    const upstream = connect(path).on('error', () => socket.destroy())
    socket
      .on('error', () => upstream.destroy())
      .pipe(upstream)
      .pipe(socket)
  })
  try {
    const settings = ['--bind', '127.0.0.1:0', '--expect', '1', '--lock-ttl', '60000']
    const agent = murmur('agent', ...settings, '--api', api, '--data-dir', join(folder, 'data'))
    await once(proxy.listen(join(folder, 'proxy')), 'listening')
    const client = new Client({ agents: api })
    await until(() => client.lock('ready', { wait: 0 }).then(Boolean, () => false))
    const direct = await client.lock('direct', { wait: 0 })
    const proxied = await new Client({ agents: `unix:${folder}/proxy` }).lock('proxied', {
      wait: 0,
    })
    const script = `trap "echo ended >>'${file}'; exit" TERM; echo on >'${file}'; sleep 300 & wait`
    const holder = murmur('lock', 'command', '--api', api, '--', 'sh', '-c', script)
    await until(() => readLines().includes('on'))

    agent.kill('SIGSTOP')
    await until(() => proxied.signal.aborted)
    await sleep(CLIENT_STOP_MS)
    expect([direct.signal.aborted, holder.exitCode, readLines()]).toEqual([false, null, ['on']])

    agent.kill('SIGKILL')
    await until(() => direct.signal.aborted && readLines().includes('ended'))
  } finally {
    for (const child of children) child.kill('SIGKILL')
    proxy.close()
    rmSync(folder, { recursive: true, force: true })
  }
})
