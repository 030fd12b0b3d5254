/** Base class for the processes of a system that Murmuration is compared with. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { assertDefined } from '../../src/base/assert.js'

export class BaselineCluster {
  protected readonly folder: string
  protected readonly processes: ChildProcess[] = []
  urls: readonly string[] = []

  /** @param folder a new directory for the processes' data */
  constructor(folder: string) {
    this.folder = folder
    mkdirSync(folder)
  }

  get pids(): readonly number[] {
    return this.processes.map(({ pid }) => assertDefined(pid, 'process of a member'))
  }

  async close(): Promise<void> {
    const live = this.processes.filter(
      ({ exitCode, signalCode, pid }) =>
        exitCode === null && signalCode === null && pid !== undefined,
    )
    const exits = live.map((member) => once(member, 'exit'))
    for (const member of live) member.kill()
    await Promise.all(exits)
  }
}
