/** Runs commands as real processes with a closed output pipe, a full disk or signals. */
import { afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { listRunningAgents } from '../../src/features/local-cluster/cli/cluster.ts'
import { awaitWithTimeout, until } from '../harness/until.ts'
import { clusterStatus, sendJson, nodeStatus, withServer } from './fake-context.ts'
import { ensureBuilt, waitForExit, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { HEALTHY_DOCTOR, IDLE_MOVES } from './idle-responses.ts'

let cluster: LiveCluster

beforeAll(ensureBuilt)

beforeEach(() => {
  cluster = new LiveCluster()
})

afterEach(() => cluster.close())

/** Runs a bash command line in the cluster's directory, with `murmur` defined as a function. */
function runBash(line: string): { status: number | null; out: string; err: string } {
  const script = `murmur() { "$NODE" "$PROGRAM" "$@"; }; ${line}`
  const env = { ...process.env, NODE: process.execPath, PROGRAM: cluster.program }
  const options = { cwd: cluster.folder, env, encoding: 'utf8' } as const
  const { status, stdout, stderr } = spawnSync('bash', ['-c', script], options)
  return { status, out: stdout, err: stderr }
}

test('a closed output pipe does not change the exit status', () => {
  writeFileSync(join(cluster.folder, 'damaged'), 'no token\n')
  expect(runBash('murmur access list damaged').status).toBe(1)
  expect(runBash('murmur access list damaged | true; exit ${PIPESTATUS[0]}').status).toBe(1)
  expect(runBash('murmur token a | true; exit ${PIPESTATUS[0]}').status).toBe(0)
})

/** Source of a storage engine that loses all rows when it is closed. */
const VOLATILE_ENGINE_SOURCE = `export default async () => {
  const rows = new Map()
  const write = (key, value) => (value === null ? rows.delete(key) : rows.set(key, value))
  const within = ({ from, to }) =>
    [...rows.keys()].map((key) => Buffer.from(key, 'hex')).sort(Buffer.compare)
      .filter((key) => Buffer.compare(key, from) >= 0 && (to === null || Buffer.compare(key, to) < 0))
  const name = (key) => Buffer.from(key).toString('hex')
  return {
    get: async (key) => rows.get(name(key)),
    write: async (changes) => changes.forEach(({ key, value }) => write(name(key), value && Buffer.from(value))),
    async *scan(span) { yield within(span).map((key) => ({ key, value: rows.get(name(key)) })) },
    drop: async (span) => within(span).forEach((key) => rows.delete(name(key))),
    close: async () => rows.clear(),
  }
}
`

test('contract finishes and cleans up if its output pipe is closed midway', () => {
  writeFileSync(join(cluster.folder, 'forgetful.mjs'), VOLATILE_ENGINE_SOURCE)
  mkdirSync(join(cluster.folder, 'tmp'))
  const { status } = runBash(
    'TMPDIR=$PWD/tmp murmur contract ./forgetful.mjs | head -1; exit ${PIPESTATUS[0]}',
  )
  expect([status, readdirSync(join(cluster.folder, 'tmp'))]).toEqual([1, []])
})

test('contract is not confused by an engine that prints its own output', () => {
  const printLine =
    "process.argv.includes('--until-killed') ? (console.log('writing'), new Promise((done) => setTimeout(done, 20))) :"
  writeFileSync(
    join(cluster.folder, 'talking.mjs'),
    VOLATILE_ENGINE_SOURCE.replace('async (changes) =>', `$& ${printLine}`),
  )
  expect(runBash('murmur contract ./talking.mjs').out).toMatch(/is killed: .*found no rows/)
})

test('Ctrl-C during contract leaves no rows in the engine under test', async () => {
  const persistentEngine = VOLATILE_ENGINE_SOURCE.replace(
    'new Map()',
    '(globalThis.rows ??= new Map())',
  )
  const exitHook = "process.on('exit', () => console.error('left:', globalThis.rows.size))"
  writeFileSync(
    join(cluster.folder, 'kept.mjs'),
    `${persistentEngine.replace('rows.clear()', 'undefined')}${exitHook}\n`,
  )
  const child = cluster.start('contract', './kept.mjs')
  child.stdout?.once('data', () => child.kill('SIGINT'))
  const { code, err } = await awaitWithTimeout(waitForExit(child), 'the end of the command')
  expect([code, err]).toEqual([1, 'murmur: Interrupted before all checks had run.\nleft: 0\n'])
})

test('a deleted working directory fails only the commands that need it', () => {
  const deleteCwd = 'mkdir gone; cd gone; rmdir ../gone;'
  expect(runBash(`${deleteCwd} murmur token a && murmur local list`)).toEqual({
    status: 1,
    out: expect.stringContaining(' a\n'),
    err: 'murmur: The working directory has been deleted. Change to another directory.\n',
  })
})

const testWithDevFull = existsSync('/dev/full') ? test : test.skip
testWithDevFull('a command succeeds even if stderr cannot be written', () => {
  const { status, out } = runBash('murmur access new tokens alice 2> /dev/full')
  expect([status, out]).toEqual([0, expect.stringMatching(/^murmur_[\w-]+\n$/)])
})

test('key new leaves the keyring unchanged if the disk is full', () => {
  const file = join(cluster.folder, 'keyring')
  const original = `#${'-'.repeat(950)}\n1 ${'1'.repeat(64)}\n`
  writeFileSync(file, original, { mode: 0o600 })
  // No file may grow beyond 1 KiB.
  const { status, err } = runBash("trap '' XFSZ; ulimit -f 1; murmur key new keyring")
  expect([status, err]).toEqual([1, expect.stringContaining('EFBIG')])
  expect(readFileSync(file, 'utf8')).toBe(original)
})

test('a full disk neither destroys existing files nor leaves partial ones', async () => {
  const topology = join(cluster.folder, 'ring.json')
  copyFileSync(new URL('../../examples/topologies/three-racks.json', import.meta.url), topology)
  const original = readFileSync(topology, 'utf8')
  const names = readdirSync(cluster.folder, { recursive: true })
  const change = 'plan change --topology ring.json --remove n3 --write ring.json'
  const { status, err } = runBash(`trap '' XFSZ; ulimit -f 1; murmur ${change}`)
  expect([status, err]).toEqual([1, expect.stringContaining('cannot write ring.json')])
  expect(readFileSync(topology, 'utf8')).toBe(original)
  const up = `local up --base-port ${await freeBasePort()}`
  for (const commandLine of ['key new fresh', 'access new fresh alice', up])
    expect(runBash(`trap '' XFSZ; ulimit -f 0; murmur ${commandLine}`).status).toBe(1)
  const remainingFiles = readdirSync(cluster.folder, { recursive: true })
  expect(remainingFiles.sort()).toEqual([...names, '.murmur'].sort())
  expect(runBash(`murmur ${change}`).status).toBe(0)
  expect(readFileSync(topology, 'utf8')).not.toContain('"n3"')
})

/**
 * Python script that runs a command in a pseudo-terminal, suspends it with Ctrl-Z, resumes it and
 * quits it. Prints whether the terminal is in canonical mode at each stage.
 */
const CTRL_Z_SCRIPT = `
import os, pty, signal, sys, termios, threading, time
signal.alarm(100)
pid, terminal = pty.fork()
if pid == 0: os.execvp(sys.argv[1], sys.argv[1:])
def lines(): return bool(termios.tcgetattr(terminal)[3] & termios.ICANON)
def read(until=None):
    text = b''
    while until is None or until not in text:
        try: text += os.read(terminal, 4096)
        except OSError: return
read(b'q quit')
os.write(terminal, b'\\x1a')
_, status = os.waitpid(pid, os.WUNTRACED)
print(os.WIFSTOPPED(status), lines())
os.kill(pid, signal.SIGCONT)
while lines(): time.sleep(0.01)
print(lines())
os.write(terminal, b'q')
threading.Thread(target=read, daemon=True).start()
print(os.waitpid(pid, 0)[1])
`

const testWithPython = spawnSync('python3', ['--version']).status === 0 ? test : test.skip
testWithPython('Ctrl-Z suspends `top` in raw mode and restores the terminal', async () => {
  const doctor = HEALTHY_DOCTOR
  const moves = { ...IDLE_MOVES, epoch: null, drop: null }
  const combinedResponse = { ...clusterStatus([nodeStatus(1)]), ...doctor, ...moves }
  await withServer(
    (_, response) => sendJson(response, combinedResponse),
    async (api) => {
      const top = [process.execPath, cluster.program, 'top', '--api', api]
      const env = { ...process.env, TERM: 'xterm', COLUMNS: '100' }
      const child = spawn('python3', ['-c', CTRL_Z_SCRIPT, ...top], { env })
      const { out, err } = await awaitWithTimeout(waitForExit(child), 'the end of the command')
      expect([out, err]).toEqual(['True True\nFalse\n0\n', ''])
    },
  )
})

test('local up stops its agents if its output pipe is closed', async () => {
  const port = String(await freeBasePort())
  const child = cluster.start('local', 'up', '-n', '1', '--base-port', port)
  const ended = once(child, 'exit')
  child.stdout?.once('data', () => child.stdout?.destroy())
  await awaitWithTimeout(ended, 'the end of the command')
  await until(() => listRunningAgents(cluster.dir).length === 0, 'the end of its agent')
})
