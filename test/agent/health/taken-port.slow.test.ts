/** Runs agents with their default ports in a network namespace of their own. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ensureBuilt } from '../../harness/built.ts'
import { until } from '../../harness/until.ts'

const canIsolate = spawnSync('unshare', ['--net', 'ip', 'link', 'set', 'lo', 'up']).status === 0
const testInNamespace = canIsolate ? test : test.skip

const MURMUR = [process.execPath, 'dist/murmur.js']
const SET_UP_NETWORK = `
  ip link set lo up && ip link add eth0 up type veth peer name other && ip link set other up &&
  ip address add 10.9.0.3/24 dev eth0 && exec "$@"`
const OCCUPY_PORT = `net.createServer().listen(7946, '0.0.0.0', () => console.log('listening'))`

beforeAll(ensureBuilt)

testInNamespace('an agent whose gossip port is taken says so until it meets a peer', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'murmur-taken-'))
  const occupy = [process.execPath, '-e', OCCUPY_PORT]
  const occupant = spawn('unshare', ['--net', 'sh', '-c', SET_UP_NETWORK, 'sh', ...occupy])
  const processes: ChildProcess[] = [occupant]
  const inNamespace = ['--net', '-t', `${occupant.pid}`, ...MURMUR]
  const startAgent = (name: string, ...flags: string[]): void => {
    const own = ['agent', '--name', name, '--data-dir', join(folder, name), ...flags]
    processes.push(spawn('nsenter', [...inNamespace, ...own], { stdio: 'ignore' }))
  }
  const run = (...args: string[]): Promise<string> =>
    new Promise((resolve) =>
      execFile('nsenter', [...inNamespace, ...args], (_, out) => resolve(out)),
    )
  /** Undefined while the API does not respond. */
  const isReported = async (): Promise<boolean | undefined> => {
    const text = (await run('doctor', '--json')) || '{}'
    const report = JSON.parse(text) as { findings?: { code: string }[] }
    return report.findings?.some(({ code }) => code === 'default.taken')
  }
  try {
    await once(occupant.stdout, 'data')
    startAgent('a', '--new')
    await until(async () => (await isReported()) === true)
    const token = (await run('cluster', 'join-token', '--quiet')).trim()
    startAgent('b', '--join', token, '--bind', '10.9.0.3:7950', '--api', 'off')
    await until(async () => (await isReported()) === false)
    expect(JSON.parse(await run('info', '--json'))).toMatchObject({ address: '10.9.0.3:7947' })
  } finally {
    const running = processes.filter(({ exitCode }) => exitCode === null)
    for (const each of running) each.kill('SIGKILL')
    await Promise.all(running.map((each) => once(each, 'exit')))
    rmSync(folder, { recursive: true })
  }
})
