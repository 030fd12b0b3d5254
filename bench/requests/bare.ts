/**
 * Runs three bare-replica.ts processes on loopback, as a baseline for the Node runtime's cost of a
 * QUORUM request.
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freeBasePort } from '../../test/harness/live-cluster.js'
import { until } from '../../test/harness/until.js'
import { BaselineCluster } from './members.js'

const REPLICA_SCRIPT = fileURLToPath(
  new URL('../../bench/requests/bare-replica.ts', import.meta.url),
)
const REPLICA_INDEXES = [0, 1, 2]

export class BareReplicas extends BaselineCluster {
  /** Resolves when all replicas respond. */
  async start(): Promise<void> {
    const port = await freeBasePort()
    const peerPort = (index: number): string => String(port + index)
    const http = (index: number): string => String(port + REPLICA_INDEXES.length + index)
    for (const index of REPLICA_INDEXES) {
      const others = REPLICA_INDEXES.filter((other) => other !== index).map(peerPort)
      const args = [join(this.folder, String(index)), peerPort(index), http(index), ...others]
      this.processes.push(
        spawn(process.execPath, ['--import', 'tsx', REPLICA_SCRIPT, ...args], { stdio: 'inherit' }),
      )
    }
    this.urls = REPLICA_INDEXES.map((index) => `http://127.0.0.1:${http(index)}/`)
    await until(async () => {
      const responses = await Promise.all(this.urls.map((url) => fetch(url).catch(() => undefined)))
      return responses.every((response) => response?.ok)
    }, 'three bare replicas')
  }
}
