/** One process of an application that embeds an agent and elects a leader. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { awaitWithTimeout } from '../../harness/until.ts'

/** A leader keeps appending its process ID and fencing token to this file. */
export const JOURNAL_FILE = 'journal'

export const APPLICATION = `
  import { appendFileSync } from 'node:fs'
  import { setTimeout as sleep } from 'node:timers/promises'
  const { runAgent } = await import(process.env.LIBRARY)
  const settings = JSON.parse(process.env.SETTINGS)
  const agent = await runAgent(settings)
  if (settings.ephemeral) await agent.joined
  void agent.lead('reports', async ({ signal, token }) => {
    for (; !signal.aborted; await sleep(100))
      appendFileSync('${JOURNAL_FILE}', process.pid + ' ' + token + '\\n')
  })
  const report = () => {
    const record = agent.node.record?.record
    const ring = record && {
      epoch: record.epoch,
      members: record.members.map(({ hostId }) => hostId),
      voterSets: [record.locks.voters, record.locks.before].filter((set) => set.length > 0),
      isMoving: record.moves.length > 0,
    }
    process.send({ hostId: agent.hostId, api: agent.api, ring })
  }
  agent.on('ring.changed', report)
  report()
  process.on('message', () => agent.decommission({ force: true }).then(() => process.exit()))
  process.on('disconnect', () => process.exit(1))
  process.channel.unref()
`

export interface ReportedRing {
  readonly epoch: number
  readonly members: readonly string[]
  /** The lock voters and, while they change, the previous ones. A lock needs a majority of each. */
  readonly voterSets: readonly (readonly string[])[]
  readonly isMoving: boolean
}

interface Report {
  readonly hostId: string
  readonly api: string
  readonly ring?: ReportedRing
}

export class Instance {
  /** The latest one. Absent until a web server would listen. */
  report: Report | undefined
  stderr = ''
  readonly child: ChildProcess
  private readonly exited: Promise<unknown>

  /**
   * @param folder its working directory and home directory
   * @param dist the build of the library that it uses
   */
  constructor(folder: string, script: string, dist: string, settings: object) {
    const LIBRARY = pathToFileURL(join(dist, 'index.js')).href
    this.child = spawn(process.execPath, [script], {
      cwd: folder,
      env: { ...process.env, HOME: folder, LIBRARY, SETTINGS: JSON.stringify(settings) },
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    this.exited = once(this.child, 'exit')
    this.child.on('message', (report: Report) => (this.report = report))
    this.child.stderr?.on('data', (chunk) => (this.stderr += String(chunk)))
  }

  get hasExited(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    this.child.kill(signal)
    await awaitWithTimeout(this.exited, 'an instance stops')
  }

  async decommission(): Promise<void> {
    this.child.send('decommission')
    await awaitWithTimeout(this.exited, 'an instance leaves the ring')
    if (this.child.exitCode !== 0) throw new Error(`a decommission failed: ${this.stderr}`)
  }
}
