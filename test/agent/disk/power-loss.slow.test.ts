/**
 * Simulates a power failure: all agents are killed and the disk loses what was not synced. The disk
 * is a loop-mounted image. A copy of the image lacks the unsynced data, so the agents restart from
 * such a copy.
 */
import { expect, test } from '@jest/globals'
import { execFileSync, spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PREALLOCATED_LOG_BYTES } from '../../../src/agent/disk/leveldb/log-check.ts'
import { ensureBuilt, freeBasePort, LiveCluster } from '../../harness/live-cluster.ts'
import { until } from '../../harness/until.ts'

const NAMES = ['n1', 'n2', 'n3']
/** Each client writes sequentially. */
const CLIENTS_PER_AGENT = 2
const folder = mkdtempSync(join(tmpdir(), 'murmur-plug-'))
const disk = join(folder, 'disk')
const copy = join(folder, 'copy')

/**
 * The long commit interval leaves only explicit syncs. A periodic journal commit could persist
 * unsynced data by chance.
 */
function mount(image: string, mountPoint: string): boolean {
  return spawnSync('mount', ['-o', 'loop,commit=300', image, mountPoint]).status === 0
}

function canMount(): boolean {
  if (process.getuid?.() !== 0) return false
  const mkfs = spawnSync('sh', ['-c', 'truncate -s 128M "$0" && mkfs.ext4 -q "$0"', disk])
  const probe = join(folder, 'probe')
  mkdirSync(probe)
  return mkfs.status === 0 && mount(disk, probe) && spawnSync('umount', [probe]).status === 0
}

const testWithLoopMount = canMount() ? test : test.skip

testWithLoopMount('acknowledged writes survive a power failure on all agents', async () => {
  await ensureBuilt()
  const cluster = new LiveCluster()
  const unsyncedFile = join(cluster.folder, 'forgotten')
  const runCli = async (...args: readonly string[]): Promise<void> => {
    const { code, out, err } = await cluster.murmur(...args)
    expect([code, out + err]).toEqual([0, expect.anything()])
  }
  try {
    expect(mount(disk, cluster.folder)).toBe(true)
    const basePort = String(await freeBasePort())
    const up = ['local', 'up', '-n', '3', '--expect', '3', '--base-port', basePort, '--detach']
    await runCli(...up, '--', '--kv', '--min-free-disk', '1')
    await runCli('keyspace', 'create', 'shop', '--replication', 'dc1=3')
    const getRowUrl = (name: string, key: string): string =>
      `${cluster.url(name)}/v1/kv/shop/${key}`
    const acknowledged = new Map<string, string>()
    let acknowledgedCount = 0
    const write = async (client: string, name: string): Promise<void> => {
      for (let version = 0; ; version++) {
        // Each row is written several times.
        const key = `${client}-${version % 5}`
        const put = { method: 'PUT', body: String(version) }
        const response = await fetch(getRowUrl(name, key), put).catch(() => undefined)
        if (response === undefined) return
        if (!response.ok) continue
        acknowledged.set(key, String(version))
        acknowledgedCount++
      }
    }
    const clients = NAMES.flatMap((name) =>
      Array.from({ length: CLIENTS_PER_AGENT }, (_, i) => write(`${name}-${i}`, name)),
    )
    await until(() => acknowledged.size === NAMES.length * CLIENTS_PER_AGENT * 5, 'several versions of each row') // oxfmt-ignore
    const hasPreallocatedLog = (name: string): boolean => {
      const rows = join(cluster.folder, '.murmur', name, 'data/rows')
      const logs = readdirSync(rows).filter((file) => file.endsWith('.log'))
      return logs.some((file) => statSync(join(rows, file)).size === PREALLOCATED_LOG_BYTES)
    }
    await until(() => NAMES.every(hasPreallocatedLog), 'a preallocated log on each agent')
    const countBefore = acknowledgedCount
    await until(() => acknowledgedCount >= countBefore + 100, 'writes to the preallocated logs')
    for (const name of NAMES) process.kill(cluster.pid(name), 'SIGKILL')
    // Wait for the agents to die first: any later fsync would commit the shared journal, and with
    // it the file below.
    await Promise.all(clients)
    writeFileSync(unsyncedFile, 'never synced')
    execFileSync('cp', ['--sparse=always', disk, copy])
    execFileSync('umount', ['--lazy', cluster.folder])
    expect(mount(copy, cluster.folder)).toBe(true)
    // Confirms that unsynced data was really lost.
    expect(existsSync(unsyncedFile)).toBe(false)
    await runCli('local', 'restart', ...NAMES)
    for (const [key, version] of acknowledged) {
      const read = async (): Promise<Response> => fetch(getRowUrl('n1', key))
      await until(async () => (await read()).ok, `an answer for ${key}`)
      // A write that was in flight may also have been applied.
      const { value } = (await (await read()).json()) as { value: string }
      expect(Number(value)).toBeGreaterThanOrEqual(Number(version))
    }
  } finally {
    await cluster.murmur('local', 'down')
    spawnSync('umount', ['--lazy', cluster.folder])
    await cluster.close()
    rmSync(folder, { recursive: true })
  }
})
