/**
 * Tests the state file, ports and process tracking of `murmur local`. It must never mistake an
 * unrelated process for one of its agents.
 */
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals'
import { spawn, type ChildProcess } from 'node:child_process'
import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { BOOTSTRAP_LABEL } from '../../../src/base/text/change-labels.ts'
import { withFileLock } from '../../../src/features/common/cli/file-lock.ts'
import {
  addAgent,
  requireLocalAgent,
  requireLocalState,
  planAgents,
  readFlagsOfData,
  killAgent,
  setPaused,
} from '../../../src/features/local-cluster/cli/cluster.ts'
import { findRequiredApi, startCluster } from '../../../src/features/local-cluster/cli/cluster.ts'
import { listLocalAgents } from '../../../src/cli/client/local-agents.ts'
import { resolveTargetUrl } from '../../../src/cli/client/target.ts'
import { watchCluster } from '../../../src/cli/layout/cluster-watcher.ts'
import { createAdvice, toApiStep } from '../../../src/base/text/advice.ts'
import { buildProgram } from '../../../src/cli/program.ts'
import { discardFailedAgent } from '../../../src/features/local-cluster/cli/discard.ts'
import { waitForOwnership } from '../../../src/features/local-cluster/cli/join-wait.ts'
import {
  findFreeBasePort,
  maxBasePort,
  isPortFree,
  getAgentPorts,
  findTakenPorts,
} from '../../../src/features/local-cluster/cli/ports.ts'
import {
  findReusedFlags,
  buildAgentArguments,
  sharedEnvironment,
  readStderrTail,
  signalAgent,
  spawnAgent,
} from '../../../src/features/local-cluster/cli/process.ts'
import {
  readCommandLine,
  isPaused,
  isRunning,
  getAgentPaths,
} from '../../../src/cli/client/local-agents.ts'
import {
  createLocalState,
  readLocalState,
  recordAgentPid,
  writeLocalState,
} from '../../../src/cli/client/local-cluster-state.ts'
import type { LocalAgent } from '../../../src/cli/client/local-cluster-state.ts'
import { expectsRing, formatDroppedFlags } from '../../../src/features/local-cluster/cli/up.ts'
import {
  seesAllUp,
  waitForClusterStart,
  waitForConvergence,
  waitForStableCluster,
} from '../../../src/features/local-cluster/cli/convergence.ts'
import { runCli } from '../../../src/cli/run.ts'
import {
  formatDirFlag,
  getInvocationName,
} from '../../../src/features/local-cluster/cli/invocation.ts'
import { TEST_TIMEOUT_MS, until } from '../../harness/until.ts'
import {
  FakeContext,
  clusterStatus,
  sendJson,
  nodeStatus,
  withServer,
} from '../../cli/fake-context.ts'
import { IDLE_MOVES } from '../../cli/idle-responses.ts'

let dir = ''
const children: ChildProcess[] = []

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'murmur-local-'))
})

afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL')
  rmSync(dir, { recursive: true, force: true })
})

/**
 * Spawns an idle process whose command line looks like an agent's.
 * @returns its PID
 */
function spawnFakeAgent(clusterDir = dir, name = 'n1'): number | null {
  const args = [
    '-e',
    'setInterval(Date, 1000)',
    'agent',
    '--data-dir',
    getAgentPaths(clusterDir, name).data,
  ]
  const child = spawn(process.execPath, args, { stdio: 'ignore' })
  children.push(child)
  return child.pid ?? null
}

function agent(number: number, pid: number | null = null): LocalAgent {
  const name = `n${number}`
  return { name, pid, bind: `127.0.0.1:${7945 + number}`, api: `127.0.0.1:${7979 + number}` }
}

const stateWith = (...agents: LocalAgent[]) => ({
  ...createLocalState(7946, ['--profile', 'calm']),
  agents,
})

test('the command line of a process is readable immediately after spawn', () => {
  const lines = Array.from({ length: 200 }, () => {
    const child = spawn('sleep', ['60'], { stdio: 'ignore' })
    const line = readCommandLine(child.pid ?? 0).join(' ')
    child.kill('SIGKILL')
    return line
  })
  expect(new Set(lines)).toEqual(new Set(['sleep 60']))
})

describe('the state file', () => {
  test('round-trips and leaves no temporary file', () => {
    const state = stateWith(agent(1, 4711), agent(2))
    writeLocalState(dir, state)
    expect(readLocalState(dir)).toEqual(state)
    expect(readdirSync(dir)).toEqual(['cluster.json'])
  })

  test('gives a clear error if its directory is a regular file', () => {
    writeFileSync(join(dir, 'plain'), '')
    expect(() => writeLocalState(join(dir, 'plain'), stateWith())).toThrow('another --dir')
  })

  test('reads as undefined if missing, and throws if invalid', () => {
    expect(readLocalState(join(dir, 'none'))).toBeUndefined()
    for (const text of [
      '',
      '{',
      '[]',
      '{"format":99}',
      JSON.stringify({ format: 1, agents: [] }),
    ]) {
      writeFileSync(join(dir, 'cluster.json'), text)
      expect(() => readLocalState(dir)).toThrow('is not a valid state file')
    }
  })

  test('updates one agent without changing the others', () => {
    writeLocalState(dir, stateWith(agent(1, 11), agent(2, 22)))
    recordAgentPid(dir, 'n2', null)
    expect(readLocalState(dir)?.agents.map(({ pid }) => pid)).toEqual([11, null])
  })
})

test('agents keep their individual flags when the cluster is restarted', () => {
  const previous = [agent(1, 11), { ...agent(2, 22), flags: ['--rack', 'rack2'] }]
  const expected = [agent(1), { ...agent(2), flags: ['--rack', 'rack2'] }]
  expect(planAgents(7946, 1, previous)).toEqual(expected)
  expect(planAgents(7946, 3, previous)).toEqual([...expected, agent(3)])
})

test('a failed spawn leaves a readable state file', () => {
  const state = stateWith(agent(1))
  writeLocalState(dir, state)
  const invocation = { program: join(dir, 'none'), args: [] }
  recordAgentPid(dir, 'n1', spawnAgent(state, agent(1), dir, invocation))
  expect(readLocalState(dir)).toEqual(state)
})

describe('ports', () => {
  test('n1 gets the default ports, and no two agents share a port', () => {
    expect(getAgentPorts(7946, 0)).toEqual({ gossip: 7946, api: 7980 })
    expect(getAgentPorts(7946, 1)).toEqual({ gossip: 7947, api: 7981 })
    const all = Array.from({ length: 200 }, (_, i) => getAgentPorts(7946, i))
    const used = all.flatMap(({ gossip, api }) => [gossip, api])
    expect(new Set(used).size).toBe(400)
    expect(getAgentPorts(maxBasePort(200), 199).api).toBe(65535)
  })

  test('ports in use are reported, and a free base port is found above them', async () => {
    const isFree = (port: number): Promise<boolean> =>
      Promise.resolve(port !== 7947 && port !== 8046)
    expect(await findTakenPorts(7946, [0, 1], isFree)).toEqual([
      { name: 'n2', port: 7947, use: 'gossip' },
    ])
    expect(await findFreeBasePort(7946, 3, isFree)).toBe(8146)
  })

  test('startup fails with a clear error if a port is in use', async () => {
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const address = server.address()
    const port = typeof address === 'object' && address !== null ? address.port : 0
    try {
      expect(await isPortFree(port)).toBe(false)
      const started = startCluster({ dir, count: 2, basePort: port, flags: [] })
      await expect(started).rejects.toThrow(
        new RegExp(`^Port ${port}, which n1 needs for gossip, is already in use`),
      )
      expect(readLocalState(dir)).toBeUndefined()
    } finally {
      await new Promise((resolve) => server.close(resolve))
    }
  })
})

describe('concurrent local commands', () => {
  const { argv } = process

  beforeEach(() => {
    const script = join(dir, 'ends-at-once.cjs')
    writeFileSync(script, '')
    process.argv = [process.execPath, script]
  })

  afterEach(() => {
    process.argv = argv
  })

  test('adding an agent keeps a concurrent change to the state file', async () => {
    const basePort = (await findFreeBasePort(20_000, 3)) ?? 0
    writeLocalState(dir, { ...stateWith(agent(1, 4711), agent(2)), basePort })
    const added = addAgent(dir)
    // Simulate another command restarting n1 concurrently.
    recordAgentPid(dir, 'n1', 4712)
    const { pid } = await added
    const { agents } = readLocalState(dir) ?? {}
    expect(agents?.map((each) => [each.name, each.pid])).toEqual([
      ['n1', 4712],
      ['n2', null],
      ['n3', pid],
    ])
  })

  test('a node that has left the ring is not started with the others', async () => {
    const basePort = (await findFreeBasePort(20_000, 2)) ?? 0
    mkdirSync(getAgentPaths(dir, 'n1').data, { recursive: true })
    writeFileSync(join(getAgentPaths(dir, 'n1').data, 'left'), '')
    const started = await startCluster({ dir, count: 2, basePort, flags: [] })
    expect(started.map(({ name }) => name)).toEqual(['n2'])
  })

  test.each([
    ['a new cluster with --sample', undefined, true, true],
    ['a new cluster without it', undefined, false, false],
    ['a cluster that was created with it', { sample: 'written' }, false, true],
    ['a cluster that was created without it', {}, true, false],
  ] as const)('the flags for sample rows in %s', async (_, previous, withSample, hasStore) => {
    if (previous !== undefined) writeLocalState(dir, { ...stateWith(agent(1)), ...previous })
    const basePort = (await findFreeBasePort(20_000, 1)) ?? 0
    await startCluster({ dir, count: 1, basePort, flags: [], withSample })
    const args = buildAgentArguments(requireLocalState(dir), agent(1), dir)
    expect(args.includes('--kv')).toBe(hasStore)
    // A ring member cannot change its tokens, so a cluster of an earlier release keeps its own.
    expect(args.includes('--tokens')).toBe(previous === undefined && withSample)
  })

  test('startup notices a cluster that was started while it searched for free ports', async () => {
    const basePort = (await findFreeBasePort(20_000, 2)) ?? 0
    const started = startCluster({ dir, count: 2, basePort, flags: [] })
    writeLocalState(dir, { ...stateWith(agent(1, spawnFakeAgent())), basePort })
    await expect(started).rejects.toThrow('A local cluster is already running')
  })

  test('killing an agent keeps the PID of a concurrent restart', async () => {
    const first = agent(1, spawnFakeAgent())
    writeLocalState(dir, stateWith(first))
    const killed = killAgent(dir, first)
    recordAgentPid(dir, 'n1', 4712)
    await killed
    expect(readLocalState(dir)?.agents).toEqual([agent(1, 4712)])
  })

  test.each([['down'], ['kill', 'n1']])(
    '%s waits for a restart in progress and stops the new process',
    async (...words) => {
      writeLocalState(dir, stateWith(agent(1)))
      const context = new FakeContext()
      const [exitCode] = await withFileLock(dir, async () => {
        const running = runCli(['local', ...words, '--dir', dir], context)
        await Promise.race([running, sleep(100)])
        recordAgentPid(dir, 'n1', spawnFakeAgent())
        return [running]
      })
      expect([await exitCode, listLocalAgents(dir)[0]?.running]).toEqual([0, false])
    },
  )

  test('an agent that is named twice is killed once', async () => {
    writeLocalState(dir, stateWith(agent(1, spawnFakeAgent())))
    const context = new FakeContext()
    expect([
      await runCli(['local', 'kill', 'n1', 'n1', '--dir', dir], context),
      context.err.text,
    ]).toEqual([0, ''])
  })
})

const testAsRoot = process.getuid?.() === 0 ? test : test.skip

testAsRoot(
  "root neither restarts nor starts another user's agent, and changes nothing",
  async () => {
    const data = join(getAgentPaths(dir, 'n1').data, 'state')
    mkdirSync(data, { recursive: true })
    chownSync(data, 65_534, 65_534)
    const running = stateWith(agent(1, spawnFakeAgent()))
    writeLocalState(dir, running)
    expect(await runCli(['local', 'restart', 'n1', '--dir', dir], new FakeContext())).toBe(1)
    expect([readLocalState(dir), listLocalAgents(dir)[0]?.running]).toEqual([running, true])
    writeLocalState(dir, stateWith(agent(1)))
    await expect(startCluster({ dir, flags: [] })).rejects.toMatchObject({ code: 'data.owner' })
    expect(readLocalState(dir)).toEqual(stateWith(agent(1)))
  },
)

describe('a PID in the state file', () => {
  const agentArgv = ['node', 'murmur.js', 'agent', '--name', 'n1', '--data-dir']

  test('counts as running if it is an agent on this data directory', () => {
    const line = [...agentArgv, getAgentPaths(dir, 'n1').data]
    expect(isRunning(agent(1, 4711), dir, () => line)).toBe(true)
    expect(isRunning(agent(1, 4711), dir, () => [line.join(' ')])).toBe(true)
    expect(isRunning(agent(2, 4711), dir, () => line)).toBe(false)
    expect(isRunning(agent(1, null), dir, () => line)).toBe(false)
  })

  test('counts as running if the directory is reached through a symlink', () => {
    mkdirSync(join(dir, 'real'))
    symlinkSync('real', join(dir, 'link'))
    const commandLineVia = (name: string) => () => [
      ...agentArgv,
      getAgentPaths(join(dir, name), 'n1').data,
    ]
    expect(isRunning(agent(1, 4711), join(dir, 'real'), commandLineVia('link'))).toBe(true)
    expect(isRunning(agent(1, 4711), join(dir, 'link'), commandLineVia('real'))).toBe(true)
    expect(isRunning(agent(1, 4711), join(dir, 'link'), commandLineVia('other'))).toBe(false)
  })

  test('counts as stopped if its command line differs or is missing', () => {
    expect(isRunning(agent(1, 4711), dir, () => ['vim', 'agent', '--data-dir'])).toBe(false)
    expect(isRunning(agent(1, 4711), dir, () => [...agentArgv, '/elsewhere/n1/data'])).toBe(false)
    expect(isRunning(agent(1, 4711), dir, () => [])).toBe(false)
  })

  test('is never signalled if it belongs to an unrelated process', async () => {
    writeLocalState(dir, stateWith(agent(1, process.pid)))
    expect(readCommandLine(process.pid).length).toBeGreaterThan(0)
    expect(signalAgent(agent(1, process.pid), dir, 'SIGKILL')).toBe(false)
    expect(listLocalAgents(dir)).toMatchObject([{ name: 'n1', running: false, pid: null }])
    const context = new FakeContext()
    expect(await runCli(['local', 'kill', 'n1', '--dir', dir], context)).toBe(1)
    expect(context.err.text).toBe(
      `murmur: n1 is not running. Start it with \`murmur local restart n1 --dir ${dir}\`.\n`,
    )
    expect(await runCli(['local', 'down', '--dir', dir], context)).toBe(0)
  })
})

describe('agents that another user started', () => {
  test('give a clear error if their logs are not writable', () => {
    writeFileSync(join(dir, 'n1'), '')
    const invocation = { program: process.execPath, args: [] }
    const start = (): unknown => spawnAgent(stateWith(agent(1)), agent(1), dir, invocation)
    expect(start).toThrow('/log (')
  })

  test('give a clear error if they cannot be signalled', async () => {
    writeLocalState(dir, stateWith(agent(1, spawnFakeAgent())))
    const error = Object.assign(new Error('kill EPERM'), { code: 'EPERM' })
    const kill = jest.spyOn(process, 'kill').mockImplementation(() => {
      throw error
    })
    try {
      const context = new FakeContext()
      expect(await runCli(['local', 'down', '--dir', dir], context)).toBe(1)
      expect(context.err.text).toMatch(/^murmur: .* n1 \(kill EPERM\)/)
    } finally {
      kill.mockRestore()
    }
  })
})

test("a user's flags replace the earlier ones that take one value, so that the agent warns of none", () => {
  const target = { ...agent(1), flags: ['--rack=r2', '--tokens', '8', '--service', 'b:2'] }
  const flags = ['--rack', 'r1', '--service', 'a:1', '--cluster', 'mine']
  const args = buildAgentArguments({ ...stateWith(target), tokens: 4, flags }, target, dir)
  const afterDataDir = args.slice(args.indexOf('--data-dir') + 2)
  expect(afterDataDir).toEqual(['--service', 'a:1', '--cluster', 'mine', ...target.flags])
})

test('an agent gets two other agents as seeds, preferring running ones', () => {
  const state = stateWith(agent(1, 4711), agent(2, 4712), agent(3, 4713), agent(4, 4714))
  const getSeeds = (target: LocalAgent, ...running: readonly string[]): string | undefined => {
    const lines = running.map((name) => ['agent', '--data-dir', getAgentPaths(dir, name).data, ''])
    const readFakeCommandLine = (pid: number): string[] =>
      lines.find((line) => line.includes(getAgentPaths(dir, `n${pid - 4710}`).data)) ?? []
    const args = buildAgentArguments(state, target, dir, readFakeCommandLine)
    return args[args.indexOf('--seeds') + 1]
  }
  expect(getSeeds(agent(1))).toBe('127.0.0.1:7947,127.0.0.1:7948')
  expect(getSeeds(agent(3))).toBe('127.0.0.1:7946,127.0.0.1:7947')
  expect(getSeeds(agent(2), 'n4')).toBe('127.0.0.1:7949,127.0.0.1:7946')
  expect(getSeeds(agent(2), 'n3', 'n4')).toBe('127.0.0.1:7948,127.0.0.1:7949')
  const alone = buildAgentArguments(stateWith(agent(1)), agent(1), dir)
  expect(alone).not.toContain('--seeds')
  expect(alone.slice(-2)).toEqual(['--profile', 'calm'])
})

describe('a paused agent', () => {
  const listPaused = (clusterDir = dir): boolean[] =>
    listLocalAgents(clusterDir).map(({ paused }) => paused)
  const runLocal = (...words: string[]): Promise<number> =>
    runCli(['local', ...words, '--dir', dir], new FakeContext())

  function startFakeAgents(count: number, clusterDir = dir): LocalAgent[] {
    const agents = Array.from({ length: count }, (_, i) =>
      agent(i + 1, spawnFakeAgent(clusterDir, `n${i + 1}`)),
    )
    writeLocalState(clusterDir, stateWith(...agents))
    return agents
  }

  test('is paused and resumed once, however often that is requested', async () => {
    startFakeAgents(2)
    expect([await runLocal('pause', 'n2', 'n2'), await runLocal('pause', 'n2')]).toEqual([0, 0])
    expect(listPaused()).toEqual([false, true])
    expect(await runLocal('resume', 'n1', 'n2')).toBe(0)
    expect(listPaused()).toEqual([false, false])
  })

  test('is not paused if another named agent is stopped or unknown', async () => {
    writeLocalState(dir, stateWith(agent(1, spawnFakeAgent()), agent(2)))
    expect(await runLocal('pause', 'n1', 'n2')).toBe(1)
    expect(await runLocal('pause', 'n1', 'n3')).toBe(2)
    expect(await runLocal('resume', 'n2')).toBe(1)
    expect(listPaused()).toEqual([false, false])
  })

  test('is not paused on Windows', async () => {
    await expect(setPaused(dir, startFakeAgents(1), true, 'win32')).rejects.toThrow('SIGSTOP')
    expect(listPaused()).toEqual([false])
  })

  test.each([
    ['down', [], 'SIGTERM'],
    ['kill', ['n1'], 'SIGKILL'],
  ])('is ended by local %s %j with %s', async (word, names, signal) => {
    await setPaused(dir, startFakeAgents(1), true)
    expect(await runLocal(word, ...names)).toBe(0)
    await until(() => children[0]?.signalCode !== null, 'the end of the process')
    expect(children[0]?.signalCode).toBe(signal)
  })

  test('is the last choice as the default agent and as a seed', async () => {
    const defaultDir = join(dir, '.murmur')
    const agents = startFakeAgents(3, defaultDir)
    const context = new FakeContext()
    context.cwd = dir
    await setPaused(defaultDir, agents.slice(0, 1), true)
    expect(resolveTargetUrl(undefined, context)).toBe(`http://${agent(2).api}`)
    expect(resolveTargetUrl('n1', context)).toBe(`http://${agent(1).api}`)
    expect(findRequiredApi(defaultDir, '/elsewhere', {})).toBe(agent(2).api)
    expect(buildAgentArguments(stateWith(...agents), agent(4), defaultDir)).toContain(
      `${agent(2).bind},${agent(3).bind}`,
    )
    await setPaused(defaultDir, agents, true)
    expect(findRequiredApi(defaultDir, '/elsewhere', {})).toBe(agent(1).api)
  })

  test('is abandoned by a live view, although its event stream stays open', async () => {
    const subscribed: string[] = []
    const serve = (name: string, use: (api: string) => Promise<void>) =>
      withServer(({ url = '' }, response) => {
        if (!url.startsWith('/v1/events')) return sendJson(response, clusterStatus([]))
        subscribed.push(name)
        // Keepalives, so that no idle timeout ends the stream instead.
        const timer = setInterval(() => response.write(':\n\n'), 100)
        response.writeHead(200).on('close', () => clearInterval(timer))
      }, use)
    await serve('first', (first) =>
      serve('second', async (second) => {
        const stop = new AbortController()
        const chooseAgent = (): string => `http://${subscribed.length === 0 ? first : second}`
        const watching = watchCluster({ chooseAgent, stop: stop.signal, onChange: () => undefined })
        await until(() => subscribed.length === 2, 'a second subscription').finally(() =>
          stop.abort(),
        )
        await watching
      }),
    )
    expect(subscribed).toEqual(['first', 'second'])
  })
})

describe('local commands', () => {
  test('list --json has a stable shape', async () => {
    writeLocalState(dir, stateWith(agent(1, 99_999_999)))
    const context = new FakeContext()
    expect(await runCli(['local', 'list', '--json', '--dir', dir], context)).toBe(0)
    expect(JSON.parse(context.out.text)).toEqual([
      {
        name: 'n1',
        pid: null,
        running: false,
        paused: false,
        bind: '127.0.0.1:7946',
        api: '127.0.0.1:7980',
        dataDir: join(dir, 'n1', 'data'),
      },
    ])
  })

  test('without a cluster, list is empty and other commands suggest local up', async () => {
    const context = new FakeContext()
    expect(await runCli(['local', 'list', '--json', '--dir', dir], context)).toBe(0)
    expect(JSON.parse(context.out.text)).toEqual([])
    for (const command of [['down'], ['kill', 'n1'], ['restart', 'n1'], ['add']]) {
      const other = new FakeContext()
      expect(await runCli(['local', ...command, '--dir', dir], other)).toBe(1)
      expect(other.err.text).toBe(
        `murmur: There is no local cluster in ${dir}. Start one with \`murmur local up --dir ${dir}\`.\n`,
      )
    }
  })

  test('up gives a clear error if the directory cannot be created', async () => {
    writeFileSync(join(dir, 'file'), '')
    const context = new FakeContext()
    const belowFile = join(dir, 'file', 'here')
    expect(await runCli(['local', 'up', '--secure', '--dir', belowFile], context)).toBe(1)
    expect(context.err.text).toMatch(/^murmur: Cannot write the keyring /)
  })

  test('an unreadable state file does not mask a connection error', async () => {
    mkdirSync(join(dir, '.murmur'))
    writeFileSync(join(dir, '.murmur', 'cluster.json'), '{')
    const context = new FakeContext()
    context.cwd = dir
    expect(await runCli(['status', '--api', '127.0.0.1:2'], context)).toBe(1)
    expect(context.err.text).toMatch(/^murmur: Cannot reach an agent at 127\.0\.0\.1:2 /)
  })

  test('an unknown agent name gets a suggestion and the list of agents', () => {
    writeLocalState(dir, stateWith(agent(2), agent(13)))
    expect(() => requireLocalAgent(dir, 'n14')).toThrow(
      `There is no agent n14 in ${dir}, did you mean n13? The agents are n2, n13.`,
    )
  })
})

test('the cluster counts as formed only if every requested agent is up', () => {
  const status = clusterStatus([nodeStatus(1), nodeStatus(2, { liveness: 'suspect' })])
  expect(seesAllUp(status, ['n1'])).toBe(true)
  expect(seesAllUp(status, ['n1', 'n2'])).toBe(false)
})

test('suggested commands are quoted for the shell', () => {
  expect(getInvocationName('/usr/bin/murmur', '/home/a')).toBe('murmur')
  expect(getInvocationName('/home/a/dist/murmur.js', '/home/a')).toBe('node dist/murmur.js')
  expect(getInvocationName('/opt/m/dist/murmur.js', '/home/a')).toBe('node /opt/m/dist/murmur.js')
  expect(getInvocationName('/home/a/my code/murmur.js', '/home/a')).toBe("node 'my code/murmur.js'")
  expect(formatDirFlag('/home/a/.murmur', '/home/a')).toBe('')
  expect(formatDirFlag('/home/a/my ring', '/home/a')).toBe(" --dir 'my ring'")
})

test('per-agent environment variables are not passed to local agents', () => {
  const env = { MURMUR_CONSUL: '127.0.0.1:8500', MURMUR_RECORD: 'rec', MURMUR_AGENT_API: 'off' }
  expect(sharedEnvironment({ ...env, MURMUR_KV: 'true', PATH: '/bin' })).toEqual({
    MURMUR_KV: 'true',
    PATH: '/bin',
  })
})

test('no agent is added beyond the last port', async () => {
  writeLocalState(dir, { ...stateWith(agent(1)), basePort: maxBasePort(1) })
  await expect(addAgent(dir)).rejects.toThrow(`a --base-port of at most ${maxBasePort(2)}`)
})

test('the error for a running cluster in another directory suggests its API address', async () => {
  writeLocalState(
    dir,
    stateWith({ ...agent(1, spawnFakeAgent()), bind: '127.0.0.1:9000', api: '127.0.0.1:9034' }),
  )
  await expect(startCluster({ dir, flags: [] })).rejects.toThrow('status --api 127.0.0.1:9034`')
})

test("the error log excerpt covers only the agent's latest start", async () => {
  for (const words of ['before', 'now']) {
    spawnAgent(stateWith(), agent(1), dir, { program: 'sh', args: ['-c', `echo ${words} >&2`] })
    await until(() => readStderrTail(dir, 'n1').endsWith(words), 'the output of the agent')
  }
  expect(readStderrTail(dir, 'n1')).toBe('now')
})

test.each([
  ['--expect 3 --kv --profile calm --new --keyring k', '', '--kv'],
  [
    '--kv true --join token --storage=./engine.js',
    '--profile wan',
    '--kv true --storage=./engine.js',
  ],
  ['--kv --storage a.js', '--kv', '--storage a.js'],
  ['--kv --storage a.js', '--storage b.js', '--kv'],
  ['--kv --storage a.js', '--kv=false', ''],
  ['--kv --storage a.js', '--external-data', ''],
  ['--external-data', '', '--external-data'],
  ['--external-data', '--kv', ''],
])('after a start with "%s", one with "%s" reuses "%s"', (previous, given, expected) => {
  expect(findReusedFlags(previous.split(' '), given.split(' ')).join(' ')).toBe(expected)
})

test('the flags of a start that has stored nothing are not needed again', () => {
  expect(readFlagsOfData(dir)).toEqual([])
  const flags = ['--kv', '--storage', 'typo.js']
  writeLocalState(dir, { ...stateWith(agent(1), agent(2)), flags })
  expect(readFlagsOfData(dir)).toEqual([])
  mkdirSync(getAgentPaths(dir, 'n2').data, { recursive: true })
  expect(readFlagsOfData(dir)).toEqual(flags)
})

test('flags of the previous start that are now omitted are listed', () => {
  const previous = ['--expect', '3', '--kv', '--profile', 'calm']
  expect(formatDroppedFlags(previous, ['--profile=wan'])).toMatch(/\(--kv\).*up -- FLAGS/)
  expect(formatDroppedFlags(previous, previous.slice(2))).toBe('')
})

test('startup continues if a replaced node exits, but fails if any other node exits', () =>
  withServer(
    (_, response) => sendJson(response, clusterStatus([nodeStatus(1)])),
    async (api) => {
      const agents = [agent(1, spawnFakeAgent()), agent(2)].map((each) => ({ ...each, api }))
      writeLocalState(dir, stateWith(...agents))
      const { err } = getAgentPaths(dir, 'n2')
      mkdirSync(join(err, '..'), { recursive: true })
      const messages: string[] = []
      const waitForStart = () =>
        waitForClusterStart(dir, agents, new AbortController().signal, (line) =>
          messages.push(line),
        )
      writeFileSync(err, 'error The disk is full. (data.unwritable)\n')
      await expect(waitForStart()).rejects.toThrow('n2 exited')
      writeFileSync(err, 'error This agent has no key. (keyring.none)\n')
      await expect(waitForStart()).rejects.toThrow(`local up --dir ${dir} -- --encryption off`)
      writeFileSync(err, 'error This node was replaced. (self.banned)\n')
      expect((await waitForStart())?.nodes).toHaveLength(1)
      expect(messages).toEqual([expect.stringMatching(/^n2 was removed or replaced/)])
    },
  ))

test('startup does not wait for a bootstrap that nobody has requested', () => {
  const node = nodeStatus(1)
  const waitingFor = [{ name: node.name, hostId: node.hostId, for: '', awaited: BOOTSTRAP_LABEL }]
  const status = { ...clusterStatus([node]), epoch: null, settled: false, grave: 1, waitingFor }
  let polls = 0
  return withServer(
    (_, response) => {
      polls++
      sendJson(response, status)
    },
    async (api) => {
      const agents = [{ ...agent(1, spawnFakeAgent()), api }]
      writeLocalState(dir, stateWith(...agents))
      await waitForStableCluster(dir, agents, new AbortController().signal, false, () => undefined)
      expect(polls).toBe(1)
    },
  )
})

test('the wait for a new agent goes on without another that is paused meanwhile', async () => {
  const bystander = agent(2, spawnFakeAgent(dir, 'n2'))
  const stop = new AbortController()
  let pollsSincePause = 0
  await withServer(
    (_, response) => {
      if (pollsSincePause === 0) signalAgent(bystander, dir, 'SIGSTOP')
      if (isPaused(bystander) && ++pollsSincePause > 10) stop.abort()
      sendJson(response, clusterStatus([nodeStatus(1), nodeStatus(2, { liveness: 'down' })]))
    },
    async (api) => {
      const added = [{ ...agent(1, spawnFakeAgent()), api }]
      const status = await waitForConvergence(dir, added, stop.signal, [{ ...bystander, api }])
      expect(status).toBeDefined()
    },
  )
})

test('Ctrl-C ends the wait for a ring', async () => {
  const stop = new AbortController()
  let polls = 0
  await withServer(
    (_, response) => {
      if (++polls === 2) stop.abort()
      sendJson(response, { ...clusterStatus([nodeStatus(1)]), epoch: null })
    },
    async (api) => {
      const agents = [{ ...agent(1, spawnFakeAgent()), api }]
      const status = await waitForStableCluster(dir, agents, stop.signal, true, () => undefined)
      expect([status, polls]).toEqual([undefined, 2])
    },
  )
})

test('the advice for a rejected new agent includes the API address of its cluster', () =>
  withServer(
    ({ url = '' }, response) => {
      if (!url.startsWith('/v1/events'))
        return sendJson(response, { ...clusterStatus([nodeStatus(2)]), epoch: 1 })
      const { next: reason, steps } = createAdvice({ do: 'run', argv: ['murmur', 'status'] })
      const event = {
        time: '',
        event: 'ring.refused',
        reason,
        steps: steps.map((step) => toApiStep(step)),
      }
      response.writeHead(200).write(`id: 1-1\ndata: ${JSON.stringify(event)}\n\n`)
    },
    async (api) => {
      const added = { ...agent(1, spawnFakeAgent()), api }
      writeLocalState(dir, stateWith(added))
      const program = buildProgram(new FakeContext())
      const print = (): void => undefined
      const options = { stop: new AbortController().signal, print, printSentence: print, program }
      await expect(waitForOwnership(dir, added, undefined, options)).rejects.toThrow(
        `murmur status --api ${api}`,
      )
    },
  ))

test('the wait for a new agent ends once it is on standby', () =>
  withServer(
    (_, response) => {
      const node = { ...nodeStatus(1), state: 'joining', standby: true } as const
      sendJson(response, { ...clusterStatus([node]), epoch: 1 })
    },
    async (api) => {
      const added = { ...agent(1, spawnFakeAgent()), api }
      writeLocalState(dir, stateWith(added))
      const program = buildProgram(new FakeContext())
      const print = (): void => undefined
      const options = { stop: new AbortController().signal, print, printSentence: print, program }
      await expect(waitForOwnership(dir, added, undefined, options)).resolves.toBeUndefined()
    },
  ))

test('the wait for a new agent fails if the ring has vanished with the other agents', () =>
  withServer(
    ({ url = '' }, response) =>
      sendJson(
        response,
        url.startsWith('/v1/moves') ? IDLE_MOVES : { ...clusterStatus([]), epoch: null },
      ),
    async (api) => {
      const added = { ...agent(1, spawnFakeAgent()), api }
      writeLocalState(dir, stateWith(added))
      const program = buildProgram(new FakeContext())
      const print = (): void => undefined
      const stop = new AbortController().signal
      const options = { stop, print, printSentence: print, program, stallTimeoutMs: 150 }
      await waitForOwnership(dir, added, undefined, options)
      const before = { ...clusterStatus([nodeStatus(2)]), epoch: 1 }
      await expect(waitForOwnership(dir, added, before, options)).rejects.toMatchObject({
        exitCode: 1,
      })
    },
  ))

describe('a join that does not end', () => {
  const JOINING = nodeStatus(2, { state: 'joining' })
  const MOVE = { id: 'a', what: 'join n2', stage: 'prepare', since: 1, share: 1, waitsFor: null }
  const STREAM = {
    node: 'n2',
    ranges: 1,
    rangesDone: 0,
    fraction: 0,
    bytesLeft: null,
    secondsLeft: null,
    waitsFor: [],
  }

  /** n1 responds with these movements, and n2 is the new agent. */
  function withJoin(getMoves: () => object, run: (added: LocalAgent) => Promise<void>) {
    return withServer(
      ({ url = '' }, response) =>
        sendJson(
          response,
          url.startsWith('/v1/moves')
            ? { ...IDLE_MOVES, ...getMoves() }
            : { ...clusterStatus([nodeStatus(1), JOINING]), epoch: 1 },
        ),
      async (api) => {
        const added = { ...agent(2, spawnFakeAgent(dir, 'n2')), api, flags: [] }
        writeLocalState(dir, stateWith({ ...agent(1, spawnFakeAgent()), api }, added))
        mkdirSync(getAgentPaths(dir, 'n2').data, { recursive: true })
        await run(added)
      },
    )
  }

  function wait(added: LocalAgent, stop = new AbortController().signal): Promise<void> {
    const print = (): void => undefined
    const program = buildProgram(new FakeContext())
    return waitForOwnership(dir, added, undefined, {
      stop,
      print,
      printSentence: print,
      program,
      stallTimeoutMs: 150,
    })
  }

  test.each([
    { stage: 'has not begun', moves: [], isKept: false },
    { stage: 'has begun', moves: [{ ...MOVE, hostIds: [JOINING.hostId] }], isKept: true },
  ])('fails without progress, and if it $stage, its agent is kept: $isKept', ({ moves, isKept }) =>
    withJoin(
      () => ({ moves }),
      async (added) => {
        await expect(wait(added)).rejects.toMatchObject({ exitCode: 1 })
        await discardFailedAgent(dir, added)
        expect([
          isRunning(added, dir),
          existsSync(getAgentPaths(dir, 'n2').data),
          requireLocalState(dir).agents.length === 2,
        ]).toEqual([isKept, isKept, isKept])
      },
    ),
  )

  test.each([
    {
      what: 'rows are streamed',
      getMoves: (bytes: number) => ({
        moves: [{ ...MOVE, hostIds: [], copies: [{ ...STREAM, bytes }] }],
      }),
    },
    {
      what: 'a batch is open',
      getMoves: () => ({
        intents: [{ id: 'a', hostIds: [], what: 'join n2', why: '', startsAt: '' }],
      }),
    },
  ])('is awaited while $what', ({ getMoves }) => {
    const stop = new AbortController()
    let polls = 0
    return withJoin(
      () => {
        if (++polls === 6) stop.abort()
        return getMoves(polls)
      },
      (added) => expect(wait(added, stop.signal)).resolves.toBeUndefined(),
    )
  })
})

test.each([['--name', 'web'], ['--api=127.0.0.1:9100'], ['--data-dir', 'other']])(
  'up and add refuse %s, and write nothing',
  async (...flags) => {
    const words = flags.filter((word) => typeof word === 'string')
    for (const command of [['up', '--secure', '--detach'], ['add']])
      expect(
        await runCli(['local', ...command, '--dir', dir, '--', ...words], new FakeContext()),
      ).toBe(2)
    expect(readdirSync(dir)).toEqual([])
  },
)

test('up waits for a ring if the last --expect of its agents asks for one', () => {
  const lines = [
    '--expect 3',
    '--kv --expect=3',
    '--expect 0 --expect=2',
    '--expect 2 --expect 0',
    '--tokens 3',
  ]
  expect(lines.map((line) => expectsRing(line.split(' ')))).toEqual([
    true,
    true,
    true,
    false,
    false,
  ])
})

test('advice includes --api if a command without it could reach another cluster', () => {
  const defaultDir = join(dir, '.murmur')
  writeLocalState(defaultDir, stateWith(agent(1, spawnFakeAgent(defaultDir))))
  expect(findRequiredApi(defaultDir, dir, {})).toBeUndefined()
  expect(findRequiredApi(defaultDir, dir, { MURMUR_API: '10.0.0.1:7980' })).toBe('127.0.0.1:7980')
  // From another directory, a local cluster there would take precedence over the default port.
  expect(findRequiredApi(defaultDir, '/elsewhere', {})).toBe('127.0.0.1:7980')
})

test('local kill suggests querying a surviving agent, or reports that none is left', async () => {
  writeLocalState(dir, stateWith(...[1, 2, 3].map((i) => agent(i, spawnFakeAgent(dir, `n${i}`)))))
  const firstKill = new FakeContext()
  const lastKill = new FakeContext()
  expect(await runCli(['local', 'kill', 'n1', 'n2', '--dir', dir], firstKill)).toBe(0)
  expect(firstKill.out.text.match(/--api [\d.:]+/g)).toEqual(Array(2).fill(`--api ${agent(3).api}`))
  expect(await runCli(['local', 'kill', 'n3', 'n1', '--dir', dir], lastKill)).toBe(1)
  expect(lastKill.out.text).toMatch(/^Killed n3 \(process \d+\); no agent is left\.\n$/)
})

test('local kill fits a terminal of 80 columns, and keeps the suggested command on one line', async () => {
  writeLocalState(dir, stateWith(...[1, 2].map((i) => agent(i, spawnFakeAgent(dir, `n${i}`)))))
  const context = new FakeContext()
  context.out.terminal = true
  expect(await runCli(['local', 'kill', 'n1', '--dir', dir], context)).toBe(0)
  const lines = context.out.text.split('\n')
  expect(lines.filter((line) => line.length > 80 && !line.startsWith('`'))).toEqual([])
  expect(context.out.text).toContain(` explain n1 --api ${agent(2).api}`)
})

test("startup fails at once if an agent's API port is blocked for HTTP clients", async () => {
  const agents = [{ ...agent(1), api: '127.0.0.1:10080' }]
  const starting = waitForClusterStart(
    dir,
    agents,
    AbortSignal.timeout(TEST_TIMEOUT_MS),
    () => undefined,
  )
  await expect(starting).rejects.toThrow(/n1 .*another --base-port/)
})

test('startup polls again if critical findings are reported while agents start', async () => {
  let polls = 0
  await withServer(
    (_, response) =>
      sendJson(response, { ...clusterStatus([nodeStatus(1)]), grave: ++polls === 1 ? 3 : 0 }),
    async (api) => {
      const agents = [{ ...agent(1, spawnFakeAgent()), api }]
      const { signal } = new AbortController()
      expect((await waitForStableCluster(dir, agents, signal, false, () => undefined))?.grave).toBe(
        0,
      )
    },
  )
})
