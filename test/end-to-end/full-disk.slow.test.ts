/**
 * Tests a real agent whose disk is full. Streaming to it stalls, the doctor reports the
 * cause and the fix, and no row is lost. The join resumes automatically once space is available.
 * Streaming also pauses on a disk that is only nearly full.
 */
import { afterAll, beforeAll, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { callAgent } from '../../src/cli/client/api.ts'
import { listLocalAgents } from '../../src/cli/client/local-agents.ts'
import { toLoopbackAddress, getAgentPorts } from '../../src/features/local-cluster/cli/ports.ts'
import { LOCAL_CLUSTER_NAME } from '../../src/features/local-cluster/cli/process.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../harness/live-cluster.ts'
import { awaitWithTimeout } from '../harness/until.ts'
import { until } from '../harness/consistency/topology-steps.ts'

const FAST_TIMING_FLAGS = [
  '--probe-period',
  '300',
  '--gossip-period',
  '60',
  '--proposer-delay',
  '100',
]
const FLAGS = ['--kv', '--min-free-disk', '1', ...FAST_TIMING_FLAGS]
const ROWS = 1500
/**
 * Large values make most ranges stream full batches, which exceed the file size limit. Small
 * batches would fit.
 */
const VALUE_REPEATS = 2000

let cluster: LiveCluster
let basePort = 0
let joiningAgent: ChildProcess | undefined

beforeAll(async () => {
  await ensureBuilt()
  cluster = new LiveCluster()
  basePort = await freeBasePort()
  const up = [
    'local',
    'up',
    '-n',
    '3',
    '--expect',
    '3',
    '--base-port',
    String(basePort),
    '--detach',
  ]
  expect(await cluster.murmur(...up, '--', ...FLAGS)).toMatchObject({ code: 0 })
  const created = await cluster.murmur(
    'keyspace',
    'create',
    'shop',
    '--replication',
    'dc1=3',
    '--wait',
  )
  expect(created).toMatchObject({ code: 0 })
  const lines = Array.from(
    { length: ROWS },
    (_, i) => `row ${i},${String(i).repeat(VALUE_REPEATS)}`,
  )
  writeFileSync(join(cluster.folder, 'rows.csv'), lines.join('\n'))
  expect(await cluster.murmur('kv', 'import', 'shop', 'rows.csv')).toMatchObject({ code: 0 })
})

afterAll(async () => {
  joiningAgent?.kill('SIGKILL')
  await cluster.close()
})

/** Returns the command line of an additional agent, whose data directory is named after it. */
function buildAgentCommand(number: number, flags = FLAGS): string[] {
  const name = `n${number}`
  const ports = getAgentPorts(basePort, number - 1)
  const root = fileURLToPath(new URL('../../', import.meta.url))
  return [
    ...[process.execPath, join(root, 'dist/murmur.js')],
    ...['agent', '--name', name, '--cluster', LOCAL_CLUSTER_NAME, ...flags],
    ...['--bind', toLoopbackAddress(ports.gossip), '--api', toLoopbackAddress(ports.api)],
    ...['--seeds', listLocalAgents(cluster.dir)[0]?.bind ?? ''],
    ...['--data-dir', join(cluster.folder, name)],
  ]
}

/**
 * Starts an agent with a file size limit of 128 KiB, less than one batch, to simulate a full disk.
 */
function startAgentWithFileSizeLimit(): ChildProcess {
  const command = `trap '' XFSZ; ulimit -S -f 256; exec "$0" "$@"`
  return spawn('sh', ['-c', command, ...buildAgentCommand(4)], { stdio: 'ignore' })
}

/** Starts an agent whose disk has space for all rows, but less than twice its `minFreeDisk`. */
function startAgentOnSmallDisk(): ChildProcess {
  const directory = join(cluster.folder, 'n5')
  mkdirSync(directory)
  const command = 'mount -t tmpfs -o size=96m,mode=700 none "$0" && exec "$@"'
  const agent = buildAgentCommand(5, ['--kv', '--min-free-disk', '64', ...FAST_TIMING_FLAGS])
  return spawn('unshare', ['-rm', 'sh', '-c', command, directory, ...agent], { stdio: 'ignore' })
}

const testWithMounts = spawnSync('unshare', ['-rm', 'true']).status === 0 ? test : test.skip

testWithMounts(
  'a node that has no space for streaming accepts writes, until its join is cancelled',
  async () => {
    const agent = (joiningAgent = startAgentOnSmallDisk())
    const diagnose = async () => (await callAgent(cluster.url('n1'), 'GET /v1/doctor', {})).findings
    await until('streaming pauses', async () =>
      (await diagnose()).some(
        ({ code, evidence }) => code === 'copy.waits' && evidence?.['cause'] === 'full',
      ),
    )
    // At ALL, a write needs the joining node too.
    const lines = Array.from({ length: 50 }, (_, i) => `small ${i},row`)
    writeFileSync(join(cluster.folder, 'small.csv'), lines.join('\n'))
    expect(
      await cluster.murmur('kv', 'import', 'shop', 'small.csv', '--consistency', 'ALL'),
    ).toMatchObject({ code: 0 })

    const steps = (await diagnose()).flatMap((finding) => finding.steps ?? [])
    const [cancel = []] = steps.flatMap((step) =>
      step.do === 'run' && step.argv?.[1] === 'cancel' ? [step.argv] : [],
    )
    expect(await cluster.murmur(...cancel.slice(1), '--wait')).toMatchObject({ code: 0 })
    agent.kill('SIGKILL')
  },
)

test('a joining node with a full disk reports the problem and resumes once space is available', async () => {
  joiningAgent = startAgentWithFileSizeLimit()
  let finding: unknown
  await until('the doctor reports the full disk', async () => {
    const { findings } = await callAgent(cluster.url('n1'), 'GET /v1/doctor', {})
    finding = findings.find(
      ({ code, evidence }) => code === 'copy.waits' && evidence?.['cause'] === 'full',
    )
    return finding !== undefined
  })
  expect(finding).toMatchObject({
    grave: true,
    evidence: { node: 'n4' },
    steps: expect.arrayContaining([expect.objectContaining({ do: 'mend' })]),
  })
  // The ring keeps serving requests, including writes that also go to the joining node.
  expect(await cluster.murmur('kv', 'put', 'shop', 'late', 'row')).toMatchObject({ code: 0 })
  expect((await cluster.status('n1')).nodes.find(({ name }) => name === 'n4')?.state).toBe(
    'joining',
  )

  await promisify(execFile)('prlimit', ['--pid', String(joiningAgent.pid), '--fsize=unlimited'])
  await until('n4 has joined', async () => {
    const { nodes } = await cluster.status('n1')
    return nodes.some(
      ({ name, state, tokens }) => name === 'n4' && state === 'normal' && tokens > 0,
    )
  })
  const { out } = await cluster.murmur(
    ...['kv', 'verify', 'shop', 'rows.csv', '--consistency', 'ALL', '--json'],
  )
  expect(JSON.parse(out)).toMatchObject({ rows: ROWS, found: ROWS, missing: [], different: [] })
  joiningAgent.kill('SIGTERM')
  await awaitWithTimeout(once(joiningAgent, 'exit'), 'the end of n4')
})
