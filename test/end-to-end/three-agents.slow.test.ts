/**
 * Tests with a cluster of three real agents each. The first group checks mutual exclusion with
 * `murmur lock`. The second runs the examples in other languages side by side. Tests are
 * skipped, with a note in the title, if a language is not installed.
 */
import { afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals'
import { spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { CLIENT_STOP_MS } from '../../src/locks/timing.ts'
import { sample } from '../harness/soak.ts'
import { until } from '../harness/until.ts'
import { sendJson, withServer } from '../cli/fake-context.ts'
import { ensureBuilt, waitForExit, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'

const languages = ['Go', 'Python']
const PROGRAMS: Readonly<Record<string, string>> = { Go: 'go', Python: 'python3' }
const missing = languages.filter((name) => spawnSync(PROGRAMS[name] ?? '', ['version']).error)
const testIfInstalled = missing.length === 0 ? test : test.skip

const PYTHON_EXAMPLE = 'examples/python/notes.py'

const NODES = ['n1', 'n2', 'n3']

let cluster: LiveCluster
const file = (name: string): string => join(cluster.folder, name)
const programs: ChildProcess[] = []

const basePort = await freeBasePort()

beforeAll(ensureBuilt)

beforeEach(() => {
  cluster = new LiveCluster()
})

async function startAgents(): Promise<void> {
  const base = ['--base-port', String(basePort)]
  const up = ['local', 'up', '-n', '3', '--expect', '3', '--detach', ...base, '--', '--kv']
  // The longest lease, so that a paused agent keeps its locks.
  const started = await cluster.murmur(...up, '--lock-ttl', '60000')
  expect(started).toMatchObject({ code: 0, err: '' })
}

afterEach(async () => {
  for (const program of programs.splice(0)) program.kill()
  await cluster.close()
})

/**
 * Starts an example as `murmur lock` would, with a fencing token in MURMUR_TOKEN that must not be
 * mistaken for the API token. Returns a getter for its output.
 */
function startExample(...args: readonly [string, ...string[]]): () => string {
  const [program, ...rest] = args
  const token = `${cluster.folder}/token`
  writeFileSync(token, 'word\n')
  const env = { ...process.env, MURMUR_TOKEN: '41', MURMUR_TOKEN_FILE: token }
  const child = spawn(program, rest, { env, stdio: ['ignore', 'pipe', 'inherit'] })
  let text = ''
  child.stdout.on('data', (chunk) => (text += String(chunk)))
  programs.push(child)
  return () => text
}

/** @returns the path of the compiled program */
function buildGoExample(): string {
  const built = `${cluster.folder}/notes`
  const { stderr } = spawnSync('go', ['build', '-o', built, 'examples/go/notes.go'])
  expect(stderr.toString()).toBe('')
  return built
}

test('concurrent increments under a lock from three nodes lose no update', async () => {
  await startAgents()
  const clients = sample([...NODES, ...NODES, ...NODES], [...NODES, ...NODES])
  writeFileSync(file('counter'), '0\n')
  const incrementScript =
    'read n <counter; sleep 0.02; echo $((n + 1)) >counter; echo $MURMUR_TOKEN >>tokens'
  const results = await Promise.all(
    clients.map((node) =>
      cluster.murmur('lock', 'counter', '--api', node, '--', 'sh', '-c', incrementScript),
    ),
  )
  expect(results.map(({ code, err }) => ({ code, err }))).toEqual(
    clients.map(() => ({ code: 0, err: '' })),
  )
  expect(readFileSync(file('counter'), 'utf8')).toBe(`${clients.length}\n`)
  const tokens = readFileSync(file('tokens'), 'utf8').trim().split('\n').map(Number)
  expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b))
})

test('killing murmur lock does not release the lock while its command runs', async () => {
  await startAgents()
  const script = 'echo on >working; until [ -e over ]; do sleep 0.05; done; echo first >>order'
  const killed = cluster.start('lock', 'job', '--api', 'n1', '--', 'sh', '-c', script)
  await until(() => existsSync(file('working')))
  killed.kill('SIGKILL')
  const after = ['sh', '-c', 'echo second >>order']
  const next = waitForExit(cluster.start('lock', 'job', '--api', 'n2', '--', ...after))
  // Wait long enough for the agent to release the lock of a disconnected client.
  await sleep(CLIENT_STOP_MS + 500)
  expect(await cluster.murmur('lock', 'job', '--try', '--api', 'n3', '--', 'true')).toMatchObject({
    code: 75,
    err: expect.stringContaining('The lock job is held by n1 (pid'),
  })
  // The `--try` request is withdrawn on exit, and n1 learns of that a moment later.
  await until(async () =>
    /^job +n1 .* 1 +pid \d+ sh$/m.test((await cluster.runInProcess('locks')).out),
  )
  expect((await cluster.runInProcess('explain', 'lock', 'job')).out).toMatch(
    /^job is held by n1 since /,
  )
  writeFileSync(file('over'), '')
  expect(await next).toMatchObject({ code: 0, err: '' })
  expect(readFileSync(file('order'), 'utf8')).toBe('first\nsecond\n')
})

test('a lock is available to other nodes as soon as its command exits', async () => {
  await startAgents()
  // Waits until the voters grant locks.
  expect(await cluster.murmur('lock', 'x', '--api', 'n3', '--', 'true')).toMatchObject({ code: 0 })
  for (const node of NODES)
    expect(await cluster.murmur('lock', 'x', '--try', '--api', node, '--', 'true')).toMatchObject({
      code: 0,
      err: '',
    })
})

const missingNote = missing.map((name) => `: ${name} is missing`).join()

testIfInstalled(
  `the examples send the API token, not the fencing token${missingNote}`,
  async () => {
    const authHeaders: (string | undefined)[] = []
    await withServer(
      ({ headers }, response) => {
        authHeaders.push(headers.authorization)
        response.writeHead(200).write(': hello\n\n')
      },
      async (agent) => {
        for (const name of languages)
          if (name === 'Go') startExample(buildGoExample(), agent)
          else startExample('python3', PYTHON_EXAMPLE, agent)
        await until(() => authHeaders.length === languages.length)
        expect(authHeaders).toEqual(languages.map(() => 'Bearer word'))
      },
    )
  },
)

testIfInstalled(
  `the examples reconnect after a stopping agent rejects them${missingNote}`,
  async () => {
    const error = { code: 'api.closed', message: 'This agent stops.', next: '' }
    let requestCount = 0
    await withServer(
      (_, response) => {
        if (++requestCount <= languages.length) sendJson(response, { error }, 408)
        else response.writeHead(200).write(': hello\n\n')
      },
      async (agent) => {
        const outputs = languages.map((name) =>
          name === 'Go'
            ? startExample(buildGoExample(), agent)
            : startExample('python3', PYTHON_EXAMPLE, agent),
        )
        await until(() => outputs.every((readOutput) => readOutput().includes('listening to')))
      },
    )
  },
)

testIfInstalled(
  `the examples in ${languages.join(' and ')} each append to one row when a node dies${missingNote}`,
  async () => {
    await startAgents()
    const agents = ['n1', 'n2'].map((name) => cluster.url(name).replace('http://', ''))
    const create = 'keyspace create notes --replication dc1=3 --wait --api n1'.split(' ')
    expect((await cluster.runInProcess(...create)).code).toBe(0)
    const outputs = languages.map((name) =>
      name === 'Go'
        ? startExample(buildGoExample(), ...agents)
        : startExample('python3', PYTHON_EXAMPLE, ...agents),
    )
    await until(() => outputs.every((readOutput) => readOutput().includes('listening to')))
    await cluster.runInProcess('local', 'kill', 'n3')
    await until(() => outputs.every((readOutput) => readOutput().includes('n3 went down')))
    const { out } = await cluster.runInProcess('kv', 'get', 'notes', 'log', '--api', 'n1')
    expect(out.match(/(?<=n3 went down, says )\w+/g)?.sort()).toEqual(languages)
  },
)
