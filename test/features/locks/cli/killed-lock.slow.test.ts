/**
 * If `murmur lock` is killed, its command keeps running under the lock and is still terminated when
 * the lock is lost.
 */
import { afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readHostClock } from '../../../../src/client/lock-deadline.ts'
import { withConnection } from '../../../../src/features/locks/cli/watchdog.ts'
import { ensureBuilt } from '../../../harness/built.ts'
import { until } from '../../../harness/until.ts'
import { StubAgent, sendJsonLine } from '../../../cli/stub-agent.ts'

let folder = ''
let agent: StubAgent

beforeAll(ensureBuilt)

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-killed-'))
  agent = new StubAgent()
  await agent.listen()
})

afterEach(async () => {
  await agent.close()
  rmSync(folder, { recursive: true })
})

test.each([
  ['disconnect', () => agent.holder?.destroy()],
  ['silence', () => (agent.sendsHeartbeats = false)],
  [
    'loss',
    () => agent.holder && sendJsonLine(agent.holder, { event: 'lost', why: 'Nobody heard it.' }),
  ],
])(
  'after murmur lock is killed, the command gets SIGTERM when the lock is lost: %s',
  async (name, loseLock) => {
    const file = join(folder, name)
    const traps = `trap "echo got-term >>'${file}'; exit" TERM; trap "echo got-hup >>'${file}'" HUP`
    const script = `${traps}; echo on >'${file}'; while :; do sleep 0.05; done`
    const args = ['lock', 'a', '--api', agent.api, '--', 'sh', '-c', script]
    const murmur = spawn(process.execPath, ['dist/murmur.js', ...args])
    await until(() => existsSync(file))
    // Wait until murmur forwards signals, which shows that it has finished starting the command.
    await until(() => murmur.kill('SIGHUP') && readFileSync(file, 'utf8').includes('got-hup'))
    murmur.kill('SIGKILL')
    await new Promise((resolve) => murmur.once('exit', resolve))
    expect(agent.holder?.writable).toBe(true)
    loseLock()
    await until(() => readFileSync(file, 'utf8').endsWith('got-term\n'))
    await until(() => agent.streams.length === 0)
  },
)

const isLinux = process.platform === 'linux'
;(isLinux ? test : test.skip)(
  'the watcher releases the lock when the command has become a zombie',
  async () => {
    const server = createServer((socket) => {
      const heartbeatTimer = setInterval(() => socket.write('{"event":"beat"}\n'), 100)
      socket.on('close', () => clearInterval(heartbeatTimer)).on('error', () => undefined)
    })
    await new Promise<void>((resolve) => server.listen(join(folder, 'beats'), resolve))
    const connection = new Socket().connect(join(folder, 'beats'))
    await once(connection, 'connect')
    // The shell execs a program that never reaps the child, so the child stays a zombie.
    const idleParent = spawn('sh', ['-c', 'sleep 0 & echo $!; exec sleep 30'])
    const output: unknown[] = await once(idleParent.stdout, 'data')
    const stdio = withConnection(['ignore', 'ignore', 'inherit'] as const, connection)
    const watcher = spawn(process.execPath, ['dist/lock-watcher.js', String(output[0]).trim()], {
      stdio,
    })
    const firstToExit = await Promise.race([
      once(watcher, 'exit').then(() => 'watcher'),
      once(idleParent, 'exit').then(() => 'idle'),
    ])
    for (const each of [watcher, idleParent]) each.kill()
    connection.destroy()
    server.close()
    expect(firstToExit).toBe('watcher')
  },
)

test('on a direct connection, the watcher ends the command with the lease, and not before', async () => {
  const leaseEnd = readHostClock() + 4000
  const beat = `{"event":"beat","now":${readHostClock()},"until":${leaseEnd}}\n`
  const server = createServer((socket) => socket.on('error', () => undefined).write(beat))
  await once(server.listen(join(folder, 'lease')), 'listening')
  // Paused from the start, so that the heartbeat stays in the socket for the watcher.
  const connection = new Socket().pause().connect(join(folder, 'lease'))
  await once(connection, 'connect')
  const command = spawn('sleep', ['300'])
  const stdio = withConnection(['ignore', 'ignore', 'inherit'] as const, connection)
  spawn(process.execPath, ['dist/lock-watcher.js', 'direct', `${command.pid}`], { stdio })
  await once(command, 'exit')
  connection.destroy()
  server.close()
  expect(readHostClock()).toBeGreaterThanOrEqual(leaseEnd - 1)
})
