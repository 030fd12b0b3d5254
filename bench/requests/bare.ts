/**
 * Runs three bare-replica.ts processes on loopback, as a baseline for the Node runtime's cost of a
 * QUORUM request.
 */
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { freeBasePort } from '../../test/cli/live-cluster.js'
import { until } from '../../test/until.js'
import { Members } from './members.js'

const REPLICA = new URL('../../bench/requests/bare-replica.ts', import.meta.url).pathname
const PLACES = [0, 1, 2]

export class BareReplicas extends Members {
  /** Resolves when all replicas respond. */
  async start(): Promise<void> {
    const port = await freeBasePort()
    const own = (place: number): string => String(port + place)
    const http = (place: number): string => String(port + PLACES.length + place)
    for (const place of PLACES) {
      const others = PLACES.filter((other) => other !== place).map(own)
      const words = [join(this.folder, String(place)), own(place), http(place), ...others]
      this.processes.push(
        spawn(process.execPath, ['--import', 'tsx', REPLICA, ...words], { stdio: 'inherit' }),
      )
    }
    this.urls = PLACES.map((place) => `http://127.0.0.1:${http(place)}/`)
    await until(async () => {
      const answers = await Promise.all(this.urls.map((url) => fetch(url).catch(() => undefined)))
      return answers.every((answer) => answer?.ok)
    }, 'three bare replicas')
  }
}
