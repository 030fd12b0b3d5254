/** Runs `murmur agent` in a network namespace whose address changes. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { readNodeManifest } from '../../../src/agent/disk/node-manifest.ts'
import { ensureBuilt } from '../../harness/built.ts'
import { until } from '../../harness/until.ts'

const canIsolate = spawnSync('unshare', ['--net', 'ip', 'link', 'set', 'lo', 'up']).status === 0
const testInNamespace = canIsolate ? test : test.skip

const ADD_ADDRESS = `
  ip link add eth0 up type veth peer name other && ip link set other up &&
  ip address add 10.9.0.3/24 dev eth0`
/** The setting holds only in the agent's namespace. With it, the lost address can still be bound. */
const CHANGE_ADDRESS = `
  echo 1 > /proc/sys/net/ipv4/ip_nonlocal_bind &&
  ip address del 10.9.0.3/24 dev eth0 && ip address add 10.9.0.4/24 dev eth0`

beforeAll(ensureBuilt)

interface IsolatedAgent {
  /** Runs shell commands in the agent's namespace. */
  readonly run: (commands: string) => Promise<unknown>
  readonly untilAdvertising: (address: string) => Promise<void>
  readonly readLog: () => string
}

/** Also demands that the agent keeps its host ID, and stops properly. */
async function withAgent(
  setup: string,
  flags: readonly string[],
  use: (agent: IsolatedAgent) => Promise<void>,
): Promise<void> {
  const dataDir = mkdtempSync(join(tmpdir(), 'murmur-address-'))
  const own = [
    '--bind',
    '0.0.0.0:7946',
    '--encryption',
    'off',
    '--data-dir',
    dataDir,
    '--log-format',
    'json',
  ]
  const command = [process.execPath, 'dist/murmur.js', 'agent', ...own, ...flags]
  const script = `ip link set lo up && ${setup} && exec "$@"`
  const agent = spawn('unshare', ['--net', 'sh', '-c', script, 'sh', ...command])
  const exited = once(agent, 'exit')
  let log = ''
  for (const output of [agent.stdout, agent.stderr])
    output.on('data', (chunk) => (log += String(chunk)))
  const hostIds = new Set<string | undefined>()
  try {
    await use({
      run: (commands) =>
        promisify(execFile)('nsenter', ['--net', '-t', `${agent.pid}`, 'sh', '-c', commands]),
      untilAdvertising: async (address) => {
        await until(async () => (await readNodeManifest(dataDir))?.address === address)
        hostIds.add((await readNodeManifest(dataDir))?.hostId)
      },
      readLog: () => log,
    })
    expect(hostIds.size).toBe(1)
    agent.kill('SIGTERM')
    expect(await exited).toEqual([0, null])
  } finally {
    agent.kill('SIGKILL')
    await exited
    rmSync(dataDir, { recursive: true })
  }
}

testInNamespace('an agent that starts before the network leaves loopback, with its host ID', () =>
  withAgent('true', ['--seeds', '10.9.0.1:7946'], async ({ run, untilAdvertising }) => {
    await untilAdvertising('127.0.0.1:7946')
    await run(ADD_ADDRESS)
    await untilAdvertising('10.9.0.3:7946')
  }),
)

testInNamespace('a sole agent follows DHCP without a warning, where any address can be bound', () =>
  withAgent(ADD_ADDRESS, ['--expect', '1'], async ({ run, untilAdvertising, readLog }) => {
    await untilAdvertising('10.9.0.3:7946')
    // By its first event, the agent has noted its subnet.
    await until(() => readLog().includes('"event":"ring.changed"'))
    await run(CHANGE_ADDRESS)
    await untilAdvertising('10.9.0.4:7946')
    const warnings = readLog()
      .split('\n')
      .filter((line) => line.includes('"level":"warn"'))
    expect(warnings.filter((line) => line.includes('10.9.0.4:7946'))).toEqual([])
  }),
)
