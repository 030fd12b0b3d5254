/** Runs `murmur agent` in a network namespace that gets its address after the agent has started. */
import { beforeAll, expect, test } from '@jest/globals'
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { readNodeManifest } from '../../../src/agent/disk/node-manifest.js'
import { ensureBuilt } from '../../harness/built.js'
import { until } from '../../harness/until.js'

const canIsolate = spawnSync('unshare', ['--net', 'ip', 'link', 'set', 'lo', 'up']).status === 0
const testInNamespace = canIsolate ? test : test.skip

const ADD_ADDRESS = `
  ip link add eth0 up type veth peer name other && ip link set other up &&
  ip address add 10.9.0.3/24 dev eth0`

beforeAll(ensureBuilt)

testInNamespace(
  'an agent that starts before the network leaves loopback, with its host ID',
  async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'murmur-address-'))
    const flags = ['--bind', '0.0.0.0:7946', '--seeds', '10.9.0.1:7946', '--data-dir', dataDir]
    const command = [process.execPath, 'dist/murmur.js', 'agent', ...flags]
    const script = 'ip link set lo up && exec "$@"'
    const agent = spawn('unshare', ['--net', 'sh', '-c', script, 'sh', ...command], {
      stdio: 'ignore',
    })
    const exited = once(agent, 'exit')
    const isAdvertising = async (address: string): Promise<boolean> =>
      (await readNodeManifest(dataDir))?.address === address
    try {
      await until(() => isAdvertising('127.0.0.1:7946'))
      const before = await readNodeManifest(dataDir)
      await promisify(execFile)('nsenter', ['--net', '-t', `${agent.pid}`, 'sh', '-c', ADD_ADDRESS])
      await until(() => isAdvertising('10.9.0.3:7946'))
      expect((await readNodeManifest(dataDir))?.hostId).toBe(before?.hostId)
      agent.kill('SIGTERM')
      expect(await exited).toEqual([0, null])
    } finally {
      agent.kill('SIGKILL')
      await exited
      rmSync(dataDir, { recursive: true })
    }
  },
)
