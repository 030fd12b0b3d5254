/** Commands beside an agent whose default API port was taken, in a network namespace of their own. */
import { afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { ensureBuilt } from '../harness/built.ts'
import { until } from '../harness/until.ts'

const canIsolate = spawnSync('unshare', ['--net', 'ip', 'link', 'set', 'lo', 'up']).status === 0
const testInNamespace = canIsolate ? test : test.skip

const DEFAULT = '127.0.0.1:7980'
const NEXT = '127.0.0.1:7981'
const REFUSAL = { error: expect.stringMatching(`${NEXT}.*${DEFAULT}`) }
let folder = ''
let processes: ChildProcess[] = []

beforeAll(ensureBuilt)

beforeEach(async () => {
  if (!canIsolate) return
  folder = mkdtempSync(join(tmpdir(), 'murmur-moved-'))
  for (const name of ['first', 'trial', 'other']) mkdirSync(join(folder, name))
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'ip link set lo up; echo; exec cat'])
  processes = [holder]
  await once(holder.stdout, 'data')
})

afterEach(async () => {
  await Promise.all(processes.splice(0).map((each) => stop(each, 'SIGKILL')))
  rmSync(folder, { recursive: true, force: true })
})

async function stop(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.kill(signal)) await once(child, 'exit')
}

function describeCall(directory: string, args: readonly string[]) {
  const cwd = join(folder, directory)
  const murmur = [process.execPath, resolve('dist/murmur.js')]
  const argv = ['--net', '-t', `${processes[0]?.pid}`, ...murmur, ...args]
  return { argv, options: { cwd, env: { PATH: process.env['PATH'], HOME: cwd } } }
}

/** Resolves to the cluster that `murmur info` reaches, or to its error. */
function reach(directory: string, ...flags: string[]) {
  const { argv, options } = describeCall(directory, ['info', '--json', ...flags])
  return new Promise<{ cluster?: string; error?: string }>((done) =>
    execFile('nsenter', argv, options, (failure, out, error) =>
      done(failure ? { error } : (JSON.parse(out) as object)),
    ),
  )
}

async function startAgent(directory: string, cluster: string, api: string, ...flags: string[]) {
  const { argv, options } = describeCall(directory, ['agent', '--cluster', cluster, ...flags])
  const agent = spawn('nsenter', argv, { ...options, stdio: 'ignore' })
  processes.push(agent)
  await until(async () => (await reach(directory, '--api', api)).cluster === cluster)
  return agent
}

testInNamespace('commands refuse to guess, for as long as the agent that moved runs', async () => {
  await startAgent('first', 'orders', DEFAULT)
  const trial = await startAgent('trial', 'trial', NEXT)
  expect(await reach('trial')).toMatchObject(REFUSAL)
  expect(await reach('trial', '--api', DEFAULT)).toMatchObject({ cluster: 'orders' })
  expect(await reach('first')).toMatchObject({ cluster: 'orders' })

  const file = join(folder, 'trial/murmur-data/api.json')
  const content = JSON.parse(readFileSync(file, 'utf8')) as object
  await stop(trial, 'SIGTERM')
  expect(existsSync(file)).toBe(false)
  // As after a kill, when another process has got the PID.
  writeFileSync(file, JSON.stringify({ ...content, pid: process.pid }))
  expect(await reach('trial')).toMatchObject({ cluster: 'orders' })

  await startAgent('trial', 'trial', NEXT, '--api', NEXT)
  expect(await reach('trial')).toMatchObject({ cluster: 'orders' })
})

testInNamespace.each([
  ['trial', { cluster: 'trial' }],
  ['orders', REFUSAL],
])('if an instance of %s in the same directory has the default port: %j', async (cluster, seen) => {
  await startAgent('trial', cluster, DEFAULT, '--data-dir', 'murmur-data-2')
  await startAgent('trial', 'trial', NEXT)
  expect(await reach('trial')).toMatchObject(seen)
})

testInNamespace.each([
  [['--ephemeral']],
  [['--data-dir', 'data']],
  [['--data-dir', 'murmur-data-2']],
])(
  'commands also refuse beside an agent with %j, unless another of that directory has the default port',
  async (flags) => {
    const first = await startAgent('first', 'orders', DEFAULT)
    const trial = await startAgent('trial', 'trial', NEXT, ...flags)
    expect(await reach('trial')).toMatchObject(REFUSAL)
    // A link to the home, so that only the working directory differs.
    symlinkSync('../trial/.murmur', join(folder, 'other/.murmur'))
    expect(await reach('other')).toMatchObject({ cluster: 'orders' })

    await stop(trial, 'SIGKILL')
    expect(await reach('trial')).toMatchObject({ cluster: 'orders' })

    await stop(first, 'SIGKILL')
    await startAgent('trial', 'trial', DEFAULT, '--ephemeral')
    await startAgent('trial', 'trial', NEXT, ...flags)
    expect(await reach('trial')).toMatchObject({ cluster: 'trial' })
  },
)

testInNamespace('an agent starts in a working directory that has been deleted', async () => {
  const flags = ['--cluster', 'orders', '--new', '--data-dir', join(folder, 'first/data')]
  const { argv, options } = describeCall('trial', ['agent', ...flags])
  const env = { ...options.env, HOME: join(folder, 'first') }
  const script = ['-c', 'rmdir "$PWD" && exec nsenter "$@"', 'sh', ...argv]
  const agent = spawn('sh', script, { ...options, env, stdio: 'ignore' })
  processes.push(agent)
  const getCluster = async () => (await reach('first')).cluster
  await until(async () => agent.exitCode !== null || (await getCluster()) !== undefined)
  expect(await getCluster()).toBe('orders')
})
