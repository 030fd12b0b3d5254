/**
 * End-to-end test with three real agents on loopback: discovery, failure detection, restart with
 * the same identity, and graceful leave. Only tests that change nothing share a cluster.
 */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals'
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import * as v from 'valibot'
import { responseSchemas } from '../../src/client/api/response-schemas.ts'
import { findSuspicionReports } from '../../src/cli/layout/explanation.ts'
import type { NodeStatus } from '../../src/reports/status.ts'
import { awaitWithTimeout, until } from '../harness/until.ts'
import {
  ensureBuilt,
  waitForExit,
  freeBasePort,
  LiveCluster,
  type CommandResult,
} from '../harness/live-cluster.ts'

const ALL_NODES = ['n1', 'n2', 'n3']
const SURVIVORS = ['n1', 'n3']

let cluster: LiveCluster
let basePort: string
let startup: CommandResult
/** The status of n2 right after startup. */
let initialN2: NodeStatus | undefined

beforeAll(async () => {
  await ensureBuilt()
  basePort = String(await freeBasePort())
})

/** Prepares a directory, but starts no agent. */
function createCluster(): void {
  cluster = new LiveCluster()
}

async function startCluster(): Promise<void> {
  startup = await cluster.murmur('local', 'up', '-n', '3', '--detach', '--base-port', basePort)
  if (startup.code !== 0) throw new Error(`local up failed: ${startup.err}`)
  await until(async () => {
    const statuses = await Promise.all(ALL_NODES.map((name) => cluster.status(name)))
    return statuses.every(({ settled }) => settled)
  }, 'all three agents have converged')
  initialN2 = await getStatusSeenBy('n1', 'n2')
}

async function getStatusSeenBy(name: string, node: string): Promise<NodeStatus | undefined> {
  return (await cluster.status(name)).nodes.find((each) => each.name === node)
}

describe('a local cluster of three agents', () => {
  beforeAll(createCluster)
  beforeAll(startCluster)
  afterAll(() => cluster.close())

  test('every agent sees three nodes up after startup', async () => {
    expect(startup).toMatchObject({ code: 0, err: '' })
    expect(startup.out).toContain('Cluster local: 3 up')
    for (const name of ALL_NODES) {
      const { nodes } = await cluster.status(name)
      expect(nodes.map((node) => `${node.name} ${node.liveness}`).sort()).toEqual(
        ALL_NODES.map((each) => `${each} up`),
      )
    }
  })

  test('commands query the first agent by default, or the one named by --api', async () => {
    const status = await cluster.murmur('status')
    expect(status.code).toBe(0)
    expect(status.out.split('\n').filter((line) => line.startsWith('UN'))).toHaveLength(3)
    const info = await cluster.runInProcess('info', '--json', '--api', 'n3')
    expect(v.parse(responseSchemas.info, JSON.parse(info.out)).name).toBe('n3')
    const gossip = await cluster.runInProcess('gossipinfo')
    expect(gossip.out).toContain(`/127.0.0.1:${basePort}\n  generation:`)
    const detector = await cluster.runInProcess('failuredetector')
    expect(detector.out.startsWith('  Endpoint,             Phi\n')).toBe(true)
    expect(detector.out.trim().split('\n')).toHaveLength(3)
  })

  test('ring and endpoints print the same output from every agent', async () => {
    const commands = [
      'ring -r',
      'ring ks --replication simple:2',
      'endpoints ks user:17',
      'ring --draw',
    ]
    for (const command of commands) {
      const runOn = (name: string) => cluster.runInProcess(...command.split(' '), '--api', name)
      const result = await Promise.all(ALL_NODES.map(runOn))
      expect(new Set(result.map(({ out }) => out)).size).toBe(1)
      expect(result.map(({ code }) => code)).toEqual([0, 0, 0])
    }
    const { nodes } = v.parse(
      responseSchemas.ring,
      JSON.parse((await cluster.runInProcess('ring', '--json')).out),
    )
    expect(nodes.map(({ tokens }) => tokens.length)).toEqual([16, 16, 16])
    expect(nodes.reduce((sum, { owns }) => sum + (owns ?? 0), 0)).toBeCloseTo(1, 9)
    const tokensOfN2 = nodes.find(({ name }) => name === 'n2')?.tokens ?? []
    const { out } = await cluster.runInProcess('info', '-T', '--api', 'n2')
    expect(out.match(/^Token +: .*$/gm)).toEqual(
      tokensOfN2.map((token) => `Token                  : ${token}`),
    )
    const rejected = await cluster.runInProcess('endpoints', 'ks', 'a', '--replication', 'dc9=1')
    expect(rejected.code).toBe(2)
    expect(rejected.err).toContain('datacenter dc9 has no nodes')
  })

  test('a second `local up` fails and lists the running agents', async () => {
    const { code, err } = await cluster.murmur('local', 'up', '--detach')
    expect(code).toBe(1)
    expect(err).toContain('A local cluster is already running in')
    expect(err).toContain('(n1, n2, n3)')
  })

  test('an agent exits with a one-line error if its port is in use', async () => {
    const { code, err } = await cluster.murmur(
      ...['agent', '--bind', `127.0.0.1:${basePort}`, '--api', 'off', '--data-dir', 'another'],
    )
    expect(code).toBe(1)
    expect(err).toContain(basePort)
    expect(err.trim().split('\n')).toHaveLength(1)
  })
})

const testWithDevFull = existsSync('/dev/full') ? test : test.skip
testWithDevFull('a command reports ENOSPC if its output cannot be written', () => {
  const script = '"$0" "$1" --version > /dev/full'
  const { status, stderr } = spawnSync('sh', ['-c', script, process.execPath, 'dist/murmur.js'])
  expect(status).toBe(1)
  expect(String(stderr)).toBe(
    'murmur: Cannot write the output (ENOSPC). Check whether the disk is full.\n',
  )
})

describe('a killed agent', () => {
  beforeAll(createCluster)
  beforeAll(startCluster)
  afterAll(() => cluster.close())

  /** Kills n2. All peers must mark it down, and `explain` must list who suspected it and when. */
  async function expectKillIsDetected(): Promise<void> {
    const events = await cluster.recordEvents(...SURVIVORS)
    const start = Date.now()
    expect((await cluster.murmur('local', 'kill', 'n2')).code).toBe(0)
    await events.waitForEvent(SURVIVORS, 'member.down', 'n2')
    events.close()
    for (const name of SURVIVORS) {
      expect(await getStatusSeenBy(name, 'n2')).toMatchObject({ liveness: 'down', state: 'normal' })
    }
    const { out } = await cluster.runInProcess('ring', '-r')
    expect(out.match(/^n2 +rack1 +Down +Normal/gm)).toHaveLength(16)
    const result = await cluster.runInProcess('explain', 'n2', '--json')
    const explanation = v.parse(responseSchemas.explanation, JSON.parse(result.out))
    expect(explanation).toMatchObject({ node: 'n2', hostId: initialN2?.hostId, verdict: 'down' })
    // On a busy machine, n2 may have been suspected earlier and refuted it.
    const suspicions = findSuspicionReports(explanation.evidence)
    expect(suspicions.length).toBeGreaterThan(0)
    for (const { by, phi, time } of suspicions) {
      expect(SURVIVORS).toContain(by)
      expect(phi).toBeGreaterThanOrEqual(0)
      expect(time).toBeGreaterThanOrEqual(start - 100)
      expect(time).toBeLessThanOrEqual(Date.now())
    }
    const text = await cluster.runInProcess('explain', 'n2')
    expect(text.out).toMatch(/^n2 has been down since /)
    expect(text.out).toMatch(/^Suspected by n[13] at [0-9:.]+/m)
  }

  /** A command sent to the stopped n2 must fail with a hint on how to restart it. */
  async function expectRestartHint(): Promise<void> {
    const { code, err } = await cluster.runInProcess('status', '--api', 'n2')
    expect(code).toBe(1)
    expect(err).toContain('(connection refused). Start it with `murmur local restart n2`')
  }

  /** Restarts n2, which must come back with the same host ID and a higher generation. */
  async function expectRestartKeepsIdentity(): Promise<void> {
    const events = await cluster.recordEvents(...SURVIVORS)
    expect((await cluster.murmur('local', 'restart', 'n2')).code).toBe(0)
    await events.waitForEvent(SURVIVORS, 'member.up', 'n2')
    events.close()
    for (const name of SURVIVORS) {
      const after = await getStatusSeenBy(name, 'n2')
      expect(after).toMatchObject({ liveness: 'up', hostId: initialN2?.hostId })
      expect(after?.generation).toBeGreaterThan(initialN2?.generation ?? Infinity)
    }
  }

  test('is marked down, is listed as stopped, and restarts with the same identity', async () => {
    await expectKillIsDetected()
    const list = await cluster.runInProcess('local', 'list')
    expect(list.out).toMatch(/^n2 +- +stopped/m)
    expect((await cluster.runInProcess('local', 'kill', 'n2')).err).toContain('n2 is not running')
    await expectRestartHint()
    await expectRestartKeepsIdentity()
  })
})

describe('an agent that leaves', () => {
  beforeAll(createCluster)
  beforeAll(startCluster)
  afterAll(() => cluster.close())

  const staying = ['n1', 'n2']

  /** Makes n3 leave. All peers must mark it as left without suspecting it first. */
  async function expectLeaveIsImmediate(): Promise<void> {
    const events = await cluster.recordEvents(...staying)
    process.kill(cluster.pid('n3'), 'SIGINT')
    await events.waitForEvent(staying, 'member.left', 'n3')
    for (const name of staying) expect(events.listMemberEvents(name, 'n3')).toEqual(['member.left'])
    events.close()
  }

  /** Restarts n2. Gossip must not bring n3 back. */
  async function expectNotResurrected(): Promise<void> {
    const events = await cluster.recordEvents('n1')
    expect((await cluster.murmur('local', 'restart', 'n2')).code).toBe(0)
    await events.waitForEvent(['n1'], 'member.up', 'n2')
    // Wait until gossip about n3 has reached n2.
    await until(async () => (await getStatusSeenBy('n2', 'n3')) !== undefined, 'n2 knows n3')
    for (const name of staying) {
      expect(await getStatusSeenBy(name, 'n3')).toMatchObject({ liveness: 'down', state: 'left' })
    }
    expect(events.listMemberEvents('n1', 'n3')).toEqual([])
    events.close()
    const { out } = await cluster.runInProcess('status')
    expect(out.split('\n').filter((line) => line.startsWith('UN'))).toHaveLength(2)
    expect(out).not.toContain('n3')
    expect((await cluster.runInProcess('ring', '-r')).out).not.toMatch(/^n3 /m)
  }

  /** `local down` must stop the two remaining agents, and `status` must then fail in one line. */
  async function expectDownStopsTheRest(): Promise<void> {
    const { code, out } = await cluster.murmur('local', 'down')
    expect({ code, out }).toEqual({
      code: 0,
      out: 'Stopped 2 agents. Data and logs remain in .murmur.\n',
    })
    const port = Number(basePort) + 34
    const result = await cluster.runInProcess('status', '--api', `127.0.0.1:${port}`)
    expect(result.code).toBe(1)
    expect(result.out).toBe('')
    expect(result.err.trim().split('\n')).toHaveLength(1)
    expect(result.err).toContain(`127.0.0.1:${port} (connection refused)`)
  }

  test('is marked as left at once, stays left after a peer restarts, and needs no local down', async () => {
    await expectLeaveIsImmediate()
    await expectNotResurrected()
    await expectDownStopsTheRest()
  })
})

describe('starting and stopping a local cluster', () => {
  beforeEach(createCluster)
  afterEach(() => cluster.close())

  const runUp = (...flags: readonly string[]): Promise<CommandResult> =>
    cluster.murmur('local', 'up', '--base-port', basePort, ...flags)

  /** Runs `local up` in the foreground until it prints `expectedText`, then sends SIGINT. */
  async function runUpUntilOutput(
    expectedText: string,
    ...flags: readonly string[]
  ): Promise<CommandResult> {
    const child = cluster.start('local', 'up', ...flags)
    const ended = waitForExit(child)
    let output = ''
    child.stdout?.on('data', (chunk) => (output += String(chunk)))
    await until(() => output.includes(expectedText), expectedText)
    child.kill('SIGINT')
    return awaitWithTimeout(ended, 'the exit of local up')
  }

  test('local up restarts the same nodes and prints the final status on Ctrl-C', async () => {
    await startCluster()
    await cluster.runInProcess('local', 'down')
    const { code, out } = await runUpUntilOutput('Cluster local: 3 up')
    expect(code).toBe(0)
    const statuses = out.split('Cluster local:')
    expect(statuses).toHaveLength(3)
    expect(statuses[2]).toContain('3 up')
    expect(out).toContain(initialN2?.hostId ?? 'no host id')
    expect(out.endsWith('Stopped 3 agents. Data and logs remain in .murmur.\n')).toBe(true)
    expect((await cluster.runInProcess('local', 'list')).out).not.toContain('running')
  })

  test('Ctrl-C stops a cluster that is still starting', async () => {
    const { code, out } = await runUpUntilOutput(
      'Starting 2 agents',
      '-n',
      '2',
      '--base-port',
      basePort,
    )
    expect(code).toBe(0)
    expect(out).toContain('Stopped 2 agents.')
  })

  test('local up --for stops the cluster after the given time', async () => {
    const { code, out } = await runUp('-n', '2', '--for', '1')
    expect(code).toBe(0)
    expect(out).toContain('Stopped 2 agents.')
  })

  test('local up --for exits immediately if an agent fails', async () => {
    const { code, err } = await runUp('-n', '1', '--for', '9000', '--', '--bogus')
    expect([code, err]).toEqual([1, expect.stringContaining('n1 exited')])
  })

  test('the hints for a single-agent cluster mention no second agent', async () => {
    const { out } = await runUp('-n', '1', '--detach')
    expect(out).toContain('Starting 1 agent ...')
    expect(out).toContain('local add ')
    expect(out).not.toMatch(/local pause|explain/)
    const restarted = await cluster.murmur('local', 'restart', 'n1')
    expect(restarted.out).toContain('n1 is up again (process')
  })

  test('local up names a port that is in use and suggests --base-port', async () => {
    const port = Number(basePort) + 1
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve))
    const { code, err } = await runUp('--detach')
    await new Promise((resolve) => server.close(resolve))
    expect(code).toBe(1)
    expect(err).toMatch(`Port ${port}, which n2 needs for gossip`)
    expect(err).toMatch(/try --base-port \d+\.\n$/)
  })
})
