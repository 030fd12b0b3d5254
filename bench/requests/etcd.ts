/** Runs a three-member etcd cluster on loopback, and the Go client that benchmarks it. */
import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import * as v from 'valibot'
import { freeBasePort } from '../../test/harness/live-cluster.ts'
import { until } from '../../test/harness/until.ts'
import { Processes } from '../processes.ts'
import type { LockCounts, LockMeasurement } from './taking.ts'

const run = promisify(execFile)

const MEMBERS = [1, 2, 3]

const Times = v.object({ lock: v.array(v.number()), release: v.array(v.number()) })
const ClientOutput = v.object({ alone: Times, together: Times, spent: v.number() })

const Status = v.object({
  header: v.object({ member_id: v.string(), revision: v.string() }),
  leader: v.string(),
})

/** Returns installation advice if etcd or Go is missing, otherwise undefined. */
export async function checkEtcdPrerequisites(): Promise<string | undefined> {
  for (const command of ['etcd', 'go'])
    if ((await run('sh', ['-c', `command -v ${command}`]).catch(() => undefined)) === undefined)
      return 'The comparison with etcd needs its server and Go 1.27. For the server: apt-get install etcd-server.'
  return undefined
}

/** @returns the path of the executable */
export function buildGoClient(folder: string): string {
  const file = join(folder, 'client')
  const cwd = fileURLToPath(new URL('../../bench/requests/client', import.meta.url))
  execFileSync('go', ['build', '-o', file, '.'], { cwd, stdio: ['ignore', 'ignore', 'inherit'] })
  return file
}

export class Etcd {
  private readonly folder: string
  private readonly processes: Processes
  private urls: readonly string[] = []

  /** @param folder a new directory for the processes' data */
  constructor(folder: string) {
    this.folder = folder
    this.processes = new Processes(folder)
    mkdirSync(folder)
  }

  get pids(): readonly number[] {
    return MEMBERS.map((_, i) => this.processes.getPid(`m${i}`))
  }

  close(): Promise<void> {
    return this.processes.kill()
  }

  /** Resolves when all members accept writes. */
  async start(): Promise<void> {
    const port = await freeBasePort()
    const peers = MEMBERS.map((i) => `http://127.0.0.1:${port + i}`)
    this.urls = MEMBERS.map((i) => `http://127.0.0.1:${port + MEMBERS.length + i}`)
    const cluster = peers.map((url, i) => `m${i}=${url}`).join()
    for (const [i, peer] of peers.entries()) {
      const url = this.urls[i] ?? ''
      const flags = {
        ...{ name: `m${i}`, 'data-dir': join(this.folder, `m${i}`), logger: 'zap' },
        ...{ 'listen-peer-urls': peer, 'initial-advertise-peer-urls': peer },
        ...{ 'listen-client-urls': url, 'advertise-client-urls': url },
        ...{ 'initial-cluster': cluster, 'initial-cluster-state': 'new' },
      }
      const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
      this.processes.start(`m${i}`, ['etcd', ...args])
    }
    const areHealthy = async (): Promise<boolean> =>
      (await Promise.all(this.urls.map(isHealthy))).every(Boolean)
    await until(areHealthy, 'three healthy members of etcd')
  }

  /** @param client the path of the Go client */
  async measureLocks(client: string, counts: LockCounts): Promise<LockMeasurement> {
    const numbers = Object.entries(counts).flatMap(([name, count]) => [`-${name}`, String(count)])
    const targetFlags = ['-endpoints', this.urls.join(), '-pids', this.pids.join()]
    const { stdout } = await run(client, ['locks', ...targetFlags, ...numbers])
    return v.parse(ClientOutput, JSON.parse(stdout))
  }

  /**
   * Returns the client URLs, starting with the leader's. A single client uses the first, and is an
   * eighth slower or more through a follower, so the election would otherwise decide the result.
   */
  async listUrlsLeaderFirst(): Promise<readonly string[]> {
    const leader = await this.findLeader()
    return [...this.urls.slice(leader), ...this.urls.slice(0, leader)]
  }

  /**
   * Discards the old versions of all keys, and waits until the leader has done so. By default etcd keeps
   * them until it reaches its quota, whereas an agent keeps only the latest.
   */
  async compactHistory(): Promise<void> {
    const leader = await this.findLeader()
    const status = await this.post(leader, 'maintenance/status', '{}')
    const { revision } = v.parse(Status, await status.json()).header
    const request = JSON.stringify({ revision, physical: true })
    const response = await this.post(leader, 'kv/compaction', request)
    if (!response.ok) throw new Error(`etcd did not compact: ${await response.text()}`)
  }

  async readVersion(): Promise<string> {
    const response = await this.post(0, 'maintenance/status', '{}')
    return v.parse(v.object({ version: v.string() }), await response.json()).version
  }

  private async findLeader(): Promise<number> {
    const all = await Promise.all(
      MEMBERS.map(async (_, member) => {
        const response = await this.post(member, 'maintenance/status', '{}')
        return v.parse(Status, await response.json())
      }),
    )
    return all.findIndex((each) => each.header.member_id === each.leader)
  }

  private post(member: number, what: string, body: string): Promise<Response> {
    const signal = AbortSignal.timeout(60_000)
    return fetch(`${this.urls[member] ?? ''}/v3/${what}`, { method: 'POST', body, signal })
  }
}

/** etcd's health check succeeds only if the member can reach a quorum. */
async function isHealthy(url: string): Promise<boolean> {
  const response = await fetch(`${url}/health`).catch(() => undefined)
  return response?.ok ?? false
}
